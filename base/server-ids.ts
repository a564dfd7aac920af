import type { NodeId } from './brands.ts';

/**
 * The MySQL server_id of each component that speaks the replication protocol. Every one has its own id, so that none of
 * them mistakes another's events for its own, or the reverse.
 */
export const mysqldServerId = (node: NodeId): number => 1000 + node;
/** The ids of sync and the dump server lie far above those of the mysqlds. */
export const syncServerId = (node: NodeId): number => 0x7f00_0000 + node;
export const dumpServerId = (node: NodeId): number => 0x7f00_0100 + node;
