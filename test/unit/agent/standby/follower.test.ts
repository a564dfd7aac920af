import { expect, test } from 'vitest';
import type { AgentContext } from '../../../../agent/shared/context.ts';
import { SourceFollower } from '../../../../agent/standby/follower.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { encodeSource } from '../../../../mysqld/standby-source.ts';
import { probe } from '../decide-cases.ts';
import { SOURCE } from './source-case.ts';

test('a promotion stops the channel, records the end, opens writes, and only then removes the channel', async () => {
  const steps: string[] = [];
  const view = { source: encodeSource({ ...SOURCE, promoting: true }), gtidSet: '' };
  const watch = {
    standby: true,
    channel: {} as object | null,
    isSlow: false,
    probeNow: async () => (watch.isSlow ? null : probe()),
    setStandby: (standby: boolean) => Object.assign(watch, { standby }),
  };
  const work = async (statements: readonly string[]): Promise<never[]> => {
    steps.push(...statements.filter((sql) => /REPLICA|GLOBAL read_only|BINARY LOGS/.test(sql)));
    return [];
  };
  const keepSource = async (_: string, to: string): Promise<object> => {
    steps.push('the log records the end');
    view.source = to;
    return { accepted: true };
  };
  const follower = new SourceFollower({
    admin: { work },
    clock: systemClock,
    log: { event: () => {} },
    options: { client: { keepSource }, security: { clusterSecret: 'secret' }, syncMaster: true },
    server: { startup: { masterSettings: [] } },
    views: { view, push: async () => {} },
    watch,
  } as unknown as AgentContext);
  const step = (): Promise<void> => follower.step(new AbortController().signal);

  await step();
  expect([follower.report?.state, follower.isDue]).toEqual(['promoting', true]);
  await step();
  expect(steps).toEqual(['STOP REPLICA', 'the log records the end', 'SET GLOBAL read_only = OFF', 'RESET REPLICA ALL']);
  // The last probe still shows the channel, which would get an ordinary master killed.
  expect([follower.report, watch.standby]).toEqual([null, true]);
  watch.channel = null;
  // A probe that is not answered in time decides nothing, and is no reason to kill mysqld.
  watch.isSlow = true;
  await step();
  expect(watch.standby).toBe(true);
  watch.isSlow = false;
  await step();
  expect([steps.at(-1), watch.standby]).toEqual(['FLUSH LOCAL BINARY LOGS', false]);
});

test('a standby master that misses a probe is not killed, and connects to its source at the next step', async () => {
  const statements: string[] = [];
  const answers = [null, { ...probe(), logsReplicated: true }];
  const work = async (sqls: readonly string[]): Promise<never[][]> => {
    statements.push(...sqls);
    return sqls.map(() => []);
  };
  const follower = new SourceFollower({
    admin: { work },
    clock: systemClock,
    log: { event: () => {}, info: () => {} },
    options: { security: { clusterSecret: 'secret' } },
    server: { standby: { unseal: () => ({ password: 'password', isCurrent: true }), fromLog: async () => '' } },
    views: { view: { source: encodeSource({ ...SOURCE, promoting: false }) } },
    watch: { standby: true, probeNow: async () => answers.shift() },
  } as unknown as AgentContext);
  const starts = async (): Promise<number> => {
    await follower.step(new AbortController().signal);
    return statements.filter((sql) => sql.startsWith('START REPLICA')).length;
  };

  expect([await starts(), await starts()]).toEqual([0, 1]);
  expect(follower.troubles).toEqual([]);
});
