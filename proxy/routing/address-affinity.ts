import { createHash } from 'node:crypto';

/**
 * Sends all read-only connections from one client address to the same replica.
 *
 * A client cancels a statement by opening a second connection and sending KILL QUERY with the first one's id. Each
 * replica counts its own ids, so on another replica that KILL would miss, or hit somebody else. Within TLS the proxy
 * cannot see the KILL. So the choice depends on the address alone, and every worker makes the same one.
 */

/**
 * Ranks the nodes for an address: the lowest rank wins. When a replica leaves or joins, only the addresses that rank it
 * first move (rendezvous hashing).
 */
export function rankByAddress(address: string): (node: number) => number {
  return (node) => createHash('sha256').update(`${node} ${address}`).digest().readUInt32LE();
}
