import { z } from 'zod';
import { DEFAULT_RECLONE_POLICY } from '../../agent/recovery/reclone-plan.ts';
import { NODE_ID_MAX } from '../../base/brands.ts';
import { CANDIDATE_LAG_MS_MIN, DEFAULT_FLOW, DELAY_MS_MAX } from '../../base/flow-policy.ts';
import { DEFAULT_PURGE } from '../../binlogsvr/log/purge-policy.ts';
import { DEFAULT_PROXY_LIMITS } from '../../proxy/limits.ts';
import { networkFault } from '../../proxy/networks.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../proxy/split/host.ts';
import { DEFAULT_GROUP_COMMIT_MS } from '../../sync/group-commit.ts';
import { serverSchema } from './server-schema.ts';

/**
 * The schema of a node's configuration file. A name ends with its unit. Every table is strict, so a misspelt name is an
 * error and not a silent default.
 */

export const DEFAULT_PORTS = {
  rw: 54321,
  ro: 54322,
  /** A node has this port only if its file names it, as the files that phxsql writes do. */
  split: 54323,
  dump: 6000,
  rpc: 17000,
  mysql: 11111,
  http: 18080,
} as const;
/** More voters only slow every commit down. */
export const NODES_MAX = 9;

export const HOUR_MS = 3_600_000;
export const GiB = 1024 ** 3;

const port = z.int().min(1).max(65535);
const millis = z.int().min(1).max(3_600_000);
const name = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/, 'must be letters, digits, _ . - (at most 63)');
const path = z.string().min(1);
const network = z.string().superRefine((text, context) => {
  const fault = networkFault(text);
  if (fault !== null) context.addIssue({ code: 'custom', message: fault });
});

export const nodeSchema = z.strictObject({
  id: z
    .int()
    .min(1)
    .max(NODE_ID_MAX)
    .describe('1..255, unique, never given to another machine as long as the cluster lives.'),
  host: z
    .string()
    .min(1)
    .describe('Where the other nodes and clients reach it: a name, an IPv4 address or an IPv6 address.'),
  rw: port.default(DEFAULT_PORTS.rw).describe('Read-write port: leads to the master, whichever node is asked.'),
  ro: port.default(DEFAULT_PORTS.ro).describe('Read-only port: leads to a healthy slave.'),
  dump: port.default(DEFAULT_PORTS.dump).describe('Where MySQL replicas, CDC and backups attach, 64 at once.'),
  rpc: port.default(DEFAULT_PORTS.rpc).describe('The nodes among themselves, and phxsql commands.'),
  mysql: port.default(DEFAULT_PORTS.mysql).describe('The mysqld itself, for the proxies of all nodes.'),
  http: port.default(DEFAULT_PORTS.http).describe('Load balancers, Prometheus, the status page.'),
  split: port.optional().describe('The statement-aware port (54323); absent: this node has none.'),
});

/** These must be the same on all nodes. Absent values follow from lease_ms. */
export const leaseSchema = z.strictObject({
  lease_ms: millis.optional().describe('Longer: fewer needless failovers. Shorter: a dead node is replaced sooner.'),
  renew_ms: millis
    .optional()
    .describe('How often the holder renews; default a sixth of lease_ms, less than half of it.'),
  takeover_ms: millis.optional().describe('How long the others wait; default and least lease_ms * 1.1 + 100.'),
});

export const proxySchema = z.strictObject({
  workers: z.int().min(1).max(64).optional().describe('Processes; default min(4, cores / 2). Each costs 40 MiB.'),
  rw_wait_ms: z
    .int()
    .min(0)
    .max(3_600_000)
    .default(DEFAULT_PROXY_LIMITS.writeWaitMs)
    .describe('How long a connection to the RW port waits for a master. Clients usually give up at 10 s.'),
  ro_wait_ms: z
    .int()
    .min(0)
    .max(3_600_000)
    .default(DEFAULT_PROXY_LIMITS.readWaitMs)
    .describe('How long a connection to the RO port waits for a healthy slave.'),
  ro_max_lag_ms: z
    .int()
    .min(1)
    .max(3_600_000_000)
    .default(DEFAULT_PROXY_LIMITS.lagMsMax)
    .describe('A slave further behind gets no new connections; while another one is closer it loses those it has.'),
  ro_from_master: z
    .boolean()
    .default(false)
    .describe('The master serves the RO port where there is no slave to go to. It takes writes there too.'),
  ro_balance: z
    .enum(['address', 'connections'])
    .default('address')
    .describe(
      "How the read-only port chooses among other nodes' replicas. address: one replica for each client address, which KILL QUERY needs. connections: the one with the fewest connections.",
    ),
  ro_fallback: z
    .enum(['master', 'refuse'])
    .optional()
    .describe(
      'What the read-only port does without a healthy replica. master: it serves from the master, in connections that cannot write. Default: master on a node with a statement-aware port, otherwise refuse.',
    ),
  fresh_reads: z
    .enum(['lease', 'quorum'])
    .default('lease')
    .describe(
      'quorum: no clock is trusted; what the master says is held back until a majority has confirmed its epoch.',
    ),
  max_connections: z
    .int()
    .min(1)
    .max(1_000_000)
    .default(DEFAULT_PROXY_LIMITS.connectionsMax)
    .describe(
      'Per port and worker; one more is refused with a MySQL error, or takes the place of one that has not logged in, of an address with more of those.',
    ),
  max_connections_per_address: z
    .int()
    .min(1)
    .max(1_000_000)
    .optional()
    .describe(
      'Of these, from one address; default max_connections. Behind a load balancer that sends no PROXY header all share one.',
    ),
  max_logins_per_address: z
    .int()
    .min(1)
    .max(1_000_000)
    .default(DEFAULT_PROXY_LIMITS.addressLoginsMax)
    .describe(
      'Connections from one address, over all ports of the node, that have reached mysqld and not logged in; further ones wait their turn, ' +
        "as long as for a master, and are then refused with error 1040. So nobody takes all of mysqld's connections without a password. " +
        'What is inside of TLS is not seen: such a connection counts until mysqld has answered six times, or twice with silence behind it.',
    ),
  max_waiting: z
    .int()
    .min(1)
    .max(1_000_000)
    .default(DEFAULT_PROXY_LIMITS.waitingMax)
    .describe('Connections per port and worker that wait for a master or a slave.'),
  handshake_ms: z
    .int()
    .min(100)
    .max(3_600_000)
    .default(DEFAULT_PROXY_LIMITS.handshakeMs)
    .describe('How long a client may take to log in, and a load balancer to send its PROXY header.'),
  allow_from: z
    .array(network)
    .default([])
    .describe(
      'The addresses and networks from which clients may connect to the three client ports; other clients get error 1130. ' +
        'An empty list allows every address. Behind a load balancer the address in its PROXY header counts.',
    ),
  proxy_protocol_from: z
    .array(network)
    .default([])
    .describe(
      'Addresses and networks of load balancers: their connections begin with a PROXY header, which is believed.',
    ),
  send_proxy_protocol: z
    .boolean()
    .default(false)
    .describe(
      "mysqld is told the client's address in a PROXY header. Only Percona Server takes it, from the hosts that proxy_protocol_networks " +
        'in [mysqld] names, and from these hosts it takes no connection without: phxsql verify fails there, and so does CLONE, so that a ' +
        'node which lost its data can take it only from one whose mysqld was restarted without proxy_protocol_networks.',
    ),
});

const perSecond = z.number().positive().max(1_000_000);

/** The statement-aware port. */
export const splitSchema = z.strictObject({
  tls_cert: path
    .optional()
    .describe(
      'PEM files of its own certificate. Absent: that of [tls] mysql, or one it makes for itself, which nobody can check.',
    ),
  tls_key: path.optional().describe('The key of tls_cert, mode 0600; may be the same file.'),
  require_tls: z.boolean().default(false).describe('Nobody logs in without TLS.'),
  max_connections: z
    .int()
    .min(1)
    .max(1_000_000)
    .default(DEFAULT_SPLIT_LIMITS.connectionsMax)
    .describe('Per worker; who is one too many fares as with that of [proxy].'),
  consistency: z
    .enum(['session', 'node', 'global'])
    .default('node')
    .describe(
      'Which acknowledged writes a read sees: those of its own connection, those through this port of this node, or all in the cluster.',
    ),
  slave_wait_ms: z
    .int()
    .min(0)
    .max(60_000)
    .default(DEFAULT_SPLIT_LIMITS.replicaWaitMs)
    .describe(
      'How long a read waits for its slave to have executed what the session has seen; then the master gets it.',
    ),
  max_slave_lag_ms: z
    .int()
    .min(1)
    .max(3_600_000)
    .default(DEFAULT_SPLIT_LIMITS.lagMsMax)
    .describe('A slave further behind is not read from.'),
  read_functions: z
    .array(z.string().min(1))
    .default([])
    .describe(
      'Stored functions that only read, as they are called: name or schema.name. Calls of others go to the master.',
    ),
  access: z
    .array(
      z.strictObject({
        user: z.string(),
        allow: z.array(network).default([]),
        deny: z.array(network).default([]),
      }),
    )
    .default([])
    .describe('From where accounts may connect; user "*": those not named.'),
  limits: z
    .array(
      z.strictObject({
        database: z.string().min(1),
        reads_per_s: perSecond.optional(),
        writes_per_s: perSecond.optional(),
      }),
    )
    .default([])
    .describe(
      'Statements a second of sessions whose database it is, on this node; shared out evenly among its workers.',
    ),
});

/** How a node with unusable data is re-cloned. */
export const recoverySchema = z.strictObject({
  reprovision: z
    .enum(['auto', 'off'])
    .default(DEFAULT_RECLONE_POLICY.mode)
    .describe('off: it says why, and waits for a person.'),
  diverged_data: z
    .enum(['set-aside', 'erase'])
    .default(DEFAULT_RECLONE_POLICY.divergedData)
    .describe('Data that is not in the log is kept beside the data directory (one copy), or erased.'),
  clone_max_mib_per_s: z
    .int()
    .min(0)
    .max(1_048_576)
    .default(DEFAULT_RECLONE_POLICY.cloneMaxMiBPerS)
    .describe('How much of its network the donor gives to a copy; 0 = no bound.'),
});

/** For a node that joins an existing cluster. */
export const joinSchema = z.strictObject({
  kind: z
    .enum(['voter', 'learner', 'witness'])
    .default('voter')
    .describe('voter: MySQL and a vote. learner: MySQL, no vote. witness: a vote, no MySQL.'),
  election: z
    .enum(['prefer', 'neutral', 'never'])
    .default('neutral')
    .describe('prefer: the others leave it a second to stand first. never: it is not elected.'),
});

/** Flow control, which bounds the time of a failover. */
export const flowSchema = z.strictObject({
  max_candidate_lag_ms: z
    .int()
    .min(CANDIDATE_LAG_MS_MIN)
    .max(3_600_000)
    .default(DEFAULT_FLOW.maxCandidateLagMs)
    .describe(
      'Behind more than this, the least-lagged node that may be elected has commits delayed. Less: commits wait sooner.',
    ),
  max_delay_ms: z
    .int()
    .min(0)
    .max(DELAY_MS_MAX)
    .default(DEFAULT_FLOW.maxDelayMs)
    .describe(
      'A commit waits at most this much longer for its acknowledgement; 0: none does, and a slave may fall behind without end.',
    ),
  kill_blockers_after_ms: z
    .int()
    .min(0)
    .max(3_600_000)
    .default(DEFAULT_FLOW.killBlockersAfterMs)
    .describe(
      'A session on a slave that keeps its applier waiting (LOCK TABLES, FLUSH TABLES, a long read before a DDL) is killed; 0: none is.',
    ),
});

/** How this node's MySQL commits and replicates. */
export const replicationSchema = z.strictObject({
  batch_apply: z
    .boolean()
    .default(true)
    .describe(
      "Under load this node's MySQL applies many of the master's transactions as one, which is several times faster. false: it applies them one by one.",
    ),
  group_commit_ms: z
    .int()
    .min(0)
    .max(100)
    .default(DEFAULT_GROUP_COMMIT_MS)
    .describe(
      'While several sessions commit, an append to the log waits for more of them: as long as two appends take, and at most this long. 0: it never waits.',
    ),
  sync_master: z
    .boolean()
    .default(false)
    .describe(
      'true: as master, this node also syncs its binlog and redo log at each commit, which is slower. The replicated log is always synced.',
    ),
});

/** Retention of the replicated log. */
export const logSchema = z.strictObject({
  keep_hours: z
    .number()
    .positive()
    .max(87_600)
    .default(DEFAULT_PURGE.keepMs / HOUR_MS)
    .describe('What is older may go, whatever keep_gib says. More: who reads the log may be away longer.'),
  keep_gib: z
    .number()
    .positive()
    .max(65_536)
    .default(DEFAULT_PURGE.keepBytes / GiB)
    .describe(
      'What lies before the newest so many GiB may go, however young it is: size it for the time that backups of the log and followers may be away.',
    ),
  cap_gib: z
    .number()
    .positive()
    .max(65_536)
    .default(DEFAULT_PURGE.capBytes / GiB)
    .describe('A member that is dead or behind holds the log up to here; then it is left behind. More than keep_gib.'),
});

/** The HTTP port, for load balancers, Prometheus and the status page. */
export const httpSchema = z.strictObject({
  enabled: z.boolean().default(true).describe('Whether this node listens there at all. Hooks are called either way.'),
  tls: z.boolean().default(false).describe('With the certificate of [tls].'),
  read_token_file: path
    .optional()
    .describe(
      'A file (mode 0600) with the token that the status page, /status, /events and /cluster require. They are then served only over TLS, on the same port. Health checks and /metrics stay open. Absent: everything can be read without a token.',
    ),
  token_file: path
    .optional()
    .describe(
      'Whoever shows what is in this file (mode 0600) may switch over. Absent: nobody may change anything over HTTP.',
    ),
});

/** Whether `phxsql chaos` may kill processes of this cluster, and drop its database phxsql_chaos. */
export const chaosSchema = z.strictObject({
  allow: z.boolean().default(false).describe('It kills processes, and drops the database phxsql_chaos.'),
});

/**
 * Executables this node runs when its part in the cluster changes; relative paths are relative to the configuration
 * file.
 */
export const hooksSchema = z.strictObject({
  on_promote: path.optional().describe('This node serves writes now.'),
  on_demote: path
    .optional()
    .describe('It does not any more; also when its monitor starts on a node that is not master.'),
  on_failover: path.optional().describe('On the new master: it took over from another node.'),
  on_node_down: path.optional().describe('On the master: another node stopped answering.'),
  timeout_ms: z.int().min(100).max(600_000).default(10_000).describe('One that takes longer is killed.'),
});

/** PEM files, read again when they change (phxsql ca). A key and its certificate may be one file. */
export const tlsSchema = z.strictObject({
  ca: path.describe("Who issues the cluster's certificates."),
  cert: path.describe('The certificate of this node.'),
  key: path.describe('Its key, mode 0600; may be the same file.'),
  mysql: path
    .optional()
    .describe(
      'What mysqld and the dump port show their clients, key and certificate in one. Absent: mysqld makes its own, which nobody can check.',
    ),
  mysql_ca: path
    .optional()
    .describe(
      'Who issues what mysqld shows on all nodes, where that is not `ca`: certificates of your own, with the names in them that clients use and the hosts of all nodes, which are compared.',
    ),
  admin: path
    .optional()
    .describe(
      "What phxsql's commands call with on this machine, key and certificate in one. Absent: they can look, not change.",
    ),
});

export const mysqldSchema = z.record(
  z.string().min(1),
  z.union([z.string(), z.number(), z.boolean(), z.array(z.string())]),
);

export const fileSchema = z.strictObject({
  cluster: name.describe('Its name, the same on all nodes.'),
  node: z.int().min(1).max(NODE_ID_MAX).describe('Which of [[nodes]] this one is.'),
  data_dir: path.describe('Everything this node keeps. Relative paths are relative to the configuration file.'),
  secret_file: path.describe(
    'What all nodes of the cluster share, at least 32 characters, mode 0600; openssl rand -hex 32 makes one.',
  ),
  listen: z
    .union([z.ipv4(), z.ipv6()])
    .optional()
    .describe(
      'The address to listen on. Default: its host if that is a loopback address, else all addresses (0.0.0.0, or :: if a host in [[nodes]] is an IPv6 address).',
    ),
  found_until: z.iso
    .date('must be a day, as "2027-01-31"')
    .optional()
    .describe(
      'For a node that [[nodes]] lists alone: up to this day (UTC) it founds a cluster if data_dir is empty. Later, with a new disk say, ' +
        'it waits for the members of the one it founded. Absent: it always founds one.',
    ),
  root_password_file: path
    .optional()
    .describe(
      "Password root@'%' gets when the cluster elects its first master. Default: root.password in data_dir, made if missing.",
    ),
  mysql_install_file: path
    .optional()
    .describe('Which MySQL server to run, as `cluster start` found it; without it every node looks for one itself.'),
  mysql_template_dir: path
    .optional()
    .describe(
      'Where nodes of one machine share a fresh MySQL data directory, so that only one of them has to make it.',
    ),
  nodes: z
    .array(nodeSchema)
    .min(1)
    .max(NODES_MAX)
    .describe('Founders list all nodes alike; who joins lists itself and members to ask.'),
  join: joinSchema
    .optional()
    .describe('This node joins a cluster there is; [[nodes]] then lists it and at least one member to ask.'),
  lease: leaseSchema
    .prefault({})
    .describe(
      'How long a master may go on without a word. All nodes must say the same: to change it stop all, edit all, start all.',
    ),
  flow: flowSchema
    .prefault({})
    .describe('How long another node may need until it can be master, and what is done about it.'),
  replication: replicationSchema.prefault({}).describe("How this node's MySQL commits and replicates."),
  log: logSchema
    .prefault({})
    .describe(
      'How much of the replicated log this node keeps beyond what a member needs. Less: who was away longer has to be cloned.',
    ),
  proxy: proxySchema.prefault({}).describe('The ports of clients.'),
  split: splitSchema.prefault({}).describe('The statement-aware port.'),
  recovery: recoverySchema.prefault({}).describe('How a node whose data is of no use to the cluster gets new data.'),
  chaos: chaosSchema.prefault({}).describe('Whether phxsql chaos may be run against this cluster.'),
  http: httpSchema.prefault({}).describe('What the node says over HTTP. Without a token it only tells.'),
  hooks: hooksSchema
    .prefault({})
    .describe(
      'Executables this node runs when its part in the cluster changes; paths are relative to the configuration file.',
    ),
  mysqld: mysqldSchema
    .default({})
    .describe(
      'Options for mysqld, in TOML or as in my.cnf. include = "FILE" reads an existing my.cnf. Options that the cluster manages are refused.',
    ),
  server: serverSchema.prefault({}).describe('What this node sets up in its MySQL. Give all nodes the same values.'),
  tls: tlsSchema
    .optional()
    .describe(
      'Needed where a node listens on more than loopback: PEM files, read again when they change (phxsql ca). A key and its certificate may be one file.',
    ),
});

export type ConfigFile = z.infer<typeof fileSchema>;

const TABLES: Readonly<Record<string, z.ZodObject>> = {
  '': fileSchema,
  flow: flowSchema,
  replication: replicationSchema,
  nodes: nodeSchema,
  join: joinSchema,
  lease: leaseSchema,
  log: logSchema,
  proxy: proxySchema,
  split: splitSchema,
  recovery: recoverySchema,
  server: serverSchema,
  chaos: chaosSchema,
  http: httpSchema,
  hooks: hooksSchema,
  tls: tlsSchema,
};

/** Each table ('' = the file itself) with the names of its single values. */
export function settingTables(): readonly (readonly [table: string, keys: readonly string[]])[] {
  return Object.entries(TABLES).map(([table, schema]) => [
    table,
    Object.keys(schema.shape).filter((key) => table !== '' || !(key in TABLES || key === 'mysqld')),
  ]);
}

/** Whether the schema accepts this value for the setting, regardless of other settings. */
export function takes(table: string, key: string, value: unknown): boolean {
  return TABLES[table]?.shape[key]?.safeParse(value).success ?? false;
}

/** Names valid in the table at `path` (array indexes left out). */
export function namesAt(path: readonly PropertyKey[]): readonly string[] {
  const table = TABLES[path.filter((part) => typeof part === 'string').join('.')];
  return table === undefined ? [] : Object.keys(table.shape);
}
