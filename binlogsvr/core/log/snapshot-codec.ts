/** Encodes and decodes a snapshot (PurgePoint) for transfer to a peer. */
import * as z from 'zod';
import { instanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { stateFromJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { PurgePoint } from '../store/store-port.ts';

const BaseJson = z.object({
  appliedIndex: z.number().int().positive().transform(instanceId),
  json: z.string(),
  formatDescription: z.base64(),
});

/** A peer gets these bytes instead of the log up to `appliedIndex`. Equal snapshots give equal bytes on all nodes. */
export function encodeBase({ appliedIndex, json, formatDescription }: PurgePoint): Buffer {
  return Buffer.from(JSON.stringify({ appliedIndex, json, formatDescription }));
}

/** @throws PhxError STORE_CORRUPT unless the bytes are an encoded snapshot of a state between two transactions */
export function decodeBase(bytes: Uint8Array): Readonly<{ base: PurgePoint; state: ReplicatedState }> {
  let base: PurgePoint;
  try {
    base = BaseJson.parse(JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()));
  } catch (error) {
    throw new PhxError('STORE_CORRUPT', `read snapshot: the ${bytes.length} bytes are not a valid snapshot`, {
      cause: error,
    });
  }
  const state = stateFromJson(base.json);
  if (state.appliedIndex !== base.appliedIndex || state.chunk !== null || state.baseline === null) {
    throw new PhxError(
      'STORE_CORRUPT',
      `read snapshot: the state at ${state.appliedIndex} is not valid for a snapshot at ${base.appliedIndex}`,
    );
  }
  return { base, state };
}
