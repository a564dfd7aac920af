// A request about the lease may wait until its node leads. These tests change the state before and during that wait.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { type ErrorCode, PhxError } from '../../../../../base/errors.ts';
import { LeaseService } from '../../../../../binlogsvr/core/lease/lease-service.ts';
import type { ReplicatedLog } from '../../../../../binlogsvr/core/replicated-log.ts';
import { LOG_VERSION, PEER_LOG_VERSION_MIN } from '../../../../../binlogsvr/core/state/log-version.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { GtidSet } from '../../../../../mysql/gtid/gtid-set.ts';
import type { Outcome } from '../../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

const EXECUTED = '11111111-1111-1111-1111-111111111111:1-3';
const members = [1, 2].map((node) => ({ node, storeId: `s${node}` }));
const PAUSED = { pause: { version: 1, since: 1, until: 0, by: '' } };
const resting = (node: number) => ({ members: members.map((each) => ({ ...each, maintenance: each.node === node })) });

/** Returns the service of node 1, which is the master of epoch 4 unless `state` says otherwise. */
function scene(state: object, whileWaiting: object = {}) {
  const calls: (string | object)[] = [];
  const log = {
    state: {
      ...initialState(),
      ...{ baseline: {} as object | null, members, epoch: 4, master: 1, open: true, source: 'a', leaseLeftMs: 0 },
      ...{ gtidSet: GtidSet.parse(EXECUTED), appliedIndex: 9, lastTransactionIndex: 8 },
      ...state,
    },
    get takeoverInMs() {
      return log.state.leaseLeftMs;
    },
    leading: false,
    incarnation: 7,
    founders: members,
    membership: { connected: [] as object[] },
    hello: () => ({ runs: { build: '1', mysql: '8.4.6' } }),
    releaseLease: (epoch: number) => calls.push(`release ${epoch}`),
    lead: async () => {
      calls.push('lead');
      log.state = { ...log.state, ...whileWaiting };
    },
    propose: async (value: object): Promise<object> => {
      calls.push(value);
      return { accepted: true, code: null, reason: '', instance: 10 };
    },
  };
  return { service: new LeaseService(log as unknown as ReplicatedLog, nodeId(1), new HandClock()), log, calls };
}

type Request = Readonly<{
  ask: (service: LeaseService) => Promise<Outcome>;
  state: object;
  /** What the request does in that state. */
  calls: readonly (string | object)[];
  /** Each of these changes of that state must stop it. */
  obstacles: readonly object[];
}>;

const DEPOSED = [{ epoch: 5 }, { master: 2 }, { open: false }];
const REQUESTS: Readonly<Record<string, Request>> = {
  baseline: {
    ask: (service) => service.baseline(EXECUTED, 1000),
    state: { baseline: null },
    calls: ['lead', { kind: 'baseline', node: 1, gtidSet: EXECUTED, members, logVersion: PEER_LOG_VERSION_MIN }],
    obstacles: [{ baseline: {} }],
  },
  campaign: {
    ask: (service) => service.campaign(EXECUTED, 4, 1000),
    state: { master: 2, open: false },
    calls: ['lead', { kind: 'elect', node: 1, basedOnEpoch: 4, executedUpTo: 9, incarnation: 7 }],
    obstacles: [{ baseline: null }, { epoch: 5 }, { open: true }, { mysqlSeries: '9.7' }, resting(1), PAUSED],
  },
  'first renewal': {
    ask: (service) => service.renew(4, 1000),
    state: {},
    calls: ['lead', { kind: 'renew', epoch: 4, renewal: 1, incarnation: 7 }],
    obstacles: DEPOSED,
  },
  fence: {
    ask: (service) => service.fence(4, false, 1000),
    state: { master: 2, renewal: 3 },
    calls: ['lead', { kind: 'fence', epoch: 4, basedOnRenewal: 3, by: 1, release: false }],
    obstacles: [{ epoch: 5 }, { renewal: 4, leaseLeftMs: 1 }, PAUSED],
  },
  release: {
    ask: (service) => service.fence(4, true, 1000),
    state: { leaseLeftMs: 1 },
    calls: ['release 4', 'lead', { kind: 'fence', epoch: 4, basedOnRenewal: 0, by: 1, release: true }],
    obstacles: [{ epoch: 5 }, { master: 2 }],
  },
  transfer: {
    ask: (service) => service.transfer(4, 2, 8, 1000),
    state: {},
    calls: ['lead', 'release 4', { kind: 'transfer', epoch: 4, to: 2, executedUpTo: 8 }],
    obstacles: [...DEPOSED, resting(2), { members: members.slice(0, 1) }, { lastTransactionIndex: 9 }],
  },
};

describe.each(Object.entries(REQUESTS))('a %s', (_, { ask, state, calls: usual, obstacles }) => {
  test('is proposed if nothing stands in its way', async () => {
    const { service, calls } = scene(state);
    expect(await ask(service)).toMatchObject({ accepted: true, code: '', instance: 10, epoch: 4 });
    expect(calls).toEqual(usual);
  });

  test.each(obstacles)('does nothing at all after %j', async (obstacle) => {
    const { service, calls } = scene({ ...state, ...obstacle });
    expect([(await ask(service)).accepted, calls]).toEqual([false, []]);
  });

  test.each(obstacles)('does nothing more if it learns of %j while it waits', async (obstacle) => {
    const { service, calls } = scene(state, obstacle);
    expect([(await ask(service)).accepted, calls]).toEqual([false, usual.slice(0, usual.indexOf('lead') + 1)]);
  });

  test.each<ErrorCode>(['TIMEOUT', 'UNAVAILABLE'])(
    'is not called refused after %s, because it may yet be chosen',
    async (code) => {
      const { service, log } = scene(state);
      log.propose = () => Promise.reject(new PhxError(code, 'no answer'));
      await expect(ask(service)).rejects.toMatchObject({ code });
    },
  );
});

test('a fence of an epoch that is closed, or is closed while it waits, succeeds without a proposal', async () => {
  for (const [{ service, calls }, made] of [
    [scene({ open: false }), []],
    [scene({}, { open: false }), ['lead']],
  ] as const)
    expect([(await service.fence(4, false, 1000)).accepted, calls]).toEqual([true, made]);
});

test('a transfer that the log refuses is no refusal for the caller, because the lease is given up', async () => {
  const { service, log } = scene({});
  log.propose = async () => ({ accepted: false, code: 'NOT_EXECUTED', reason: '', instance: 10 });
  await expect(service.transfer(4, 2, 8, 1000)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

test.each<[string, object, (service: LeaseService) => Promise<Outcome>, ErrorCode]>([
  ['a transfer to the master itself', {}, (service) => service.transfer(4, 1, 8, 1000), 'MEMBER_REFUSED'],
  ['a later renewal by a node that does not lead', { renewal: 1 }, (service) => service.renew(4, 1000), 'NOT_LEADER'],
  ['a skip while the lease runs', { leaseLeftMs: 1 }, (service) => service.skip(EXECUTED, 4, 1000), 'LEASE_RUNS'],
  ['a source for no standby', { source: '' }, (service) => service.changeSource({} as never, 1000), 'MEMBER_REFUSED'],
])('%s does nothing', async (_, state, ask, code) => {
  const { service, calls } = scene(state);
  expect([(await ask(service)).code, calls]).toEqual([code, []]);
});

test('a campaign compares its data with the log that it has once it leads', async () => {
  const { service, calls } = scene({ open: false }, { gtidSet: GtidSet.parse(`${EXECUTED}:4`) });
  expect([(await service.campaign(EXECUTED, 4, 1000)).code, calls]).toEqual(['NOT_EXECUTED', ['lead']]);
});

test.each([LOG_VERSION, PEER_LOG_VERSION_MIN])(
  'a baseline has version %i if every founder knows it',
  async (logVersion) => {
    const { service, log, calls } = scene({ baseline: null });
    log.membership.connected = [{ ...members[1], logVersion }];
    await service.baseline('', 1000);
    expect(calls).toMatchObject(['lead', { logVersion }]);
  },
);
