// Ships the transactions of a scripted master into the log, with several appends in flight.

import { crc32 } from 'node:zlib';
import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { StreamItem } from '../../mysql/binlog/transaction-stream.ts';
import { type AppendStore, appendStoreOf } from '../../sync/append-store.ts';
import { AppendWindow } from '../../sync/append-window.ts';
import type { SimProcess } from './machine/process.ts';
import type { Server } from './machine/rpc.ts';
import { counted } from './mysqld/mysql-side.ts';
import type { Tally } from './tally.ts';

const RETRY_MS = 50;
const FIRST_FILE: StreamItem = {
  kind: 'file',
  name: 'binlog.000001',
  formatDescription: Buffer.alloc(1),
  tellsXa: true,
};

type Commit = Readonly<{ gtid: string; item: StreamItem; committed: () => void }>;

export type ScriptedSyncOptions = Readonly<{
  /** The process of the scripted master. */
  process: SimProcess;
  server: () => Server | null;
  tally: Tally;
  epoch: number;
  isMaster: () => boolean;
}>;

/**
 * Follows the steps of sync for one epoch, with the production append store and window. As in MySQL, the ack of a
 * transaction also commits all that came before it.
 */
export class ScriptedSync {
  readonly #o: ScriptedSyncOptions;
  readonly #stores = new WeakMap<Server, AppendStore>();
  readonly #waiting: Commit[] = [];
  #appendPending: () => void = () => {};

  constructor(options: ScriptedSyncOptions) {
    this.#o = options;
    void this.#stayAttached();
  }

  /** The number of commits that wait for an ack. */
  get waiting(): number {
    return this.#waiting.length;
  }

  submit(gtid: string, events: Buffer, committed: () => void): void {
    const item: StreamItem = { kind: 'part', gtid, first: true, last: true, crc: crc32(events), events };
    this.#waiting.push({ gtid, item, committed });
    this.#appendPending();
  }

  async #stayAttached(): Promise<void> {
    const { process, isMaster } = this.#o;
    while (isMaster()) {
      const server = this.#o.server();
      try {
        if (server !== null) await this.#stream(server);
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
      }
      await delay(process.clock, RETRY_MS);
    }
  }

  /** Appends until one append fails. */
  async #stream(server: Server): Promise<void> {
    const { epoch, process, isMaster } = this.#o;
    const state = await this.#call(server, (store) => store.awaitOlderAppends(epoch));
    this.#ack(this.#waiting.findLast(({ gtid }) => state.gtidSet.contains(gtid)));
    const window = new AppendWindow();
    const ended = Promise.withResolvers<void>();
    const sent = new WeakSet<Commit>();
    let [appendSeq, inFlight] = [state.appendSeq, 0];
    const append = async (items: readonly StreamItem[], last?: Commit): Promise<void> => {
      const [began, follows] = [process.clock.now(), appendSeq++];
      inFlight += 1;
      const { accepted } = await this.#call(server, (store) => store.append(epoch, follows, items));
      if (!accepted) return ended.resolve();
      inFlight -= 1;
      window.measured(process.clock.now() - began);
      this.#ack(last);
      this.#appendPending();
    };
    this.#appendPending = () => {
      const batch = this.#waiting.filter((commit) => !sent.has(commit));
      if (batch.length === 0 || inFlight >= window.size || !isMaster()) return;
      for (const commit of batch) sent.add(commit);
      append(
        batch.map(({ item }) => item),
        batch.at(-1),
      ).catch(ended.reject);
    };
    if (state.file?.epoch === epoch) this.#appendPending();
    else append([FIRST_FILE]).catch(ended.reject);
    try {
      await ended.promise;
    } finally {
      this.#appendPending = () => {};
    }
  }

  #ack(last: Commit | undefined): void {
    if (last === undefined) return;
    for (const { committed } of this.#waiting.splice(0, this.#waiting.indexOf(last) + 1)) committed();
  }

  /** Runs `work` in binlogsvr's process. It fails if that process dies first. */
  #call<T>(server: Server, work: (store: AppendStore) => Promise<T>): Promise<T> {
    const { process, tally } = this.#o;
    const { kernel } = process.machine;
    const store = this.#stores.get(server) ?? counted(appendStoreOf(server.services.replicatedLog), tally);
    this.#stores.set(server, store);
    return new Promise<T>((resolve, reject) => {
      const answer = (settle: () => void): void => {
        forget();
        kernel.post(0, () => process.deliver(settle));
      };
      const died = (): void => answer(() => reject(new PhxError('UNAVAILABLE', 'binlogsvr has died')));
      const forget = server.process.onDeath(died);
      if (!server.process.alive) died();
      server.process.deliver(() => {
        work(store).then(
          (value) => answer(() => resolve(value)),
          (error: unknown) => answer(() => reject(error)),
        );
      });
    });
  }
}
