// Keeps the logs of the servers that a test file starts, and other evidence, in a folder that outlives the servers.

import { type Dirent, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import { filledLines } from '../../../base/text/secret-text.ts';
import { decodeEntry } from '../../../observe/journal/entry.ts';

export const TEST_ROOT_PASSWORD = 'test root password';

const LOG = /\/log\/[^/]+$|\/journal\/[^/]+\.jsonl$|\/(error|output|manager)\.log$/;
const SECRET = /\.(secret|password|token)$/;
/** These folders hold no logs. Some are large, and a test may have made the disks of others hang. */
const NOT_SEARCHED = /^(mysql|store|cache|node_modules)($|\.)/;
const EVENTS_SHOWN = 20;
const LINES_SHOWN = 15;

/**
 * A test usually removes its servers before its result is known. So their logs are always copied, and the copies are
 * discarded if the whole file has passed.
 */
export class NodeLogs {
  #enabled = false;
  #folder: string | null = null;
  readonly #watched = new Set<string>();
  readonly #secrets = new Set([TEST_ROOT_PASSWORD]);
  /** What a failure prints: the notes since the current test began, and the last events of the copied directories. */
  readonly #recent = new Map<string, string>();

  /** Nothing is copied without this call, because benchmarks and chaos runs start servers with the same classes. */
  enable(): void {
    this.#enabled = true;
  }

  /** Names a directory that has the logs of one or more servers somewhere below it. */
  watch(dir: string): void {
    if (this.#enabled) this.#watched.add(dir);
  }

  /** Call this before a watched directory is removed. */
  release(dir: string): void {
    if (this.#watched.delete(dir)) this.#copy(dir);
  }

  /** Adds a file to the evidence. */
  keep(name: string, text: string): void {
    for (const dir of this.#watched) this.#learnSecrets(filesBelow(dir));
    this.#write(name, text);
  }

  note(key: string, text: string): void {
    this.#recent.set(key, text);
  }

  beginTest(): void {
    this.#recent.clear();
  }

  /** Copies the logs of the servers that still exist, and returns the last events of all that the test has used. */
  report(): string {
    for (const dir of this.#watched) this.#copy(dir);
    if (this.#folder === null) return '';
    return this.#hide([...this.#recent.values(), `The evidence is kept in ${this.#folder}`].join('\n'));
  }

  discard(): void {
    if (this.#folder !== null) rmSync(this.#folder, { recursive: true, force: true });
    this.#folder = null;
  }

  #copy(dir: string): void {
    const files = filesBelow(dir);
    this.#learnSecrets(files);
    const logs = new Map<string, string>();
    for (const file of files.filter((each) => LOG.test(each))) {
      const text = textOf(file);
      this.#write(join(relative(tmpdir(), dir).replaceAll('/', '-'), relative(dir, file)), text);
      logs.set(relative(dir, file), text);
    }
    if (logs.size > 0) this.#recent.set(dir, [`The last events in ${basename(dir)}:`, ...lastEvents(logs)].join('\n'));
  }

  #learnSecrets(files: readonly string[]): void {
    const lines = files.filter((file) => SECRET.test(file)).flatMap((file) => filledLines(textOf(file)));
    for (const { text } of lines) this.#secrets.add(text);
  }

  #hide(text: string): string {
    return [...this.#secrets].reduce((rest, secret) => rest.replaceAll(secret, '[secret]'), text);
  }

  /** .ci/run names another place than TMPDIR, which is a tmpfs that ends with the run. */
  #write(name: string, text: string): void {
    this.#folder ??= mkdtempSync(join(process.env['PHXSQL_TEST_EVIDENCE'] ?? tmpdir(), 'phx-evidence-'));
    const file = join(this.#folder, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, this.#hide(text), { mode: 0o600 });
  }
}

export const nodeLogs = new NodeLogs();

/** Returns each node's newest events in the order of time. Without a journal, it returns the end of each log. */
function lastEvents(logs: ReadonlyMap<string, string>): readonly string[] {
  const events = [...logs]
    .filter(([name]) => name.endsWith('.jsonl'))
    .flatMap(([, text]) => text.split('\n').flatMap((line) => decodeEntry(line) ?? []))
    .sort((a, b) => a.at - b.at);
  if (events.length === 0) {
    return [...logs].flatMap(([name, log]) =>
      filledLines(log)
        .slice(-LINES_SHOWN)
        .map(({ text }) => `  ${name}: ${text}`),
    );
  }
  return [...Map.groupBy(events, ({ node }) => node).values()]
    .flatMap((ofNode) => ofNode.slice(-EVENTS_SHOWN))
    .sort((a, b) => a.at - b.at)
    .map(
      ({ at, node, process, what, facts }) =>
        `  ${new Date(at).toISOString()} node ${node} ${process}: ${what} ${JSON.stringify(facts)}`,
    );
}

function filesBelow(dir: string): readonly string[] {
  return unlessGone<Dirent[]>(() => readdirSync(dir, { withFileTypes: true }), []).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (entry.isFile()) return [path];
    return entry.isDirectory() && !NOT_SEARCHED.test(entry.name) ? filesBelow(path) : [];
  });
}

const textOf = (file: string): string => unlessGone(() => readFileSync(file, 'utf8'), '');

/** The servers may still be running, and a test may have broken their disks. That must not hide the test's own error. */
function unlessGone<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
