// Describes an applier that stands still. The states are quoted from MySQL, so an unknown one is named like any other.

import { countOf } from '../../../base/text/wording.ts';
import { WAITS_FOR_ITS_TURN } from '../../../mysqld/applier/worker-waits.ts';
import type { Trouble } from '../../../mysqld/troubles.ts';
import type { Blocker, ReplicationThread } from './wait-sql.ts';

/**
 * Returns the worker whose transaction has to commit next. The order comes from the masters' clocks and can be wrong,
 * so a worker that waits for its turn is chosen only if all do.
 */
export function firstWorker(threads: readonly ReplicationThread[]): ReplicationThread | undefined {
  const busy = threads.filter(({ kind, gtid }) => kind === 'worker' && gtid !== '');
  return busy.find(({ state }) => !WAITS_FOR_ITS_TURN.test(state)) ?? busy[0];
}

/** Returns the thread that holds up the others, as far as MySQL shows it. */
export const waiterOf = (threads: readonly ReplicationThread[]): ReplicationThread | undefined =>
  firstWorker(threads) ?? threads.find(({ kind }) => kind === 'coordinator');

export type Finding = Readonly<{
  /** It is null if mysqld did not answer the query. */
  threads: readonly ReplicationThread[] | null;
  /** Who blocks the waiter, or null if that is unknown. */
  blocker: Blocker | null;
}>;

export function describeWait(ms: number, { threads, blocker }: Finding): Trouble {
  if (threads === null) return { kind: 'applierWait', facts: { ms, seen: null, session: null } };
  const waiter = waiterOf(threads);
  const others = threads.filter((each) => each !== waiter);
  const workers = Map.groupBy(
    others.filter(({ kind }) => kind === 'worker'),
    ({ state }) => state,
  );
  const receiver = others.find(({ kind }) => kind === 'receiver');
  const parts = [
    waiter === undefined ? 'it is not running' : describeWaiter(waiter),
    blocker?.text ?? '',
    ...others.filter(({ kind }) => kind === 'coordinator').map(({ state }) => `the coordinator is ${inState(state)}`),
    ...[...workers].map(([state, { length }]) => `${countOf(length, 'worker is', 'workers are')} ${inState(state)}`),
    `the receiver is ${receiver === undefined ? 'not running' : inState(receiver.state)}`,
  ];
  // The state of the other threads says nothing more about a wait whose cause is known.
  const said = blocker === null ? parts : [...parts.slice(0, 2), queuedBehind(others)];
  const seen = said.filter((part) => part !== '').join('; ');
  return { kind: 'applierWait', facts: { ms, seen, session: blocker?.client ?? null } };
}

const inState = (state: string): string => (state === '' ? 'without a state' : `in state "${state}"`);

function describeWaiter({ kind, connection, gtid, state }: ReplicationThread): string {
  const who = `${kind === 'worker' ? 'a worker' : 'the coordinator'} (session ${connection})`;
  return `${who} ${gtid === '' ? 'has no transaction and is' : `is at transaction ${gtid}`} ${inState(state)}`;
}

function queuedBehind(others: readonly ReplicationThread[]): string {
  const { length } = others.filter(({ kind, gtid }) => kind === 'worker' && gtid !== '');
  return length === 0 ? '' : `${countOf(length, 'other worker has', 'other workers have')} to commit after it`;
}
