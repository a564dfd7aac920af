// Renders the configuration of Apache ShardingSphere-Proxy for a set of shards.

import { addressText } from '../../../base/text/wording.ts';
import type { HostPort } from '../../../observe/status/status.ts';
import { ANY_NODE_CLASS, ANY_NODE_SOURCE, NODES_PROPERTY } from './any-node.ts';
import type { ShardsFile } from './shards-file.ts';

/** The client ports of all nodes of one shard. */
export type ShardPorts = Readonly<{ name: string; rw: readonly HostPort[]; ro: readonly HostPort[] }>;

export type EngineInput = Readonly<{
  file: ShardsFile;
  ports: readonly ShardPorts[];
  password: string;
  /** The name in the XIDs of this engine. It rolls back every prepared transaction with that name that it does not know. */
  engineName: string;
}>;

const HEADER = '# Written by `phxsql shards config`. Changes made here are lost when it runs again.';
const POOL_SIZE = 50;
/** How often the engine retries an XA COMMIT or XA ROLLBACK, and how often it looks for transactions left prepared. */
const RETRY_MS = 500;
const RECOVERY_MS = 2000;

const JDBC_DEFAULTS = {
  // The engine would turn TLS off, and caching_sha2_password then refuses the first login.
  sslMode: 'PREFERRED',
  connectTimeout: 2000,
  socketFactory: ANY_NODE_CLASS,
  // Without these, values change on their way through the engine: fractions of a second are dropped, a TIMESTAMP is
  // shifted by the engine's time zone, and a YEAR becomes a date.
  treatMysqlDatetimeAsTimestamp: true,
  preserveInstants: false,
  yearIsDateType: false,
  tinyInt1isBit: false,
} as const;

/** A JSON string is also a YAML string. */
const quoted = (text: string): string => JSON.stringify(text);
/** Colons and commas need no escape in a URL's query, and a list of addresses is easier to read with them. */
const urlText = (value: string | number | boolean): string =>
  encodeURIComponent(value).replaceAll('%3A', ':').replaceAll('%2C', ',');
const indented = (lines: readonly string[]): readonly string[] => lines.map((line) => `  ${line}`);
const block = (key: string, lines: readonly string[]): readonly string[] => [`${key}:`, ...indented(lines)];
const list = (names: readonly string[]): string => `[${names.map(quoted).join(', ')}]`;

/** Returns the text of each file by its name. */
export function engineFiles(input: EngineInput): Readonly<Record<string, string>> {
  const textOf = (lines: readonly string[]): string => `${[HEADER, ...lines].join('\n')}\n`;
  return {
    'server.yaml': textOf(serverLines(input)),
    [`config-${input.file.database}.yaml`]: textOf(databaseLines(input)),
    'jta.properties': textOf(coordinatorLines(input)),
    [`${ANY_NODE_CLASS}.java`]: ANY_NODE_SOURCE,
  };
}

function serverLines({ file, password }: EngineInput): readonly string[] {
  return [
    ...block('rules', [
      '- !AUTHORITY',
      `  users: ${list([`${file.user}@%:${password}`])}`,
      '  provider: {type: ALL_PRIVILEGES_PERMITTED}',
      '- !TRANSACTION',
      '  defaultType: XA',
      '  providerType: Atomikos',
    ]),
    ...block('props', ['sql-federation-enabled: true']),
  ];
}

function databaseLines(input: EngineInput): readonly string[] {
  const { file, ports } = input;
  return [
    `schemaName: ${quoted(file.database)}`,
    ...block(
      'dataSources',
      ports.flatMap((shard) => dataSources(input, shard)),
    ),
    ...block('rules', [...shardingRule(file), ...(file.reads === 'replicas' ? readRule(file) : [])]),
  ];
}

function dataSources({ file, password }: EngineInput, { name, rw, ro }: ShardPorts): readonly string[] {
  // The socket factory ignores the URL's host and port. Both must differ between shards, because Connector/J takes
  // connections that share either one for the same resource, and the engine would then recover only one of the shards.
  const number = file.shards.findIndex((shard) => shard.name === name) + 1;
  const label = `shard-${number}.invalid:${number}`;
  const url = (nodes: readonly HostPort[]): string => {
    const options = Object.entries({
      ...JDBC_DEFAULTS,
      ...file.jdbc,
      [NODES_PROPERTY]: nodes.map(addressText).join(','),
    })
      .map(([key, value]) => `${urlText(key)}=${urlText(value)}`)
      .join('&');
    return quoted(`jdbc:mysql://${label}/${file.database}?${options}`);
  };
  const master = [
    `url: ${url(rw)}`,
    `username: ${quoted(file.user)}`,
    `password: ${quoted(password)}`,
    'minPoolSize: 1',
    `maxPoolSize: ${POOL_SIZE}`,
  ];
  if (file.reads === 'master') return block(quoted(name), master);
  // The engine runs XA recovery on the `url` of every data source. An XA COMMIT on a replica would make that node
  // diverge, so `url` leads to the master here too, and only the pool's own data source uses the read-only ports.
  const replicas = block('customPoolProps', [
    'dataSourceClassName: com.mysql.cj.jdbc.MysqlDataSource',
    ...block('dataSourceProperties', [`url: ${url(ro)}`]),
  ]);
  return [...block(`${name}-rw`, master), ...block(`${name}-ro`, [...master, ...replicas])];
}

function shardingRule({ tables, copied, shards, owners }: ShardsFile): readonly string[] {
  const keys = [...new Set(Object.values(tables))];
  const table = ([name, key]: readonly [string, string]): readonly string[] =>
    block(quoted(name), [
      `actualDataNodes: ${quoted(shards.map((shard) => `${shard.name}.${name}`).join(','))}`,
      `databaseStrategy: {standard: {shardingColumn: ${quoted(key)}, shardingAlgorithmName: by_${key}}}`,
    ]);
  const algorithm = (key: string): readonly string[] => {
    // Some clients send every parameter as a DOUBLE or as text.
    const remainder = `new BigDecimal(delegate['${key}'].toString()).toBigInteger().mod(${owners.length}G).intValue()`;
    const expression = `\${[${owners.map((owner) => `'${owner}'`).join(',')}][${remainder}]}`;
    return block(`by_${key}`, [
      'type: INLINE',
      ...block('props', [
        `algorithm-expression: ${quoted(expression)}`,
        'allow-range-query-with-inline-sharding: true',
      ]),
    ]);
  };
  const names = Object.keys(tables);
  return [
    '- !SHARDING',
    ...indented([
      ...block('tables', Object.entries(tables).flatMap(table)),
      // All tables are spread in the same way, so each shard can run a join on their keys by itself.
      `bindingTables: ${list(names.length > 1 ? [names.join(',')] : [])}`,
      `broadcastTables: ${list(copied)}`,
      ...block('shardingAlgorithms', keys.flatMap(algorithm)),
    ]),
  ];
}

function readRule({ shards }: ShardsFile): readonly string[] {
  const groups = shards.flatMap(({ name }) =>
    block(quoted(name), [
      'type: Static',
      `props: {write-data-source-name: ${name}-rw, read-data-source-names: ${name}-ro}`,
    ]),
  );
  return ['- !READWRITE_SPLITTING', ...indented(block('dataSources', groups))];
}

/** With the engine's own values, a transaction that a failover interrupts would hold its locks for five minutes. */
function coordinatorLines({ file, engineName }: EngineInput): readonly string[] {
  const settings = {
    tm_unique_name: engineName,
    default_jta_timeout: file.transactionTimeoutMs,
    max_timeout: file.transactionTimeoutMs,
    recovery_delay: RECOVERY_MS,
    oltp_retry_interval: RETRY_MS,
    oltp_max_retries: Math.ceil(file.transactionTimeoutMs / RETRY_MS),
  };
  return Object.entries(settings).map(([key, value]) => `com.atomikos.icatch.${key}=${value}`);
}
