/** Finds the nodes that can be compared, keeps a session on each, and opens snapshots on them. */

import type { NodeId } from '../../base/brands.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { type NodeAddress, rpcAddress, type Security } from '../../base/topology.ts';
import { NodeReader } from '../../compare/node-reader.ts';
import {
  COMMAND_LIMITS,
  type Holds,
  type Limits,
  type Opened,
  type Snapshot,
  takeSnapshots,
} from '../../compare/snapshot.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { failureOf } from '../status/reply.ts';
import { membersIn } from '../status/status.ts';
import type { Collected, StatusCollector, StatusSource } from '../status/status-collector.ts';

/** A status request can take this long on a busy machine. */
const LOOK_MS = 3_000;
const LAG_MS_MAX = 1_000;
/** An append takes one round trip, and may have to wait for the one before it. */
const APPEND_TRIPS = 2;

type Client = Holds['client'] & Pick<ReturnType<typeof createBinlogsvrClient>, 'noteVerify'> & AsyncDisposable;

/** Opens the connections to a node. The simulator has its own. */
export type Dial = Readonly<{
  reader: typeof NodeReader.open;
  client: (address: string, security: Security, node: NodeId) => Client;
}>;
const DIAL: Dial = { reader: (node, options) => NodeReader.open(node, options), client: createBinlogsvrClient };

export class Readers implements AsyncDisposable {
  /** Without patience, the nodes that are present are compared at once. */
  isPatient = true;
  readonly #security: Security;
  readonly #dial: Dial;
  readonly #collector: Pick<StatusCollector, 'ask'>;
  readonly #clock: Clock;
  readonly #limits: () => Limits;
  readonly #clients = new Map<string, Client>();
  readonly #sessions = new Map<number, Holds & Readonly<{ reader: NodeReader; chunkMs: number }>>();
  /** Since when each node has taken part in no snapshot although it should. */
  readonly #absentSince = new Map<number, number>();
  /** The work of each node's earlier sessions. */
  readonly #earlierMs = new Map<number, number>();

  constructor(
    { security, dial = DIAL }: Pick<StatusSource, 'security'> & Readonly<{ dial?: Dial }>,
    collector: Pick<StatusCollector, 'ask'>,
    clock: Clock,
    limits = (): Limits => COMMAND_LIMITS,
  ) {
    this.#security = security;
    this.#dial = dial;
    this.#collector = collector;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** How long each node's mysqld has worked for these readers. */
  get busyMs(): ReadonlyMap<number, number> {
    const total = new Map(this.#earlierMs);
    for (const [node, { reader }] of this.#sessions) total.set(node, (total.get(node) ?? 0) + reader.busyMs);
    return total;
  }

  poll(ms = LOOK_MS): Promise<Collected> {
    return this.#collector.ask(Math.min(ms, LOOK_MS));
  }

  /** The nodes that say that they could be compared now. */
  presentIn({ replies }: Collected): readonly number[] {
    return [...replies].flatMap(([id, reply]) => ('status' in reply && this.#faultOf(reply.status) === '' ? id : []));
  }

  /** @throws PhxError BUSY while a node is waited for; NO_MASTER, MYSQL_DOWN, UNAVAILABLE, MYSQL_AUTH */
  async open({ nodes, replies }: Collected): Promise<Opened> {
    const statuses = new Map(
      [...replies].flatMap(([id, reply]) => ('status' in reply ? [[id, reply.status] as const] : [])),
    );
    const [newest] = [...statuses.values()].map(({ view }) => view).sort((a, b) => b.epoch - a.epoch);
    const master = newest?.open ? newest.master : 0;
    const faults = new Map<number, string>();
    await Promise.all(
      withData({ nodes, replies }).map(async (node) => {
        const reply = replies.get(node.id) ?? { error: 'not asked' };
        const fault = 'error' in reply ? `does not answer (${failureOf(reply).words})` : this.#faultOf(reply.status);
        if (fault !== '') return faults.set(node.id, fault);
        return this.#connect(node).then(
          () => faults.set(node.id, ''),
          (error: unknown) => {
            if (node.id === master) throw error;
            faults.set(node.id, `cannot be read (${reasonOf(error)})`);
          },
        );
      }),
    );
    const leftOut = new Map([...faults].filter(([, fault]) => fault !== '').sort(([a], [b]) => a - b));
    const well = [...faults.keys()].filter((id) => !leftOut.has(id)).sort((a, b) => a - b);
    const all = [...leftOut].map(([id, fault]) => `node ${id} ${fault}`).join('; ') || 'only one node has data';
    // Node 0 stands for the master while there is none.
    this.#waitFor(master === 0 ? [0, ...leftOut.keys()] : [...leftOut.keys()], master === 0 ? 'no master' : all);
    if (!well.includes(master) || well.length < 2) {
      throw new PhxError(
        master === 0 ? 'NO_MASTER' : 'MYSQL_DOWN',
        master === 0 ? 'there is no master' : `there is nothing to compare: ${all}`,
        { hint: 'Run `phxsql status` to see what each node waits for. Verify resumes when you run it again.' },
      );
    }
    const readerOf = (id: number): NodeReader => this.#sessions.get(id)?.reader as NodeReader;
    const replicas = well.filter((id) => id !== master).map(readerOf);
    const damage = new Map([...faults.keys()].map((id) => [id, statuses.get(id as NodeId)?.view.agent?.damage ?? []]));
    return { epoch: newest?.epoch ?? 0, readers: [readerOf(master), ...replicas], leftOut, damage };
  }

  /**
   * Runs `work` with a snapshot on every node, and closes the snapshots afterwards. `pinned` is a table that no DDL may
   * change before it is read.
   * @throws PhxError BUSY if this attempt has failed
   */
  async inSnapshot<T>(opened: Opened, pinned: Subject | null, work: (snapshot: Snapshot) => Promise<T>): Promise<T> {
    const { epoch, readers } = opened;
    const [master, ...replicas] = readers.map(({ node }) => this.#sessions.get(node) as Holds);
    const beganAt = this.#clock.now();
    try {
      const limits = this.#limits();
      // The master's hold begins with a wait for the appends in flight. Under load there always are some.
      const masterMs =
        limits.masterMs + Math.floor(APPEND_TRIPS * Math.max(...readers.map((each) => each.roundTripMs)));
      const options = { ...limits, masterMs, epoch, clock: this.#clock, pinned };
      const { gtids, masterHeldMs, missed } = await takeSnapshots(master as Holds, replicas, options);
      const [first, ...others] = readers;
      const present = others.filter(({ node }) => !missed.has(node));
      for (const { node } of [{ node: 0 }, first, ...present]) this.#absentSince.delete(node);
      const why = [...missed.values()].join('; ');
      this.#waitFor([...missed.keys()], why);
      if (present.length === 0) throw new PhxError('UNAVAILABLE', why);
      const absent = [...missed].map(([node, reason]) => [node, `got no snapshot (${reason})`] as const);
      const leftOut = new Map([...opened.leftOut, ...absent]);
      return await work({ ...opened, readers: [first, ...present], leftOut, gtids, beganAt, masterHeldMs });
    } catch (error) {
      // A hold that was refused, or a master that has changed, is no reason to give up.
      const isOver = error instanceof PhxError && error.code === 'WRONG_EPOCH';
      throw isOver ? new PhxError('BUSY', reasonOf(error)) : error;
    } finally {
      await Promise.all(readers.map((reader) => reader.leave()));
    }
  }

  /** Writes an event into the journals of those of `nodes` that answer. */
  async note(nodes: readonly number[], text: string, facts: Readonly<Record<string, unknown>>): Promise<void> {
    await Promise.allSettled(
      (await this.poll()).nodes
        .filter(({ id }) => nodes.includes(id))
        .map((node) => this.#clientOf(node).noteVerify({ text, factsJson: JSON.stringify(facts) }, LOOK_MS)),
    );
  }

  /** Ends the sessions, and the statements that still run in them. */
  async close(): Promise<void> {
    await Promise.all([...this.#sessions.keys()].map((node) => this.#disconnect(node)));
  }

  /** Closes the sessions without waiting for their servers, of which one may hang. No snapshot may be open. */
  hangUp(): void {
    for (const { reader } of this.#sessions.values()) reader.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
    await Promise.all([...this.#clients.values()].map((client) => client[Symbol.asyncDispose]()));
  }

  /** @throws PhxError BUSY unless all of `absent` have been waited for long enough */
  #waitFor(absent: readonly number[], why: string): void {
    const now = this.#clock.now();
    for (const node of absent) if (!this.#absentSince.has(node)) this.#absentSince.set(node, now);
    const isAwaited = (node: number): boolean => now - (this.#absentSince.get(node) ?? now) < this.#limits().patienceMs;
    if (this.isPatient && absent.some(isAwaited)) throw new PhxError('BUSY', why);
  }

  /** The reason why a node cannot be compared now, or '' if it can. */
  #faultOf({ view: { agent, agentAlive }, lagMs }: NodeStatus): string {
    const serves = agent !== null && agentAlive && (agent.servingReads || agent.servingWrites);
    if (!serves) return `does not serve (${agent?.role ?? 'no agent'})`;
    return lagMs > LAG_MS_MAX ? `is ${Math.round(lagMs)} ms behind` : '';
  }

  async #connect(node: NodeAddress): Promise<void> {
    const { chunkMs, triesAdminPort = false } = this.#limits();
    const session = this.#sessions.get(node.id);
    if (session?.reader.isOpen && session.chunkMs === chunkMs) return;
    await this.#disconnect(node.id);
    const reader = await this.#dial.reader(node, {
      security: this.#security,
      clock: this.#clock,
      chunkMs,
      triesAdminPort,
    });
    this.#sessions.set(node.id, { reader, client: this.#clientOf(node), chunkMs });
  }

  async #disconnect(node: number): Promise<void> {
    const reader = this.#sessions.get(node)?.reader;
    if (reader === undefined) return;
    this.#sessions.delete(node);
    this.#earlierMs.set(node, (this.#earlierMs.get(node) ?? 0) + reader.busyMs);
    await reader.leave();
    reader.close();
  }

  #clientOf(node: NodeAddress): Client {
    const name = `${node.id} ${rpcAddress(node)}`;
    const client = this.#clients.get(name) ?? this.#dial.client(rpcAddress(node), this.#security, node.id);
    this.#clients.set(name, client);
    return client;
  }
}

/** The members that have a MySQL. */
export function withData({ nodes, replies }: Collected): readonly NodeAddress[] {
  const members = membersIn(replies);
  const hasData = (id: NodeId): boolean => members.some(({ node, kind }) => node === id && kind !== 'witness');
  return members.length === 0 ? nodes : nodes.filter(({ id }) => hasData(id));
}
