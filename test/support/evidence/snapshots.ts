// Records the state of a test file's running servers: the status of each cluster, and each mysqld's sessions and stacks.

import { basename } from 'node:path';
import { reasonOf } from '../../../base/errors.ts';
import type { FileProcesses, Started } from '../run/file-processes.ts';
import { type NodeLogs, nodeLogs } from './node-logs.ts';
import { isMysqld, type Login, sessionsOf, stacksOf } from './server-state.ts';

const BUSY_SHOWN = 12;
/** A server that no directory claims is a stock one, whose root needs no password on its socket. */
const STOCK_LOGIN: Login = { user: 'root' };

/** Says how the servers in a directory can be asked. */
export type Subject = Readonly<{
  login?: () => Login;
  status?: () => Promise<Readonly<{ summary: string; whole: unknown }>>;
}>;

/**
 * A test may remove its servers before its result is known. So they are also asked before each removal, and the answers
 * are discarded with the logs if the file passes.
 */
export class Snapshots {
  readonly #logs: NodeLogs;
  readonly #subjects = new Map<string, Subject>();
  #processes: FileProcesses | null = null;

  constructor(logs: NodeLogs) {
    this.#logs = logs;
  }

  /** Nothing is asked without this call, because benchmarks and chaos runs start servers with the same classes. */
  enable(processes: FileProcesses): void {
    this.#processes = processes;
  }

  watch(dir: string, subject: Subject): void {
    if (this.#processes !== null) this.#subjects.set(dir, subject);
  }

  /** Call this before the servers in `dir` are stopped. It takes only the stacks of those that are not idle. */
  async release(dir: string): Promise<void> {
    if (!this.#subjects.has(dir)) return;
    const servers = this.#servers().filter((server) => isIn(dir, server));
    await this.#take('removal', [dir], servers, false);
    this.#subjects.delete(dir);
  }

  async takeAll(occasion: string): Promise<void> {
    await this.#take(occasion, [...this.#subjects.keys()], this.#servers(), true);
  }

  #servers(): readonly Started[] {
    return this.#processes?.running().filter(isMysqld) ?? [];
  }

  /** A server that cannot be asked must not hide the test's own error, so this never throws. */
  async #take(
    occasion: string,
    dirs: readonly string[],
    servers: readonly Started[],
    wantsStacks: boolean,
  ): Promise<void> {
    const folder = `${new Date().toISOString().slice(11, 23).replaceAll(':', '')}-${occasion}`;
    const asked = [
      ...dirs.map((dir) => this.#status(folder, dir)),
      ...servers.map((server) => this.#server(folder, server, wantsStacks)),
    ];
    const lines = (await Promise.all(asked.map((each) => each.catch((error) => [`  ${reasonOf(error)}`])))).flat();
    if (lines.length > 0) this.#logs.note(folder, [`The servers at ${folder}:`, ...lines].join('\n'));
  }

  async #status(folder: string, dir: string): Promise<readonly string[]> {
    const status = await this.#subjects.get(dir)?.status?.();
    if (status === undefined) return [];
    this.#logs.keep(`${folder}/${basename(dir)}-status.json`, JSON.stringify(status.whole, null, 2));
    return [`  ${basename(dir)}: ${status.summary}`];
  }

  async #server(folder: string, server: Started, wantsStacks: boolean): Promise<readonly string[]> {
    const subject = [...this.#subjects].find(([dir]) => isIn(dir, server))?.[1];
    const node = /\/(node-\d+)\//.exec(server.argv.join(' '))?.[1];
    const name = `${node === undefined ? '' : `${node}-`}mysqld-${server.pid}`;
    const { text, busy } = await sessionsOf(server, subject?.login?.() ?? STOCK_LOGIN);
    this.#logs.keep(`${folder}/${name}-sessions.txt`, `${server.argv.join(' ')}\n\n${text}`);
    if (wantsStacks || busy.length > 0) this.#logs.keep(`${folder}/${name}-stacks.txt`, await stacksOf(server));
    return busy.slice(0, BUSY_SHOWN).map((line) => `  ${name}: ${line}`);
  }
}

const isIn = (dir: string, { argv }: Started): boolean => argv.some((word) => word.includes(`${dir}/`));

export const snapshots = new Snapshots(nodeLogs);
