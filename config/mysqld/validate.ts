/** Has mysqld judge a [mysqld] section with --validate-config. A run takes about 25 ms and touches no data. */
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { runCommand } from '../../base/system/run-command.ts';
import { TemporaryFolder } from '../../base/system/temporary-folder.ts';
import { mysqldCommand, mysqldEnv } from '../../mysqld/mysqld-command.ts';
import { renderMyCnf, type UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { variableName } from '../input/option-names.ts';
import { nearest } from '../nearest.ts';
import { unsafeSettings } from './unsafe-settings.ts';

/** Each fault and each warning begins with the name of its setting. */
export type Verdict = Readonly<{ faults: readonly string[]; warnings: readonly string[] }>;

/** Passes the warnings to `say`. @throws PhxError CONFIG_INVALID with every fault */
export function requireNoFaults({ faults, warnings }: Verdict, say: (line: string) => void): void {
  for (const warning of warnings) say(`warning: ${warning}`);
  if (faults.length > 0) throw new PhxError('CONFIG_INVALID', faults.join('\n'));
}

const RUN_MS_MAX = 60_000;
/** Other options depend on these, so they are tried first. */
const FIRST: ReadonlySet<string> = new Set(['plugin_load_add', 'character_set_server']);
const LOG_LINE = /\[(ERROR|Warning)\] \[MY-\d+\] \[\w+\] (?:\S*mysqld: )?(.*)$/;
/** mysqld only warns about a switch that it cannot read, and turns it off. */
const BAD_SWITCH = /boolean value .* not recognized/;

/** `components` are those that the node installs. mysqld does not know their variables here, so it cannot judge them. */
export async function validateWithMysqld(
  install: MysqlInstall,
  settings: UserSettings,
  components: readonly string[] = [],
): Promise<Verdict> {
  if (Object.keys(settings).length === 0) return { faults: [], warnings: [] };
  const unsafe = unsafeSettings(settings).map(
    ({ name, reason }) => `mysqld.${name}: may not have the value ${settings[name]} (${reason})`,
  );
  if (unsafe.length > 0) return { faults: unsafe, warnings: [] };
  using work = new TemporaryFolder(join(tmpdir(), 'phxsql-validate-'));
  const run = (tried: UserSettings, mode = ['--validate-config']): Promise<Said> =>
    runMysqld(install, work.path, tried, mode);
  const whole = await run(settings);
  if (whole.error === null) return { faults: [], warnings: warningsAbout(settings, whole.warnings, components) };
  const bare = await run({});
  if (bare.error !== null) {
    return { faults: [], warnings: [`mysqld: not validated, because mysqld fails even without it: ${bare.error}`] };
  }
  // mysqld stops at the first bad option and may blame another one, so the options are added one at a time.
  const isFirst = (name: string): number => Number(FIRST.has(variableName(name)));
  const faults: string[] = [];
  let accepted: UserSettings = {};
  let names: readonly string[] | undefined;
  for (const [name, value] of Object.entries(settings).toSorted(([a], [b]) => isFirst(b) - isFirst(a))) {
    const { error } = await run({ ...accepted, [name]: value });
    if (error === null) accepted = { ...accepted, [name]: value };
    else if (!error.startsWith('unknown ')) faults.push(`mysqld.${name}: MySQL ${install.version} says: ${error}`);
    else {
      names ??= optionNames((await run({}, ['--verbose', '--help'])).stdout);
      const close = nearest(variableName(name), names);
      const advice =
        close === null ? `if it belongs to an installed plugin, write loose_${name}` : `did you mean ${close}?`;
      faults.push(`mysqld.${name}: MySQL ${install.version} says: ${error} (${advice})`);
    }
  }
  return { faults, warnings: [] };
}

type Said = Readonly<{ error: string | null; warnings: readonly string[]; stdout: string }>;

async function runMysqld(
  install: MysqlInstall,
  dir: string,
  settings: UserSettings,
  mode: readonly string[],
): Promise<Said> {
  const myCnf = join(dir, 'my.cnf');
  const text = renderMyCnf({
    version: install.version,
    datadir: dir,
    socket: 'validate.sock',
    pidFile: join(dir, 'mysqld.pid'),
    errorLog: 'stderr',
    port: 1,
    bindAddress: '127.0.0.1',
    serverId: 1,
    reportHost: 'localhost',
    runAsRoot: process.getuid?.() === 0,
    settings,
  });
  await writeFile(myCnf, text, { mode: 0o600 });
  const { file, args } = mysqldCommand(install, myCnf, [...mode, '--log-error-verbosity=2']);
  const { code, stdout, stderr } = await runCommand([file, ...args], {
    env: mysqldEnv(process.env),
    cwd: dir,
    timeoutMs: RUN_MS_MAX,
  });
  const said = stderr.split('\n').flatMap((line) => {
    const [, level, message = ''] = LOG_LINE.exec(line) ?? [];
    return level === undefined ? [] : [{ level, message: message.replace(/\.$/, '') }];
  });
  const error = said.find(
    ({ level, message }) => (level === 'ERROR' && message !== 'Aborting') || BAD_SWITCH.test(message),
  );
  return {
    error: error?.message ?? (code === 0 ? null : stderr.trim().split('\n')[0] || `it ended with status ${code}`),
    warnings: said.filter(({ level }) => level === 'Warning').map(({ message }) => message),
    stdout,
  };
}

/** Only the warnings that name one of the user's settings: a value that mysqld adjusts, or a deprecated name. */
function warningsAbout(
  settings: UserSettings,
  warnings: readonly string[],
  components: readonly string[],
): readonly string[] {
  return Object.keys(settings).flatMap((name) => {
    const variable = variableName(name);
    const said = warnings.find((text) =>
      text
        .replaceAll('-', '_')
        .split(/[^\w.]+/)
        .some((word) => variableName(word) === variable),
    );
    if (said === undefined) return [];
    const isUnknown = said.startsWith('unknown ');
    if (isUnknown && components.some((component) => variable.startsWith(`${component}.`))) return [];
    return [`mysqld.${name}: ${isUnknown ? 'has no effect until its component or plugin is installed' : said}`];
  });
}

/** From the table of variables at the end of `mysqld --verbose --help`. */
function optionNames(help: string): readonly string[] {
  const table = help.slice(help.indexOf('\nVariables ('));
  return [...table.matchAll(/^([a-z][a-z0-9-]+) {2}/gm)].map(([, name = '']) => variableName(name));
}
