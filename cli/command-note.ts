/** Tells the nodes who runs a command that changes the cluster, so that `phxsql events` can show it. */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { rpcAddress } from '../base/topology.ts';
import { createBinlogsvrClient } from '../proto/binlogsvr-client.ts';
import { operator } from './operator.ts';
import { sourceOf, type Where } from './status-source.ts';

const CALL_MS = 5_000;
/** Once one node has the note, the others get this long. */
const OTHERS_MS = 200;
/** Other arguments, such as URLs, paths and assignments, may hold a secret. */
const PLAIN_WORD = /^[\w.:-]{1,80}$/;

/** The command runs even if no node takes the note, because it may be the one that brings the cluster back. */
export async function noteCommand(name: string, args: readonly string[], flags: Where): Promise<void> {
  const command = [name, ...args.map((arg) => (PLAIN_WORD.test(arg) ? arg : '…'))].join(' ');
  const note = { command, id: randomUUID(), ...operator() };
  try {
    const { nodes, security } = sourceOf(flags);
    const calls = nodes.map(async (node) => {
      await using client = createBinlogsvrClient(rpcAddress(node), security, node.id);
      await client.noteCommand(note, CALL_MS);
    });
    await Promise.any(calls);
    await Promise.race([Promise.allSettled(calls), pause(OTHERS_MS, undefined, { ref: false })]);
  } catch {
    // The command itself will say what is wrong.
  }
}
