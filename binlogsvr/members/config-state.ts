import { initialState, stateFromJson, stateToJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogStore, OpenReport } from '../store/store-port.ts';

/** Its size follows from the cluster's state, not from what somebody notes. */
export const CONFIG_STATE = 'config-state';

/**
 * The state after a change of the voters is on disk before the change counts here. The applied state alone is not enough:
 * it is written without fsync. If a power cut takes it everywhere, what is left are accepted values nobody knows to be
 * chosen, the change among them; and those who could choose it again, the voters before it, may be gone for good.
 */
export function saveConfigState(store: LogStore, state: ReplicatedState): Promise<void> {
  return store.putMeta(CONFIG_STATE, stateToJson(state));
}

/**
 * What the replica goes on from: the saved state, or the one after the last change of the voters if that is newer. Where the process
 * before died between the two, the change is on disk for good only now.
 */
export async function newestState(store: LogStore, report: OpenReport): Promise<ReplicatedState> {
  const applied = report.applied === null ? initialState() : stateFromJson(report.applied.json);
  const json = await store.getMeta(CONFIG_STATE);
  const config = json === null ? initialState() : stateFromJson(json);
  if (config.appliedIndex > applied.appliedIndex) return config;
  if (applied.membersSince > config.membersSince) await saveConfigState(store, applied);
  return applied;
}
