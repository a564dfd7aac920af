import { describe, expect, test } from 'vitest';
import { eventStatements, eventStates, showEvent } from '../../../../agent/tasks/event-states.ts';
import { unloggedIn } from '../../../../agent/tasks/unlogged.ts';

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
  test('get the state they had; those that were given one here keep it', () => {
    const rows = [
      row('runs', 'REPLICA_SIDE_DISABLED'),
      row('Stopped', 'SLAVESIDE_DISABLED'),
      row('own', 'ENABLED'),
      row('Off', 'DISABLED'),
    ];
    expect(eventStates(rows, ['`d`.`stopped`', '`d`.`off`'])).toMatchObject([
      { name: '`d`.`runs`', state: 'ENABLE' },
      { name: '`d`.`Stopped`', state: 'DISABLE' },
    ]);
  });

  test('one that an adopted server had disabled is said, so that the next master knows', () => {
    const [off, ...more] = eventStates([row('off', 'DISABLED')], []);
    expect(eventStatements(off!, shown('DISABLE')).at(-1)).toMatch(/ EVENT `d`\.`off` DISABLE DO /);
    expect(more).toEqual([]);
  });

  test('a one-time event that is kept and whose time is past does not run again', () => {
    const rows = [
      row('close_year', 'REPLICA_SIDE_DISABLED', { past: 1 }),
      row('next', 'REPLICA_SIDE_DISABLED', { past: 0 }),
    ];
    expect(eventStates(rows, []).map(({ state }) => state)).toEqual(['DISABLE', 'ENABLE']);
  });

  test('keep mode, time zone, character set and definer, who is definer of the body that was read and of no other', () => {
    const [event] = eventStates([row('e`x', 'REPLICA_SIDE_DISABLED')], []);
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
  ])('their body is found behind %s%s', (was, comment, body) => {
    const [event] = eventStates([row('e', 'REPLICA_SIDE_DISABLED')], []);
    expect(eventStatements(event!, shown(was, { comment, body })).at(-1)).toMatch(
      new RegExp(`ENABLE DO ${escaped(body)}$`),
    );
  });

  test('one that was made anew meanwhile is left as it is', () => {
    const [event] = eventStates([row('e', 'REPLICA_SIDE_DISABLED')], []);
    for (const now of ['ENABLE', 'DISABLE']) expect(eventStatements(event!, shown(now))).toEqual([]);
    expect(() => eventStatements(event!, undefined)).toThrow(/SHOW CREATE EVENT/);
  });
});

const escaped = (text: string): string => text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');

describe('writes around the log', () => {
  test('are warned of', () => {
    expect(unloggedIn([{ said: '0', now: '0' }])).toBe('');
    expect(unloggedIn([])).toBe('');
    expect(unloggedIn([{ said: '2', now: '0' }])).toMatch(/sql_log_bin was set 2 times/);
    expect(unloggedIn([{ said: '1', now: '1' }])).toMatch(/off in 1 session now/);
  });
});
