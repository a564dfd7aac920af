import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parse, TomlError } from 'smol-toml';
import type { z } from 'zod';
import { checkUserSettings, type UserSettings } from '../../agent/mysqld/my-cnf.ts';
import type { ReclonePolicy } from '../../agent/recovery/reclone-plan.ts';
import { type NodeId, nodeId } from '../../base/brands.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { FlowPolicy } from '../../base/flow-policy.ts';
import { isLoopback, type LeaseTimes, type NodeAddress, type Security, type TlsFiles } from '../../base/topology.ts';
import type { PurgePolicy } from '../../binlogsvr/log/purge-policy.ts';
import type { ElectionRule, MemberKind } from '../../proto/binlogsvr-types.ts';
import type { ProxyLimits } from '../../proxy/limits.ts';
import type { SplitLimits } from '../../proxy/split/host.ts';
import type { SplitSettings } from '../../proxy/split/split-port.ts';
import { type DerivedConfig, takeoverMsMin, withDerived } from './config-derived.ts';
import { withEnvironment } from './config-env.ts';
import { type ConfigFile, fileSchema, GiB, HOUR_MS, namesAt } from './config-schema.ts';
import type { HookName } from './hook-names.ts';
import { nearest } from './nearest.ts';
import { parseSecret, readSecret, readText } from './secret-file.ts';

/** One node's configuration, checked, with defaults filled in and paths absolute. Frozen. */
export type NodeConfig = Readonly<{
  file: string;
  cluster: string;
  node: NodeId;
  self: NodeAddress;
  nodes: readonly NodeAddress[];
  dataDir: string;
  /** The address its ports are opened at, and the one its own components reach them by. */
  listen: string;
  local: string;
  security: Security;
  /** As what commands on this machine call: an administrator, where [tls] admin is given. */
  adminSecurity: Security;
  rootPasswordFile: string;
  mysqlInstallFile: string | null;
  mysqlTemplateDir: string | null;
  /** It joins a cluster there is, as what; null: a founder, or a member by the log. */
  join: JoinConfig | null;
  /** Listed alone, and without data, it founds a cluster up to this day; null: whenever. */
  foundUntil: string | null;
  lease: LeaseTimes;
  flow: FlowPolicy;
  replication: Readonly<{ batchApply: boolean; groupCommitMs: number; syncMaster: boolean }>;
  log: PurgePolicy;
  proxy: ProxyConfig;
  split: SplitConfig;
  recovery: ReclonePolicy;
  /** `phxsql chaos` may be run against it. */
  chaosAllowed: boolean;
  http: HttpConfig;
  hooks: HooksConfig;
  mysqld: UserSettings;
}>;

export type HooksConfig = Readonly<{ commands: Readonly<Record<HookName, string | null>>; timeoutMs: number }>;

export type SplitConfig = Readonly<{
  /** Paths; null: that of [tls] mysql, else one made by the port. */
  certificate: Readonly<{ cert: string; key: string }> | null;
  consistency: ConfigFile['split']['consistency'];
  limits: Pick<SplitLimits, 'connectionsMax' | 'replicaWaitMs' | 'lagMsMax'>;
  settings: Pick<SplitSettings, 'requireTls' | 'access' | 'rates'> & Readonly<{ functions: readonly string[] }>;
}>;

export type HttpConfig = Readonly<{
  enabled: boolean;
  tls: boolean;
  tokenFile: string | null;
  readTokenFile: string | null;
}>;

export type ProxyConfig = Readonly<{
  workers: number;
  limits: Omit<ProxyLimits, 'backendConnectMs' | 'greetingMs' | 'leaseLostMs'>;
  /** Networks whose connections begin with a PROXY header. */
  headersFrom: readonly string[];
  /** mysqld is told the client's address in such a header. */
  sendsHeader: boolean;
  masterServesReads: boolean;
  /** Null: it depends on whether the node has a statement-aware port. */
  readOnlyFallback: 'master' | 'refuse' | null;
  freshReads: 'lease' | 'quorum';
}>;

export type JoinConfig = Readonly<{ kind: MemberKind; election: ElectionRule }>;

export type Settings = Readonly<Record<string, unknown>>;

/** Reads the file and all it names. Throws CONFIG_INVALID with every fault found, one a line. */
export function readNodeConfig(file: string, env: NodeJS.ProcessEnv = process.env): NodeConfig {
  const path = resolve(file);
  return nodeConfigOf(readSettings(path), path, { ...filesBeside(path), env });
}

/** What the file itself says, by table. Throws CONFIG_INVALID. */
export function readSettings(path: string): Settings {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read config ${path}: ${reasonOf(error)}`, { cause: error });
  }
  return parseToml(text, path);
}

function filesBeside(path: string): ConfigFiles {
  const base = dirname(path);
  return {
    env: process.env,
    secret: (name) => readSecret(resolve(base, name)),
    readFile: (name) => readText(resolve(base, name)),
  };
}

/** What parseNodeConfig needs from disk, handed in for tests. */
export type ConfigFiles = Readonly<{
  secret: (name: string) => string;
  readFile: (name: string) => string;
  /** Settings in it are put over the file's (config-env.ts). Default: none. */
  env?: NodeJS.ProcessEnv;
}>;

export function parseNodeConfig(text: string, path: string, files: ConfigFiles): NodeConfig {
  return nodeConfigOf(parseToml(text, path), path, files);
}

/** Of a file's settings as they were parsed. */
export function nodeConfigOf(settings: Settings, path: string, files: ConfigFiles = filesBeside(path)): NodeConfig {
  const base = dirname(path);
  const at = (name: string): string => resolve(base, name);
  const given = withEnvironment(settings, files.env ?? {});
  const raw = withDerived(validate(given.raw, path, given.from));
  const nodes = raw.nodes.map((node) => Object.freeze({ ...node, id: nodeId(node.id) }));
  const lease = { leaseMs: raw.lease.lease_ms, renewMs: raw.lease.renew_ms, takeoverMs: raw.lease.takeover_ms };
  const faults = [
    ...nodeFaults(raw),
    ...joinFaults(raw),
    ...leaseFaults(lease),
    ...flowFaults(raw, lease),
    ...logFaults(raw),
    ...tlsFaults(raw),
    ...httpFaults(raw),
    ...proxyFaults(raw),
    ...splitFaults(raw),
  ];
  const self = nodes.find((node) => node.id === raw.node);
  if (self === undefined) {
    faults.push(`node: ${raw.node} is not among the ids of [[nodes]] (${nodes.map((node) => node.id).join(', ')})`);
  }
  if (faults.length > 0 || self === undefined) throw invalid(path, faults);
  checkUserSettings(raw.mysqld);
  const security = {
    ...parseSecret(files.secret(raw.secret_file), at(raw.secret_file)),
    tls: tlsFiles(raw, at, files),
  };
  const admin = raw.tls?.admin === undefined ? null : at(raw.tls.admin);
  return deepFreeze({
    file: path,
    cluster: raw.cluster,
    node: self.id,
    self,
    nodes,
    dataDir: at(raw.data_dir),
    listen: raw.listen,
    local: localAddressOf(raw.listen),
    security,
    adminSecurity:
      admin === null || security.tls === null
        ? security
        : { ...security, tls: { ...security.tls, cert: admin, key: admin } },
    rootPasswordFile: at(raw.root_password_file),
    mysqlInstallFile: raw.mysql_install_file === undefined ? null : at(raw.mysql_install_file),
    mysqlTemplateDir: raw.mysql_template_dir === undefined ? null : at(raw.mysql_template_dir),
    join: raw.join ?? null,
    foundUntil: raw.found_until ?? null,
    lease,
    flow: {
      maxCandidateLagMs: raw.flow.max_candidate_lag_ms,
      maxDelayMs: raw.flow.max_delay_ms,
      killBlockersAfterMs: raw.flow.kill_blockers_after_ms,
    },
    replication: {
      batchApply: raw.replication.batch_apply,
      groupCommitMs: raw.replication.group_commit_ms,
      syncMaster: raw.replication.sync_master,
    },
    log: {
      keepMs: Math.round(raw.log.keep_hours * HOUR_MS),
      keepBytes: Math.round(raw.log.keep_gib * GiB),
      capBytes: Math.round(raw.log.cap_gib * GiB),
    },
    proxy: proxyConfig(raw),
    split: splitConfig(raw, at, files),
    recovery: {
      mode: raw.recovery.reprovision,
      divergedData: raw.recovery.diverged_data,
      cloneMaxMiBPerS: raw.recovery.clone_max_mib_per_s,
    },
    http: {
      enabled: raw.http.enabled,
      tls: raw.http.tls,
      tokenFile: raw.http.token_file === undefined ? null : at(raw.http.token_file),
      readTokenFile: raw.http.read_token_file === undefined ? null : at(raw.http.read_token_file),
    },
    chaosAllowed: raw.chaos.allow,
    hooks: {
      commands: hookCommands(raw, at),
      timeoutMs: raw.hooks.timeout_ms,
    },
    mysqld: raw.mysqld,
  });
}

function splitConfig({ split, tls }: ConfigFile, at: (name: string) => string, files: ConfigFiles): SplitConfig {
  const { tls_cert: cert, tls_key: key } = split;
  if (cert !== undefined) files.readFile(cert);
  if (key !== undefined) files.secret(key);
  const mysql = tls?.mysql === undefined ? null : { cert: at(tls.mysql), key: at(tls.mysql) };
  return {
    certificate: cert === undefined || key === undefined ? mysql : { cert: at(cert), key: at(key) },
    consistency: split.consistency,
    limits: {
      connectionsMax: split.max_connections,
      replicaWaitMs: split.slave_wait_ms,
      lagMsMax: split.max_slave_lag_ms,
    },
    settings: {
      requireTls: split.require_tls,
      access: split.access,
      rates: split.limits.map((limit) => ({
        database: limit.database,
        readsPerS: limit.reads_per_s ?? null,
        writesPerS: limit.writes_per_s ?? null,
      })),
      functions: split.read_functions.map((name) => name.toUpperCase()),
    },
  };
}

/** Secrets are looked at here, so that a file others can read is refused before anything starts; what is in them, where it is used. */
function tlsFiles({ cluster, tls }: ConfigFile, at: (name: string) => string, files: ConfigFiles): TlsFiles | null {
  if (tls === undefined) return null;
  for (const name of [tls.ca, tls.cert, tls.mysql_ca]) if (name !== undefined) files.readFile(name);
  for (const name of [tls.key, tls.mysql, tls.admin]) if (name !== undefined) files.secret(name);
  const mysql = tls.mysql === undefined ? null : at(tls.mysql);
  return { cluster, ca: at(tls.ca), cert: at(tls.cert), key: at(tls.key), mysql, mysqlCa: at(tls.mysql_ca ?? tls.ca) };
}

/** What listens everywhere is reached over loopback, whatever becomes of the machine's other addresses. */
function localAddressOf(listen: string): string {
  if (listen === '0.0.0.0') return '127.0.0.1';
  return listen === '::' ? '::1' : listen;
}

function proxyConfig({ proxy }: DerivedConfig): ProxyConfig {
  return {
    workers: proxy.workers,
    limits: {
      connectionsMax: proxy.max_connections,
      addressConnectionsMax: proxy.max_connections_per_address,
      addressLoginsMax: Math.ceil(proxy.max_logins_per_address / proxy.workers),
      waitingMax: proxy.max_waiting,
      writeWaitMs: proxy.rw_wait_ms,
      readWaitMs: proxy.ro_wait_ms,
      lagMsMax: proxy.ro_max_lag_ms,
      handshakeMs: proxy.handshake_ms,
      allowFrom: proxy.allow_from,
    },
    headersFrom: proxy.proxy_protocol_from,
    sendsHeader: proxy.send_proxy_protocol,
    masterServesReads: proxy.ro_from_master,
    readOnlyFallback: proxy.ro_fallback ?? null,
    freshReads: proxy.fresh_reads,
  };
}

/** Throws CONFIG_INVALID with line and column. */
export function parseToml(text: string, path: string): Readonly<Record<string, unknown>> {
  try {
    return parse(text);
  } catch (error) {
    const where = error instanceof TomlError ? `:${error.line}:${error.column}` : '';
    const what = reasonOf(error).split('\n')[0] ?? '';
    throw new PhxError('CONFIG_INVALID', `read config ${path}${where}: ${what}`, { cause: error });
  }
}

/** `from`: settings that came from the environment, and under which name. */
function validate(value: unknown, path: string, from: ReadonlyMap<string, string>): ConfigFile {
  const result = fileSchema.safeParse(value);
  if (!result.success)
    throw invalid(
      path,
      result.error.issues.flatMap((issue) => describeIssue(issue, from)),
    );
  return result.data;
}

function describeIssue(issue: z.core.$ZodIssue, from: ReadonlyMap<string, string>): readonly string[] {
  const name = pathText(issue.path);
  const where = from.has(name) ? `${name} (of ${from.get(name)} in the environment)` : name;
  if (issue.code === 'unrecognized_keys') {
    const valid = namesAt(issue.path);
    return issue.keys.map((key) => {
      const close = nearest(key, valid);
      const known = close === null ? `valid names: ${valid.join(', ')}` : `did you mean ${close}?`;
      return `${where === '' ? '' : `${where}.`}${key}: no such setting (${known})`;
    });
  }
  return [`${where === '' ? 'file' : where}: ${issue.message.charAt(0).toLowerCase()}${issue.message.slice(1)}`];
}

function pathText(path: readonly PropertyKey[]): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === 'number') return `${text}[${part + 1}]`;
    return text === '' ? String(part) : `${text}.${String(part)}`;
  }, '');
}

function invalid(path: string, faults: readonly string[]): PhxError {
  const list = faults.length === 1 ? ` ${faults[0]}` : faults.map((fault) => `\n  ${fault}`).join('');
  return new PhxError('CONFIG_INVALID', `read config ${path}:${list}`);
}

/** Ids and host:port pairs are unique: two listeners on one address would silently take each other's clients. */
function nodeFaults(raw: ConfigFile): string[] {
  const faults: string[] = [];
  const ids = new Set<number>();
  const taken = new Map<string, string>();
  for (const node of raw.nodes) {
    if (ids.has(node.id)) faults.push(`nodes: id ${node.id} is given twice`);
    ids.add(node.id);
    for (const what of ['rw', 'ro', 'split', 'dump', 'rpc', 'mysql', 'http'] as const) {
      if (node[what] === undefined) continue;
      const address = `${node.host}:${node[what]}`;
      const other = taken.get(address);
      if (other !== undefined)
        faults.push(`nodes: ${address} is given twice (${other} and ${what} of node ${node.id})`);
      taken.set(address, `${what} of node ${node.id}`);
    }
  }
  return faults;
}

function joinFaults({ join, nodes }: ConfigFile): string[] {
  if (join === undefined) return [];
  const faults: string[] = [];
  if (nodes.length < 2) faults.push('join: [[nodes]] must list at least one member of the cluster beside this node');
  if (join.kind !== 'voter' && join.election !== 'neutral') {
    faults.push(`join.election: only a voter is elected, not a ${join.kind}`);
  }
  return faults;
}

function proxyFaults({ proxy, mysqld }: DerivedConfig): string[] {
  const faults: string[] = [];
  const most = proxy.max_connections_per_address;
  if (most > proxy.max_connections) {
    faults.push(`proxy.max_connections_per_address: ${most} is more than max_connections = ${proxy.max_connections}`);
  }
  if (proxy.send_proxy_protocol && mysqld['proxy_protocol_networks'] === undefined) {
    faults.push(
      'proxy.send_proxy_protocol: needs proxy_protocol_networks in [mysqld], naming the hosts of the proxies',
    );
  }
  return faults;
}

function logFaults({ log }: ConfigFile): string[] {
  if (log.cap_gib > log.keep_gib) return [];
  return [`log.cap_gib: ${log.cap_gib} must be more than keep_gib = ${log.keep_gib}`];
}

/** The holder must have stopped before another may start, under the worst allowed drift; one lost renewal must not end a lease. */
function leaseFaults({ leaseMs, renewMs, takeoverMs }: LeaseTimes): string[] {
  const faults: string[] = [];
  const least = takeoverMsMin(leaseMs);
  if (takeoverMs < least)
    faults.push(`lease.takeover_ms: ${takeoverMs} must be at least lease_ms * 1.1 + 100 = ${least}`);
  if (renewMs * 2 >= leaseMs) faults.push(`lease.renew_ms: ${renewMs} must be less than half of lease_ms = ${leaseMs}`);
  return faults;
}

/** A delay is to slow clients down, not to have them wait as long as for a failover. */
function flowFaults({ flow }: ConfigFile, { leaseMs }: LeaseTimes): string[] {
  const most = Math.floor(leaseMs / 2);
  if (flow.max_delay_ms <= most) return [];
  return [`flow.max_delay_ms: ${flow.max_delay_ms} must be at most half of lease_ms = ${most}`];
}

function tlsFaults(raw: ConfigFile): string[] {
  if (raw.tls !== undefined) return [];
  const remote = raw.nodes.filter((node) => !isLoopback(node.host)).map((node) => node.host);
  if (remote.length === 0) {
    return isLoopback(raw.listen ?? 'localhost')
      ? []
      : [`tls: needed because listen = "${raw.listen}" is not a loopback address`];
  }
  return [`tls: needed because ${remote.join(', ')} ${remote.length === 1 ? 'is' : 'are'} not a loopback address`];
}

function hookCommands({ hooks }: ConfigFile, at: (name: string) => string): Readonly<Record<HookName, string | null>> {
  const command = (name: HookName): string | null => (hooks[name] === undefined ? null : at(hooks[name]));
  return {
    on_promote: command('on_promote'),
    on_demote: command('on_demote'),
    on_failover: command('on_failover'),
    on_node_down: command('on_node_down'),
  };
}

/** A token that others can read on its way is none. */
function httpFaults({ http, tls, nodes, node, listen }: ConfigFile): string[] {
  const faults: string[] = [];
  if (http.tls && tls === undefined) faults.push('http.tls: needs the certificate of [tls]');
  const own = [nodes.find(({ id }) => id === node)?.host, listen];
  const host = own.find((each) => each !== undefined && !isLoopback(each));
  if (http.token_file !== undefined && !http.tls && http.read_token_file === undefined && host !== undefined) {
    faults.push(`http.token_file: needs http.tls = true, because ${host} is not a loopback address`);
  }
  return faults;
}

function splitFaults({ split }: ConfigFile): string[] {
  const faults: string[] = [];
  if ((split.tls_cert === undefined) !== (split.tls_key === undefined)) {
    faults.push('split: tls_cert and tls_key go together');
  }
  for (const [what, names] of [
    ['access', split.access.map(({ user }) => user)],
    ['limits', split.limits.map(({ database }) => database)],
  ] as const) {
    const twice = names.find((name, i) => names.indexOf(name) !== i);
    if (twice !== undefined) faults.push(`split.${what}: ${JSON.stringify(twice)} is given twice`);
  }
  return faults;
}

function deepFreeze<T extends object>(value: T): T {
  for (const part of Object.values(value)) if (typeof part === 'object' && part !== null) deepFreeze(part);
  return Object.freeze(value);
}
