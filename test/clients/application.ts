/**
 * Talks to a small application that uses one library's connection pools, and repeats no request.
 *
 * The program reads one request per line, serves them concurrently, and prints one reply per line.
 *
 *   request   ID write|read PORT plain|tls      the last word is also the account's name
 *   reply     ID ok [ROWS]
 *             ID STAGE MESSAGE                  for a request that has failed
 *
 * A write is a transaction of INSERT, a pause of 50 ms and UPDATE. A read is SELECT. The environment has these three
 * statements, whose parameter is the ID, and DB_PASSWORD and DB_NAME. Each port and account has a pool of its own.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

/** A request borrows a connection, runs a first statement and later ones, commits, and releases the connection. */
export type Stage = 'connect' | 'first' | 'later' | 'commit' | 'release';
export type Answer = Readonly<{ result: 'ok' | Stage; text: string }>;

export class Application implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #waiting = new Map<number, PromiseWithResolvers<Answer>>();
  #ended: Error | null = null;

  constructor([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv) {
    let stderr = '';
    this.#child = spawn(program, args, { env: { ...process.env, ...env } });
    this.#child.on('error', (error) => (stderr += error.message));
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.on('data', (chunk) => (stderr += chunk));
    this.#child.on('close', () => {
      this.#ended = new Error(`${program} has ended: ${stderr.slice(-2000)}`);
      for (const { reject } of this.#waiting.values()) reject(this.#ended);
    });
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const [id, result, ...words] = line.split(' ');
      this.#waiting.get(Number(id))?.resolve({ result: result as Answer['result'], text: words.join(' ') });
      this.#waiting.delete(Number(id));
    });
  }

  async request(id: number, action: 'write' | 'read', port: number, user: 'plain' | 'tls'): Promise<Answer> {
    if (this.#ended !== null) throw this.#ended;
    const answer = Promise.withResolvers<Answer>();
    this.#waiting.set(id, answer);
    this.#child.stdin.write(`${id} ${action} ${port} ${user}\n`);
    return answer.promise;
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}
