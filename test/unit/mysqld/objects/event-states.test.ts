import { describe, expect, test } from 'vitest';
import { eventStatements, showEvent, statesToLog, statesToRestore } from '../../../../mysqld/objects/event-states.ts';

const row = (e: string, status: string, more: object = {}) => ({ s: 'd', e, status, ...more });

/** As MySQL says it. */
const shown = (was: string, more: Readonly<{ comment?: string; body?: string }> = {}) => ({
  Event: 'e',
  sql_mode: 'ANSI_QUOTES,STRICT_TRANS_TABLES',
  time_zone: '+02:00',
  'Create Event':
    `CREATE DEFINER=\`o'brien@x\`@\`%\` EVENT \`e\`\`x\` ON SCHEDULE EVERY 1 DAY STARTS '2026-01-01 00:00:00' ON COMPLETION NOT PRESERVE ${was}` +
    `${more.comment ?? ''} DO ${more.body ?? 'DELETE FROM t'}`,
  character_set_client: 'utf8mb4',
  collation_connection: 'utf8mb4_0900_ai_ci',
});
const REPLICATED = 'DISABLE ON SLAVE';

describe('the events of a new master', () => {
  test('get their earlier state back, unless they were given one on this master', () => {
    const rows = [
      row('runs', 'REPLICA_SIDE_DISABLED'),
      row('Stopped', 'SLAVESIDE_DISABLED'),
      row('own', 'ENABLED'),
      row('Off', 'DISABLED'),
    ];
    expect(statesToRestore(rows, ['`d`.`stopped`', '`d`.`off`'])).toMatchObject([
      { name: '`d`.`runs`', state: 'ENABLE' },
      { name: '`d`.`Stopped`', state: 'DISABLE' },
    ]);
  });

  test('are logged as disabled if an adopted server had disabled them, so that the next master knows', () => {
    const [off, ...more] = statesToRestore([row('off', 'DISABLED')], []);
    expect(eventStatements(off!, shown('DISABLE')).at(-1)).toMatch(/ EVENT `d`\.`off` DISABLE DO /);
    expect(more).toEqual([]);
  });

  test("are logged again if the log has another state than the master's MySQL", () => {
    const rows = [row('a', 'ENABLED'), row('b', 'ENABLED'), row('c', 'DISABLED'), row('x', 'DISABLED')];
    expect(statesToLog([...rows, row('y', 'REPLICA_SIDE_DISABLED')], ['`d`.`b`', '`d`.`c`'])).toMatchObject([
      { name: '`d`.`b`', state: 'ENABLE' },
      { name: '`d`.`x`', state: 'DISABLE' },
    ]);
  });

  test('do not run again if they are one-time events that are preserved and whose time has passed', () => {
    const rows = [
      row('close_year', 'REPLICA_SIDE_DISABLED', { past: 1 }),
      row('next', 'REPLICA_SIDE_DISABLED', { past: 0 }),
    ];
    expect(statesToRestore(rows, []).map(({ state }) => state)).toEqual(['DISABLE', 'ENABLE']);
  });

  test('keep their sql_mode, time zone, character set and definer', () => {
    const [event] = statesToRestore([row('e`x', 'REPLICA_SIDE_DISABLED')], []);
    expect(showEvent(event!).at(-1)).toBe('SHOW CREATE EVENT `d`.`e``x`');
    expect(eventStatements(event!, shown(REPLICATED))).toEqual([
      "SET SESSION sql_mode = 'ANSI_QUOTES,STRICT_TRANS_TABLES', time_zone = '+02:00'",
      "SET SESSION collation_connection = 'utf8mb4_0900_ai_ci'",
      "ALTER DEFINER=`o'brien@x`@`%` EVENT `d`.`e``x` ENABLE DO DELETE FROM t",
    ]);
  });

  test.each([
    ['DISABLE ON REPLICA', '', "BEGIN\n  INSERT INTO t VALUES ('it''s', ' DO '); DO SLEEP(1);\nEND"],
    [REPLICATED, " COMMENT 'it''s no \\\\ DO ENABLE'", 'CALL p()'],
    [REPLICATED, '', "SELECT 1 COMMENT ' DO x'"],
  ])('have their body found after %s%s', (was, comment, body) => {
    const [event] = statesToRestore([row('e', 'REPLICA_SIDE_DISABLED')], []);
    expect(eventStatements(event!, shown(was, { comment, body })).at(-1)).toMatch(
      new RegExp(`ENABLE DO ${escaped(body)}$`),
    );
  });

  test('are left alone if they were dropped and created again meanwhile', () => {
    const [event] = statesToRestore([row('e', 'REPLICA_SIDE_DISABLED')], []);
    for (const now of ['ENABLE', 'DISABLE']) expect(eventStatements(event!, shown(now))).toEqual([]);
    expect(() => eventStatements(event!, undefined)).toThrow(/SHOW CREATE EVENT/);
  });
});

const escaped = (text: string): string => text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');
