import type { PortStats } from '../../proxy/relay/port.ts';
import type { SplitStats } from '../../proxy/split/split-port.ts';
import { TIE_KINDS } from '../../proxy/split/state/master-tie.ts';
import type { ProxyStats } from '../../proxy/worker.ts';
import type { MetricName } from './catalogue.ts';
import type { Sample } from './measures.ts';

/** Returns the metrics of one proxy worker. The monitor adds up the workers of a node. */
export function proxySamples(worker: Readonly<{ stats: ProxyStats }> | null): readonly Sample[] {
  if (worker === null) return [];
  const { rw, ro, split } = worker.stats;
  return [...portSamples('rw', rw), ...portSamples('ro', ro), ...(split === null ? [] : splitSamples(split))];
}

/** A client of the statement-aware port may have one session on the master and one on a replica. */
function splitSamples(stats: SplitStats): readonly Sample[] {
  const { masterSessions, replicaSessions } = stats;
  const nodes = new Set([...Object.keys(masterSessions), ...Object.keys(replicaSessions)].map(Number));
  const sessions = [...nodes].map((node) => [node, (masterSessions[node] ?? 0) + (replicaSessions[node] ?? 0)]);
  return [
    ...commonSamples('split', { ...stats, sessions: Object.fromEntries(sessions) }),
    { name: 'phxsql_proxy_unreadable_answers_total', labels: { port: 'split' }, value: stats.unreadable },
    ...TIE_KINDS.map(
      (reason): Sample => ({
        name: 'phxsql_proxy_tied_sessions',
        labels: { port: 'split', reason },
        value: stats.tied[reason] ?? 0,
      }),
    ),
  ];
}

function portSamples(port: string, stats: PortStats): readonly Sample[] {
  const opened: Sample = { name: 'phxsql_proxy_open_duration_seconds', labels: { port }, histogram: stats.opened };
  return [...commonSamples(port, stats), opened];
}

function commonSamples(port: string, stats: Omit<PortStats, 'opened'>): readonly Sample[] {
  const labels = { port };
  return [
    { name: 'phxsql_proxy_connections', labels, value: stats.connections },
    { name: 'phxsql_proxy_waiting', labels, value: stats.waiting },
    ...byBackend('phxsql_proxy_sessions', port, stats.sessions),
    { name: 'phxsql_proxy_accepted_total', labels, value: stats.accepted },
    { name: 'phxsql_proxy_refused_total', labels, value: stats.refused },
    ...byBackend('phxsql_proxy_cut_total', port, stats.cut),
    { name: 'phxsql_proxy_received_bytes_total', labels, value: stats.bytes.fromClients },
    { name: 'phxsql_proxy_sent_bytes_total', labels, value: stats.bytes.toClients },
  ];
}

function byBackend(name: MetricName, port: string, values: Readonly<Record<number, number>>): readonly Sample[] {
  return Object.entries(values).map(([backend, value]) => ({ name, labels: { port, backend }, value }));
}
