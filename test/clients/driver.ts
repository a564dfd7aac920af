/**
 * Talks to a small program that wraps one client library, so that one scenario can run against every library.
 *
 * The program reads one request per line and prints one reply per line. Fields are separated by tabs.
 *
 *   request   PORT  query|execute  SQL  PARAMETER…     `query` escapes in the client, `execute` prepares
 *             PORT  begin|commit|rollback|version
 *   reply     ok  AFFECTED_ROWS  INSERT_ID
 *             rows  ROW…                               a row is its cells joined by `|`
 *             error  NUMBER  MESSAGE
 *
 * The program keeps one connection, or a pool of one, for each port. It logs in with DB_USER, DB_PASSWORD and DB_NAME.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export type Reply = Readonly<{
  rows?: readonly string[];
  affected?: number;
  insertId?: number;
  errno?: number;
  message?: string;
}>;

export class Driver implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  /** Libraries report protocol faults, such as packets out of order, as warnings here. */
  stderr = '';

  constructor([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv) {
    this.#child = spawn(program, args, { env: { ...process.env, ...env } });
    this.#child.on('error', (error) => (this.stderr += error.message));
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.on('data', (chunk) => (this.stderr += chunk));
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  async send(port: number, ...request: readonly (string | number)[]): Promise<Reply> {
    this.#child.stdin.write(`${[port, ...request].join('\t')}\n`);
    const { value: line, done } = await this.#lines.next();
    if (done === true) throw new Error(`the client program has ended: ${this.stderr}`);
    const [kind, ...fields] = line.split('\t');
    if (kind === 'rows') return { rows: fields };
    if (kind === 'ok') return { affected: Number(fields[0]), insertId: Number(fields[1]) };
    if (kind === 'error') return { errno: Number(fields[0]), message: fields[1] ?? '' };
    throw new Error(`the client program printed: ${line}`);
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}
