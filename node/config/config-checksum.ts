import { createHash } from 'node:crypto';
import type { NodeConfig } from './config.ts';

/**
 * What all nodes must agree on: exchanged in hello, a mismatch is refused. Hex SHA-256. Not the nodes: founders agree on
 * them by binding to one list (binlogsvr/members/bootstrap.ts), and after that the log says who belongs, whatever a file still says.
 */
export function configChecksum(config: Pick<NodeConfig, 'cluster' | 'lease'>): string {
  const agreed = {
    cluster: config.cluster,
    lease: [config.lease.leaseMs, config.lease.renewMs, config.lease.takeoverMs],
  };
  return createHash('sha256').update(JSON.stringify(agreed)).digest('hex');
}
