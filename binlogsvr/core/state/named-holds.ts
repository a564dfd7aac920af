/** The named holds in the replicated state. Each keeps the log on every node for one reader that may be away. */
import * as z from 'zod';
import { type InstanceId, instanceId } from '../../../base/brands.ts';

/**
 * The reader needs the log from `next` on, and is cut off once that instance is purged. The log is kept from `from` on,
 * which is earlier for a reader that may resume before the last transaction that it was sent.
 */
export type NamedHold = Readonly<{ name: string; from: InstanceId; next: InstanceId }>;

/** Every change raises `version`. A log value names the version that it replaces, so a duplicate changes nothing. */
export type NamedHolds = Readonly<{ version: number; list: readonly NamedHold[] }>;

export const NO_NAMED_HOLDS: NamedHolds = { version: 0, list: [] };

const count = z.number().int().nonnegative();
const instance = count.transform(instanceId);

export const NamedHoldsJson = z.object({
  version: count,
  list: z.array(z.object({ name: z.string(), from: instance, next: instance })),
});

/** A hold as protobufjs decodes it. */
export type PlainHold = Readonly<{ name: string; from: number; next: number }>;

/** `instanceOf` checks a decoded number, and throws the caller's kind of error for a bad one. */
export const holdsFromPlain = (
  plain: readonly PlainHold[],
  instanceOf: (n: number) => InstanceId,
): readonly NamedHold[] =>
  plain.map(({ name, from, next }) => ({ name, from: instanceOf(from), next: instanceOf(next) }));
