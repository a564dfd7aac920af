// Asks a running mysqld what its sessions are doing and waiting for, and takes the stacks of its threads.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { ConnectionOptions } from 'mysql2/promise';
import { reasonOf } from '../../../base/errors.ts';
import { runCommand } from '../../../base/system/run-command.ts';
import { createConnection } from '../mysql-client.ts';
import type { Started } from '../run/file-processes.ts';

const ANSWER_MS = 3000;
const STACKS_MS_MAX = 30_000;
/** It comes with elfutils. `npm test` may run with a PATH that lacks it. */
const EU_STACK = '/usr/bin/eu-stack';

/** THREAD_OS_ID is the TID in the stacks. */
const SESSIONS = `SELECT THREAD_ID, THREAD_OS_ID, NAME, PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_COMMAND,
    PROCESSLIST_TIME, PROCESSLIST_STATE, LEFT(PROCESSLIST_INFO, 300) AS PROCESSLIST_INFO
  FROM performance_schema.threads WHERE PROCESSLIST_ID <> CONNECTION_ID() ORDER BY PROCESSLIST_TIME DESC`;

/** The last ones can wait for the very locks that a stuck server holds. */
const QUESTIONS = [
  'SELECT * FROM performance_schema.metadata_locks',
  'SELECT * FROM performance_schema.replication_connection_status',
  'SELECT * FROM performance_schema.replication_applier_status_by_coordinator',
  'SELECT * FROM performance_schema.replication_applier_status_by_worker',
  'SELECT * FROM performance_schema.data_lock_waits LIMIT 100',
  'SHOW ENGINE INNODB STATUS',
];

/** These are the states of threads that have nothing to do. */
const IDLE =
  /^(Waiting for (an event from Coord|source to send|next activation)|Waiting on empty|Suspending)|has (read|sent) all/;

type Row = Readonly<Record<string, unknown>>;
export type Login = Pick<ConnectionOptions, 'user' | 'password'>;
export type Sessions = Readonly<{
  text: string;
  /** One line for each session that has been at its work for a second, or for a server that does not answer. */
  busy: readonly string[];
}>;

export const isMysqld = ({ argv }: Started): boolean => argv.slice(0, 4).some((word) => /(^|\/)mysqld$/.test(word));

export async function sessionsOf(server: Started, login: Login): Promise<Sessions> {
  const parts: string[] = [];
  let busy: readonly string[] | null = null;
  try {
    const connection = await createConnection({ ...login, socketPath: socketOf(server), connectTimeout: ANSWER_MS });
    using cleanup = new DisposableStack();
    cleanup.defer(() => connection.destroy());
    connection.on('error', () => {});
    for (const sql of [SESSIONS, ...QUESTIONS]) {
      const rows = (await connection.query({ sql, timeout: ANSWER_MS }))[0] as Row[];
      busy ??= rows.filter(isBusy).map(describeSession);
      parts.push(`-- ${sql}`, ...rows.map((row) => String(row['Status'] ?? JSON.stringify(row))), '');
    }
  } catch (error) {
    const failure = `It did not answer: ${reasonOf(error)}`;
    parts.push(failure);
    busy = [...(busy ?? []), failure];
  }
  return { text: parts.join('\n'), busy: busy ?? [] };
}

function isBusy({ PROCESSLIST_COMMAND: command, PROCESSLIST_STATE: state, PROCESSLIST_TIME: seconds }: Row): boolean {
  return command !== 'Sleep' && state !== null && !IDLE.test(String(state)) && Number(seconds) > 0;
}

const describeSession = (row: Row): string =>
  `${row['NAME']} (TID ${row['THREAD_OS_ID']}) for ${row['PROCESSLIST_TIME']} s: ${row['PROCESSLIST_STATE']}; ${row['PROCESSLIST_INFO'] ?? ''}`;

/** The server may have a file system of its own, so its paths are reached through its root. */
function socketOf({ pid, argv }: Started): string {
  const option = (name: string): string | undefined => argv.find((word) => word.startsWith(name))?.slice(name.length);
  const reach = (path: string): string => (existsSync(path) ? path : `/proc/${pid}/root${path}`);
  const fromFile = (): string =>
    /^socket\s*=\s*"?(.+?)"?$/m.exec(readFileSync(reach(option('--defaults-file=') ?? ''), 'utf8'))?.[1] ?? '';
  return reach(option('--socket=') ?? fromFile());
}

/** eu-stack stops one thread at a time, and only for a moment. The kernel's view also covers a thread that cannot stop. */
export async function stacksOf({ pid }: Started): Promise<string> {
  const kernel = waitsInKernel(pid);
  if (!existsSync(EU_STACK)) return `${kernel}\n\nInstall elfutils to get the stacks.\n`;
  const env = { ...process.env, DEBUGINFOD_URLS: '' };
  const { stdout, stderr } = await runCommand([EU_STACK, '--pid', String(pid)], { env, timeoutMs: STACKS_MS_MAX });
  return `${kernel}\n\n${stdout}${stderr}`;
}

function waitsInKernel(pid: number): string {
  const read = (tid: string, file: string): string => readFileSync(`/proc/${pid}/task/${tid}/${file}`, 'utf8').trim();
  const describe = (tid: string): string => {
    try {
      const state = /^State:\s+(.*)$/m.exec(read(tid, 'status'))?.[1];
      return `TID ${tid} ${read(tid, 'comm')}: ${state} in ${read(tid, 'wchan')}`;
    } catch {
      return `TID ${tid} has ended`;
    }
  };
  return readdirSync(`/proc/${pid}/task`).map(describe).join('\n');
}
