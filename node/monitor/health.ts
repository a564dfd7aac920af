import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import type { NodeNews } from './news.ts';

/** What this node's monitor knows when it is asked. Times are of this machine's clocks. */
export type HealthFacts = Readonly<{
  self: number;
  witness: boolean;
  now: number;
  wall: number;
  /** Since the supervisor said anything (it asks every second whether the monitor lives). */
  silentMs: number;
  news: NodeNews | null;
  view: ProxyView | null;
  /** Of this node's binlogsvr, asked just now; else why it did not answer. */
  status: NodeStatus | string;
}>;

/** `well`: 200, else 503. The reason is for people, '' if there is nothing to say. */
export type Verdict = Readonly<{ well: boolean; reason: string }>;

/** A supervisor that has been silent so long is frozen: what it said last says nothing about now. */
export const SILENT_MS_MAX = 5_000;
/** As the proxies' own bound (proxy/limits.ts). */
export const LAG_MS_DEFAULT = 10_000;

const well: Verdict = { well: true, reason: '' };
const unwell = (reason: string): Verdict => ({ well: false, reason });

/** Its lease runs and its MySQL takes writes: exactly one node of a cluster, at most. */
export function primary(facts: HealthFacts): Verdict {
  const { view, self, now, wall } = facts;
  const fault = unheard(facts);
  if (fault !== null) return fault;
  if (view === null || view.master === null) return unwell(view?.reason ?? 'nothing heard of the cluster yet');
  if (view.master.node !== self) return unwell(`node ${view.master.node} is the master`);
  return now <= view.readUntil && wall <= view.readUntilWall ? well : unwell('its lease is not confirmed');
}

/** A healthy slave that is behind by no more than `lagMsMax`. */
export function replica(facts: HealthFacts, lagMsMax: number): Verdict {
  const { view, self, status } = facts;
  const fault = unheard(facts);
  if (fault !== null) return fault;
  if (facts.witness) return unwell('a witness has no MySQL');
  const slave = view?.slaves.find(({ node }) => node === self);
  if (slave === undefined) return unwell(view?.master?.node === self ? 'it is the master' : whyNoReplica(status));
  // The view tells lag in steps of a second; what the node says of itself is exact, and unknown is not good enough.
  if (typeof status === 'string') return unwell(`how far it is behind is not known: ${status}`);
  const lagMs = Math.round(Math.max(status.lagMs, slave.lagMs >= 1000 ? slave.lagMs : 0));
  return lagMs <= lagMsMax ? well : unwell(`${lagMs} ms behind, ${lagMsMax} allowed`);
}

/** Reads may go to it, whichever role it has. */
export function readOnly(facts: HealthFacts, lagMsMax: number): Verdict {
  return primary(facts).well ? well : replica(facts, lagMsMax);
}

/** Its MySQL runs and serves in some role; of a witness: its processes run. */
export function health(facts: HealthFacts): Verdict {
  const fault = unheard(facts) ?? processesDown(facts);
  if (fault !== null) return fault;
  if (facts.witness) return well;
  const { status, view, self } = facts;
  if (typeof status === 'string') {
    const serves = view?.master?.node === self || view?.slaves.some(({ node }) => node === self);
    return serves ? well : unwell(`its log store does not answer: ${status}`);
  }
  const { agent, agentAlive } = status.view;
  if (agent === null || !agentAlive) return unwell('its agent does not report');
  if (agent.servingWrites || agent.servingReads) return well;
  return unwell(`${agent.role}${agent.reason === '' ? '' : `: ${agent.reason}`}`);
}

/** In its role altogether: healthy, its store votes (or follows, as a learner), and its proxies have somewhere to lead to. */
export function ready(facts: HealthFacts): Verdict {
  const healthy = health(facts);
  if (!healthy.well) return healthy;
  const { status, view } = facts;
  if (typeof status === 'string') return unwell(`its log store does not answer: ${status}`);
  const { voting, votingReason, membership } = status.view;
  if (!voting && membership?.kind !== 'learner') return unwell(`does not vote: ${votingReason}`);
  if (view?.closed !== undefined) return unwell(view.closed);
  const somewhere = view !== null && (view.master !== null || view.slaves.length > 0);
  return somewhere ? well : unwell(view?.reason ?? 'nothing heard of the cluster yet');
}

function unheard({ silentMs }: HealthFacts): Verdict | null {
  return silentMs > SILENT_MS_MAX ? unwell(`the supervisor has been silent for ${Math.round(silentMs)} ms`) : null;
}

function processesDown({ news }: HealthFacts): Verdict | null {
  if (news === null) return unwell('nothing heard of the processes yet');
  const down = news.processes.filter(({ name, pid }) => pid === null && name !== 'monitor').map(({ name }) => name);
  return down.length === 0 ? null : unwell(`not running: ${down.join(', ')}`);
}

function whyNoReplica(status: NodeStatus | string): string {
  if (typeof status === 'string') return `its log store does not answer: ${status}`;
  const { agent, membership } = status.view;
  if (membership?.maintenance) return 'it is in maintenance';
  if (agent === null) return 'its agent has not reported yet';
  return `${agent.role}${agent.reason === '' ? ', not serving reads' : `: ${agent.reason}`}`;
}
