import { expect, test } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { FullTextTables } from '../../../../binlogsvr/dump/full-text-tables.ts';
import { withDdl } from '../../../../mysql/binlog/ddl-event.ts';
import { eventsOf } from '../../../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { without } from '../../../script/steps.ts';
import { encode } from '../../mysql/binlog/applier/rows-text.ts';
import { RowLog, UUID } from './row-log.ts';

/** Table g has a FULLTEXT index, and deletes cascade from p to c and from c to g. */
async function scene(indexed = [['d', 'G']]) {
  const log = await RowLog.make();
  await log.commit(2, { kind: 'ddl' });
  const mysqld = { executed: `${UUID}:1`, indexed, isDown: false };
  const ask = async (sql: string) => {
    if (mysqld.isDown) throw new Error('mysqld is down');
    if (sql.includes('gtid_executed')) return [[mysqld.executed]];
    return sql.includes('FULLTEXT')
      ? mysqld.indexed
      : ['cp', 'gc', 'ag'].map(([child, parent]) => ['d', child, 'd', parent]);
  };
  const tables = new FullTextTables(GtidSet.parse(`${UUID}:1`), ask, log.clock, silentLogger);
  const [head, query] = eventsOf(log.written.get(2) as Buffer) as [Buffer, Buffer];
  const maps = encode('+a1', 0);
  return {
    mysqld,
    ddl: (sql: string) => tables.allowsBatch([head, withDdl(query, sql)]),
    /** Returns those of p, c, g and a that may be batched, once mysqld has been asked. */
    async batched(): Promise<string> {
      await log.clock.pass(1000);
      await tables.learn();
      return [...'pcga'].filter((_, i) => tables.allowsBatch([maps[i] as Buffer])).join('');
    },
  };
}

test('neither a table with a FULLTEXT index nor one that cascades to it is batched', async () => {
  expect(await (await scene()).batched()).toBe('a');
});

test('without full-text-is-not-batched they would be', async () => {
  without('full-text-is-not-batched');
  expect(await (await scene()).batched()).toBe('pcga');
});

test('nothing is batched until mysqld has answered, and has executed what precedes the stream', async () => {
  const { mysqld, batched } = await scene([]);
  mysqld.isDown = true;
  expect(await batched()).toBe('');
  Object.assign(mysqld, { isDown: false, executed: '' });
  expect(await batched()).toBe('');
  mysqld.executed = `${UUID}:1`;
  expect(await batched()).toBe('pcga');
});

test.each([
  [[], 'alter table p add fulltext (s)', ''],
  [[], 'RENAME TABLE a TO b', 'pcga'],
  [[['d', 'g']], 'RENAME TABLE g TO a', ''],
  [[['d', 'g']], 'CREATE TABLE a LIKE g', ''],
  [[['d', 'g']], 'ALTER TABLE g ADD FOREIGN KEY (x) REFERENCES a (id) ON DELETE CASCADE', ''],
  [[['d', 'g']], 'TRUNCATE TABLE a', 'a'],
])(
  'with the indexes %j, after %s only "%s" is batched until mysqld has executed it',
  async (indexed, sql, meanwhile) => {
    const { mysqld, ddl, batched } = await scene(indexed);
    await batched();
    ddl(sql);
    expect(await batched()).toBe(meanwhile);
    Object.assign(mysqld, { executed: `${UUID}:1-2`, indexed: [['d', 'p']] });
    expect(await batched()).toBe(meanwhile || 'cga');
  },
);
