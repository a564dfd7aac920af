// Runs HAProxy in front of a test cluster.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findProgram } from '../../node/process/launcher.ts';
import type { NodeState } from '../../observe/status/status.ts';

export const HAPROXY = findProgram('haproxy');
const EXAMPLE = fileURLToPath(new URL('../../deploy/loadbalancer/haproxy.cfg', import.meta.url));

/** Uses the example configuration in deploy/, with its addresses replaced by those of a local cluster. */
export class Haproxy implements AsyncDisposable {
  readonly #process: ChildProcess;
  readonly #dir: string;

  private constructor(process: ChildProcess, dir: string) {
    this.#process = process;
    this.#dir = dir;
  }

  static start(nodes: readonly NodeState[], ports: Readonly<{ rw: number; ro: number }>): Haproxy {
    let text = readFileSync(EXAMPLE, 'utf8');
    const replace = (from: string, to: string): void => {
      if (!text.includes(from)) throw new Error(`${EXAMPLE} has no ${from}`);
      text = text.replaceAll(from, to);
    };
    for (const [i, { rw, ro, http }] of nodes.entries()) {
      replace(`10.0.0.${i + 1}:54321 check port 18080`, `${rw.host}:${rw.port} check port ${http.port}`);
      replace(`10.0.0.${i + 1}:54322 check port 18080`, `${ro.host}:${ro.port} check port ${http.port}`);
    }
    replace('127.0.0.1:3306', `127.0.0.1:${ports.rw}`);
    replace('127.0.0.1:3307', `127.0.0.1:${ports.ro}`);
    return Haproxy.#run(text);
  }

  /** Uses the example for two sites, which have three nodes each. */
  static forSites(sites: readonly (readonly NodeState[])[], port: number): Haproxy {
    const text = readFileSync(EXAMPLE.replace(/\.cfg$/, '-two-sites.cfg'), 'utf8')
      .replace('127.0.0.1:3306', `127.0.0.1:${port}`)
      .replaceAll(/10\.0\.(\d)\.(\d):54321 check port 18080/g, (_, site: string, node: string) => {
        const { rw, http } = sites.flat()[3 * Number(site) + Number(node) - 1] as NodeState;
        return `${rw.host}:${rw.port} check port ${http.port}`;
      });
    return Haproxy.#run(text);
  }

  static #run(text: string): Haproxy {
    const dir = mkdtempSync(join(tmpdir(), 'phxsql-haproxy-'));
    const file = join(dir, 'haproxy.cfg');
    writeFileSync(file, text);
    return new Haproxy(spawn(HAPROXY ?? 'haproxy', ['-db', '-f', file], { stdio: 'ignore' }), dir);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode === null) {
      const gone = once(this.#process, 'exit');
      this.#process.kill('SIGKILL');
      await gone;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
