// Gives the agent the healthy replicas from the views that the supervisor sends to the proxy's workers.

import type { ReplicaBackend, ToProxy } from '../../proxy/routing/view.ts';

/** Returns a function that lists them. The list is empty until the first view arrives. */
export function followHealthyReplicas(): () => readonly ReplicaBackend[] {
  let replicas: readonly ReplicaBackend[] = [];
  process.on('message', (message: ToProxy) => {
    if (message.kind === 'view') replicas = message.view.replicas;
  });
  return () => replicas;
}
