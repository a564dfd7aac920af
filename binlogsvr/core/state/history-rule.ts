// Keeps the digest and the marks by which nodes compare their logs (base/history/lineage.ts).

import { crc32 } from '@node-rs/crc32';
import type { History } from '../../../base/history/lineage.ts';
import { LOG_VERSION_OF } from './log-version.ts';
import type { Applied, ReplicatedState } from './state-types.ts';
import type { LogValue } from './values.ts';

/** A change of master leaves two marks, and a hello carries them all. */
export const MARKS_MAX = 128;

/**
 * Returns what a value changes about the history. `after` is the state with all its other effects. Every release must
 * compute the same digest, so the text that goes into it must never change.
 */
export function historyAfter(
  before: ReplicatedState,
  after: ReplicatedState,
  { instance, value, transactions }: Applied,
): Partial<Pick<ReplicatedState, 'history' | 'digest'>> {
  const own = ownText(value);
  if (before.history.id === '' && !begins(before, value)) return {};
  let text = `${value.kind} ${own} ${after.epoch} ${after.master} ${after.renewal} ${after.appendSeq}`;
  for (const { crc } of transactions) text += ` ${crc}`;
  const digest = crc32(text, before.digest);
  if (before.history.id !== '' && !leavesMark(before, value)) return { digest };
  const { id, since, marks } = before.history.id === '' ? newHistory(own, instance) : before.history;
  return { digest, history: { id, since, marks: [...marks.slice(1 - MARKS_MAX), { instance, digest }] } };
}

/** A new cluster has a history from its baseline on, and an upgraded one from its first markHistory. */
function begins({ baseline }: ReplicatedState, value: LogValue): boolean {
  if (value.kind === 'markHistory') return baseline !== null;
  return value.kind === 'baseline' && baseline === null && (value.logVersion ?? 0) >= LOG_VERSION_OF.markHistory;
}

function leavesMark({ leaseIncarnation }: ReplicatedState, value: LogValue): boolean {
  if (value.kind === 'renew') return (value.incarnation ?? 0) !== leaseIncarnation;
  return value.kind === 'fence' || value.kind === 'elect' || value.kind === 'markHistory';
}

/** Returns the random part of a value, which no other history has. */
function ownText(value: LogValue): string {
  if (value.kind === 'markHistory') return `${value.nonce}`;
  if (value.kind === 'baseline') return value.members.map(({ storeId }) => storeId).join();
  return value.kind === 'elect' || value.kind === 'renew' ? `${value.incarnation ?? 0}` : '';
}

function newHistory(seed: string, since: number): History {
  return { id: crc32(seed).toString(16).padStart(8, '0'), since, marks: [] };
}
