import { createHash } from 'node:crypto';
import type { NodeConfig } from './config.ts';

/**
 * The SHA-256, in hex, of the settings that all nodes must share. Peers exchange it in their hello and refuse a
 * mismatch. The list of nodes is not part of it: the initial members agree on one list
 * (binlogsvr/core/members/bootstrap.ts), and after that the log decides who belongs.
 */
export function configChecksum(config: Pick<NodeConfig, 'cluster' | 'lease'>): string {
  const agreed = {
    cluster: config.cluster,
    lease: [config.lease.leaseMs, config.lease.renewMs, config.lease.takeoverMs],
  };
  return createHash('sha256').update(JSON.stringify(agreed)).digest('hex');
}
