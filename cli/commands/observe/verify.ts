/** Runs `phxsql verify` and prints its result. */

import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { newProgress, ProgressFile } from '../../../observe/check/progress.ts';
import { Readers } from '../../../observe/check/readers.ts';
import { remedies, remedy } from '../../../observe/check/remedy.ts';
import {
  differenceText,
  isComplete,
  isSelected,
  isTableName,
  Verification,
  type VerifyResult,
  warningText,
} from '../../../observe/check/run.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { absoluteDir } from '../../local/cluster-dir.ts';
import { LostHistograms } from '../../lost-histograms.ts';
import { print, printJson, say as sayLines } from '../../output.ts';
import { RemoteMembers } from '../member/access.ts';
import { maintained } from '../member/goals.ts';
import { reach } from '../member/reach.ts';

export type VerifyFlags = Readonly<{
  table?: readonly string[];
  load: number;
  restart?: true;
  reportOnly?: true;
  json?: true;
  dir: string;
  config?: string;
}>;

/** Messages hold users' table names and keys, which may contain control characters. */
const say = (line: string): void => sayLines(oneLine(line));

const ISOLATE_MS_MAX = 120_000;
export const EXIT_INCOMPLETE = 3;

/** An empty value has always meant all tables. */
export const tablesIn = ({ table = [] }: Pick<VerifyFlags, 'table'>): readonly string[] =>
  table.includes('') ? [] : table;

export function requireLoad(load: number): void {
  if (load < 1 || load > 100) throw new PhxError('CONFIG_INVALID', `verify: --load ${load} is not between 1 and 100`);
}

/** Exits with 1 on a difference or a table that only some nodes can read, or else with 3 if something could not be compared. */
export async function verify(cluster: ClusterClient, flags: VerifyFlags): Promise<number> {
  requireLoad(flags.load);
  const { source } = cluster;
  const only = tablesIn(flags);
  const scope = only.join('\0');
  const where = flags.config === undefined ? absoluteDir(flags.dir) : readNodeConfig(flags.config).dataDir;
  const file = new ProgressFile(join(where, 'verify.json'));
  if (flags.restart) file.remove();
  const before = file.read(source.cluster, scope);
  if (before !== null) {
    const at = before.current === null ? '' : `, ${before.current.table} under way`;
    say(
      `resuming the interrupted run: ${before.done.filter(isTableName).length} tables and ${before.rows} rows are already compared${at} (--restart starts over)`,
    );
  }
  const began = cluster.clock.now();
  await using readers = new Readers(cluster.source, cluster.collector, cluster.clock);
  const access = new RemoteMembers(cluster);
  const verification = new Verification({
    only,
    load: flags.load,
    clock: cluster.clock,
    readers,
    file,
    say,
    progress: before ?? newProgress(source.cluster, scope),
    isolate: async (difference) => {
      if (flags.reportOnly) return;
      const { node } = difference;
      const goal = maintained(node, true, `phxsql maintenance on ${node}`);
      try {
        await reach(goal, { access, clock: cluster.clock, deadline: cluster.clock.now() + ISOLATE_MS_MAX, say });
      } catch (error) {
        // The other tables are compared all the same.
        if (!(error instanceof PhxError) || error.code !== 'MEMBER_REFUSED') throw error;
        say(`node ${node} stays in service: ${error.message}`);
        return;
      }
      say(`node ${node} is out of service (maintenance); if its data is wrong, ${remedy(difference)}`);
    },
  });
  const result = await verification.run();
  readers.hangUp();
  file.remove();
  const tookMs = Math.round(cluster.clock.now() - began);
  const lost = new LostHistograms(cluster.source, cluster.collector);
  await lost.learnFrom('all', (table) => isSelected(table, only));
  const histograms = await lost.tell();
  const heldMsMax = Math.round(result.heldMsMax);
  const [leftOut, skipped] = [Object.fromEntries(result.leftOut), Object.fromEntries(result.skipped)];
  if (flags.json) await printJson({ ...result, leftOut, skipped, heldMsMax, tookMs, histograms });
  else await print(resultText(result, tookMs));
  return result.differences.length + result.unreadable.length > 0 ? 1 : isComplete(result) ? 0 : EXIT_INCOMPLETE;
}

export function resultText(result: VerifyResult, tookMs: number): string {
  const { tables, rows, chunks, nodes, snapshots, differences, leftOut, skipped } = result;
  const amount = `${countOf(tables, 'table')}, ${rows} rows in ${countOf(chunks, 'chunk')} at ${countOf(snapshots, 'snapshot')}, in ${(tookMs / 1000).toFixed(1)} s`;
  const wait = `commits waited ${Math.round(result.heldMsMax)} ms at most`;
  const lines = [`compared nodes ${nodes.join(', ')}: ${amount}; ${wait}`];
  for (const [node, why] of leftOut)
    lines.push(`node ${node} was left out of some or all of the comparison: it ${why}`);
  for (const [name, why] of skipped) lines.push(`${name} could not be compared: ${why}`);
  for (const [name, why] of Object.entries(result.unsearched))
    lines.push(`warning: the indexes of ${name} could not be compared: ${why}`);
  lines.push(...result.warnings.map(warningText));
  lines.push(...differences.map(differenceText));
  lines.push(...remedies(differences));
  for (const { node, table, why } of result.unreadable)
    lines.push(`node ${node} cannot read ${table} (${why}): run phxsql status to see whether it repairs itself`);
  if (differences.length === 0)
    lines.push(isComplete(result) ? 'no difference' : 'the comparison is incomplete; what was compared is equal');
  return lines.map(oneLine).join('\n');
}
