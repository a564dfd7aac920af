// Carries out membership changes: adding, removing and replacing nodes, and changing their settings.

import { runTask } from '../../../base/background.ts';
import { instanceId, type NodeId } from '../../../base/brands.ts';
import { type Attached, mayBeAuthor, provedUpTo, uncomparedWritesOf } from '../../../base/check/proof.ts';
import { FULL_TRUST, type Trust, trustOf } from '../../../base/check/trust.ts';
import type { SettingsChange } from '../../../base/cluster-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Random } from '../../../base/ports.ts';
import type { DrainResult, MemberOutcome, PauseRequest } from '../../../proto/binlogsvr-types.ts';
import { seriesToFinalize } from '../lease/mysql-series.ts';
import { chooseSuccessor } from '../lease/successor.ts';
import type { PeerHello, Software } from '../peers/peer-transport.ts';
import { loggedCheck } from '../state/check-rule.ts';
import { LOG_VERSION_OF, logVersionObjection, PEER_LOG_VERSION_MIN } from '../state/log-version.ts';
import { judgeMembership, kindOf, memberAt, memberOf, votersOf, votes, wasRemoved } from '../state/membership.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import type { ElectionRule, LogValue, Member, MembershipValue, PeerAddress } from '../state/values.ts';
import { FallbackCampaign, type FallbackCampaignPort } from './fallback-campaign.ts';
import { VoterChange, type VoterChangePort } from './membership-change.ts';
import { movedMembers } from './moved-members.ts';
import { StoreReplacer } from './store-replacer.ts';

/**
 * A new node has caught up when it needs no longer than this and three round trips to fetch everything that was chosen
 * when a round began.
 */
const ROUND_MS = 250;
/** How often a new node is asked for its log position. */
const ASK_MS = 50;
/** How often the leader checks for nodes that want to join. */
const ADMIT_EVERY_MS = 500;
const ADMIT_MS = 2000;
const PAUSE_MS_MAX = 366 * 86_400_000;

export type MembershipPort = VoterChangePort &
  FallbackCampaignPort &
  Readonly<{
    /** Returns the last hello of every connected peer. */
    hellos: () => readonly PeerHello[];
    /** Returns this node's own hello. */
    hello: () => PeerHello;
    /** The addresses in this node's configuration. */
    addresses: ReadonlyMap<NodeId, PeerAddress>;
    history: { wantsMark: boolean };
    random: Random;
  }>;

/** Starts a switchover from this node to `to`. It is complete when this node is no longer master of an open epoch. */
export type Switchover = (to: NodeId, timeoutMs: number, onDrained: (drain: DrainResult) => void) => Promise<void>;

/**
 * Changes the cluster's membership. The Paxos leader makes the changes, one at a time. The state machine refuses
 * changes that are never allowed (membership.ts). This class checks what depends on the running nodes: whether a new
 * node has caught up, whether the remaining voters form a working majority, and which node succeeds a master that
 * leaves.
 *
 * A joining node becomes a learner when it connects. add() lets it catch up in rounds, drains the pipeline, and makes
 * it a voter.
 */
export class Membership {
  readonly #port: MembershipPort;
  readonly #change: VoterChange;
  readonly #replacer: StoreReplacer;
  readonly #fallbackCampaign: FallbackCampaign;
  /** A description of the change in progress, or '' if there is none. */
  #busy = '';
  /** The change in progress is one that a caller has asked for, and not one of the leader's own. */
  #isRequested = false;
  #admitAt = 0;
  #recordMoveAt = 0;
  #raiseAt = 0;
  #markAt = 0;
  /** The last reason, per joining node, why the log would refuse it. It keeps a warning from being repeated. */
  readonly #joinRefusals = new Map<NodeId, string>();
  #switchover: Switchover | null = null;
  /** The drain that the current change has caused. */
  #drained: Pick<MemberOutcome, 'drain'> = {};

  constructor(members: MembershipPort) {
    const submit: MembershipPort['submit'] = async (value, deadline) => {
      this.#requireKnown(value.kind);
      return members.submit(value, deadline);
    };
    const port = { ...members, submit };
    this.#port = port;
    this.#change = new VoterChange(port);
    this.#replacer = new StoreReplacer({ ...port, propose: port.proposeNow });
    this.#fallbackCampaign = new FallbackCampaign(port);
  }

  /** Sets how a master switches over before it removes itself. Without this, the master refuses. */
  set switchover(switchover: Switchover) {
    this.#switchover = switchover;
  }

  /** Every connected peer's last hello. */
  get connected(): readonly PeerHello[] {
    return this.#port.hellos();
  }

  /** Says whose data is trusted, by the log and the hellos. A witness and a node that is stopping name no MySQL. */
  get trust(): Trust {
    const { self, state, hello, hellos } = this.#port;
    const nodes = [hello(), ...hellos()];
    const check = loggedCheck(state());
    const { findings } = check;
    const members = state().members.flatMap(({ node, kind }) => (kind === 'witness' ? [] : [node]));
    const unproved = members.filter((node) => this.provedUpTo(node, nodes) < state().definedAt);
    const isAuthor = unproved.includes(self) && mayBeAuthor(check, state().epoch, self);
    const ownWrites = self === state().master ? null : uncomparedWritesOf(check, state().epoch, self);
    const asAuthor = {
      ...(isAuthor && { unlikeIfStopped: members.filter((node) => node !== self) }),
      ...(ownWrites && { ownWrites }),
    };
    // Every view asks, and there is hardly ever anything to weigh.
    if (findings.length === 0 && !nodes.some(({ runs }) => runs?.unreadable || runs?.damaged || runs?.unlogged))
      return { ...FULL_TRUST, unproved, ...asAuthor };
    const reports = nodes.flatMap(({ node, runs }) =>
      runs?.mysql ? [{ ...runs, node, unreadable: runs.unreadable === true }] : [],
    );
    return { ...trustOf({ self, members, master: state().master, findings, reports, unproved }), ...asAuthor };
  }

  /** Returns the position up to which that node has been compared with the master. */
  provedUpTo(node: number, hellos = [this.#port.hello(), ...this.#port.hellos()]): number {
    const state = this.#port.state();
    const attachedOf = (id: number): Attached | null | undefined =>
      hellos.find((each) => each.node === id)?.runs?.replays;
    return provedUpTo({ check: loggedCheck(state), master: state.master, attachedOf }, node);
  }

  /** This node or a connected one may hold writes that are not in the log. */
  get hasUnlogged(): boolean {
    return [this.#port.hello(), ...this.#port.hellos()].some(({ runs }) => runs?.unlogged);
  }

  tick(now: number): void {
    if (this.#busy !== '') return;
    this.#fallbackCampaign.tick(now);
    this.#replacer.tick(now);
    if (!this.#replacer.busy) this.#admit(now);
    this.#raiseVersion(now);
    this.#markHistory(now);
    this.#recordMove(now);
  }

  /** Makes a learner, or a node that wants to join, a voter once it has caught up. */
  add(node: NodeId, kind: 'voter' | 'witness', election: ElectionRule, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(`adding node ${node}`, timeoutMs, async (deadline) => {
      const entry = await this.#ensureMember(node, deadline);
      if (votes(entry)) throw refused(`node ${node} is a ${kindOf(entry)} already`);
      const member = memberOf(entry, kind, election, entry.address);
      const value = (state: ReplicatedState): LogValue => ({
        kind: 'addMember',
        member,
        configVersion: state.configVersion,
      });
      await this.#waitUntilCaughtUp(entry, deadline);
      return this.#change.make(value, deadline);
    });
  }

  /** Replaces `node` with `by` once `by` has caught up. A master switches over first, as in remove(). */
  replace(node: NodeId, by: NodeId, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(`replacing node ${node}`, timeoutMs, async (deadline) => {
      const old = memberAt(this.#port.state(), node);
      if (old === undefined) throw refused(`node ${node} is not a member`);
      const entry = await this.#ensureMember(by, deadline);
      const member = memberOf(entry, kindOf(old), old.election ?? 'neutral', entry.address);
      await this.#waitUntilCaughtUp(entry, deadline);
      await this.#refuseOwnRemoval(node, deadline);
      return this.#change.make(
        ({ configVersion }) => ({ kind: 'replaceMember', node, member, configVersion }),
        deadline,
      );
    });
  }

  /**
   * Removes a node. A node refuses to remove itself. If it is the master, it first switches over, and the caller then
   * asks the new master.
   */
  remove(node: NodeId, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(`removing node ${node}`, timeoutMs, async (deadline) => {
      const value = ({ configVersion }: ReplicatedState): LogValue => ({ kind: 'removeMember', node, configVersion });
      await this.#refuseOwnRemoval(node, deadline);
      return this.#change.make(value, deadline);
    });
  }

  setElection(node: NodeId, election: ElectionRule, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(`the election rule of node ${node}`, timeoutMs, (deadline) =>
      this.#port.submit(
        { kind: 'setElection', node, election, configVersion: this.#port.state().configVersion },
        deadline,
      ),
    );
  }

  /** Turns maintenance on or off. A master switches over first, and the caller then asks the new master. */
  setMaintenance(node: NodeId, on: boolean, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(`maintenance of node ${node}`, timeoutMs, async (deadline) => {
      if (on && this.#isMaster(node)) await this.#switchAway(deadline);
      const { configVersion } = this.#port.state();
      return this.#port.submit({ kind: 'setMaintenance', node, on, configVersion }, deadline);
    });
  }

  setWantedVoters(voters: number, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive('storing the wanted size', timeoutMs, (deadline) =>
      this.#port.submit({ kind: 'setWantedVoters', voters, configVersion: this.#port.state().configVersion }, deadline),
    );
  }

  changeSettings(change: SettingsChange, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive('changing the settings', timeoutMs, (deadline) =>
      this.#port.submit({ ...change, kind: 'changeSettings' }, deadline),
    );
  }

  setPause({ on, ms, by }: PauseRequest, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive(on ? 'pausing' : 'resuming', timeoutMs, (deadline) => {
      const { clock, state, submit } = this.#port;
      if (!(ms >= 0 && ms <= PAUSE_MS_MAX)) throw refused('a timed pause may last a year at most');
      if (on && state().master === 0) throw refused('the first master has not been elected yet');
      const since = on ? Math.floor(clock.wall()) : 0;
      const until = on && ms > 0 ? since + Math.ceil(ms) : 0;
      return submit({ kind: 'setPause', version: state().pause.version, since, until, by: by.slice(0, 200) }, deadline);
    });
  }

  /** Records in the log that all members run the new MySQL series. It fails in the same ways as the other changes. */
  finalizeUpgrade(own: Software | undefined, timeoutMs: number): Promise<MemberOutcome> {
    return this.#runExclusive('finalizing the upgrade', timeoutMs, async (deadline) => {
      const { self, state, submit } = this.#port;
      const found = seriesToFinalize(self, own, state(), this.connected);
      if (found.series === null) throw refused(found.reason);
      const applied = await submit({ kind: 'finalizeUpgrade', mysqlSeries: found.series }, deadline);
      return { ...applied, reason: applied.accepted ? `MySQL ${found.series}` : applied.reason };
    });
  }

  /** Throws unless every member's build knows this kind of value. An older build would exit on reading it. */
  #requireKnown(kind: LogValue['kind']): void {
    const { self, state } = this.#port;
    const version = LOG_VERSION_OF[kind];
    const { logVersion, members } = state();
    if (version <= Math.max(logVersion, PEER_LOG_VERSION_MIN)) return;
    const objection = logVersionObjection(version, self, members, this.connected);
    if (objection !== null) throw refused(objection);
  }

  async #runExclusive(
    what: string,
    timeoutMs: number,
    work: (deadline: number) => Promise<Applied>,
  ): Promise<MemberOutcome> {
    const { clock, conditions, state, lead } = this.#port;
    const deadline = clock.now() + timeoutMs;
    const drained: Pick<MemberOutcome, 'drain'> = {};
    try {
      // The leader's own changes are short, and a caller cannot know of them.
      const isOwnOver = (): boolean => this.#isRequested || (this.#busy === '' && !this.#replacer.busy);
      while (!isOwnOver() && clock.now() < deadline) await conditions.wait(isOwnOver, deadline);
      if (this.#busy !== '' || this.#replacer.busy) {
        throw new PhxError(
          'BUSY',
          `${what}: ${this.#busy || 'registering a new store'} is in progress, and changes are made one at a time`,
        );
      }
      this.#busy = what;
      this.#isRequested = true;
      this.#drained = drained;
      try {
        if (state().baseline === null)
          throw new PhxError('MEMBER_REFUSED', `${what}: the cluster has not been bootstrapped yet`);
        await lead(timeoutMs);
        const { accepted, code, reason, instance } = await work(deadline);
        return { ...this.#outcome(accepted, code ?? '', reason, instance), ...drained };
      } finally {
        this.#busy = '';
        this.#isRequested = false;
      }
    } catch (error) {
      if (!(error instanceof PhxError) || !NOTHING_DONE.has(error.code)) throw error;
      return {
        ...this.#outcome(false, error.code === 'LEASE_RUNS' ? 'NOT_LEADER' : error.code, error.message, 0),
        ...drained,
      };
    }
  }

  /** Returns the member entry of a node, and first adds the node as a learner if it has none. */
  async #ensureMember(node: NodeId, deadline: number): Promise<Member> {
    const known = memberAt(this.#port.state(), node);
    if (known !== undefined) return known;
    const hello = this.#port.hellos().find((each) => each.node === node);
    if (hello === undefined)
      throw refused(`node ${node} is not connected: configure it to join this cluster and start it`);
    const { accepted, code, reason } = await this.#port.submit(this.#learner(hello), deadline);
    const entry = memberAt(this.#port.state(), node);
    if (!accepted || entry === undefined) throw new PhxError(code ?? 'MEMBER_REFUSED', reason);
    return entry;
  }

  #learner({ node, storeId, joins }: PeerHello): Extract<LogValue, { kind: 'addLearner' }> {
    const member = memberOf({ node, storeId }, 'learner', 'neutral', joins ?? null);
    return { kind: 'addLearner', member, configVersion: this.#port.state().configVersion };
  }

  /** Waits until a new node is only a moment behind, which works however fast the log grows. */
  async #waitUntilCaughtUp({ node, storeId }: Member, deadline: number): Promise<void> {
    const { clock, conditions, chosenUpTo, peerChosen, ask, storeOf, leading } = this.#port;
    // The code is BUSY because the node may reconnect.
    const disconnected = new PhxError('BUSY', `node ${node} is not connected with store ${storeId}`);
    for (;;) {
      const target = chosenUpTo();
      const begun = clock.now();
      while (peerChosen(node) < target) {
        if (storeOf(node) !== storeId) throw disconnected;
        if (!leading())
          throw new PhxError('NOT_LEADER', `node ${node} was still catching up when this node lost the leadership`);
        if (clock.now() >= deadline) {
          const left = target - peerChosen(node);
          throw new PhxError('BUSY', `node ${node} is still ${left} values behind: try again when it has caught up`);
        }
        ask(node);
        await conditions.wait(() => peerChosen(node) >= target, Math.min(deadline, clock.now() + ASK_MS));
      }
      if (storeOf(node) !== storeId) throw disconnected;
      if (clock.now() - begun <= ROUND_MS + 3 * this.#port.roundTripMs([node])) return;
    }
  }

  /**
   * Ensures that this node does not propose its own removal. A master switches over first. A removed node cannot lead
   * under the new voters, so it could never find out whether enough of them know of the change.
   */
  async #refuseOwnRemoval(node: NodeId, deadline: number): Promise<void> {
    const { self, state } = this.#port;
    if (this.#isMaster(node)) await this.#switchAway(deadline);
    if (node !== self || votersOf(state().members).length === 1) return;
    throw new PhxError('NOT_LEADER', `node ${node} cannot remove itself: ask another member`);
  }

  /** Returns true if `node` is this node and is the master of an open epoch. */
  #isMaster(node: NodeId): boolean {
    const { self, state } = this.#port;
    return node === self && state().open && state().master === self;
  }

  async #switchAway(deadline: number): Promise<void> {
    const { self, clock, conditions, state, storeOf, peerChosen, chosenUpTo } = this.#port;
    const successor = chooseSuccessor(
      state(),
      self,
      chosenUpTo(),
      ({ node, storeId }) => ({
        connected: storeOf(node) === storeId,
        chosenUpTo: peerChosen(node),
        isUnproved: this.trust.unproved.includes(node),
      }),
      this.trust.suspects,
    );
    if (successor.node === null) throw refused(`no node can take over from this one: ${successor.reason}`);
    if (this.#switchover === null) throw refused('this node is the master and cannot switch over: stop it first');
    this.#port.log.info('switching over before this node leaves or enters maintenance', { to: successor.node });
    await this.#switchover(successor.node, deadline - clock.now(), (drain) => Object.assign(this.#drained, { drain }));
    const left = (): boolean => !(state().open && state().master === self);
    if (await conditions.wait(left, deadline)) return;
    throw new PhxError('BUSY', `the switchover to node ${successor.node} has not finished yet: try again`);
  }

  /** On the leader, adds a node that wants to join as a learner. */
  #admit(now: number): void {
    const { leading, hellos, state, submit, clock, log } = this.#port;
    if (!leading() || now < this.#admitAt || state().baseline === null) return;
    this.#admitAt = now + ADMIT_EVERY_MS;
    const newcomer = hellos().find(
      (hello) =>
        hello.joins !== undefined &&
        memberAt(state(), hello.node) === undefined &&
        !wasRemoved(state(), hello.node, hello.storeId) &&
        this.#canAdmit(hello),
    );
    if (newcomer === undefined) return;
    const { node, storeId } = newcomer;
    this.#busy = `admitting node ${node}`;
    void runTask(this.#port, 'member_admission', async () => {
      const { accepted, reason } = await submit(this.#learner(newcomer), clock.now() + ADMIT_MS);
      if (!accepted) throw new PhxError('MEMBER_REFUSED', reason);
    }).then((reason) => {
      if (reason === null) log.info('added a joining node as a learner', { node, storeId });
      else log.warn('could not add a joining node', { node, reason });
      this.#busy = '';
    });
  }

  /** On the leader, writes the new address of one member to the log, where proxies, clones and commands look it up. */
  #recordMove(now: number): void {
    const { leading, hello, addresses, clock, log } = this.#port;
    if (!leading() || now < this.#recordMoveAt || this.#busy !== '' || this.#replacer.busy) return;
    this.#recordMoveAt = now + ADMIT_EVERY_MS;
    const state = this.#port.state();
    const { members, configVersion, appliedIndex } = state;
    const valueFor = (member: Member): MembershipValue => ({
      kind: 'replaceMember',
      node: member.node,
      member,
      configVersion,
    });
    // A node that has taken the old address of another one has to wait until that one's move is recorded.
    const moved = movedMembers(members, [hello(), ...this.connected], addresses).find(
      (member) => !('code' in judgeMembership(state, instanceId(appliedIndex + 1), valueFor(member))),
    );
    if (moved === undefined) return;
    this.#busy = `recording the new address of node ${moved.node}`;
    const record = (): Promise<unknown> => this.#change.make(() => valueFor(moved), now + ADMIT_MS);
    void runTask(this.#port, 'member_address', record).then((reason) => {
      this.#busy = '';
      if (reason === null) return;
      // Each attempt holds up appends for a moment.
      this.#recordMoveAt = clock.now() + ADMIT_MS;
      log.warn('could not record a new address yet', { node: moved.node, reason });
    });
  }

  /** On the leader, raises the log's version as soon as every member is connected and runs a build that knows the next one. */
  #raiseVersion(now: number): void {
    const { self, leading, state, submit } = this.#port;
    const { logVersion, members, history } = state();
    const kind = 'beginVersion5';
    const wanted = LOG_VERSION_OF[kind];
    if (logVersion >= wanted || history.id === '' || !leading() || now < this.#raiseAt) return;
    this.#raiseAt = now + ADMIT_MS;
    if (logVersionObjection(wanted, self, members, this.connected) !== null) return;
    void runTask(this.#port, 'log_version', () => submit({ kind }, now + ADMIT_MS));
  }

  /**
   * On the leader, begins the history of a log from before version 4, which every admitted peer knows. It also adds a
   * mark when another history has appeared. A node that took values from both in that moment then gets another digest
   * than its peers, and is refused too.
   */
  #markHistory(now: number): void {
    const { leading, state, submit, history, random } = this.#port;
    const { baseline, history: own } = state();
    if ((own.id !== '' && !history.wantsMark) || baseline === null || !leading() || now < this.#markAt) return;
    this.#markAt = now + ADMIT_MS;
    history.wantsMark = false;
    const mark = { kind: 'markHistory', nonce: random.below(2 ** 31) } as const;
    void runTask(this.#port, 'history_mark', () => submit(mark, now + ADMIT_MS)).then((reason) => {
      if (reason !== null) history.wantsMark = true;
    });
  }

  /**
   * Returns true if the log would accept this node as a learner. Otherwise it would be refused over and over, and other
   * joining nodes would wait behind it.
   */
  #canAdmit(hello: PeerHello): boolean {
    const state = this.#port.state();
    const verdict = judgeMembership(state, instanceId(state.appliedIndex + 1), this.#learner(hello));
    const reason = 'code' in verdict ? verdict.reason : '';
    if (reason !== '' && this.#joinRefusals.get(hello.node) !== reason) {
      this.#port.log.warn('cannot add a node that wants to join', { node: hello.node, reason });
    }
    this.#joinRefusals.set(hello.node, reason);
    return reason === '';
  }

  #outcome(accepted: boolean, code: string, reason: string, instance: number): MemberOutcome {
    const { epoch, appendSeq, configVersion, open, master, members } = this.#port.state();
    const ask = code === 'NOT_LEADER' && open && master !== this.#port.self ? master : 0;
    const voters = votersOf(members).length;
    return { accepted, code, reason, instance, epoch, appendSeq, configVersion, voters, ask };
  }
}

const refused = (reason: string): PhxError => new PhxError('MEMBER_REFUSED', reason);

/** These error codes mean that nothing was changed and nothing will be. */
const NOTHING_DONE: ReadonlySet<string> = new Set([
  'MEMBER_REFUSED',
  'NOT_SUCCESSOR',
  'NOT_LEADER',
  'LEASE_RUNS',
  'NO_QUORUM',
  'BUSY',
]);
