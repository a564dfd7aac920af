import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { nodeId } from '../../../base/brands.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { readText } from '../../../base/system/text-file.ts';
import { parsePassword } from '../../../base/text/secret-text.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { withEnvironment } from '../../../config/config-env.ts';
import { renderNodeConfig } from '../../../config/config-render.ts';
import { DEFAULT_PORTS, NODES_MAX, takes } from '../../../config/config-schema.ts';
import { cleanHost, hostFault } from '../../../config/input/hosts.ts';
import { requireNoFaults } from '../../../config/mysqld/validate.ts';
import { provideAuthority } from '../../../config/pki/certificates.ts';
import { caDirOf, HOST_TLS } from '../../../config/pki/paths.ts';
import { newPassword } from '../../../config/secret-file.ts';
import { lastBootstrapDay } from '../../../node/main/lone-bootstrap.ts';
import { provideReadToken } from '../../../observe/monitor/read-token.ts';
import { warnIfGiven } from '../../ignored-flags.ts';
import { COPY_ADVICE, copyShared, provideClusterCertificates } from '../../local/cluster-certificates.ts';
import { type Cluster, configFileOf, nodeDirOf, parseCluster, writeCluster } from '../../local/cluster-dir.ts';
import { withHostMemory, withIdsOfCluster } from '../../local/new-node-settings.ts';
import { readGivenSettings } from '../../local/shared-settings.ts';
import { report, say } from '../../output.ts';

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
 * `phxsql init --hosts` writes one directory for each host, to be copied there. Run again, it creates missing files,
 * renews certificates that expire soon, and prepares unknown hosts to join. It touches nothing else.
 *
 *    OUT/cluster.json   the list of nodes     OUT/ca/       the certificate authority: keep it safe
 *    OUT/node-1/        node.toml  secret  root.password  ca.pem  node.pem  mysql.pem  admin.pem
 */
export async function initHosts(flags: HostsOptions): Promise<void> {
  const out = resolve(flags.out);
  const given = flags.settings === undefined ? null : readGivenSettings(flags.settings);
  const settings = given?.settings ?? {};
  const password = givenPassword(flags);
  const before = knownNodes(out);
  const name = before?.name ?? flags.cluster ?? 'phxsql';
  const hosts = flags.hosts.map(cleanHost);
  const nodes = withHosts(before?.nodes ?? [], hosts);
  requireNoFaults(
    { faults: flagFaults({ ...flags, hosts }, name, before === null), warnings: given?.warnings ?? [] },
    say,
  );
  for (const variable of withEnvironment({}, process.env).from.values()) {
    say(`warning: ${variable} is not written to the nodes' files. Set it in each node's environment.`);
  }
  // Everything has been checked, so a mistake leaves no files behind.
  mkdirSync(out, { recursive: true, mode: 0o700 });
  const founders = before?.nodes ?? nodes;
  const now = systemClock.wall();
  await provideAuthority(caDirOf(out), name, now);
  const shared = {
    secret: provideText(join(caDirOf(out), 'secret'), () => randomBytes(32).toString('hex')),
    rootPassword: provideText(join(caDirOf(out), 'root.password'), () => password ?? newPassword()),
  };
  if (password !== null && shared.rootPassword.trim() !== password) {
    const source =
      password === process.env.PHXSQL_ROOT_PASSWORD?.trim() ? 'PHXSQL_ROOT_PASSWORD' : '--root-password-file';
    say(
      `warning: ${source} is ignored, because ${out} has a password already. Change it with \`phxsql account admin set\`.`,
    );
  }
  const cluster = { name, portOffset: 0, nodes, removed: before?.removed ?? [] };
  // The hosts of the first run create the cluster. Later hosts are recorded once they have their configuration.
  if (before === null) writeCluster(out, cluster);
  const written = await provideClusterCertificates(out, cluster, now, { serviceNames: flags.serviceName });
  const files = nodes.map(({ id }) => configFileOf(out, id));
  if (files.some((file) => existsSync(file)))
    warnIfGiven(['--settings', '--data-dir'], 'on the hosts that already have a node.toml');
  for (const node of nodes) {
    const dir = nodeDirOf(out, node.id);
    copyShared(caDirOf(out), dir);
    copyText(shared.secret, join(dir, 'secret'));
    copyText(shared.rootPassword, join(dir, 'root.password'));
    const config = configFileOf(out, node.id);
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
        settings: provideReadToken(caDirOf(out), dir, withHostMemory(withIdsOfCluster(settings, files), node.host)),
      });
      writeAtomically(config, text, 'durable');
    }
    readNodeConfig(config);
  }
  if (before !== null) writeCluster(out, cluster);
  const made = nodes.map(({ id, host }) => {
    const dir = nodeDirOf(out, id);
    const has = before?.nodes.some((node) => node.id === id) ?? false;
    // A running host still has the old certificates, which lack a new host's name or expire soon.
    return { node: id, host, dir, copyAgain: has ? written.filter((file) => dirname(file) === dir) : [] };
  });
  const again = made.flatMap(({ host, copyAgain }) => copyAgain.map((file) => `Copy ${file} to ${host} again.`));
  if (again.length > 0) again.push(`${COPY_ADVICE} Skip the hosts that are gone.`);
  const lines = [...made.map(({ dir, host }) => `${dir}: for ${host}`), ...again];
  if (before === null && founders.length === 1)
    lines.push(
      `Start this node by ${lastBootstrapDay(now)}. After that it only joins an existing cluster (found_until in node.toml).`,
    );
  await report(flags.json, made, lines.join('\n'));
}

function flagFaults(flags: HostsOptions, name: string, isNew: boolean): readonly string[] {
  const { hosts, cluster = name, serviceName, dataDir, out } = flags;
  const faults: string[] = [];
  if (cluster !== name) faults.push(`--cluster: ${out} belongs to the cluster ${name}, not ${cluster}.`);
  else if (!takes('', 'cluster', name)) {
    const better =
      name
        .replaceAll(/[^\w.-]+/g, '-')
        .replaceAll(/^[_.-]+|-+$/g, '')
        .slice(0, 63) || 'prod';
    faults.push(`--cluster: a name has up to 63 letters, digits, "_", "." and "-". Write --cluster ${better}`);
  }
  for (const [i, host] of hosts.entries()) {
    const isRepeated = hosts.findIndex((each) => sameHost(each, host)) < i;
    const fault = isRepeated ? `${host} is listed twice` : hostFault(host);
    if (fault !== null) faults.push(`--hosts: ${fault}.`);
  }
  if (isNew && hosts.length > NODES_MAX) faults.push(`--hosts: a new cluster has at most ${NODES_MAX} nodes.`);
  for (const service of serviceName) {
    const fault = hostFault(service.replace(/^\*\./, ''));
    if (fault !== null) faults.push(`--service-name: ${fault}.`);
  }
  if (dataDir.trim() === '') faults.push('--data-dir must not be empty.');
  return faults;
}

const sameHost = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

/** Release 0.1.0 kept the spaces around a host, so they are removed here. */
function knownNodes(out: string): Cluster | null {
  const file = join(out, 'cluster.json');
  if (!existsSync(file)) return null;
  const cluster = parseCluster(readFileSync(file, 'utf8'), file);
  return { ...cluster, nodes: cluster.nodes.map((node) => ({ ...node, host: cleanHost(node.host) })) };
}

/** Known nodes keep their ids, and new hosts get the next ones. */
function withHosts(known: readonly NodeAddress[], hosts: readonly string[]): readonly NodeAddress[] {
  const nodes = [...known];
  for (const host of hosts) {
    if (nodes.some((node) => sameHost(node.host, host))) continue;
    const id = nodeId(Math.max(0, ...nodes.map((node) => node.id)) + 1);
    const { split, ...ports } = DEFAULT_PORTS;
    nodes.push({ id, host, ...ports, split });
  }
  return nodes;
}

/**
 * Returns the password in the file or else in the environment, or null if one is to be generated. /dev/null stands for
 * no file where one must be named, as in compose.yaml.
 */
function givenPassword({ rootPasswordFile: file }: HostsOptions): string | null {
  const variable = process.env.PHXSQL_ROOT_PASSWORD?.trim();
  const otherwise = (): string | null => (variable ? parsePassword(variable, 'PHXSQL_ROOT_PASSWORD') : null);
  if (file === undefined) return otherwise();
  const text = readText(file);
  if (text === '' && statSync(file).isCharacterDevice()) return otherwise();
  const password = parsePassword(text, file);
  if (variable && variable !== password) say('warning: PHXSQL_ROOT_PASSWORD has no effect with --root-password-file.');
  return password;
}

function provideText(file: string, make: () => string): string {
  if (!existsSync(file)) writeAtomically(file, `${make()}\n`, 'durable');
  return readFileSync(file, 'utf8');
}

function copyText(text: string, file: string): void {
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
  writeAtomically(file, text, 'durable');
}
