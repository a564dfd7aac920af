// Keeps the last OK or EOF packet that was parsed, because most answers end with the same bytes as the one before.

import { parseEofAsOk, parseTrackedOk, type TrackedOk } from '../../../mysql/protocol/session-track.ts';

const KEPT_BYTES_MAX = 1024;

type Parser = (payload: Uint8Array) => TrackedOk;

let last: Readonly<{ payload: Buffer; parser: Parser; ok: TrackedOk }> | null = null;

/** Returns these bytes of `chunk`, which must not be changed. The two parsers recognise the kept packet by this result. */
export function payloadAt(chunk: Buffer, from: number, to: number): Buffer {
  const kept = last?.payload;
  if (kept?.length !== to - from) return chunk.subarray(from, to);
  for (let at = from; at < to; at += 1) if (chunk[at] !== kept[at - from]) return chunk.subarray(from, to);
  return kept;
}

export const parseOk = (payload: Buffer): TrackedOk => parse(payload, parseTrackedOk);

export const parseEof = (payload: Buffer): TrackedOk => parse(payload, parseEofAsOk);

function parse(payload: Buffer, parser: Parser): TrackedOk {
  if (last?.payload === payload && last.parser === parser) return last.ok;
  // The result points into the bytes that were parsed, so they have to be our own.
  const own = Buffer.from(payload);
  const ok = parser(own);
  if (own.length <= KEPT_BYTES_MAX) last = { payload: own, parser, ok };
  return ok;
}
