// Runs the nodes of a cluster one by one, each with a build of its own, for the tests of upgrades.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { LOG_VERSION } from '../../../binlogsvr/core/state/log-version.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';

/** Runs one node as on a separate host, with the build whose command is `bin`. */
export class RunningNode {
  readonly #child: ChildProcess;
  #ended = false;

  constructor(dir: string, id: number, bin: string) {
    const config = join(dir, `node-${id}`, 'node.toml');
    if (!existsSync(config)) throw new Error(`no ${config}`);
    this.#child = spawn(process.execPath, [bin, 'node', '--config', config], { stdio: 'ignore' });
    this.#child.once('exit', () => {
      this.#ended = true;
    });
  }

  async stop(): Promise<void> {
    if (!this.#ended) this.#child.kill('SIGTERM');
    await eventually('the node ended', () => this.#ended);
  }
}

export const logVersionOf = async (cluster: TestCluster): Promise<number | undefined> =>
  (await cluster.viewAt((await cluster.master()).rpc)).logVersion;

/** The log gets there by itself once all members run this build. */
export async function untilNewestLogVersion(cluster: TestCluster): Promise<void> {
  await eventually(`log version ${LOG_VERSION}`, async () => (await logVersionOf(cluster)) === LOG_VERSION);
}
