import type { PeerHello } from '../peers/peer-transport.ts';
import { hasStore } from './store-name.ts';
import type { LogValue, Member } from './values.ts';

/**
 * Builds stand side by side while nodes are upgraded, and an older one ends at a value it cannot decode. So each kind of value has
 * the version of the log it came with, peers tell in hello up to which version they know it, and the state says which one the log
 * has reached:
 *
 *   reached 0 ──every member is connected and knows 1: a value of 1 is proposed──► reached 1 ──► who knows less is refused in hello
 *
 * A kind that is new gets the next number, unless the one before has not been released yet.
 */
export const LOG_VERSION_OF = {
  noop: 0,
  baseline: 0,
  append: 0,
  elect: 0,
  renew: 0,
  fence: 0,
  transfer: 0,
  replaceStore: 0,
  finalizeUpgrade: 0,
  addMember: 0,
  addLearner: 0,
  removeMember: 0,
  replaceMember: 0,
  setElection: 0,
  setMaintenance: 1,
  allowBatches: 2,
  skip: 2,
  changeSettings: 2,
} as const satisfies Readonly<Record<LogValue['kind'], number>>;

/** The newest this build knows. */
export const LOG_VERSION = Math.max(...Object.values(LOG_VERSION_OF));

type Told = Pick<PeerHello, 'node' | 'storeId' | 'logVersion'>;

/** Why a value of this version of the log may end somebody's binlogsvr, or null. */
export function logVersionObjection(
  version: number,
  self: number,
  members: readonly Member[],
  connected: readonly Told[],
): string | null {
  const older = connected.find(({ logVersion = 0 }) => logVersion < version);
  if (older !== undefined) return `node ${older.node} runs an older build, which does not know that: upgrade it first`;
  const away = members.find((member) => member.node !== self && !hasStore(connected, member));
  if (away === undefined) return null;
  return `node ${away.node} is not connected, and may run an older build, which does not know that: start it first`;
}
