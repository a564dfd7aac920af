// Creates a test cluster's directory with a cached template of MySQL's data, which saves a third of its first start.

import { hash } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { passwordFileOf, planCluster, secretFileOf, writeCluster } from '../../cli/local/cluster-dir.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { provideAuthority } from '../../config/pki/certificates.ts';
import { caDirOf } from '../../config/pki/paths.ts';
import { TEST_ROOT_PASSWORD } from './evidence/node-logs.ts';

/**
 * A template holds passwords that derive from the cluster's secret, so the secret cannot be random. It follows from the
 * ports, and therefore still differs between clusters that run at the same time.
 */
export async function createWithCachedTemplate(dir: string, nodes: number, portOffset: number): Promise<void> {
  const cluster = planCluster(nodes, portOffset);
  const templates = join(defaultCacheDir(process.env), 'templates');
  mkdirSync(templates, { recursive: true, mode: 0o700 });
  symlinkSync(templates, join(dir, 'template'));
  await provideAuthority(caDirOf(dir), cluster.name, Date.now());
  writeFileSync(secretFileOf(dir), `${hash('sha256', `test cluster ${portOffset}`)}\n`, { mode: 0o600 });
  writeFileSync(passwordFileOf(dir), `${TEST_ROOT_PASSWORD}\n`, { mode: 0o600 });
  writeCluster(dir, cluster);
}
