import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type NodeId, nodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { renderNodeConfig } from '../../../node/config/config-render.ts';
import { DEFAULT_PORTS, NODES_MAX, nodeSchema } from '../../../node/config/config-schema.ts';
import { writeAtomically } from '../../../node/files.ts';
import { lastBootstrapDay } from '../../../node/main/lone-bootstrap.ts';
import { provideReadToken } from '../../../node/monitor/read-token.ts';
import { provideAuthority } from '../../../node/pki/certificates.ts';
import { caDirOf, HOST_TLS } from '../../../node/pki/paths.ts';
import { copyShared, provideClusterCertificates } from '../../local/cluster-certificates.ts';
import { newPassword, nodeDirOf, parseCluster, writeCluster } from '../../local/cluster-dir.ts';
import { parseSettings } from '../../local/shared-settings.ts';
import { report } from '../../output.ts';

export type HostsOptions = Readonly<{
  hosts: readonly string[];
  out: string;
  cluster?: string;
  dataDir: string;
  serviceName: readonly string[];
  rootPasswordFile?: string;
  settings?: string;
  json?: true;
}>;

/**
 * `phxsql init --hosts`: for each host a directory with all it needs, to be copied there. Given again it makes what is missing, issues
 * what ends soon, and makes newcomers of hosts it did not know; nothing else is touched.
 *
 *    OUT/cluster.json   who there is          OUT/ca/       the authority: stays where it is safe
 *    OUT/node-1/        node.toml  secret  root.password  ca.pem  node.pem  mysql.pem  admin.pem
 */
export async function initHosts(flags: HostsOptions): Promise<void> {
  const out = resolve(flags.out);
  const settings = flags.settings === undefined ? {} : parseSettings(readText(flags.settings), flags.settings);
  mkdirSync(out, { recursive: true, mode: 0o700 });
  const before = knownNodes(out);
  const name = before?.name ?? flags.cluster ?? 'phxsql';
  if (flags.cluster !== undefined && flags.cluster !== name) {
    throw new PhxError('CONFIG_INVALID', `make configurations: ${out} is of cluster ${name}, not ${flags.cluster}`);
  }
  const nodes = withHosts(before?.nodes ?? [], flags.hosts);
  const founders = before?.nodes ?? nodes;
  const now = systemClock.wall();
  await provideAuthority(caDirOf(out), name, now);
  const shared = {
    secret: provideText(join(caDirOf(out), 'secret'), () => randomBytes(32).toString('hex')),
    rootPassword: provideText(join(caDirOf(out), 'root.password'), () => givenPassword(flags) ?? newPassword()),
  };
  const cluster = { name, portOffset: 0, nodes, removed: before?.removed ?? [] };
  // Who was there before founds the cluster: newcomers are noted once they have their configuration.
  if (before === null) writeCluster(out, cluster);
  const written = await provideClusterCertificates(out, cluster, now, { serviceNames: flags.serviceName });
  for (const node of nodes) {
    const dir = nodeDirOf(out, node.id);
    copyShared(caDirOf(out), dir);
    copyText(shared.secret, join(dir, 'secret'));
    copyText(shared.rootPassword, join(dir, 'root.password'));
    const config = join(dir, 'node.toml');
    if (!existsSync(config)) {
      const joins = !founders.some(({ id }) => id === node.id);
      const text = renderNodeConfig({
        cluster: name,
        node: node.id,
        ...(joins
          ? { join: { kind: 'voter', election: 'neutral' }, nodes: [...founders.slice(0, NODES_MAX - 1), node] }
          : { nodes: founders, ...(founders.length > 1 ? {} : { foundUntil: lastBootstrapDay(now) }) }),
        dataDir: flags.dataDir,
        secretFile: 'secret',
        rootPasswordFile: 'root.password',
        tls: HOST_TLS,
        settings: provideReadToken(caDirOf(out), dir, settings),
      });
      writeAtomically(config, text, 'durable');
    }
    readNodeConfig(config);
  }
  if (before !== null) writeCluster(out, cluster);
  const made = nodes.map(({ id, host }) => {
    const dir = nodeDirOf(out, id);
    const has = before?.nodes.some((node) => node.id === id) ?? false;
    // What runs there has the old ones: not the name of a host that is new, or an end that is near.
    return { node: id, host, dir, copyAgain: has ? written.filter((file) => dirname(file) === dir) : [] };
  });
  const again = made.flatMap(({ host, copyAgain }) => copyAgain.map((file) => `copy ${file} to ${host} once more`));
  const lines = [...made.map(({ dir, host }) => `${dir}: for ${host}`), ...again];
  if (before === null && founders.length === 1)
    lines.push(
      `start it until ${lastBootstrapDay(now)}: a node alone founds no cluster later (found_until in its node.toml)`,
    );
  await report(flags.json, made, lines.join('\n'));
}

function knownNodes(out: string): ReturnType<typeof parseCluster> | null {
  const file = join(out, 'cluster.json');
  return existsSync(file) ? parseCluster(readFileSync(file, 'utf8'), file) : null;
}

/** The known nodes keep their ids; hosts they do not have get the next ones. @throws PhxError CONFIG_INVALID */
function withHosts(known: readonly NodeAddress[], hosts: readonly string[]): readonly NodeAddress[] {
  const nodes = [...known];
  for (const host of hosts) {
    if (nodes.some((node) => node.host === host)) continue;
    const id: NodeId = nodeId(Math.max(0, ...nodes.map((node) => node.id)) + 1);
    const { data, error } = nodeSchema.safeParse({ id, host, split: DEFAULT_PORTS.split });
    if (data === undefined) {
      const why = error.issues.map(({ message }) => message).join('; ');
      throw new PhxError('CONFIG_INVALID', `make configurations: host ${host}: ${why}`);
    }
    nodes.push({ ...data, id });
  }
  return nodes;
}

/** An empty file is none: a file that has to be named may be left empty. */
function givenPassword({ rootPasswordFile }: HostsOptions): string | null {
  const given = rootPasswordFile === undefined ? '' : readText(rootPasswordFile).trimEnd();
  return given === '' ? null : given;
}

function provideText(file: string, make: () => string): string {
  if (!existsSync(file)) writeAtomically(file, `${make()}\n`, 'durable');
  return readFileSync(file, 'utf8');
}

function copyText(text: string, file: string): void {
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
  writeAtomically(file, text, 'durable');
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read ${path}: ${reasonOf(error)}`, { cause: error });
  }
}
