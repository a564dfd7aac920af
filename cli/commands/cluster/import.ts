/** `phxsql import`: connects to the master as root, loads a dump, and prints progress and a report. */
import type { ConnectionOptions } from 'mysql2/promise';
import { systemClock } from '../../../base/system/system-clock.ts';
import { countOf, durationText } from '../../../base/text/wording.ts';
import { readPasswords } from '../../../node/config/secret-file.ts';
import { mysqlTls } from '../../../node/status/mysql-tls.ts';
import { StatusCollector } from '../../../node/status/status-collector.ts';
import { DumpFile } from '../../import/dump-file.ts';
import { checkDump, type ImportOptions, importDump } from '../../import/import-dump.ts';
import type { Report } from '../../import/report.ts';
import { Target } from '../../import/target.ts';
import { print, printJson } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';
import { choosePort, filesOf } from '../node/sql.ts';

export type ImportFlags = Where &
  Readonly<{ database?: string; replace?: true; dryRun?: true; passwordFile?: string; json?: true }>;

const ASK_MS = 3_000;
const TERMINAL_EVERY_MS = 250;
const LOG_EVERY_MS = 10_000;
const CLEAR_LINE = '\r\x1b[K';

export async function runImport(file: string, flags: ImportFlags): Promise<void> {
  const dump = new DumpFile(file);
  const options = { database: flags.database ?? null, replace: flags.replace === true, onProgress: progressOf(dump) };
  const report = await (flags.dryRun ? checkDump(dump, options) : load(dump, flags, options)).finally(() => {
    if (process.stderr.isTTY) process.stderr.write(CLEAR_LINE);
  });
  if (flags.json) return printJson(report);
  const what = `${countOf(report.tables, 'table')} with ${countOf(report.statements, 'statement')}`;
  await print([flags.dryRun ? `An import would load ${what}.` : `Imported ${what}.`, ...report.lines()].join('\n'));
}

async function load(dump: DumpFile, flags: ImportFlags, options: ImportOptions): Promise<Report> {
  using target = await Target.open(await loginsOf(flags));
  return await importDump(dump, target, options);
}

async function loginsOf(flags: ImportFlags): Promise<readonly ConnectionOptions[]> {
  const source = sourceOf(flags);
  const passwords = readPasswords(flags.passwordFile ?? filesOf(flags).rootPassword);
  const collector = new StatusCollector(source, systemClock);
  const status = await collector.collect(ASK_MS).finally(() => collector.close());
  const { host, port } = choosePort(status, { ...flags, user: 'root' }, source.self);
  const secure = source.security.tls === null ? {} : mysqlTls(source.security.tls, host, port);
  return passwords.map((password) => ({ host, port, user: 'root', password, ...secure }));
}

/** A terminal gets one line that is rewritten. A log gets a line now and then. */
function progressOf(dump: DumpFile): ImportOptions['onProgress'] {
  const { isTTY } = process.stderr;
  let current = { phase: '', began: 0, shown: 0 };
  return (phase) => {
    const now = performance.now();
    if (phase !== current.phase) current = { phase, began: now, shown: now };
    if (now - current.shown < (isTTY ? TERMINAL_EVERY_MS : LOG_EVERY_MS)) return;
    current.shown = now;
    const line = `${phase} ${progressText(dump.bytesRead, dump.size, now - current.began)}`;
    process.stderr.write(isTTY ? `${CLEAR_LINE}${line}` : `${line}\n`);
  };
}

function progressText(bytes: number, size: number | null, elapsedMs: number): string {
  const mib = (count: number): number => Math.round(count / 2 ** 20);
  if (size === null || bytes === 0) return `${mib(bytes)} MiB`;
  const left = durationText((Math.max(0, size - bytes) / bytes) * elapsedMs);
  return `${mib(bytes)} of ${mib(size)} MiB (${Math.floor((100 * bytes) / size)} %), about ${left} left`;
}
