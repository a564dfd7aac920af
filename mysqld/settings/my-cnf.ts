/** Writes a node's my.cnf from the cluster's settings and the [mysqld] section. */
import { PhxError } from '../../base/errors.ts';
import { atLeast, MYSQL_VERSION_MIN, parseMysqlVersion } from '../../base/mysql-install.ts';
import {
  BOOT,
  DEFAULTS,
  knownBy,
  normaliseSettingName,
  PINNED,
  refusalOf,
  SEMI_SYNC,
  type Setting,
} from '../../mysql/restrictions/mysql-settings.ts';

/** A value of the [mysqld] section. An array repeats the option, as plugin_load_add needs it. */
export type UserSettingValue = string | number | boolean | readonly string[];
export type UserSettings = Readonly<Record<string, UserSettingValue>>;

export type MyCnfOptions = Readonly<{
  /** The version of mysqld, which decides which options it knows. */
  version: string;
  datadir: string;
  /** The path has at most SOCKET_PATH_BYTES_MAX bytes (mysqld/host/files/socket-path.ts). */
  socket: string;
  pidFile: string;
  errorLog: string;
  /** A folder that is emptied before each start. It is mysqld's tmpdir unless the user names another one. */
  tmpDir?: string;
  port: number;
  bindAddress: string;
  /** The address of the administrative port (mysqld/host/connections/admin-port.ts), unless the [mysqld] section names one. */
  admin?: Readonly<{ host: string; port: number }> | null;
  /** It differs from that of every other node, and from the one that the local binlogsvr uses as a source. */
  serverId: number;
  /** One file with the key and the certificate, and the issuer's certificate. With null, mysqld makes its own. */
  tls?: Readonly<{ ca: string; certificate: string }> | null;
  /** The host name that SHOW REPLICAS shows on this server's source. */
  reportHost: string;
  /** Under root, mysqld stays root, because a change of user would clear its parent-death signal. */
  runAsRoot: boolean;
  /**
   * This is set only when a candidate restarts because of prepared XA transactions (docs/SCHEDULES.md 1). Semi-sync is
   * then off, because nothing acknowledges a replica's commits. The agent turns it on before the promotion.
   */
  logReplicaUpdates?: boolean;
  /** Statements that mysqld runs when it starts. */
  initFile?: string | null;
  settings?: UserSettings;
}>;

const NAME = /^[a-z0-9][a-z0-9_.-]*$/i;

/** @throws PhxError CONFIG_INVALID, which names every refused option of a [mysqld] section */
export function checkUserSettings(settings: UserSettings): void {
  const refused = Object.entries(settings).flatMap(([name, value]) => {
    if (!NAME.test(name)) return [`${JSON.stringify(name)} (not the name of a variable)`];
    const reason = refusalOf(name, valuesOf(value).join(' '));
    if (reason !== null) return [`${name} (${reason})`];
    // An option file is read line by line, so a line break in a value would start another option.
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must be refused
    if (valuesOf(value).some((text) => /[\x00-\x1f\x7f]/.test(text)))
      return [`${name} (control characters in its value)`];
    return [];
  });
  if (refused.length === 0) return;
  throw new PhxError('CONFIG_INVALID', `check [mysqld] section: may not be set: ${refused.join(', ')}`, {
    hint: 'remove these names; the cluster sets them, because its guarantees depend on them',
  });
}

/** Returns the whole option file. @throws PhxError CONFIG_INVALID if an option is refused */
export function renderMyCnf(options: MyCnfOptions): string {
  const version = parseMysqlVersion(options.version);
  if (version === null || !atLeast(version, MYSQL_VERSION_MIN)) {
    throw new PhxError('MYSQL_UNSUITABLE', `write my.cnf: MySQL version ${options.version} is not supported`);
  }
  const settings = options.settings ?? {};
  checkUserSettings(settings);
  const known = knownBy(version);
  const chosen = new Set(Object.keys(settings).map(normaliseSettingName));
  // mysqld would take a colon for the separator between two directories.
  const tmpDir = options.tmpDir?.includes(':') === false ? options.tmpDir : '';
  const line = ({ name, value, loose }: Readonly<{ name: string; value: string; loose?: true }>): string =>
    `${loose === true ? 'loose_' : ''}${name}=${quoted(value)}`;
  return [
    '# Written by phxsql at every start of mysqld: changes made here are lost.',
    '# Put your own settings into the [mysqld] section of the node configuration.',
    '[mysqld]',
    ...(options.runAsRoot ? ['user=root'] : []),
    line({ name: 'datadir', value: options.datadir }),
    line({ name: 'socket', value: options.socket }),
    line({ name: 'pid_file', value: options.pidFile }),
    line({ name: 'log_error', value: options.errorLog }),
    line({ name: 'bind_address', value: options.bindAddress }),
    `port=${options.port}`,
    `server_id=${options.serverId}`,
    line({ name: 'report_host', value: options.reportHost }),
    `report_port=${options.port}`,
    'relay_log=relay',
    ...(options.initFile == null ? [] : [line({ name: 'init_file', value: options.initFile })]),
    ...tlsLines(options.tls ?? null),
    '',
    '# Defaults and the [mysqld] section.',
    ...(tmpDir === '' || chosen.has('tmpdir') ? [] : [line({ name: 'tmpdir', value: tmpDir })]),
    // An applier creates and deletes a file there when it starts. If mysqld is killed in between, that file keeps every
    // later applier from starting. So it must be in the directory that is emptied, not in the user's tmpdir.
    ...(options.tmpDir === undefined || chosen.has('replica_load_tmpdir') || chosen.has('slave_load_tmpdir')
      ? []
      : [line({ name: 'replica_load_tmpdir', value: options.tmpDir })]),
    ...(options.admin == null || chosen.has('admin_address') || chosen.has('admin_port')
      ? []
      : [line({ name: 'admin_address', value: options.admin.host }), `admin_port=${options.admin.port}`]),
    ...DEFAULTS.filter((setting) => known(setting) && !chosen.has(setting.name)).map(line),
    ...Object.entries(settings).flatMap(([name, value]) => valuesOf(value).map((text) => line({ name, value: text }))),
    '',
    "# mysqld starts with these settings, and the agent changes them when the node's role changes.",
    ...BOOT.map(line),
    `log_replica_updates=${options.logReplicaUpdates === true ? 'ON' : 'OFF'}`,
    '',
    "# The cluster's guarantees depend on these settings. They come last, so nothing above overrides them.",
    'plugin_load_add=semisync_source.so',
    'plugin_load_add=mysql_clone.so',
    ...PINNED.filter(known).map((setting) => line(atStart(setting, options.logReplicaUpdates === true))),
    '',
  ].join('\n');
}

function tlsLines(tls: NonNullable<MyCnfOptions['tls']> | null): readonly string[] {
  if (tls === null) return [];
  const { ca, certificate } = tls;
  return [`ssl_ca=${quoted(ca)}`, `ssl_cert=${quoted(certificate)}`, `ssl_key=${quoted(certificate)}`];
}

function atStart(setting: Setting, logReplicaUpdates: boolean): Setting {
  return logReplicaUpdates && setting.name === SEMI_SYNC ? { ...setting, value: 'OFF' } : setting;
}

export function valuesOf(value: UserSettingValue): readonly string[] {
  if (typeof value === 'boolean') return [value ? 'ON' : 'OFF'];
  if (typeof value === 'number') return [String(value)];
  return typeof value === 'string' ? [value] : value;
}

/** In an option file, `#` starts a comment, outer blanks are dropped and backslashes escape, unless quoted. */
function quoted(value: string): string {
  if (/^[\w./:,%@+*-]+$/.test(value)) return value;
  return `"${value.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`;
}
