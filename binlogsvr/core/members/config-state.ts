// Saves the applied state durably after each change of the voters.

import { initialState, stateFromJson, stateToJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogStore, OpenReport } from '../store/store-port.ts';
import { CONFIG_STATE } from '../store/store-port.ts';

/**
 * Writes the state after a change of the voters to disk, before the change takes effect on this node. The regular
 * applied state is not enough, because it is written without fsync. If a power cut destroyed it on every node, only
 * accepted values would remain, including the change, and no node would know that they were chosen. The previous
 * voters, who could choose the change again, may by then be gone for good.
 */
export function saveConfigState(store: LogStore, state: ReplicatedState): Promise<void> {
  return store.putMeta(CONFIG_STATE, stateToJson(state));
}

/**
 * Returns the state that the replicated log resumes from: the saved applied state, or the state after the last change
 * of the voters if that is newer. If the previous process saved the applied state but died before it saved the change
 * durably, this function saves the change.
 */
export async function newestState(store: LogStore, report: OpenReport): Promise<ReplicatedState> {
  const applied = report.applied === null ? initialState() : stateFromJson(report.applied.json);
  const json = await store.getMeta(CONFIG_STATE);
  const config = json === null ? initialState() : stateFromJson(json);
  if (config.appliedIndex > applied.appliedIndex) return config;
  if (applied.membersSince > config.membersSince) await saveConfigState(store, applied);
  return applied;
}
