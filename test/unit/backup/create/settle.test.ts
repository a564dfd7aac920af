import { expect, it, onTestFinished } from 'vitest';
import { type LogReader, positionOf } from '../../../../backup/create/create.ts';
import { switchOff } from '../../../../base/rules.ts';
import { batchHoles } from '../../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const set = (numbers: string): GtidSet => GtidSet.parse(`${UUID}:${numbers}`);
const log: LogReader = { committed: async () => set('1-100'), holes: async (executed) => batchHoles(executed) };

it('lists the members of a batch, which a restore would otherwise apply again', async () => {
  expect(String(await positionOf(set('1-34:68'), log))).toBe(`${UUID}:1-68`);
  onTestFinished(switchOff('backup-lists-all-it-holds'));
  expect((await positionOf(set('1-34:68'), log)).contains(`${UUID}:35`)).toBe(false);
});

it('refuses a copy with a transaction that the cluster never committed', async () => {
  await expect(positionOf(set('1-101'), log)).rejects.toThrow(`The copy holds ${UUID}:101,`);
  onTestFinished(switchOff('backup-holds-only-the-log'));
  expect((await positionOf(set('1-101'), log)).contains(`${UUID}:101`)).toBe(true);
});
