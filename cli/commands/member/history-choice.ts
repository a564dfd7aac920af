// Works out what each node must do so that the cluster has one history. This file does no I/O.

import { PhxError } from '../../../base/errors.ts';
import { noteFromText } from '../../../base/history/data-note.ts';
import { conflict, diverge, type Standing } from '../../../base/history/lineage.ts';
import { nodeList } from '../../../base/text/wording.ts';
import { SURVIVORS_MAX } from '../../../binlogsvr/core/members/force-quorum.ts';
import { copyAdvice } from '../../../observe/status/data/history-status.ts';
import type { MemberStatus, SetAsideRequest, View } from '../../../proto/binlogsvr-types.ts';
import { lineageIn, standingIn } from '../../../proto/view-history.ts';

export type HistoryChoice = Readonly<{
  /** The nodes that set something aside. */
  orders: ReadonlyMap<number, SetAsideRequest>;
  /** The voters that have the chosen history. */
  survivors: readonly number[];
  /** If the survivors are no majority, they stop counting these stores, as after force-quorum. */
  lost: readonly MemberStatus[];
}>;

const FROM_DATA =
  'To go on with that data, stop the nodes, and make a new cluster from it with `phxsql init --from-copy`.';

function refuse(why: string, hint?: string): never {
  throw new PhxError('MEMBER_REFUSED', `Cannot keep that history: ${why}.`, hint === undefined ? {} : { hint });
}

/** `views` are those of the nodes that answer. @throws PhxError MEMBER_REFUSED */
export function chooseHistory(views: readonly View[], keep: number): HistoryChoice {
  const kept = keptView(views, keep);
  const orders = new Map(views.flatMap((view) => orderFor(view, kept).map((order) => [view.node, order] as const)));
  const staying = views.filter(({ node }) => orders.get(node)?.store !== true);
  for (const [i, one] of staying.entries()) {
    const other = staying.slice(i + 1).find((each) => conflict(ofLog(one), ofLog(each)));
    if (other === undefined) continue;
    const nodes = nodeList([one.node, other.node]);
    refuse(`node ${keep} is behind the point at which ${nodes} have parted`, 'Name one of those nodes.');
  }
  const voters = (kept.members ?? []).filter(({ kind }) => kind !== 'learner');
  const has = ({ node, storeId }: MemberStatus): boolean =>
    staying.some((view) => view.node === node && view.history?.storeId === storeId);
  const survivors = voters.filter(has).map(({ node }) => node);
  if (kept.quorum || survivors.length * 2 > voters.length) return { orders, survivors, lost: [] };
  const silent = voters.filter(({ node }) => !views.some((view) => view.node === node)).map(({ node }) => node);
  if (silent.length > 0) {
    refuse(
      `it has no majority, and ${nodeList(silent)} may have more of it but ${silent.length === 1 ? 'does' : 'do'} not answer`,
      'Start every voter. If the disk of one is lost for good, start it with an empty data_dir.',
    );
  }
  if (survivors.length === 0) refuse('no voter has it', FROM_DATA);
  if (survivors.length > SURVIVORS_MAX) refuse(`it has no majority, and more than ${SURVIVORS_MAX} voters`, FROM_DATA);
  return { orders, survivors, lost: voters.filter((voter) => !has(voter)) };
}

function keptView(views: readonly View[], keep: number): View {
  const older = views.find(({ history }) => !history);
  if (older) refuse(`node ${older.node} runs an older release`, 'Upgrade that node first.');
  const copy = views.find(({ history }) => history?.trouble === 'copy');
  if (copy) refuse(`node ${copy.node} is a copy of a node that runs elsewhere`, copyAdvice());
  const kept =
    views.find(({ node }) => node === keep) ??
    refuse(`node ${keep} does not answer`, 'Start it, or name another node.');
  if (!kept.baseline) refuse(`node ${keep} has no log`, kept.history?.awaits ? FROM_DATA : undefined);
  if (kept.history?.trouble === 'data') {
    refuse(
      `the MySQL data of node ${keep} has another history than its log`,
      `${FROM_DATA} To keep the log, name another node.`,
    );
  }
  return kept;
}

const ofLog = (view: View): Standing => ({ ...standingIn(view), lineages: [lineageIn(view)] });

/** Data goes with its store, unless its note shows that it is from the founding that is kept. */
function orderFor(view: View, kept: View): readonly SetAsideRequest[] {
  if (view === kept) return [];
  const note = noteFromText(view.agent?.historyNote ?? '') ?? view.history?.awaits ?? null;
  const store = conflict(ofLog(view), standingIn(kept));
  const differs = note !== null && standingIn(kept).lineages.some((lineage) => diverge(note, lineage));
  const isFromKept = note !== null && !differs && note.id !== view.history?.id;
  const data = differs || ((store || view.history?.trouble === 'data') && !isFromKept);
  return data || store ? [{ storeId: view.history?.storeId ?? '', data, store }] : [];
}
