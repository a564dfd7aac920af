/** Finds the nodes that `phxsql verify` can compare, and connects to them. */
import { delay } from '../../base/async.ts';
import type { NodeId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { rpcAddress, type Security } from '../../base/topology.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import { nodesOf } from '../../proto/member-nodes.ts';
import type { Collected, StatusCollector, StatusSource } from '../status/status-collector.ts';
import { NodeReader } from './node-reader.ts';
import type { Held } from './snapshot.ts';

/** A status request can take this long on a busy machine. */
const LOOK_MS = 3_000;
const LAG_MS_MAX = 1_000;
/** A node that is down or far behind is waited for this long, once. Then the others are compared without it. */
const WAIT_MS_MAX = 60_000;
const AGAIN_MS = 500;

export type Opened = Readonly<{ master: Held; replicas: readonly Held[]; leftOut: ReadonlyMap<number, string> }>;
type Client = ReturnType<typeof createBinlogsvrClient>;

/** Holds a connection to each healthy node that has a MySQL. */
export class Readers implements AsyncDisposable {
  readonly #source: StatusSource;
  readonly #collector: StatusCollector;
  readonly #clock: Clock;
  readonly #clients = new Map<string, Client>();
  /** The nodes that have been waited for in vain. */
  readonly #givenUp = new Set<number>();
  #open: readonly NodeReader[] = [];

  constructor(source: StatusSource, collector: StatusCollector, clock: Clock) {
    this.#source = source;
    this.#collector = collector;
    this.#clock = clock;
  }

  /** Opens new connections. @throws PhxError NO_MASTER, MYSQL_DOWN, UNAVAILABLE, MYSQL_AUTH */
  async open(): Promise<Opened> {
    this.close();
    const until = this.#clock.now() + WAIT_MS_MAX;
    for (;;) {
      const { nodes, replies } = await this.#collector.ask(LOOK_MS);
      const faults = faultsOf({ nodes, replies });
      const master = masterOf(replies);
      const well = nodes.filter(({ id }) => faults.get(id) === '');
      const waits = [...faults].filter(([id, fault]) => fault !== '' && !this.#givenUp.has(id));
      const over = this.#clock.now() > until;
      if (over) for (const [id] of waits) this.#givenUp.add(id);
      if (master !== null && faults.get(master) === '' && (waits.length === 0 || over) && well.length > 1) {
        const readers: NodeReader[] = [];
        this.#open = readers;
        const held: Held[] = [];
        for (const node of well) {
          const reader = await NodeReader.open(node, this.#source.security);
          readers.push(reader);
          held.push({ reader, client: this.#clientOf(rpcAddress(node), this.#source.security, node.id) });
        }
        return {
          master: held.find(({ reader }) => reader.node === master) as Held,
          replicas: held.filter(({ reader }) => reader.node !== master),
          leftOut: new Map([...faults].filter(([, fault]) => fault !== '')),
        };
      }
      if (over) {
        const all = [...faults].map(([id, fault]) => `node ${id} ${fault || 'is healthy'}`).join('; ');
        throw new PhxError(
          master === null ? 'NO_MASTER' : 'MYSQL_DOWN',
          `verify: ${master === null ? 'no master' : 'nothing to compare with'}: ${all}`,
          {
            hint: 'Run `phxsql status` to see what each node waits for. Verify resumes when you run it again.',
          },
        );
      }
      await delay(this.#clock, AGAIN_MS);
    }
  }

  /** Writes an event into the journals of those of `nodes` that answer. */
  async note(nodes: readonly number[], text: string, facts: Readonly<Record<string, unknown>>): Promise<void> {
    const { replies } = await this.#collector.ask(LOOK_MS);
    const known = nodesOf(membersOf(replies), this.#source.nodes).filter(({ id }) => nodes.includes(id));
    await Promise.allSettled(
      known.map((node) =>
        this.#clientOf(rpcAddress(node), this.#source.security, node.id).noteVerify(text, facts, LOOK_MS),
      ),
    );
  }

  close(): void {
    for (const reader of this.#open) reader.destroy();
    this.#open = [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await Promise.all([...this.#clients.values()].map((client) => client[Symbol.asyncDispose]()));
  }

  #clientOf(address: string, security: Security, node: NodeId): Client {
    const name = `${node} ${address}`;
    const client = this.#clients.get(name) ?? createBinlogsvrClient(address, security, node);
    this.#clients.set(name, client);
    return client;
  }
}

const statusesOf = (replies: Collected['replies']) =>
  [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status] : []));

function membersOf(replies: Collected['replies']) {
  const newest = statusesOf(replies).sort((a, b) => (b.configVersion ?? 0) - (a.configVersion ?? 0))[0];
  return newest?.members ?? [];
}

function masterOf(replies: Collected['replies']): number | null {
  const newest = statusesOf(replies).sort((a, b) => b.view.epoch - a.view.epoch)[0]?.view;
  return newest === undefined || !newest.open || newest.master === 0 ? null : newest.master;
}

/** The reason why each node cannot be compared now, or '' if it can. Witnesses have no data and are left out. */
function faultsOf({ nodes, replies }: Collected): ReadonlyMap<number, string> {
  const witnesses = new Set(membersOf(replies).flatMap(({ node, kind }) => (kind === 'witness' ? [node] : [])));
  const faults = new Map<number, string>();
  for (const { id } of nodes) {
    if (witnesses.has(id)) continue;
    const reply = replies.get(id);
    if (reply === undefined || 'error' in reply) {
      faults.set(id, `does not answer (${reply?.error ?? 'not asked'})`);
      continue;
    }
    const { view, lagMs } = reply.status;
    const { agent } = view;
    const serves = agent !== null && view.agentAlive && (agent.servingReads || agent.servingWrites);
    if (!serves) faults.set(id, `does not serve (${agent?.role ?? 'no agent'})`);
    else faults.set(id, lagMs > LAG_MS_MAX ? `is ${Math.round(lagMs)} ms behind` : '');
  }
  return faults;
}
