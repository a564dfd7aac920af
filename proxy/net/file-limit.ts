// Tells when a proxy worker is about to run out of file descriptors.

import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { descriptorOf } from '../../base/system/direct-io.ts';

/** These are kept for refusing further clients, and for the server connections of those that are admitted. */
const RESERVED = 16;

/** Returns how many files this process may have open. Node has raised its soft limit to the hard one. */
export function readFileLimit(): number {
  const limit = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
  return limit === undefined ? Number.POSITIVE_INFINITY : Number(limit);
}

/** Linux gives out the lowest free descriptor, so all below that of a new socket are in use. */
export const isNearLimit = (accepted: Socket, limit: number): boolean => descriptorOf(accepted) >= limit - RESERVED;
