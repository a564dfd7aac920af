import type { NodePids } from '../../base/ipc.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import type { MeasureAnswer } from '../metrics/measures.ts';

/** How often a process of this node was started, and its pid while it runs. */
export type ProcessNews = Readonly<{ name: string; pid: number | null; starts: number }>;

/** Supervisor -> monitor, on each change. */
export type NodeNews = Readonly<{ kind: 'node'; pids: NodePids; processes: readonly ProcessNews[] }>;

/** All the supervisor says to the monitor; the view is the one its proxies have. */
export type ToMonitor = NodeNews | Readonly<{ kind: 'view'; view: ProxyView }> | MeasureAnswer;
