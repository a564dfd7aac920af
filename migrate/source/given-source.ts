/** Logs in to the source that an operator has named, and reads what `init --follow` and `follow` need to know. */

import type { ConnectionOptions } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { PhxError } from '../../base/errors.ts';
import { readText } from '../../base/system/text-file.ts';
import { parsePassword } from '../../base/text/secret-text.ts';
import { parseSecret, readSecret } from '../../config/secret-file.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { logsCascades } from '../../mysql/restrictions/mysql-settings.ts';
import { type Fault, FOREIGN_TABLES_SQL } from '../../mysqld/datadir/adoption.ts';
import { sealPassword } from '../../mysqld/host/connections/sealed-password.ts';
import { askCluster } from '../../mysqld/host/connections/site-session.ts';
import { type Login, SourceSession, tlsFaultOf } from '../../mysqld/host/connections/source-session.ts';
import type { Donor } from '../../mysqld/host/offline/copy-source.ts';
import { encodeSource, type Source, type SourcePast, sourceName } from '../../mysqld/standby-source.ts';
import { siteReader } from './site-reader.ts';
import { binlogFaults, grantee, hasPrivilege, type SourceFacts } from './source-faults.ts';
import { AUTHORITY_OF, parseSourceUrl, type SourceUrl } from './source-url.ts';

const EQUAL_FOR_CLONE = ['character_set_server', 'collation_server', 'character_set_filesystem'];
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** This leaves half of the log's limit for a source to its addresses and GTID sets. */
const AUTHORITY_CHARS_MAX = 4 * 1024;

export class GivenSource {
  readonly name: string;
  readonly facts: SourceFacts;
  readonly donor: Donor;
  /** How to open further sessions that run SQL. */
  readonly connection: ConnectionOptions;
  readonly #url: SourceUrl;
  /** The account that reads the binlog. */
  readonly #login: Login & Pick<Donor, 'sslMode'>;
  readonly #reader: Source['reader'];

  private constructor(
    url: SourceUrl,
    login: Login & Pick<Donor, 'sslMode'>,
    donor: Donor,
    facts: SourceFacts,
    connection: ConnectionOptions,
    reader: Source['reader'],
  ) {
    this.#reader = reader;
    this.connection = connection;
    this.name = sourceName(url);
    this.facts = facts;
    this.donor = donor;
    this.#url = url;
    this.#login = login;
  }

  /** @throws PhxError CONFIG_INVALID, MYSQL_AUTH, MYSQL_DOWN */
  static async examine(text: string, passwordFile: string): Promise<GivenSource> {
    const url = parseSourceUrl(text);
    const logins = loginsOf(url, passwordFile);
    const [copies, sql] = await logIn(url.sqlAddresses, logins.copies).catch(withHint(url));
    using _sql = sql;
    const [reads, binlog] = await logIn(url.addresses, logins.reads).catch(withHint(url));
    using _binlog = binlog;
    const facts = await factsOf(sql);
    const { variables, plugins } = facts;
    // A read-write port leads to the master. A replica's copy could have gaps in its GTIDs.
    const master = { host: variables['report_host'] ?? '', port: Number(variables['port']) };
    const donor: Donor = {
      ...copies,
      ...(url.kind === 'phxsql' ? master : sql.address),
      sslMode: sql.sslMode,
      variables: Object.fromEntries(EQUAL_FOR_CLONE.map((name) => [name, variables[name] ?? ''])),
      plugins,
    };
    const secret = logins.secrets[logins.copies.indexOf(copies)];
    const reader = secret === undefined ? undefined : siteReader(url.sqlAddresses, secret, reads.password);
    return new GivenSource(url, { ...reads, sslMode: binlog.sslMode }, donor, facts, sql.options, reader);
  }

  get kind(): SourceUrl['kind'] {
    return this.#url.kind;
  }

  get binlogFaults(): readonly Fault[] {
    return this.#url.kind === 'phxsql' ? [] : binlogFaults(this.facts, this.#login.password);
  }

  /** Whether the source logs the rows of its cascades, and sends them as they are. A dump port corrects them. */
  get logsCascades(): boolean {
    return this.#url.kind === 'mysql' && logsCascades(this.facts.variables);
  }

  /** This opens a new connection, because a copy takes longer than the source may keep an idle one. */
  async position(): Promise<Readonly<{ executed: GtidSet; purged: GtidSet }>> {
    using session = await SourceSession.open(this.#url.addresses, this.#login);
    return { purged: await session.gtids('purged'), executed: await session.gtids('executed') };
  }

  async hasPartitions(): Promise<boolean> {
    using session = await SourceSession.open(this.#url.addresses, this.#login);
    const sql = "SELECT 1 FROM information_schema.TABLES WHERE CREATE_OPTIONS LIKE '%partitioned%' LIMIT 1";
    return (await session.query(sql)).length > 0;
  }

  /** Returns the GTIDs that a cluster counts as executed without having their changes. */
  async skipped(): Promise<string> {
    if (this.kind === 'mysql') return '';
    using session = await SourceSession.open(this.#url.addresses, this.#login);
    return (await askCluster(session))?.skipped ?? '';
  }

  /** Returns the source as the log of the cluster with this secret holds it. */
  encode(clusterSecret: string, ignoredTables?: Source['ignoredTables'], history?: SourcePast): string {
    const { kind, addresses } = this.#url;
    const { user, password, sslMode, sslCa, authority } = this.#login;
    const sealedPassword = sealPassword(password, clusterSecret);
    return encodeSource({
      kind,
      addresses,
      user,
      sealedPassword,
      sslMode,
      sslCa,
      authority,
      promoting: false,
      ignoredTables,
      reader: this.#reader,
      ...history,
    });
  }
}

/** A cluster has one login of each kind for each of its `secrets`. */
type Logins = Readonly<Record<'copies' | 'reads', readonly Login[]> & { secrets: readonly string[] }>;

/** The secret of a PhxSQL source is used for deriving passwords, and is not kept. */
function loginsOf(url: SourceUrl, passwordFile: string): Logins {
  const { user, sslMode, sslCa } = url;
  const tls = { sslMode, sslCa, authority: sslCa === '' ? undefined : authorityIn(sslCa) };
  const text = readSecret(passwordFile);
  if (url.kind === 'mysql') {
    const login = { user, password: parsePassword(text, passwordFile), ...tls };
    return { copies: [login], reads: [login], secrets: [] };
  }
  const { clusterSecret, otherSecrets = [] } = parseSecret(text, passwordFile, true);
  const secrets = [clusterSecret, ...otherSecrets];
  const as = (account: 'clone' | 'replica'): readonly Login[] =>
    secrets.map((secret) => ({
      user: INTERNAL_ACCOUNTS[account],
      password: internalPassword(secret, account),
      ...tls,
    }));
  return { copies: as('clone'), reads: as('replica'), secrets };
}

/** Only certificates are kept, because a PEM file may hold a key too. @throws PhxError CONFIG_INVALID */
function authorityIn(file: string): string | undefined {
  const certificates = readText(file).match(CERTIFICATE)?.join('\n');
  if (certificates === undefined) throw new PhxError('CONFIG_INVALID', `${file} holds no certificate in PEM format.`);
  return certificates.length <= AUTHORITY_CHARS_MAX ? `${certificates}\n` : undefined;
}

/** While the source's secret is being replaced, an account may have the password from either secret. */
async function logIn(
  addresses: SourceUrl['sqlAddresses'],
  logins: readonly Login[],
): Promise<readonly [Login, SourceSession]> {
  const [login, ...others] = logins as readonly [Login, ...Login[]];
  try {
    return [login, await SourceSession.open(addresses, login)];
  } catch (error) {
    if (others.length === 0 || !(error instanceof PhxError) || error.code !== 'MYSQL_AUTH') throw error;
    return await logIn(addresses, others);
  }
}

function withHint({ kind }: SourceUrl): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof PhxError) || error.hint !== undefined) throw error;
    const password = kind === 'mysql' ? "the account's password" : 'the secret of the source cluster';
    const hint = {
      'not offered':
        'Turn TLS on there. On a network that you trust, ?ssl-mode=DISABLED without ssl-ca does without it.',
      refused: `The file of ssl-ca may belong to another server. ${AUTHORITY_OF[kind]}`,
      other:
        error.code === 'MYSQL_AUTH'
          ? `--password-file must hold ${password}.`
          : 'Check the host and the port, and that the source accepts connections from this machine.',
    }[tlsFaultOf(error.cause) ?? 'other'];
    throw new PhxError(error.code, error.message, { hint });
  };
}

async function factsOf(session: SourceSession): Promise<SourceFacts> {
  const firstColumn = async (sql: string): Promise<readonly string[]> =>
    (await session.query(sql)).map((row) => String(Object.values(row)[0]));
  const shown = await session.query('SHOW GLOBAL VARIABLES');
  const variables = Object.fromEntries(shown.map((row) => [String(row['Variable_name']), String(row['Value'])]));
  const [account = ''] = await firstColumn('SELECT CURRENT_USER()');
  const grants = await firstColumn('SHOW GRANTS');
  const plugins = await firstColumn(`SELECT DISTINCT PLUGIN_LIBRARY FROM information_schema.PLUGINS
    WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL`);
  const tables = await session.query(FOREIGN_TABLES_SQL);
  // A server that is too old for these statements is refused for its version.
  const status = async (sql: string): ReturnType<SourceSession['query']> =>
    hasPrivilege({ grants }, 'REPLICATION CLIENT') ? await session.query(sql).catch(() => []) : [];
  const [binlog] = [...(await status('SHOW BINARY LOG STATUS')), ...(await status('SHOW MASTER STATUS'))];
  return {
    variables,
    account: grantee(account),
    grants,
    plugins,
    foreignTables: tables.map((row) => ({ name: String(row['name']), engine: String(row['engine']) })),
    systemTables: await firstColumn(
      "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'mysql' AND TABLE_TYPE = 'BASE TABLE'",
    ),
    filtersBinlog: Boolean(binlog?.['Binlog_Do_DB'] || binlog?.['Binlog_Ignore_DB']),
    isReplica: (await status('SHOW REPLICA STATUS')).length > 0,
  };
}
