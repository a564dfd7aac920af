// Describes the histories that the nodes have or have met, and how to get back to one.

import { noteFromText } from '../../../base/history/data-note.ts';
import type { Extent } from '../../../base/history/lineage.ts';
import { countOf, nodeList } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';

/** One of several histories. Each has commits that the others may lack. */
export type HistoryStatus = Readonly<{
  /** It names the founding of a cluster, so both sides of a fork have the same. It is '' in a log of an older release. */
  id: string;
  /** The nodes that have it. */
  nodes: readonly number[];
  /** 'log' if those nodes run with it, 'data' if only their MySQL data has it, and 'gone' if they had it earlier. */
  place: 'log' | 'data' | 'gone';
  /** True if its nodes have a majority, and so may take writes. */
  hasMajority: boolean;
  /** The number of its transactions. With 'data' or 'gone' there may be some more. */
  transactions: number;
  /** When its last transaction was committed, in ISO 8601. Null if that is not known. */
  lastCommitAt: string | null;
}>;

type Groups = readonly (readonly NodeStatus[])[];

/** Returns the histories with the cluster's own first, or none if that is the only one. */
export function historiesOf(groups: Groups): readonly HistoryStatus[] {
  const more = [...groups.flat().flatMap(ofData), ...ofMemory(groups)];
  return groups.length + more.length > 1 ? [...groups.map(ofLog), ...more] : [];
}

function statusOf(id: string, nodes: readonly number[], place: HistoryStatus['place'], extent: Extent): HistoryStatus {
  const lastCommitAt = extent.lastCommitAt === 0 ? null : new Date(1000 * extent.lastCommitAt).toISOString();
  const { transactions } = extent;
  return { id, nodes: nodes.toSorted((a, b) => a - b), place, hasMajority: false, transactions, lastCommitAt };
}

function ofLog(group: readonly NodeStatus[]): HistoryStatus {
  const furthest = group.reduce((a, b) => (b.view.appliedIndex > a.view.appliedIndex ? b : a));
  const { view, lastCommitAt = 0 } = furthest;
  const nodes = group.map((each) => each.view.node);
  const note = view.baseline ? null : noteFromText(view.agent?.historyNote ?? '');
  if (note !== null) return statusOf(note.id, nodes, 'data', note);
  const extent = { transactions: GtidSet.parse(view.gtidSet).count(), lastCommitAt };
  return {
    ...statusOf(view.history?.id ?? '', nodes, 'log', extent),
    hasMajority: group.some((each) => each.view.quorum),
  };
}

function ofData({ view }: NodeStatus): readonly HistoryStatus[] {
  const note = view.history?.trouble === 'data' ? noteFromText(view.agent?.historyNote ?? '') : null;
  return note === null ? [] : [statusOf(note.id, [view.node], 'data', note)];
}

/** Returns what the nodes remember of histories that no answering node has any more. */
function ofMemory(groups: Groups): readonly HistoryStatus[] {
  const gone = groups.flatMap((group) => {
    const strangers = groups.filter((each) => each !== group).flat();
    return group.flatMap(({ view: { history } }) =>
      (history?.others ?? []).filter(
        ({ storeId, id }) =>
          !strangers.some(
            ({ view }) => view.history?.storeId === storeId || (id !== history?.id && id === view.history?.id),
          ),
      ),
    );
  });
  return [...Map.groupBy(gone, ({ id }) => id)].map(([id, met]) => {
    const most = met.reduce((a, b) => (b.transactions > a.transactions ? b : a));
    return statusOf(id, [...new Set(met.map(({ node }) => node))], 'gone', most);
  });
}

/** `nodes 2 and 3 have 35 transactions, the last at 2027-01-03 12:00:00 UTC` */
export function historyText({ nodes, place, transactions, lastCommitAt }: HistoryStatus): string {
  const who = {
    log: `${nodeList(nodes)} ${nodes.length === 1 ? 'has' : 'have'}`,
    data: `the MySQL data of ${nodeList(nodes)} has at least`,
    gone: `${nodeList(nodes)} earlier had at least`,
  }[place];
  const last = lastCommitAt === null ? '' : `, the last at ${lastCommitAt.slice(0, 19).replace('T', ' ')} UTC`;
  return `${who} ${countOf(transactions, 'transaction')}${last}`;
}

export function historyAdvice(
  histories: readonly HistoryStatus[],
  where: string,
): Readonly<{ what: string; next: string }> {
  const choices = histories
    .filter(({ place }) => place === 'log')
    .map(({ nodes }) => `\`phxsql keep-history ${nodes[0]}${where}\``);
  const choose = choices.length === 0 ? '' : ` Then choose the history to keep, with ${choices.join(' or ')}.`;
  return {
    what: `the nodes have different histories, which cannot be merged: ${histories.map(historyText).join('; ')}`,
    next: `Check that every node runs on its proper disk, and read "Two histories" in docs/RECOVERY.md.${choose}`,
  };
}

export const copyAdvice = (where = ''): string =>
  'If this is a copy, stop it. To make a cluster of its own from it, run `phxsql init --from-copy` with its directory, and ' +
  'with a new --dir and --port-offset ("Make a copy for staging" in docs/RECOVERY.md). If the nodes were meant to move, ' +
  `stop the original for good, keep every data_dir, and run \`phxsql not-a-copy${where}\`.`;
