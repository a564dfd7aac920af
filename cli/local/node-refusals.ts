/** Tells `phxsql cluster start` why nodes end at their start, which each says only in its supervisor.log. */
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';

const TAIL_BYTES = 64 * 1024;
const ERROR = /^phxsql: (.*)\n(?:hint: (.*)\n)?/gm;

/**
 * Call this before the nodes start. The function that it returns passes each new reason to `say`. It returns an error
 * once every node has ended twice for the same reason, and null until then.
 */
export function watchRefusals(dir: string, { nodes }: Cluster, say: (line: string) => void): () => PhxError | null {
  const logs = nodes.map(({ id }) => {
    const file = join(nodeDirOf(dir, id), 'log', 'supervisor.log');
    return { id, file, from: sizeOf(file), said: '' };
  });
  return () => {
    const repeated = logs.flatMap((log) => {
      const [last, before] = [...tailOf(log.file, log.from).matchAll(ERROR)].reverse();
      if (last === undefined) return [];
      const [, reason = '', hint = `Its log is ${log.file}.`] = last;
      if (kindOf(reason) !== log.said) say(`Node ${log.id} has ended, and is started again: ${reason}\nhint: ${hint}`);
      log.said = kindOf(reason);
      return log.said === kindOf(before?.[1] ?? '') ? [{ reason, hint }] : [];
    });
    const [first] = repeated;
    if (first === undefined || repeated.length < logs.length) return null;
    return new PhxError('UNAVAILABLE', `No node starts, so the cluster was stopped: ${first.reason}`, {
      hint: first.hint,
    });
  };
}

/** A reason may quote a time or a pid, which differs at each attempt. */
const kindOf = (reason: string): string => reason.replaceAll(/\d+/g, '0');

const sizeOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;

function tailOf(file: string, from: number): string {
  if (sizeOf(file) <= from) return '';
  const fd = openSync(file, 'r');
  try {
    const tail = Buffer.alloc(TAIL_BYTES);
    return tail.toString('utf8', 0, readSync(fd, tail, 0, TAIL_BYTES, Math.max(from, fstatSync(fd).size - TAIL_BYTES)));
  } finally {
    closeSync(fd);
  }
}
