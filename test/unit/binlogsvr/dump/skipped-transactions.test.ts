import { expect, onTestFinished, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../base/brands.ts';
import { switchOff } from '../../../../base/rules.ts';
import { apply, stateFromJson, stateToJson } from '../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../binlogsvr/core/state/value-codec.ts';
import { RowLog, UUID, unitsOf } from './row-log.ts';

const epoch = epochOf(1);
const skip = (gtids: string) => ({ kind: 'skip', epoch, gtids }) as const;
const outcome = ({ state }: RowLog, gtids: string): string =>
  apply(state, instanceId(state.appliedIndex + 1), skip(gtids)).applied.code ?? 'accepted';

async function logOf(master: 'lost' | 'alive'): Promise<RowLog> {
  const log = await RowLog.make();
  await log.commit(2);
  await log.commit(1, { kind: 'ddl' });
  await log.commit(1);
  if (master === 'lost') log.apply({ kind: 'fence', epoch, basedOnRenewal: 0, by: nodeId(2), release: false });
  return log;
}

test('skipped transactions are sent as empty ones under their GTIDs', async () => {
  const log = await logOf('lost');
  log.apply(skip(`${UUID}:2-3`));
  const units = await unitsOf(await log.feed());
  expect(units.map(({ gno, rows }) => [gno, ...rows])).toEqual([[1, 1], [2], [3], [4, 4]]);
  expect(Buffer.concat(units[2]?.events ?? []).toString()).toMatch(/^(?!.*DROP).*BEGIN.*COMMIT/s);
});

test('only transactions of the log can be skipped, and only while there is no master', async () => {
  const log = await logOf('lost');
  expect([`${UUID}:2`, `${UUID}:4-5`, '', 'x'].map((gtids) => outcome(log, gtids))).toEqual([
    ...['accepted', 'NOT_SUCCESSOR', 'NOT_SUCCESSOR', 'GTID_INVALID'],
  ]);
  expect(outcome(await logOf('alive'), `${UUID}:2`)).toBe('WRONG_EPOCH');
});

test('without skip-needs-no-master a master would go on serving changes that the replicas drop', async () => {
  onTestFinished(switchOff('skip-needs-no-master'));
  expect(outcome(await logOf('alive'), `${UUID}:2`)).toBe('accepted');
});

test('the stored forms of a skip stay readable', async () => {
  const stored = Buffer.concat([Buffer.from('a2013109000000000000f03f1226', 'hex'), Buffer.from(`${UUID}:2`)]);
  expect(decodeValue(stored)).toEqual(skip(`${UUID}:2`));
  expect(Buffer.from(encodeValue(skip(`${UUID}:2`)))).toEqual(stored);
  const log = await logOf('lost');
  log.apply(skip(`${UUID}:2`));
  expect(stateToJson(log.state)).toContain(`"skipped":"${UUID}:2"`);
  expect(stateFromJson(stateToJson(log.state)).skipped).toBe(`${UUID}:2`);
});
