/** Describes applied log values for the journal. */
import type { EventKind } from '../../../base/journal.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { kindOf } from './membership.ts';
import type { Applied, ReplicatedState } from './state-types.ts';

export type LogEvent = Readonly<{ kind: EventKind; what: string; facts: Readonly<Record<string, unknown>> }>;

/**
 * Returns the journal entry for an applied value, or null if an operator would not look for it. All nodes use the
 * same words for it, so merged journals can drop the duplicates. `state` is the state after the value.
 */
export function logEvent({ instance, value, accepted }: Applied, state: ReplicatedState): LogEvent | null {
  if (!accepted) return null;
  const election = (what: string, epoch: number): LogEvent => ({ kind: 'election', what, facts: { instance, epoch } });
  const member = (what: string, node: number): LogEvent => ({
    kind: 'member',
    what,
    facts: { instance, about: node, configVersion: state.configVersion },
  });
  switch (value.kind) {
    case 'baseline':
      return member(`node ${value.node} created the cluster`, value.node);
    case 'elect':
      return election(`node ${value.node} was elected master`, state.epoch);
    case 'transfer':
      return election(`node ${value.to} became master by switchover`, state.epoch);
    case 'fence': {
      const removed = `node ${value.by} removed node ${state.master} as master: its lease was over`;
      return election(value.release ? `node ${state.master} stepped down as master` : removed, value.epoch);
    }
    case 'addMember':
      return member(`node ${value.member.node} joined as a ${kindOf(value.member)}`, value.member.node);
    case 'addLearner':
      return member(`node ${value.member.node} joined as a learner`, value.member.node);
    case 'removeMember':
      return member(`node ${value.node} was removed`, value.node);
    case 'replaceMember':
      if (value.member.node === value.node && value.member.address !== undefined) {
        return member(
          `node ${value.node} has a new address or new ports, and is at ${rpcAddress(value.member.address)}`,
          value.node,
        );
      }
      return member(`node ${value.member.node} replaced node ${value.node}`, value.member.node);
    case 'setElection':
      return member(`the election rule of node ${value.node} is ${value.election}`, value.node);
    case 'setMaintenance':
      return member(
        `node ${value.node} is ${value.on ? '' : 'not '}in maintenance${value.on ? '' : ' any more'}`,
        value.node,
      );
    case 'replaceStore':
      return member(`node ${value.node} votes again, with a new store`, value.node);
    case 'finalizeUpgrade':
      return member(`the upgrade to MySQL ${value.mysqlSeries} was finalized`, 0);
    case 'skip':
      return election(`an operator skipped ${value.gtids}, whose changes are lost`, value.epoch);
    case 'markHistory':
      return state.history.since === state.appliedIndex
        ? member('every member compares histories from now on, and older releases can no longer join', 0)
        : null;
    case 'allowBatches':
      return member('every member supports batched apply, so replicas are sent batches from now on', 0);
    case 'beginVersion5':
      return member('the log has moved to version 5, so release 0.5.0 can no longer join', 0);
    case 'changeSettings': {
      const changes = [
        ...value.set.map(({ name, value: to }) => `${name} = ${to}`),
        ...value.unset.map((name) => `${name} unset`),
      ];
      return member(`the cluster-wide settings changed: ${changes.join(', ')}`, 0);
    }
    case 'changeSource':
      return member(value.to === '' ? 'the standby cluster was promoted' : "the standby's source was updated", 0);
    case 'demote':
      return member(
        value.to === '' ? 'the demotion was called off' : 'the cluster becomes a standby with its next master',
        0,
      );
    case 'setSiteRecord':
      if (value.name !== 'wayBack' || (value.from === '') === (value.to === '')) return null;
      return member(`the cluster ${value.to === '' ? 'no longer keeps' : 'keeps'} its old server as a way back`, 0);
    case 'setPause': {
      const end = value.until === 0 ? '' : ` until ${new Date(value.until).toISOString()}`;
      return member(`automatic failover was ${value.since === 0 ? 'resumed' : `paused${end}`} by ${value.by}`, 0);
    }
    case 'setWantedVoters':
      return member(`the wanted number of voters is now ${value.voters}`, 0);
    case 'noop':
    case 'setHolds':
    case 'setCheck':
    case 'setOperation':
    case 'append':
    case 'renew':
      return null;
    default:
      value satisfies never;
      return null;
  }
}
