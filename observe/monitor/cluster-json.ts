import type { ClusterStatus, NodeState } from '../status/status.ts';

/**
 * Returns `/cluster` in the shape that Patroni's users script against (patroni.readthedocs.io, "REST API", cluster
 * status). `timeline` is our epoch, and the lag is in milliseconds, as its key says.
 */
export function patroniCluster(status: ClusterStatus, scheme: 'http' | 'https'): object {
  return {
    scope: status.cluster,
    epoch: status.epoch,
    master: status.master,
    members: status.nodes.map((node) => ({
      name: `node-${node.id}`,
      id: node.id,
      role: roleOf(node),
      state: STATES[node.state],
      reason: node.reason,
      host: node.mysql.host,
      port: node.mysql.port,
      api_url: `${scheme}://${bracketed(node.http.host)}:${node.http.port}/`,
      timeline: status.epoch,
      ...(node.lagMs === null ? {} : { lag_ms: node.lagMs }),
    })),
  };
}

const STATES: Readonly<Record<NodeState['state'], string>> = {
  master: 'running',
  slave: 'streaming',
  witness: 'running',
  recovering: 'starting',
  failed: 'failed',
  down: 'unreachable',
  removed: 'removed',
};

function roleOf({ state }: NodeState): string {
  if (state === 'master') return 'leader';
  return state === 'witness' ? 'witness' : 'replica';
}

const bracketed = (host: string): string => (host.includes(':') ? `[${host}]` : host);
