/** Compares a cluster with the size that its Helm chart has stored in the log, and says how to make them agree. */
import { countOf, nodeList } from '../../base/text/wording.ts';
import { type ClusterStatus, type NodeState, nodeFailureOf } from './status.ts';

/** The chart has pods for this many nodes. Members with higher ids run elsewhere. */
export const POD_NODES_MAX = 5;

const podOf = ({ rpc }: NodeState): string => rpc.host.split('.')[0] ?? '';

/** A StatefulSet drops its last pods first, and a pod that does not exist has no name in DNS. */
export function scaledDownAdvice({ wantedVoters, nodes }: ClusterStatus): string | null {
  const last = nodes.find(({ id }) => id === wantedVoters);
  if (last === undefined || last.reachable || nodeFailureOf(last).kind !== 'name') return null;
  // If an earlier pod is missing while a later one runs, scaling is not the cause.
  if (nodes.some(({ id, reachable }) => !reachable && nodes.some((later) => later.id > id && later.reachable)))
    return null;
  const scale = `kubectl scale statefulset ${podOf(last).replace(/-\d+$/, '')} --replicas=${wantedVoters}`;
  return `Pod ${podOf(last)} is not running, but it is still a voter. Run \`kubectl describe pod ${podOf(last)}\` to see why. If the StatefulSet was scaled by hand, run \`${scale}\`. Change the size only with \`helm upgrade --set size=N\`.`;
}

/** Says what to do about an unreachable node, or returns null if it is not a pod of the chart. */
export function podAdvice(node: NodeState, status: ClusterStatus): string | null {
  if (status.wantedVoters === undefined || node.id > POD_NODES_MAX) return null;
  if (node.id > status.wantedVoters) return 'Run `helm upgrade` to remove it, because it is beyond the wanted size.';
  return scaledDownAdvice(status) ?? `Run \`kubectl describe pod ${podOf(node)}\` to see why.`;
}

export function sizeWarnings(status: ClusterStatus): readonly Readonly<{ what: string; next: string }>[] {
  const { wantedVoters: wanted, nodes, voters } = status;
  if (wanted === undefined) return [];
  const extra = nodes.filter(({ id, state }) => id > wanted && id <= POD_NODES_MAX && state !== 'removed');
  if (extra.length > 0) {
    const what = `${nodeList(extra.map(({ id }) => id))} ${extra.length === 1 ? 'is' : 'are'} beyond the wanted size of ${countOf(wanted, 'voter')}`;
    const next = `Run \`helm upgrade --set size=${POD_NODES_MAX}\` to grow the cluster. Otherwise scale the StatefulSet back to ${wanted} and run \`helm upgrade\`.`;
    return [{ what, next }];
  }
  if (voters.total >= wanted) return [];
  const what = `the cluster has ${countOf(voters.total, 'voter')}, but ${wanted} are wanted`;
  return [
    {
      what,
      next: 'New pods get their vote when they have the data. If no job of the chart is running, run `helm upgrade` again.',
    },
  ];
}
