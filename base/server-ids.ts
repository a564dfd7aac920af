import { NODE_ID_MAX, type NodeId } from './brands.ts';

/**
 * The MySQL server_id of each component that speaks the replication protocol. Every one has its own id, so that none of
 * them mistakes another's events for its own, or the reverse.
 */
export const mysqldServerId = (node: NodeId): number => 1000 + node;
export const isMysqldServerId = (id: number): boolean => id > 1000 && id <= 1000 + NODE_ID_MAX;
/** The ids of sync and the dump server lie far above those of the mysqlds. */
export const syncServerId = (node: NodeId): number => 0x7f00_0000 + node;
/** All dump ports have the same id, so that a client can move between them. */
export const DUMP_SERVER_ID = 0x7f00_0100;
/** These replicas acknowledge a master's whole binlog in advance (sync/standing-acks.ts). */
export const PLACEHOLDER_SERVER_IDS: readonly number[] = [0x7f01_0001, 0x7f01_0002, 0x7f01_0003];
/** A commit waits for the placeholders and for sync. */
export const SEMI_SYNC_REPLICA_COUNT = PLACEHOLDER_SERVER_IDS.length + 1;
