/**
 * MySQL replicates only from an older series to a newer one. So during a rolling upgrade, a node with a newer series
 * than a live voter cannot become master. The exception is a cluster that has had no master for a while, because the
 * older node may be alive but unable to serve. `phxsql upgrade finalize` records in the log the series that all nodes
 * have reached.
 *
 *   8.4 8.4 8.4 ─► 9.7 8.4 8.4: 1 is not elected ─► 9.7 9.7 (8.4 stopped): either is ─► 9.7 9.7 9.7 ─► finalize: 9.7 for ever
 */

import { ruleHolds } from '../../../base/rules.ts';
import { compareSeries, seriesOf } from '../../../mysql/series.ts';
import type { PeerHello, Software } from '../peers/peer-transport.ts';
import { votersOf } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { hasStore, sameStore } from '../state/store-name.ts';

/** Nodes with an older series have priority for this long after a master is first needed. */
export const OLDER_FIRST_MS = 10_000;

/**
 * Returns why a node with this MySQL may not be master now, or null. `wantedMs` is how long a master has been needed.
 */
export function seriesObjection(
  own: Software | undefined,
  state: Pick<ReplicatedState, 'members' | 'mysqlSeries'>,
  connected: readonly PeerHello[],
  wantedMs: number,
): string | null {
  const series = seriesOf(own?.mysql ?? '');
  if (series === '' || !ruleHolds('newer-mysql-waits')) return null;
  if (state.mysqlSeries !== '' && compareSeries(series, state.mysqlSeries) < 0) {
    return `its MySQL ${series} is older than ${state.mysqlSeries}, which the upgrade was finalized with`;
  }
  if (state.mysqlSeries !== '' && compareSeries(series, state.mysqlSeries) === 0) return null;
  if (wantedMs >= OLDER_FIRST_MS) return null;
  const voters = votersOf(state.members);
  for (const { node, storeId, runs } of connected) {
    const other = seriesOf(runs?.mysql ?? '');
    if (other === '' || compareSeries(other, series) >= 0) continue;
    if (!hasStore(voters, { node, storeId })) continue;
    return `its MySQL ${series} is newer than node ${node}'s (${other}), which could not follow it; upgrade that node, then run phxsql upgrade finalize`;
  }
  return null;
}

/** The refusal begins with these words if nothing is left to do, by which the command finds that out. */
export const FINALIZED_ALREADY = 'finalized already: ';

/** The series all members have reached, or why there is none to be finalized. */
export function seriesToFinalize(
  self: number,
  own: Software | undefined,
  state: Pick<ReplicatedState, 'members' | 'mysqlSeries'>,
  connected: readonly PeerHello[],
): Readonly<{ series: string } | { series: null; reason: string }> {
  const no = (reason: string) => ({ series: null, reason });
  const found = new Map<number, string>();
  for (const { node, storeId, kind } of state.members) {
    const hello = connected.find((each) => sameStore(each, { node, storeId }));
    const runs = node === self ? own : hello?.runs;
    if (node !== self && hello === undefined) return no(`node ${node} is not connected`);
    if (runs === undefined || runs.build === '')
      return no(`node ${node} runs a PhxSQL version that does not support finalizing upgrades`);
    const series = seriesOf(runs.mysql);
    if (series === '' && kind !== 'witness') return no(`node ${node} has not reported its MySQL version`);
    if (series !== '') found.set(node, series);
  }
  const [lowest] = [...found].sort((a, b) => compareSeries(a[1], b[1]));
  if (lowest === undefined) return no('no member has MySQL');
  const newer = [...found].filter(([, series]) => compareSeries(series, lowest[1]) > 0);
  if (newer.length > 0) {
    const who = newer.map(([node, series]) => `node ${node} ${series}`).join(', ');
    return no(`node ${lowest[0]} still runs MySQL ${lowest[1]} (${who}): upgrade it first`);
  }
  if (state.mysqlSeries !== '' && compareSeries(lowest[1], state.mysqlSeries) <= 0)
    return no(`${FINALIZED_ALREADY}MySQL ${state.mysqlSeries}`);
  return { series: lowest[1] };
}
