/** Tells the supervisor what the log says about the cluster-wide settings. It runs in binlogsvr's process. */
import type { ClusterSettingsMessage } from '../../base/cluster-settings.ts';
import type { ReplicatedLog } from '../../binlogsvr/core/replicated-log.ts';

export function sendSettingsToSupervisor(log: ReplicatedLog): void {
  let sent = 0;
  const send = (): void => {
    const { settings } = log.state;
    if (settings.version === sent) return;
    sent = settings.version;
    const message: ClusterSettingsMessage = { kind: 'clusterSettings', settings };
    process.send?.(message, undefined, undefined, () => {});
  };
  log.events.onChange(send);
  log.events.onInstalled(send);
  send();
}
