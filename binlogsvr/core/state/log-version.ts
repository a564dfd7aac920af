import type { NodeId } from '../../../base/brands.ts';
import { hasStore } from './store-name.ts';
import type { LogValue, Member } from './values.ts';

/**
 * Different builds run side by side during an upgrade, and an older one stops at a value that it cannot decode. So each
 * kind of value has the log version that introduced it. Peers announce the newest version that they know in their
 * hello, and the state records the version that the log has reached:
 *
 *   version 4 ──all members are connected and know 5, and a value of 5 is chosen──► version 5: older peers are refused
 *
 * Values up to PEER_LOG_VERSION_MIN need no such wait, because a peer that does not know them is always refused.
 *
 * A new kind of value gets the next number, unless the present number has not been released yet.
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
  setHolds: 2,
  changeSource: 2,
  setCheck: 3,
  setPause: 3,
  setWantedVoters: 3,
  markHistory: 4,
  setOperation: 4,
  demote: 4,
  setSiteRecord: 4,
  beginVersion5: 5,
} as const satisfies Readonly<Record<LogValue['kind'], number>>;

/** The newest log version that this build knows. */
export const LOG_VERSION = Math.max(...Object.values(LOG_VERSION_OF));

/** The log version that the previous release knows. A peer that knows less is refused. */
export const PEER_LOG_VERSION_MIN = 4;

/** Every refusal of a peer for its age begins with these words, by which the status finds it. */
export const tooOld = (node: number): string => `node ${node} runs a build that is too old`;

/** Returns why a peer that knows log versions up to `known` may not connect to a log of version `reached`, or null. */
export function peerAgeObjection(node: number, known: number, reached: number): string | null {
  if (known < reached) return `${tooOld(node)} for what the log holds now: install a newer build on that node`;
  if (known >= PEER_LOG_VERSION_MIN) return null;
  return `${tooOld(node)} for an upgrade node by node: upgrade all nodes to 0.5.0 first, or stop all nodes and start them with the new release`;
}

/** From this version on, the log decides whether a hand-over between two sites still holds (docs/SAFETY.md, I12). */
export const guardsHandOvers = ({ logVersion = 0 }: Readonly<{ logVersion?: number | undefined }>): boolean =>
  logVersion >= LOG_VERSION_OF.beginVersion5;

type KnownVersion = Readonly<{ node: NodeId; storeId: string; logVersion?: number }>;

/** Why a value of this log version could stop another node's binlogsvr, or null if it cannot. */
export function logVersionObjection(
  version: number,
  self: number,
  members: readonly Member[],
  connected: readonly KnownVersion[],
): string | null {
  const older = connected.find(({ logVersion = 0 }) => logVersion < version);
  if (older !== undefined)
    return `node ${older.node} runs an older build, which does not support this change: upgrade it first`;
  const away = members.find((member) => member.node !== self && !hasStore(connected, member));
  if (away === undefined) return null;
  return `node ${away.node} is not connected, and may run an older build, which does not support this change: start it first`;
}
