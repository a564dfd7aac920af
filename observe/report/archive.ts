// This file packs the parts of a bug report, together with a list of them.

import { gzipSync } from 'node:zlib';
import { packTar } from 'modern-tar';
import { OMITTED } from './report-filter.ts';

export type Part = Readonly<{ name: string; text: string }>;
export type MissingPart = Readonly<{ name: string; reason: string }>;
export type Archive = Readonly<{ bytes: Uint8Array; listing: string }>;

/** The parts together are at most this large before compression. */
export const REPORT_BYTES_MAX = 20 * 1024 * 1024;

const LEFT_OUT = `Messages keep only the fixed wording of PhxSQL and MySQL. ${OMITTED} stands for what was left out:
  row values, keys, statements, record dumps and the output of hooks
  the names of hosts, accounts, tables and files
  the values of settings other than numbers, switches and choices
The report holds no secret files, certificates, data files, binlogs, slow logs or general logs.
It also lacks older log lines, the logs of other hosts, and what went only to systemd or the container's output.`;

/** The parts come in the order of their importance. A part that no longer fits is listed as missing. */
export async function packReport(parts: readonly (Part | MissingPart)[]): Promise<Archive> {
  const files: Part[] = [];
  const missing: string[] = [];
  let room = REPORT_BYTES_MAX;
  for (const part of parts) {
    if ('text' in part && Buffer.byteLength(part.text) <= room) {
      files.push(part);
      room -= Buffer.byteLength(part.text);
    } else missing.push(`  ${part.name}: ${'reason' in part ? part.reason : 'It would make the report too large.'}`);
  }
  const listing = [
    'The report holds this list as contents.txt, and these files:',
    ...files.map(({ name, text }) => `  ${name.padEnd(28)}${String(Buffer.byteLength(text)).padStart(9)} bytes`),
    ...(missing.length > 0 ? ['These parts are missing:', ...missing] : []),
    LEFT_OUT,
  ].join('\n');
  const entries = [{ name: 'contents.txt', text: `${listing}\n` }, ...files].map(({ name, text }) => ({
    header: { name: `phxsql-report/${name}`, size: Buffer.byteLength(text), mode: 0o600 },
    body: text,
  }));
  return { bytes: gzipSync(await packTar(entries)), listing };
}
