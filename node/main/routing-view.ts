// Gives the agent the views that the supervisor sends to the proxy's workers.

import { NO_VIEW, type ProxyView, type ToProxy } from '../../proxy/routing/view.ts';

/** Returns a function that gives the newest view. It names no server until the first one arrives. */
export function followRouting(): () => ProxyView {
  let view = NO_VIEW;
  process.on('message', (message: ToProxy) => {
    if (message.kind === 'view') view = message.view;
  });
  return () => view;
}
