import type { NodeId } from '../base/brands.ts';
import { readNodeConfig } from '../node/config/config.ts';
import type { StatusSource } from '../node/status/status-collector.ts';
import { absoluteDir, existingCluster, statusSourceOf } from './local/cluster-dir.ts';

/** The flags that say which cluster a command is about. */
export type Where = Readonly<{ dir: string; config?: string }>;

/** Whom to ask: a cluster on this machine, or the nodes a configuration names. */
export function sourceOf(flags: Where): StatusSource {
  if (flags.config === undefined) {
    const dir = absoluteDir(flags.dir);
    return statusSourceOf(dir, existingCluster(dir));
  }
  const config = readNodeConfig(flags.config);
  const nodeDirs = new Map<NodeId, string>([[config.node, config.dataDir]]);
  return { cluster: config.cluster, nodes: config.nodes, security: config.adminSecurity, nodeDirs, self: config.node };
}
