/** Parses the URL with which an operator names the source of a standby cluster. */
import { resolve } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { DEFAULT_PORTS } from '../../config/config-schema.ts';
import { type Source, SSL_MODES } from '../../mysqld/standby-source.ts';

export type Address = Source['addresses'][number];

export type SourceUrl = Pick<Source, 'kind' | 'addresses' | 'sslCa'> &
  Readonly<{
    /** It is '' for a PhxSQL cluster, whose accounts have fixed names. */
    user: string;
    /** Where SQL is served: the read-write ports of a cluster, or else the same as `addresses`. */
    sqlAddresses: readonly Address[];
    /** PREFERRED uses TLS if the source offers it. */
    sslMode: Source['sslMode'] | 'PREFERRED';
  }>;

const MYSQL_PORT = 3306;
const ADDRESSES_MAX = 16;
const URL_FORM = /^(?<kind>mysql|phxsql):\/\/(?:(?<user>.*)@)?(?<hosts>[^/?@]+)\/?(?:\?(?<query>[^@]*))?$/s;
const ADDRESS_FORM = /^(?:\[(?<v6>[0-9a-f:.]+)\]|(?<name>[\w.-]+))(?::(?<port>\d+))?$/i;
const FORMS = 'Write mysql://USER@HOST[:PORT] for a MySQL server, or phxsql://HOST1,HOST2,HOST3 for a PhxSQL cluster.';

/** Says where to find the file for ssl-ca. */
export const AUTHORITY_OF: Readonly<Record<Source['kind'], string>> = {
  mysql:
    "Copy the source's authority to this machine. A stock MySQL keeps it as ca.pem in its data directory, SELECT @@datadir, @@ssl_ca shows where, and a hosted service publishes its own.",
  phxsql:
    "Copy the other cluster's ca.pem to this machine. It is beside node.toml on each of its nodes, unless mysql_ca in [tls] names another file.",
};

/** No message repeats the URL, because it may hold a password by mistake. */
const invalid = (what: string, hint = FORMS): PhxError =>
  new PhxError('CONFIG_INVALID', `The source's URL ${what}.`, { hint });

/** @throws PhxError CONFIG_INVALID */
export function parseSourceUrl(text: string): SourceUrl {
  const { kind, user = '', hosts = '', query = '' } = URL_FORM.exec(text)?.groups ?? {};
  if (kind !== 'mysql' && kind !== 'phxsql') throw invalid('is not valid');
  const options = new URLSearchParams(query);
  if (user.includes(':') || options.has('password')) {
    throw invalid('holds a password, which other users of this machine can see', 'Give it with --password-file.');
  }
  if ((kind === 'mysql') === (user === '')) throw invalid(user === '' ? 'names no user' : 'takes no user');
  const known = ['ssl-mode', 'ssl-ca', ...(kind === 'phxsql' ? ['dump-port'] : [])];
  if ([...options.keys()].some((key) => !known.includes(key))) {
    throw invalid('has an unknown option', `It may have ${known.join(', ')}.`);
  }
  const sqlAddresses = hosts
    .split(',')
    .map((each) => addressOf(each, kind === 'mysql' ? MYSQL_PORT : DEFAULT_PORTS.rw));
  if (sqlAddresses.length > ADDRESSES_MAX) throw invalid(`names more than ${ADDRESSES_MAX} hosts`);
  const addresses = kind === 'mysql' ? sqlAddresses : sqlAddresses.map((rw) => dumpAddress(rw, options));
  return { kind, user: decoded(user), addresses, sqlAddresses, ...tlsOf(kind, options) };
}

function addressOf(text: string, defaultPort: number): Address {
  const { v6, name, port } = ADDRESS_FORM.exec(text)?.groups ?? {};
  const host = v6 ?? name;
  if (host === undefined) throw invalid('has a host that is not valid');
  return { host, port: checkedPort(Number(port ?? defaultPort)) };
}

/** A port offset moves all ports of a node alike. */
function dumpAddress({ host, port }: Address, options: URLSearchParams): Address {
  const dump = options.get('dump-port') ?? port - DEFAULT_PORTS.rw + DEFAULT_PORTS.dump;
  return { host, port: checkedPort(Number(dump), "Give each node's read-write port, and add ?dump-port=PORT.") };
}

function checkedPort(port: number, hint?: string): number {
  if (Number.isInteger(port) && port >= 1 && port <= 65535) return port;
  throw invalid('leads to a port that is not between 1 and 65535', hint);
}

function tlsOf(kind: Source['kind'], options: URLSearchParams): Pick<SourceUrl, 'sslMode' | 'sslCa'> {
  const ca = options.get('ssl-ca') ?? '';
  if (ca === '' && !options.has('ssl-mode')) {
    throw invalid(
      "names no authority with which to check the source's certificate",
      `${AUTHORITY_OF[kind]} Then add ?ssl-ca=FILE to the URL. On a network that you trust, ?ssl-mode=PREFERRED does without the check.`,
    );
  }
  const modes = ['PREFERRED', ...SSL_MODES] as const;
  const given = options.get('ssl-mode')?.toUpperCase() ?? 'VERIFY_CA';
  const sslMode = modes.find((mode) => mode === given);
  if (sslMode === undefined) throw invalid('has an unknown ssl-mode', `It may be ${modes.join(', ')}.`);
  if (sslMode.startsWith('VERIFY') === (ca === '')) {
    throw invalid('has an ssl-mode that does not fit ssl-ca', 'VERIFY_CA and VERIFY_IDENTITY go with ssl-ca=FILE.');
  }
  return { sslMode, sslCa: ca === '' ? '' : resolve(ca) };
}

function decoded(user: string): string {
  try {
    return decodeURIComponent(user);
  } catch {
    throw invalid('has a % in the user name that does not begin a valid escape (write % as %25)');
  }
}
