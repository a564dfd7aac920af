import { expect, test } from 'vitest';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { BinlogPurger } from '../../../../agent/tasks/upkeep/disk-keeper.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const FILES = ['binlog.000001', 'binlog.000002'];

test.each([
  ['has all of it', { gtidSet: `${UUID}:1-9` }, ['FLUSH LOCAL ENGINE LOGS', "PURGE BINARY LOGS TO 'binlog.000002'"]],
  ['lacks its last transaction', { gtidSet: `${UUID}:1-8` }, []],
  ['is not known', null, []],
])('on a full disk, an old binlog goes only if that is safe: the log %s', async (_, view, wanted) => {
  const changes: string[] = [];
  const answer = (sql: string) => {
    if (sql === 'SHOW BINARY LOGS') return FILES.map((name) => ({ Log_name: name, File_size: 1_000 }));
    if (sql.startsWith('SHOW BINLOG')) return [{ Event_type: 'Previous_gtids', Info: `${UUID}:1-9` }];
    changes.push(sql);
    return [];
  };
  const keeper = new BinlogPurger(
    {
      clock: new HandClock(),
      log: silentLogger,
      views: { view },
      admin: { ownConnection: () => ({ run: async (all: string[]) => all.map(answer), destroy: () => {} }) },
      server: {
        binlog: { index: async () => ({ lines: FILES }) },
      },
    } as unknown as TaskContext,
    { data: { freeBytes: 0, sizeBytes: 2 ** 31 } },
  );
  await keeper.due()?.();
  expect(changes).toEqual(wanted);
});
