import { setTimeout as pause } from 'node:timers/promises';
import { Link } from '../target/link.ts';
import type { ChaosTarget } from '../target/target.ts';

// This file keeps a node's mysqld busy with reads.

/** A node at its CPU limit has this many cores, and this many sessions that repeat the query. */
export const BUSY = { cores: 0.4, readers: 8, query: "SELECT BENCHMARK(200000, SHA2('busy', 256))" } as const;
const RECONNECT_MS = 200;

/** Returns a function that stops the readers, each after its current query. */
export function startBusyReaders(target: ChaosTarget, node: number): () => void {
  let over = false;
  const read = async (link: Link): Promise<void> => {
    while (!over) {
      try {
        await link.open();
        await link.query(BUSY.query, [], 'none');
      } catch {
        await pause(RECONNECT_MS);
      }
    }
    link.drop();
  };
  for (let i = 0; i < BUSY.readers; i += 1) void read(new Link(target, 'node', node, []));
  return () => {
    over = true;
  };
}
