/** Generates docs/CONFIG.md and the example configuration from the schema. */
import { ENVIRONMENT_OF, environmentName } from '../../node/config/config-env.ts';
import { RELOADED } from '../../node/config/reloaded-file.ts';
import { type Setting, type Table, tables } from './settings.ts';

/** docs/CONFIG.md, made of the schema. */
export function configManual(): string {
  return `${[
    '# Configuration',
    '',
    'Made from the schema by `npm run manual`; a test holds that it is current. One TOML file a node, `phxsql node --config FILE`; every name that is not below is an',
    'error that says what may be meant. `phxsql config check` reads one and says all that is wrong with it, `phxsql config show` what is in effect and where it comes',
    `from, \`phxsql config example\` prints one with everything in it, commented. A setting can also be given as \`${ENVIRONMENT_OF}\` in the environment of the node, which beats the file.`,
    'What says *reload* is taken while the node runs, when its supervisor hears a SIGHUP (`systemctl reload`); the rest with its next start.',
    '',
    ...tables().flatMap(tableText),
  ]
    .join('\n')
    .trimEnd()}\n`;
}

function tableText({ name, isList, text, settings }: Table): readonly string[] {
  const heading = name === '' ? 'The file itself' : isList ? `[[${name}]]` : `[${name}]`;
  const rows = settings.map(rowOf);
  const table = rows.length === 0 ? [] : ['| setting | value | default | |', '|---|---|---|---|', ...rows, ''];
  return [`## ${heading}`, '', ...(text === '' ? [] : [text, '']), ...table];
}

function rowOf(setting: Setting): string {
  const { key, type, required, fallback, text } = setting;
  const given = required ? 'must be given' : fallback === undefined ? '–' : `\`${fallback}\``;
  const environment = environmentName(setting.table, key) === null ? '' : ` (${environmentName(setting.table, key)})`;
  const reload = RELOADED.has(`${setting.table}.${key}`) ? ' *reload*' : '';
  return `| \`${key}\` | ${type} | ${given} | ${cell(text)}${environment}${reload} |`;
}

const cell = (text: string): string => text.replaceAll('|', '\\|');

/** A configuration with every setting. Required ones have example values, and the others are commented out. */
export function exampleConfig(): string {
  return `${[
    '# A node of a PhxSQL cluster. What is commented is the default; docs/CONFIG.md says the same in a table.',
    '',
    ...tables().flatMap((table) => exampleTable(table)),
  ]
    .join('\n')
    .trimEnd()}\n`;
}

/** Example values for the settings that have no default. */
const EXAMPLES: Readonly<Record<string, string>> = {
  cluster: '"prod"',
  node: '1',
  data_dir: '"/var/lib/phxsql"',
  secret_file: '"/etc/phxsql/secret"',
  'nodes.id': '1',
  'nodes.host': '"127.0.0.1"',
  'tls.ca': '"/etc/phxsql/ca.pem"',
  'tls.cert': '"/etc/phxsql/node.pem"',
  'tls.key': '"/etc/phxsql/node.pem"',
  'tls.mysql': '"/etc/phxsql/mysql.pem"',
  'tls.mysql_ca': '"/etc/ssl/certs/company-ca.pem"',
  'tls.admin': '"/etc/phxsql/admin.pem"',
  listen: '"127.0.0.1"',
  found_until: '"2027-01-31"',
  root_password_file: '"/etc/phxsql/root.password"',
  mysql_install_file: '"/etc/phxsql/mysql.json"',
  mysql_template_dir: '"/var/lib/phxsql-template"',
  'nodes.split': '54323',
  'split.tls_cert': '"/etc/phxsql/mysql.pem"',
  'split.tls_key': '"/etc/phxsql/mysql.pem"',
  'lease.lease_ms': '3000',
  'lease.renew_ms': '500',
  'lease.takeover_ms': '3400',
  'proxy.workers': '2',
  'proxy.max_connections_per_address': '1000',
  'proxy.allow_from': '["10.0.0.0/8", "127.0.0.1"]',
  'proxy.proxy_protocol_from': '["10.0.0.0/8"]',
  'http.read_token_file': '"/etc/phxsql/http-read.token"',
  'http.token_file': '"/etc/phxsql/http.token"',
  'hooks.on_promote': '"/etc/phxsql/vip"',
  'hooks.on_demote': '"/etc/phxsql/vip"',
  'hooks.on_failover': '"/etc/phxsql/page"',
  'hooks.on_node_down': '"/etc/phxsql/page"',
};
/** These tables change the node's behaviour by being present, so the example comments them out. */
const ABSENT: ReadonlySet<string> = new Set(['join', 'tls']);

function exampleTable({ name, isList, text, settings }: Table): readonly string[] {
  const off = ABSENT.has(name) ? '#' : '';
  const header = name === '' ? [] : [`${off}${isList ? `[[${name}]]` : `[${name}]`}`];
  const lines = settings.flatMap(({ key, required, fallback, text: says }) => {
    const example = EXAMPLES[name === '' ? key : `${name}.${key}`];
    const value = required ? example : (fallback ?? example ?? '""');
    const comment = required && off === '' ? '' : '#';
    return [...(says === '' ? [] : [`# ${says}`]), `${comment}${key} = ${value}`];
  });
  const more = name === 'mysqld' ? ['#max_connections = 6000'] : [];
  return [...(text === '' ? [] : [`# ${text}`]), ...header, ...lines, ...more, ''];
}
