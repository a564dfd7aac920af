import { type NodeAddress, rpcAddress } from '../../../base/topology.ts';
import { type Finding, warning } from './finding.ts';

/** Finds outdated entries in [[nodes]]. They do no harm while the log can be asked, so `phxsql status` is silent. */
export function judgeAddresses(
  running: readonly NodeAddress[],
  configured: readonly NodeAddress[],
): readonly Finding[] {
  return running.flatMap((node) => {
    const entry = configured.find(({ id }) => id === node.id);
    if (entry === undefined || rpcAddress(entry) === rpcAddress(node)) return [];
    const what = `answers at ${rpcAddress(node)}, but this configuration has it at ${rpcAddress(entry)}`;
    const remedy = `Correct its entry under [[nodes]]. To move node ${node.id}, change its own file and restart it.`;
    return [warning('address', node.id, what, remedy)];
  });
}
