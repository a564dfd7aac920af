/** `phxsql chaos`: injects faults into a test cluster and checks what its clients saw. */
import { join, resolve } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import type { TlsFiles } from '../../../base/topology.ts';
import { type Summary, summarize, summaryText } from '../../../chaos/report/summary.ts';
import { runChaos } from '../../../chaos/run/run.ts';
import { kindsOf } from '../../../chaos/run/schedule.ts';
import type { Consistency } from '../../../chaos/target/target.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { readRootPassword } from '../../../config/old-secrets.ts';
import { mysqlTls } from '../../../mysqld/host/connections/mysql-tls.ts';
import { version } from '../../../node/entry.ts';
import { exitWith } from '../../exit.ts';
import { interruptibly } from '../../interruption.ts';
import { absoluteDir, configFileOf, existingCluster, passwordFileOf } from '../../local/cluster-dir.ts';
import { print, printJson, say } from '../../output.ts';
import { RunningTarget } from '../../running-target.ts';
import { sourceOf } from '../../status-source.ts';

export type ChaosOptions = Readonly<{
  minutes: number;
  seed: number;
  faults: readonly string[];
  out?: string;
  check?: string;
  json?: true;
  dir: string;
  config?: string;
  timeout?: number;
}>;

const MINUTES_MAX = 24 * 60;
const EXIT_FOUND = 1;

/** `phxsql chaos`: exits 0 if nothing was found, 1 if something was. */
export async function chaos(flags: ChaosOptions): Promise<void> {
  if (flags.check !== undefined) {
    const summary = await summarize(flags.check);
    return await end(flags, summary, summaryText(summary));
  }
  const kinds = kindsOf(flags.faults.join(','));
  if (flags.minutes < 1 || flags.minutes > MINUTES_MAX) {
    throw new PhxError('CONFIG_INVALID', `--minutes ${flags.minutes} is not 1 to ${MINUTES_MAX}.`);
  }
  const { passwordFile, dir, leaseMs, consistency, tls } = testCluster(flags);
  const out = resolve(flags.out ?? `phxsql-chaos-${flags.seed}-${new Date().toISOString().replace(/[:.]/g, '-')}`);
  const password = readRootPassword(passwordFile, sourceOf(flags).nodeDirs.values());
  const source = { ...sourceOf(flags), patienceMs: (flags.timeout ?? 0) * 1000 };
  const tlsAt = (host: string, port: number): ReturnType<typeof mysqlTls> =>
    tls?.mysql == null ? {} : mysqlTls(tls, host, port);
  await using target = new RunningTarget('running cluster', source, { user: 'root', password, tlsAt }, dir);
  await target.view();
  // An interruption ends the faults early. The cluster is still healed, and the history is checked.
  const summary = await interruptibly(Infinity, (signal) =>
    runChaos({
      target,
      kinds,
      seed: flags.seed,
      durationMs: flags.minutes * 60_000,
      leaseMs,
      consistency,
      out,
      commit: version(),
      say,
      signal,
    }),
  );
  await target[Symbol.asyncDispose]();
  await end(flags, summary, `${summaryText(summary)}\nseed ${flags.seed}; ${join(out, 'report.html')}`);
}

async function end({ json }: ChaosOptions, summary: Summary, text: string): Promise<never> {
  await (json ? printJson(summary) : print(text));
  return await exitWith(summary.ok ? 0 : EXIT_FOUND);
}

/**
 * Chaos kills servers and drops a database, so every node's configuration must allow it. @throws PhxError
 * CONFIG_INVALID
 */
export function testCluster(flags: Pick<ChaosOptions, 'dir' | 'config'>): Readonly<{
  passwordFile: string;
  dir: string | null;
  leaseMs: number;
  consistency: Consistency;
  tls: TlsFiles | null;
}> {
  const dir = absoluteDir(flags.dir);
  const files =
    flags.config === undefined ? existingCluster(dir).nodes.map(({ id }) => configFileOf(dir, id)) : [flags.config];
  const configs = files.map((file) => readNodeConfig(file));
  const unmarked = configs.filter(({ chaosAllowed }) => !chaosAllowed).map(({ file }) => file);
  if (unmarked.length > 0) {
    throw new PhxError('CONFIG_INVALID', `These nodes are not marked as a test cluster: ${unmarked.join(', ')}`, {
      hint: 'Chaos kills processes and drops the database phxsql_chaos. To permit that, set allow = true in [chaos].',
    });
  }
  const { leaseMs } = configs[0]!.lease;
  const { tls } = configs[0]!.security;
  const consistency = configs.some(({ split }) => split.consistency === 'session') ? 'session' : 'global';
  if (flags.config === undefined) return { passwordFile: passwordFileOf(dir), dir, leaseMs, consistency, tls };
  return { passwordFile: configs[0]!.rootPasswordFile, dir: null, leaseMs, consistency, tls };
}
