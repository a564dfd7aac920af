// A shell in a fresh copy of the checkout, whose Compose project has a name of its own.

import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { runCommand } from '../../../base/system/run-command.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { machineMirror } from '../../../config/install/machine-sources.ts';
import { ROOT } from '../../../deploy/app-files.ts';
import { dockerCompose } from '../../../deploy/docker-compose.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { IMAGE } from '../../support/compose.ts';

const COMMAND_MS_MAX = 15 * 60_000;

export class Terminal {
  readonly dir = mkdtempSync(join(tmpdir(), 'phxsql-clone-'));
  readonly project = `phxsql-test-${randomBytes(4).toString('hex')}`;
  readonly env: NodeJS.ProcessEnv = {
    DOCKER_BUILDKIT: '0',
    ...process.env,
    COMPOSE_PROJECT_NAME: this.project,
    PHXSQL_IMAGE: IMAGE,
  };
  /** The folder in which commands run, relative to the copy. */
  folder = '.';
  #compose = '';

  static async open(): Promise<Terminal> {
    const terminal = new Terminal();
    terminal.#compose = (await dockerCompose(process.env, console.log)).map(shellWord).join(' ');
    terminal.env['APT_MIRROR'] = await machineMirror();
    await terminal.type(`(cd ${shellWord(ROOT)} && git ls-files -co --exclude-standard | tar -c -T -) | tar -x`);
    return terminal;
  }

  /** Returns the output of the last command. The error of a command that fails has all its output. */
  async type(...commands: readonly string[]): Promise<string> {
    let output = '';
    for (const command of commands) {
      const script = `cd ${shellWord(join(this.dir, this.folder))}\n${command.replaceAll('docker compose', this.#compose)}`;
      const { code, stdout, stderr } = await runCommand(['bash', '-ec', script], {
        env: this.env,
        timeoutMs: COMMAND_MS_MAX,
      });
      if (code !== 0) throw new Error(`${command} ended with ${code}:\n${stdout}${stderr}`);
      output = stdout.trim();
    }
    return output;
  }

  write(path: string, content: string | Uint8Array, mode = 0o644): void {
    const file = join(this.dir, this.folder, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, { mode });
  }

  sql(node: number, statement: string): Promise<string> {
    return this.type(`docker compose exec node${node} phxsql sql -e ${shellWord(statement)} -- -N`);
  }

  async status(): Promise<ClusterStatus> {
    return JSON.parse(await this.type('docker compose exec node1 phxsql status --json'));
  }

  /** Waits for the container that is named like the project, and returns its log. */
  async untilReady(): Promise<string> {
    const [logs, runs] = [`docker logs ${this.project} 2>&1`, `docker top ${this.project} > /dev/null`];
    const ready = `${logs} | grep -q 'ready for connections.* port: 3306 '`;
    return this.type(
      `until ${ready}; do [ $SECONDS -lt 240 ] && ${runs} || { ${logs}; false; }; sleep 0.5; done; ${logs}`,
    );
  }

  async showLogs(): Promise<void> {
    console.log(await this.type('docker compose logs --no-color --tail 40').catch(String));
  }

  /** Removes the containers, volumes and networks whose names contain that of the project. */
  async close(): Promise<void> {
    const ours = `--quiet --filter name=${this.project} | xargs -r docker`;
    await this.type(
      `docker ps -a ${ours} rm -fv`,
      `docker volume ls ${ours} volume rm`,
      `docker network ls ${ours} network rm`,
    );
    rmSync(this.dir, { recursive: true });
  }
}
