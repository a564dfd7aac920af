import type { NodePids } from '../../base/messages/ipc.ts';
import type { StallNews } from '../../mysqld/stalls/stall-news.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import type { MeasureAnswer } from '../metrics/measures.ts';
import type { ClusterSample } from './cluster-sample.ts';

// This file defines the messages that the supervisor sends to the monitor.

/** How often a process of this node has been started, and its pid while it runs. */
export type ProcessNews = Readonly<{ name: string; pid: number | null; starts: number }>;

/** The supervisor sends this to the monitor whenever a process starts or exits, and when the node begins to stop. */
export type NodeNews = Readonly<{
  kind: 'node';
  pids: NodePids;
  processes: readonly ProcessNews[];
  stopping?: boolean;
}>;

/** All messages from the supervisor to the monitor. The view is the same one that the proxies get. */
export type ToMonitor =
  | NodeNews
  | Readonly<{ kind: 'view'; view: ProxyView }>
  | Readonly<{ kind: 'sample'; sample: ClusterSample }>
  | MeasureAnswer
  | StallNews;
