// Chooses the node whose data a re-clone copies.

import { suspicionOf, type Trust } from '../../base/check/trust.ts';
import { conflict, type Standing } from '../../base/history/lineage.ts';
import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport, View } from '../../proto/binlogsvr-types.ts';
import { standingIn } from '../../proto/view-history.ts';

/** What another node says about itself. */
export type NodeAnswer = Readonly<{
  /** null: its agent does not report. */
  agent: AgentReport | null;
  /** GTIDs of its log, as of this answer (newer than what its agent reported). */
  logSet: string;
  /** Up to where its MySQL has executed its log. */
  executedIndex: number;
  /** The node is in maintenance, possibly because `phxsql verify` found its data wrong. */
  maintenance?: boolean;
  standing?: Standing;
}>;

/** Where a node's mysqld listens, and the node's answer. If it did not answer, `error` says why. */
export type PolledNode = Readonly<{
  node: number;
  host: string;
  port: number;
  answer: NodeAnswer | null;
  error: string;
}>;

/** A node with another history than this node's view counts as one that did not answer. */
export function withoutOtherHistory(peer: PolledNode, own: View | null): PolledNode {
  const standing = peer.answer?.standing;
  if (standing === undefined || own === null || !conflict(standing, standingIn(own))) return peer;
  return { ...peer, answer: null, error: 'it has another history' };
}

export type Donor = Readonly<{
  node: number;
  host: string;
  port: number;
  master: boolean;
  /** What it had executed when it was asked: the copy holds at least this. */
  gtidExecuted: string;
  /** A clone fails when this process ends. */
  mysqldPid: number;
  /** The skipped transactions whose changes its data does not contain, and so neither does the copy. */
  skipped: string;
}>;

/** Says which nodes a re-clone may copy. The journal holds it, so that it survives a restart. */
export type DonorTerms = Readonly<{
  /** The node that an operator has chosen. No other is copied then. It is 0 or absent without such a choice. */
  from?: number;
  /** The donor may be known to differ, because this node has no data or an operator has allowed to replace it. */
  mayDiffer?: boolean;
  /** The cluster repairs this node by itself. The donor must then be proved, and no other node may be cloning. */
  isAutomatic?: boolean;
}>;

export type DonorQuestion = Readonly<{
  terms?: DonorTerms;
  /** If this is absent, every node is trusted. */
  trust?: Trust | null | undefined;
  polled: readonly PolledNode[];
  /** The version of the server that receives the copy. */
  mysqlVersion: string;
  /** The GTIDs that this node's log cannot serve. A copy must already contain them. */
  purged: string;
  /** This node's MySQL holds data, or could not be checked. */
  holdsData: boolean;
  /** The transactions that this node could not apply. A copy from before them would stop there again. */
  blockedAt?: string;
  /** Copies that failed, by the node they were made from. */
  failures: ReadonlyMap<number, number>;
}>;

/** A replica may fail this often before the master becomes the donor, because a clone slows the master's commits. */
const MASTER_AFTER_FAILURES = 2;
/** A node in maintenance is the last choice. */
const MAINTENANCE_AFTER_FAILURES = 10;

/** `soleWith` is a node that is being cloned while at most one donor exists; 0 if there is none. */
export type DonorChoice = Readonly<{ donor: Donor | null; refusal: string; soleWith: number }>;

/**
 * Chooses a donor among the nodes that have everything that this node's log cannot serve. It prefers few failures, then
 * replicas to the master, then the freshest. A node in maintenance comes last. If there is no donor, `refusal` has each
 * node's reason, and this node may hold the last copy of the data.
 */
export function chooseDonor(question: DonorQuestion): DonorChoice {
  const { polled, failures, terms } = question;
  const refusals: string[] = [];
  const fit: { donor: Donor; cost: number; executedIndex: number }[] = [];
  for (const peer of polled.filter(({ node }) => !terms?.from || node === terms.from)) {
    const { node, host, port, answer } = peer;
    const agent = answer?.agent ?? null;
    const refusal = distrustOf(node, question) || refusalOf(peer, question);
    if (refusal !== '' || answer === null || agent === null) {
      refusals.push(`node ${node} ${refusal}`);
      continue;
    }
    const master = agent.role === 'master';
    fit.push({
      donor: {
        node,
        host,
        port,
        master,
        gtidExecuted: agent.gtidExecuted,
        mysqldPid: agent.mysqldPid,
        skipped: agent.skipped ?? '',
      },
      cost:
        (failures.get(node) ?? 0) +
        (master ? MASTER_AFTER_FAILURES : 0) +
        (answer.maintenance ? MAINTENANCE_AFTER_FAILURES : 0),
      executedIndex: answer.executedIndex,
    });
  }
  fit.sort((a, b) => a.cost - b.cost || b.executedIndex - a.executedIndex || a.donor.node - b.donor.node);
  const nobody = terms?.from ? `node ${terms.from} is not a member` : 'there is no other node';
  const refusal = refusals.length === 0 ? nobody : refusals.join('; ');
  const copying = polled.find(({ answer }) => (answer?.agent?.cloneBase ?? '') !== '');
  const healthy = polled.filter((peer) => refusalOf(peer, question) === '');
  const mayOverlap = healthy.length > 1 && !terms?.isAutomatic;
  return { donor: fit[0]?.donor ?? null, refusal, soleWith: mayOverlap ? 0 : (copying?.node ?? 0) };
}

/** The nodes whose data may not replace this node's, because it is known to differ. */
export function barredDonors(question: Pick<DonorQuestion, 'trust' | 'terms' | 'blockedAt'>): readonly number[] {
  const { trust, terms, blockedAt } = question;
  if (!trust || terms?.mayDiffer || !ruleHolds('differing-data-is-kept')) return [];
  return blockedAt ? [...trust.unlike, ...(trust.unlikeIfStopped ?? [])] : trust.unlike;
}

/** Returns why that node's data is not copied, or ''. A trusted node that is only away is waited for. */
function distrustOf(node: number, question: DonorQuestion): string {
  const { polled, trust, terms } = question;
  if (terms?.from || !trust) return '';
  const barred = barredDonors(question);
  if (barred.includes(node)) return 'is known to differ from this node';
  const why = suspicionOf(trust.suspects, node);
  if (terms?.isAutomatic && ruleHolds('repair-copies-proved-data')) {
    if (why !== '') return `is suspect, because ${why}`;
    if (trust.unproved.includes(node)) return 'has not been compared yet';
  }
  const hasTrusted = polled.some(
    (peer) => !barred.includes(peer.node) && suspicionOf(trust.suspects, peer.node) === '',
  );
  return why !== '' && hasTrusted && ruleHolds('donor-is-trusted') ? `is suspect, because ${why}` : '';
}

/** Returns why the node cannot be a donor, or ''. */
function refusalOf(peer: PolledNode, { mysqlVersion, purged, holdsData, blockedAt }: DonorQuestion): string {
  if (peer.answer === null) return `cannot be asked (${peer.error})`;
  const { agent, logSet } = peer.answer;
  if (agent === null) return 'has an agent that does not report';
  const serves = agent.role === 'replica' ? agent.servingReads : agent.role === 'master' && agent.servingWrites;
  if (!serves || agent.mysqldPid === 0) return `is not healthy (${agent.role})`;
  if (!sameSeries(agent.mysqlVersion ?? '', mysqlVersion)) {
    return `runs MySQL ${agent.mysqlVersion || 'of an unknown version'}, which ${mysqlVersion} cannot clone`;
  }
  const executed = GtidSet.parse(agent.gtidExecuted);
  if (!executed.isSubsetOf(GtidSet.parse(logSet))) return 'has executed transactions that are not in its log';
  if (!GtidSet.parse(purged).isSubsetOf(executed)) return 'lacks transactions that were purged from the log';
  if (blockedAt && !GtidSet.parse(blockedAt).isSubsetOf(executed)) return `has not applied ${blockedAt} either`;
  // If no node has executed anything, this node's data predates the cluster and is the only copy.
  if (executed.isEmpty && holdsData) return 'has executed nothing';
  return '';
}

/** CLONE works only within a release series (docs/SCHEDULES.md 9.14), and before 8.0.37 only within one version. */
export function sameSeries(donor: string, recipient: string): boolean {
  const [theirs, ours] = [parseMysqlVersion(donor), parseMysqlVersion(recipient)];
  if (theirs === null || ours === null) return false;
  if (theirs[0] !== ours[0] || theirs[1] !== ours[1]) return false;
  return theirs[2] === ours[2] || (atLeast(theirs, [8, 0, 37]) && atLeast(ours, [8, 0, 37]));
}
