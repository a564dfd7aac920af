import { PhxError } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import { FAULT_GROUPS, FAULT_KINDS, type FaultKind, type Who } from './fault.ts';

// This file plans the faults of a chaos run from a seed, and parses the --faults option.

/**
 * One fault of a schedule. It names no node, because the master and the number of nodes are looked up when the fault
 * begins.
 */
export type Planned = Readonly<{
  id: number;
  kind: string;
  /** The milliseconds since the load began. */
  beginMs: number;
  endMs: number;
  who: Who;
  /** The seed for the fault's other random choices, so that a repeated fault makes the same ones. */
  draw: number;
}>;

export type ScheduleOptions = Readonly<{
  seed: number;
  durationMs: number;
  kinds: readonly FaultKind[];
  /** The average time between two faults, in which the cluster can recover. */
  restMs?: number;
}>;

/** The load runs without faults for this long at the start and at the end of a run. */
export const QUIET_MS = 8_000;
const REST_MS = 12_000;
/** The probability that the next fault begins before the previous one has ended. */
const TOGETHER = [1, 4] as const;
/** The probability that the next fault follows at once, before anything has recovered. */
const IN_A_ROW = [1, 5] as const;

/**
 * Plans a schedule. The same seed, duration and kinds always give the same schedule. Kinds are drawn from a shuffled
 * deck that holds each kind as often as its weight, so that a long run covers them all evenly.
 *
 *     |quiet| fault | rest | fault ───────┐ rest | fault | …  |quiet|
 *                            └─ fault ──┘  (together)
 */
export function planSchedule({ seed, durationMs, kinds, restMs = REST_MS }: ScheduleOptions): readonly Planned[] {
  if (kinds.length === 0) return [];
  const random = new Prng(seed);
  const end = durationMs - QUIET_MS;
  const planned: Planned[] = [];
  let deck: FaultKind[] = [];
  let at = QUIET_MS;
  while (at < end) {
    if (deck.length === 0)
      deck = shuffled(
        kinds.flatMap((kind) => Array<FaultKind>(kind.weight).fill(kind)),
        random,
      );
    const { name, holdMs } = deck.pop()!;
    const [least, most] = holdMs;
    const endMs = Math.min(end, at + least + (most > least ? random.below(most - least) : 0));
    const who = random.pick(['master', 'master', 'slave', 'any'] as const);
    planned.push({ id: planned.length + 1, kind: name, beginMs: at, endMs, who, draw: random.next32() });
    const together = random.chance(...TOGETHER) && endMs > at;
    const rest = random.chance(...IN_A_ROW) ? 500 : Math.floor(restMs / 2) + random.below(restMs);
    at = together ? at + random.below(endMs - at) : Math.max(at, ...planned.map((each) => each.endMs)) + rest;
  }
  return planned;
}

function shuffled<T>(list: readonly T[], random: Prng): T[] {
  const left = [...list];
  return list.map(() => left.splice(random.below(left.length), 1)[0] as T);
}

/**
 * Parses `--faults a,b,c`. Each item names a kind or a group, and `-name` removes one.
 * @throws PhxError CONFIG_INVALID for an unknown name
 */
export function kindsOf(text: string): readonly FaultKind[] {
  const chosen = new Set<string>();
  const words = text.split(',').map((word) => word.trim());
  if (words[0]?.startsWith('-')) words.unshift('all');
  for (const word of words.filter((each) => each !== '')) {
    const less = word.startsWith('-');
    const name = less ? word.slice(1) : word;
    const group = Object.hasOwn(FAULT_GROUPS, name) ? FAULT_GROUPS[name] : undefined;
    const named = FAULT_KINDS.map((each) => each.name).filter((each) =>
      group === undefined ? each === name : group(each),
    );
    if (named.length === 0 && name !== 'none') {
      throw new PhxError('CONFIG_INVALID', `plan faults: there is no ${name}`, {
        hint: `groups: ${Object.keys(FAULT_GROUPS).join(', ')}; kinds: ${FAULT_KINDS.map((each) => each.name).join(', ')}`,
      });
    }
    for (const each of named) {
      if (less) chosen.delete(each);
      else chosen.add(each);
    }
  }
  return FAULT_KINDS.filter(({ name }) => chosen.has(name));
}
