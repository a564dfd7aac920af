import type { ClusterStatus } from '../observe/status/status.ts';
import { statusLine } from './status-text.ts';

const REASONS_MAX = 256;

/**
 * Chooses the status lines that are worth printing while a command follows a cluster. A node that retries goes through
 * the same few reasons again and again, so each reason is shown once until the master or a node's role changes.
 */
export class StatusChanges {
  #service = '';
  readonly #shown = new Set<string>();

  /** Returns the line to print, or null if it would say nothing new. */
  next(status: ClusterStatus): string | null {
    const service = JSON.stringify([
      status.master,
      status.nodes.map(({ state }) => (state === 'failed' ? 'recovering' : state)),
    ]);
    const ofNodes = status.nodes.map((node) => statusLine({ ...status, nodes: [node] }));
    if (service !== this.#service || this.#shown.size > REASONS_MAX) this.#shown.clear();
    this.#service = service;
    if (ofNodes.every((each) => this.#shown.has(each))) return null;
    for (const each of ofNodes) this.#shown.add(each);
    return statusLine(status);
  }
}
