import type { ProxyView } from '../../proxy/routing/view.ts';
import type { NodeConfig } from '../config/config.ts';
import { HOOK_NAMES, type HookName } from '../config/hook-names.ts';

/** Pure: whether a node has something for its monitor to do: somebody may ask it over HTTP, or there are hooks to call. */
export function needsMonitor({ http, hooks }: Pick<NodeConfig, 'http' | 'hooks'>): boolean {
  return http.enabled || HOOK_NAMES.some((name) => hooks.commands[name] !== null);
}

/** One call of an executable, and what it is told beside cluster and node. */
export type HookCall = Readonly<{ hook: HookName; facts: Readonly<Record<string, string>> }>;

/** This node's part in what its monitor has seen so far. `unknown`: the monitor has just begun. */
export type HookState = Readonly<{ role: 'unknown' | 'master' | 'other'; master: number; epoch: number }>;
export const HOOKS_BEGIN: HookState = { role: 'unknown', master: 0, epoch: 0 };

/**
 * Pure: what a new view of the cluster calls for on this node.
 *
 *   unknown ──► master   on_promote                         other ──► master   on_promote, on_failover (on the new master alone)
 *      └──────► other    on_demote: whatever was left behind master ──► other   on_demote
 *
 * A lease that is not confirmed for a moment ends nothing: another epoch does, or that this one is closed. A monitor that was started again
 * says once more what its node is, so hooks must bear to be called twice.
 */
export function hookCalls(
  before: HookState,
  view: Pick<ProxyView, 'epoch' | 'elected' | 'master' | 'reason'>,
  self: number,
): Readonly<{ state: HookState; calls: readonly HookCall[] }> {
  const { epoch, elected, master, reason } = view;
  const known = master === null ? before.master : master.node;
  if (master?.node === self) {
    const state: HookState = { role: 'master', master: self, epoch };
    if (before.role === 'master' && before.epoch === epoch) return { state, calls: [] };
    const facts = { master: String(self), former: String(before.master || ''), epoch: String(epoch) };
    const calls: HookCall[] = before.role === 'master' ? [] : [{ hook: 'on_promote', facts }];
    if (before.master !== 0 && before.master !== self) calls.push({ hook: 'on_failover', facts });
    return { state, calls };
  }
  // Nothing is known yet, or its lease is not confirmed just now.
  if ((epoch === 0 && master === null) || (elected === self && master === null)) return { state: before, calls: [] };
  const state: HookState = { role: 'other', master: known, epoch };
  if (before.role === 'other') return { state, calls: [] };
  const facts = { master: String(master?.node ?? ''), former: String(self), epoch: String(epoch), reason };
  return { state, calls: [{ hook: 'on_demote', facts: before.role === 'unknown' ? { ...facts, former: '' } : facts }] };
}

/** Pure: nodes that were up at the look before and are down now; the master's node tells, so that one does. */
export function nodesDown(
  before: ReadonlyMap<number, string>,
  now: ReadonlyMap<number, string>,
  isMaster: boolean,
): readonly HookCall[] {
  if (!isMaster) return [];
  return [...now]
    .filter(([node, reason]) => reason !== '' && before.get(node) === '')
    .map(([node, reason]) => ({ hook: 'on_node_down', facts: { down: String(node), reason } }));
}
