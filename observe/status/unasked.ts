/** Tells nodes that are down from nodes that could not be asked, which says nothing about the cluster. */
import { type CallFailure, type CertificateFailure, NAME_SERVER_IS_LATE } from '../../proto/call-failure.ts';
import { failureOf, type Reply } from './reply.ts';

/** `what` is a clause, and `next` says what to do about it. */
export type Trouble = Readonly<{ what: string; next: string }>;

/** These failures may be the caller's own. A refused connection is not among them, because it shows that a node is down. */
const TROUBLES: Readonly<Partial<Record<CallFailure['kind'], Trouble>>> = {
  secret: {
    what: 'the nodes do not accept this cluster secret',
    next: 'Check that secret_file is the one that the nodes use.',
  },
  tls: {
    what: 'the TLS handshake with the nodes failed',
    next: 'Check [tls] on this host, and the certificates with `phxsql ca show`.',
  },
  name: { what: "the nodes' host names do not resolve here", next: 'Check DNS, and the host names in [[nodes]].' },
  route: { what: 'there is no route from here to the nodes', next: 'Check the network of this host.' },
  timeout: {
    what: 'the nodes could not be reached in time',
    next: 'This host or theirs may be overloaded, or a firewall may be in the way. Try again with a longer --timeout.',
  },
  dropped: {
    what: 'the connections to the nodes ended before they answered',
    next: 'This host or theirs may be overloaded, or the nodes may be restarting. Try again with a longer --timeout.',
  },
};

/** Says what to do about a certificate. */
export function certificateAdvice({ fault }: CertificateFailure): string {
  const where =
    'on the machine that created the cluster, with --dir naming its folder (such as ./prod), and copy the files that it lists to their hosts';
  if (fault === 'authorityExpired') return `Replace the authority as \`phxsql ca rotate --help\` describes, ${where}.`;
  if (fault === 'expired') return `Run \`phxsql ca rotate\` ${where}. No restart is needed.`;
  const check =
    fault === 'notYetValid' ? 'the clocks of the hosts' : "that [tls] names this cluster's files on each host";
  return `Check ${check}. For new certificates, run \`phxsql ca rotate\` ${where}.`;
}

/** A connection is also dropped if its handshake or a keepalive is late. */
const LATE: ReadonlySet<CallFailure['kind']> = new Set(['timeout', 'dropped']);

export const saysLate = ({ kind }: CallFailure): boolean => LATE.has(kind);

export const isLate = (reply: Reply | undefined): boolean =>
  reply !== undefined && 'error' in reply && saysLate(failureOf(reply));

/**
 * Whether late answers are probably the caller's fault: all are late, or the caller has itself used up most of the time
 * of a node that another one is connected to. `busyShare` is the part of that time in which it ran or waited for a core.
 */
export function isCallerTooBusy(replies: ReadonlyMap<number, Reply>, busyShare: number): boolean {
  const all = [...replies.values()];
  const links = all.flatMap((reply) => ('status' in reply ? reply.status.peers : []));
  const missesLiveNode = links.some(({ node, connected }) => connected && isLate(replies.get(node)));
  return all.every(isLate) || (busyShare > 0.5 && missesLiveNode);
}

/** Whether another poll may show more: the result is unknown, or dropped connections may hide a master. */
export function isWorthRepeating(replies: ReadonlyMap<number, Reply>): boolean {
  const kinds = [...replies.values()].flatMap((reply) => ('error' in reply ? [failureOf(reply).kind] : []));
  const seesMaster = [...replies.values()].some((reply) => 'status' in reply && reply.status.view.leaseRemainingMs > 0);
  if (!seesMaster && kinds.length * 2 >= replies.size && kinds.includes('dropped')) return true;
  return kinds.some((kind) => LATE.has(kind)) && whyUnknown(replies) !== null;
}

/** Returns the caller's trouble if that explains why most of these calls failed, and null otherwise. */
function troubleIn(failures: readonly CallFailure[]): Trouble | null {
  const kinds = failures.map(({ kind }) => kind).filter((kind) => kind in TROUBLES || kind === 'certificate');
  if (kinds.length * 2 <= failures.length) return null;
  const fault = failures.find((failure) => failure.kind === 'certificate');
  if (fault !== undefined)
    return { what: fault.words.replace(/^the node's/, "a node's"), next: certificateAdvice(fault) };
  if (failures.every(({ words }) => words === NAME_SERVER_IS_LATE)) {
    return { what: NAME_SERVER_IS_LATE, next: 'Check DNS on this host, or add the nodes to /etc/hosts.' };
  }
  // A stopped container loses its name, and a stopped host its route. That does not explain why the others are late.
  const isMostlyLate = kinds.filter((kind) => LATE.has(kind)).length * 2 > kinds.length;
  const causes = isMostlyLate ? kinds.filter((kind) => kind !== 'name' && kind !== 'route') : kinds;
  const [, trouble] = Object.entries(TROUBLES).find(([kind]) => causes.some((cause) => cause === kind)) ?? [];
  return trouble ?? null;
}

/**
 * Returns why the replies do not show whether writes work, or null if they do. That is so if no node could be asked, or
 * if the master could not be asked although another node sees it renew its lease.
 */
export function whyUnknown(replies: ReadonlyMap<number, Reply>): Trouble | null {
  const all = [...replies.values()];
  const views = all.flatMap((reply) => ('status' in reply ? [reply.status.view] : []));
  if (views.length === 0) return troubleIn(all.flatMap((reply) => ('error' in reply ? [failureOf(reply)] : [])));
  const epoch = Math.max(...views.map((view) => view.epoch));
  const seesLease = views.find((view) => view.epoch === epoch && view.open && view.quorum && !view.takeoverDue);
  const reply = seesLease === undefined ? undefined : replies.get(seesLease.master);
  if (seesLease === undefined || reply === undefined || !('error' in reply)) return null;
  const trouble = troubleIn([failureOf(reply)]);
  const what = `the master, node ${seesLease.master}, could not be asked (${failureOf(reply).words})`;
  return trouble === null ? null : { what, next: trouble.next };
}

/** A new connection and its first call take four round trips, and a busy link adds its queue. */
const ANSWER_ROUND_TRIPS = 6;

/** Returns how long a late node may need to answer, by the round trips of the nodes that are connected to it, or 0. */
export function distantAnswerMs(node: number, replies: ReadonlyMap<number, Reply>): number {
  const own = replies.get(node);
  if (own === undefined || !isLate(own)) return 0;
  const links = [...replies.values()].flatMap((reply) => ('status' in reply ? reply.status.peers : []));
  const roundTrips = links.filter((link) => link.node === node).map(({ roundTripMs = 0 }) => roundTripMs);
  return Math.ceil(ANSWER_ROUND_TRIPS * Math.max(0, ...roundTrips));
}
