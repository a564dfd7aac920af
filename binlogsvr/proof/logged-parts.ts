// Reads the transactions of the log again, with their positions and masters.

import { instanceId } from '../../base/brands.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { apply } from '../core/state/state-machine.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import type { AppendItem } from '../core/state/values.ts';

/** Commits share this event loop, so they wait for at most this many bytes. */
const READ_BYTES = 256 * 1024;

export type Source = Pick<LogSource, 'state' | 'readLog' | 'sampleFor' | 'sampleWhile'>;

/** `position` is the number of transactions up to and including this one. */
export type LoggedPart = Extract<AppendItem, { kind: 'part' }> &
  Readonly<{ position: number; master: number; epoch: number }>;

/** Returns the newest saved state for which `holds` is true, or else the start of the log. */
export async function startWhile(source: Source, holds: (state: ReplicatedState) => boolean): Promise<ReplicatedState> {
  return (await source.sampleWhile(holds)) ?? (await source.sampleFor(null)).state;
}

/** Returns the accepted parts of a few values that follow `from`, and the state behind those values. */
export async function partsAfter(
  source: Source,
  from: ReplicatedState,
): Promise<Readonly<{ parts: readonly LoggedPart[]; state: ReplicatedState }>> {
  const parts: LoggedPart[] = [];
  let state = from;
  for (const { instance, value } of await source.readLog(instanceId(from.appliedIndex + 1), READ_BYTES)) {
    const { master, epoch, gtidSet } = state;
    const step = apply(state, instance, value);
    state = step.state;
    if (!step.applied.accepted || value.kind !== 'append') continue;
    let position = gtidSet.count() + 1;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      parts.push({ ...item, position, master, epoch });
      if (item.last) position += 1;
    }
  }
  return { parts, state };
}
