// A leader whose surroundings a test sets by hand. It serves as the port of every class that changes the members.

import { instanceId, type NodeId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Conditions } from '../../../../../binlogsvr/core/conditions.ts';
import type { MembershipPort } from '../../../../../binlogsvr/core/members/membership-service.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { apply } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue, PeerAddress } from '../../../../../binlogsvr/core/state/values.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { helloOf, lineageTo, settled, stateOf } from '../history/scene.ts';

const STEP_MS = 50;

/** Node 1 leads nodes 2 and 3, and has applied 100 values. Each peer has the whole log unless `behind` names it. */
export class Leader {
  readonly clock = new HandClock();
  readonly history = { wantsMark: false };
  readonly addresses = new Map<NodeId, PeerAddress>();
  /** The connected peers. */
  readonly peers = new Map<number, PeerHello>();
  /** How many values each peer lacks. */
  readonly behind = new Map<number, number>();
  /** Every value that was proposed, and whether other proposals were held then. */
  readonly proposed: LogValue[] = [];
  readonly wereHeld: boolean[] = [];
  readonly #conditions = new Conditions();
  state: ReplicatedState;
  hello = helloOf(1);
  leading = true;
  campaigning = false;
  inFlight = 0;
  isHeld = false;
  /** Runs at each step of time. */
  tick = (_now: number): void => {};
  /** A test replaces this to delay a proposal, or to let it fail. */
  choose = async (value: LogValue): Promise<Applied> => this.apply(value);

  constructor(more: Partial<ReplicatedState> = {}) {
    this.state = stateOf(lineageTo(100), { configVersion: 4, ...more });
    for (const { node, storeId } of this.state.members) if (node !== 1) this.connect(node, { storeId });
  }

  connect(node: number, more: Partial<PeerHello> = {}): void {
    this.peers.set(node, helloOf(node, more));
  }

  apply(value: LogValue): Applied {
    const { state, applied } = apply(this.state, instanceId(this.state.appliedIndex + 1), value);
    this.state = state;
    return applied;
  }

  port(more: Partial<MembershipPort> = {}): MembershipPort {
    const submit = (value: LogValue): Promise<Applied> => {
      this.proposed.push(value);
      this.wereHeld.push(this.isHeld);
      return this.choose(value);
    };
    return {
      self: nodeId(1),
      clock: this.clock,
      log: silentLogger,
      random: { below: (bound) => bound - 1 },
      conditions: this.#conditions,
      addresses: this.addresses,
      history: this.history,
      lost: [],
      state: () => this.state,
      hello: () => this.hello,
      hellos: () => [...this.peers.values()],
      leading: () => this.leading,
      campaigning: () => this.campaigning,
      lead: async () => {},
      quorum: () => true,
      voteless: () => null,
      takeoverInMs: () => 0,
      chosenUpTo: () => this.state.appliedIndex,
      inFlight: () => this.inFlight,
      storeOf: (node) => this.peers.get(node)?.storeId ?? null,
      peerChosen: (node) => (node === 1 ? 0 : this.state.appliedIndex - (this.behind.get(node) ?? 0)),
      roundTripMs: () => 0,
      instancesPerTrip: () => 0,
      ask: () => {},
      hold: (held) => {
        this.isHeld = held;
      },
      submit,
      proposeNow: (value) => {
        const instance = instanceId(this.state.appliedIndex + 1);
        void submit(value);
        return instance;
      },
      ...more,
    };
  }

  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      await settled();
      this.clock.mono += STEP_MS;
      this.#conditions.poke(this.clock.now());
      this.tick(this.clock.now());
    }
    await settled();
  }

  /** Lets time pass until `work` has ended, and returns its result or its error. */
  async end<T>(work: Promise<T>): Promise<T | Error> {
    const results: (T | Error)[] = [];
    const keep = (result: T | Error): number => results.push(result);
    work.then(keep, keep);
    await settled();
    for (let passed = 0; results.length === 0 && passed < 20_000; passed += STEP_MS) await this.run(STEP_MS);
    if (results.length === 0) throw new Error('the work has not ended within 20 s');
    return results[0] as T | Error;
  }
}
