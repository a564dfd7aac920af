import { closeSync, copyFileSync, mkdtempSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { configFileOf, nodeDirOf, passwordFileOf, secretFileOf } from '../../../cli/local/cluster-dir.ts';
import { snapshotFlags } from '../../../node/entry.ts';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import type { UpOptions } from './rig.ts';

const INIT_MS_MAX = 60_000;
const START_MS_MAX = 180_000;
/** This much of the end of each node's output is shown if the cluster does not start. */
const OUTPUT_MAX = 1000;

/**
 * Starts a node on each host, with `phxsql init --hosts` and `phxsql node` as an operator would. `program` is the
 * bin/phxsql.js to use. The files are laid out as those of a cluster on one machine, so that TestCluster can inspect it.
 */
export async function startOnHosts(
  program: string,
  { hosts, env, settings }: UpOptions,
): Promise<Readonly<{ cluster: TestCluster; down: () => Promise<void> }>> {
  const dir = mkdtempSync(join(hosts[0].dir, 'ours-'));
  const phxsql = [...snapshotFlags(), program];
  const init = ['init', '--hosts', hosts.map(({ address }) => address).join(','), '--out', dir, '--data-dir', '.'];
  const settingsFile = `${dir}.toml`;
  writeFileSync(settingsFile, settings);
  await runToEnd(process.execPath, [...phxsql, ...init, '--settings', settingsFile], INIT_MS_MAX);
  copyFileSync(join(nodeDirOf(dir, 1), 'secret'), secretFileOf(dir));
  copyFileSync(join(nodeDirOf(dir, 1), 'root.password'), passwordFileOf(dir));
  const outputs = hosts.map((host, i) => {
    const file = join(dir, `output-${i + 1}.log`);
    const output = openSync(file, 'a');
    const node = [process.execPath, ...phxsql, 'node', '--config', configFileOf(dir, i + 1)];
    host.spawn(node, { stdio: ['ignore', output, output], env: { ...process.env, ...env } });
    closeSync(output);
    return file;
  });
  const cluster = TestCluster.at(dir, 0);
  const down = async (): Promise<void> => {
    await cluster.killAll();
    await cluster.destroy();
  };
  try {
    await cluster.healthy(START_MS_MAX);
  } catch (cause) {
    const said = outputs.map((file) => readFileSync(file, 'utf8').slice(-OUTPUT_MAX));
    throw new Error(`The cluster did not start. Its nodes said:\n${said.join('\n')}`, { cause });
  }
  return { cluster, down };
}
