/** The apply rule for a change of the cluster-wide settings. The log does not know what a setting means. */
import { afterChange, type SettingsChange } from '../../../base/cluster-settings.ts';
import { type ReplicatedState, refuse, type Verdict } from './state-types.ts';

/** The settings are part of every saved state and every status reply, so their size is bounded. */
export const SETTINGS_CHARS_MAX = 32 * 1024;

export function judgeSettings({ settings }: ReplicatedState, change: SettingsChange): Verdict {
  if (change.version !== settings.version) {
    return refuse('NOT_SUCCESSOR', `the settings are at version ${settings.version}, not ${change.version}`);
  }
  const changed = afterChange(settings, change);
  const size = changed.values.reduce((sum, { name, value }) => sum + name.length + value.length, 0);
  if (size <= SETTINGS_CHARS_MAX) return { change: { settings: changed } };
  return refuse('TOO_LARGE', `the cluster-wide settings may have at most ${SETTINGS_CHARS_MAX} characters in all`);
}
