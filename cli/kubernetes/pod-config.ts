// Writes the configuration of the node in a pod. The chart's `keys` container puts the secret files beside it.

import { nodeId } from '../../base/brands.ts';
import { renderNodeConfig } from '../../config/config-render.ts';
import { HOST_TLS } from '../../config/pki/paths.ts';
import { withoutDistinctIds } from '../local/new-node-settings.ts';
import { addressOf, FOUNDERS, idsUpTo, type Release } from './release.ts';

export const CONFIG_FILE = '/etc/phxsql/node.toml';
/** It lies below the volume's root, so that one rename can set all of it aside. */
export const DATA_DIR = '/var/lib/phxsql/node';

/**
 * founder: with an empty volume it creates a cluster with the other founders, if theirs are empty too.
 * alone: it is listed alone, as a restore requires.
 * member: it never creates a cluster.
 */
export type Part = 'founder' | 'alone' | 'member';

export function podConfig(release: Release, node: number, part: Part): string {
  const ids = part === 'alone' ? [node] : [...new Set([...idsUpTo(FOUNDERS), node])];
  const { backup, server } = release.settings;
  const tls = { ...HOST_TLS, ...(release.tlsSecret === '' ? {} : { mysql_ca: 'mysql-ca.pem' }) };
  return renderNodeConfig({
    cluster: release.name,
    node: nodeId(node),
    nodes: ids.map((id) => addressOf(release, id)),
    ...(part === 'member' ? { join: { kind: 'voter', election: 'neutral' } } : {}),
    ...(release.listen === undefined ? {} : { listen: release.listen }),
    dataDir: DATA_DIR,
    secretFile: 'secret',
    rootPasswordFile: 'root.password',
    tls,
    settings: {
      ...withoutDistinctIds(release.settings),
      backup: { ...backup, ...(release.hasBackupKey ? { key_file: 'backup.key' } : {}) },
      server: { memory: 'auto', ...server },
    },
  });
}
