// `npm run bench:sites` starts a cluster with chosen links between its hosts, runs a command, and removes the cluster.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, watchFile, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { reasonOf } from '../../../base/errors.ts';
import { BIN } from '../../support/cluster.ts';
import { refuse } from '../flags.ts';
import type { LinkShape } from '../hosts/links.ts';
import { networkObstacle } from '../hosts/network.ts';
import { whenInterrupted } from '../interrupt.ts';
import { programIn } from '../rigs/other-builds.ts';
import { Sites } from './sites.ts';

const USAGE = `usage: npm run bench:sites -- [--links "LINK …"] [--settings FILE] [--checkout DIR] [--logs DIR] [-- COMMAND …]

  all=4      All links have a round trip of 4 ms. This is the default.
  3=200/10   Both links of node 3 have 200 ms and 10 Mbit/s.
  1-2=cut    No packet passes between nodes 1 and 2.

The command is a shell by default. It reaches every host without delay, and has phxsql on its PATH.
It gets CLUSTER (for --dir), HOST1 to HOST3, and root's password in MYSQL_PWD.
\`nsenter --net=$NET3 COMMAND\` runs a command on host 3, and \`echo 3=80 > $CLUSTER/links\` changes links.`;
const WATCH_MS = 50;

type LinkChange = Readonly<{ nodes: readonly number[]; shape: LinkShape }>;

function parseLinks(text: string): readonly LinkChange[] {
  return (text.match(/\S+/g) ?? []).map((word) => {
    const match = /^(?:all|([1-3])(?:-(?!\1)([1-3]))?)=(?:cut|(\d+(?:\.\d+)?)(?:\/(\d+(?:\.\d+)?))?)$/.exec(word);
    if (match === null) throw new Error(`${word} is not a link such as all=4, 3=200/10 or 1-2=cut.`);
    const [, a, b, ms, mbit] = match;
    return {
      nodes: [a, b].filter((id) => id !== undefined).map(Number),
      shape: { roundTripMs: Number(ms ?? 0), mbitPerSecond: Number(mbit ?? 0), isCut: ms === undefined },
    };
  });
}

async function apply(sites: Sites, changes: readonly LinkChange[]): Promise<void> {
  for (const { nodes, shape } of changes) await sites.network.shape(shape, ...nodes.map((id) => sites.hostOf(id)));
}

function followLinksFile(sites: Sites): void {
  const file = join(sites.cluster.dir, 'links');
  writeFileSync(file, '');
  watchFile(file, { interval: WATCH_MS }, async ({ size }) => {
    try {
      if (size > 0) await apply(sites, parseLinks(readFileSync(file, 'utf8')));
    } catch (error) {
      console.error(reasonOf(error));
    }
  });
}

function prepareEnvironment({ cluster, network, password }: Sites, program: string): NodeJS.ProcessEnv {
  const bin = join(network.hosts[0].dir, 'bin');
  mkdirSync(bin);
  symlinkSync(program, join(bin, 'phxsql'));
  const hosts = network.hosts.flatMap(({ address, namespace }, i) => [
    [`HOST${i + 1}`, address],
    [`NET${i + 1}`, namespace],
  ]);
  return {
    ...process.env,
    ...Object.fromEntries(hosts),
    PATH: `${bin}:${process.env['PATH']}`,
    CLUSTER: cluster.dir,
    MYSQL_PWD: password,
  };
}

async function main(): Promise<number> {
  const { values: flags, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      links: { type: 'string', default: '' },
      settings: { type: 'string' },
      checkout: { type: 'string' },
      logs: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (flags.help) {
    console.log(USAGE);
    return 0;
  }
  const links = parseLinks(`all=4 ${flags.links}`);
  const obstacle = networkObstacle();
  if (obstacle !== null) refuse(`The hosts cannot be made here: ${obstacle}.`);
  const program = flags.checkout === undefined ? BIN : programIn(resolve(flags.checkout));
  const settings = flags.settings === undefined ? '' : readFileSync(flags.settings, 'utf8');
  await using sites = await Sites.start({ program, settings, logs: flags.logs });
  // The command may make the nodes differ on purpose.
  sites.cluster.expectDifferences();
  console.log(`The cluster runs in ${sites.cluster.dir}, and node ${(await sites.roles()).master.id} is its master.`);
  await apply(sites, links);
  followLinksFile(sites);
  const [file = 'bash', ...args] = positionals;
  const command = spawn(file, args, { stdio: 'inherit', env: prepareEnvironment(sites, program) });
  whenInterrupted(async () => command.kill('SIGHUP'));
  await once(command, 'exit');
  return command.exitCode ?? 1;
}

process.exit(await main().catch((error: unknown) => refuse(reasonOf(error))));
