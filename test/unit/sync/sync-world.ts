// Runs sync between a mysqld and a log that do nothing until the test says so.

import { onTestFinished } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import type { StreamItem } from '../../../mysql/binlog/transaction-stream.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Ack } from '../../../mysql/protocol/semi-sync.ts';
import type { AppendResult, StoreState } from '../../../sync/append-store.ts';
import { Sync, type SyncOptions } from '../../../sync/sync.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { ScriptedBinlog, ScriptedSource, UUID } from './scripted-source.ts';

export const EPOCH = 2;
export const FILE = 'binlog.000007';
export const SOCKET = 'mysqld.sock';
const SERVER_ID = 77;

export const ACCEPTED: AppendResult = { accepted: true, code: null, reason: '' };
export const REFUSED: AppendResult = { accepted: false, code: 'WRONG_EPOCH', reason: 'the epoch has ended' };

/** Returns a state of the log in which the master of `epoch` has written last, to a file that is named FILE. */
export const stateOf = (epoch: number, appendSeq = 5): StoreState => ({
  appendSeq,
  gtidSet: GtidSet.parse(`${UUID}:100-${100 + appendSeq}`),
  file: { epoch, name: FILE },
});

type Append = PromiseWithResolvers<AppendResult> &
  Readonly<{ epoch: number; follows: number; items: readonly StreamItem[] }>;

export class SyncWorld {
  readonly clock = new HandClock();
  readonly binlog = new ScriptedBinlog();
  readonly connections: ScriptedSource[] = [];
  readonly appends: Append[] = [];
  readonly sync: Sync;
  /** What the store answers when it is asked for its state. */
  settled: () => Promise<StoreState>;
  guardFile: (name: string) => Promise<void> = async () => {};
  /** Sees each new connection before sync does. If it throws, the login fails. */
  onLogin: (connection: ScriptedSource) => void = () => {};

  constructor(state: StoreState, more: Partial<SyncOptions> = {}) {
    this.settled = async () => state;
    this.sync = new Sync({
      serverId: SERVER_ID,
      replicaUuid: 'the-replica',
      pid: 1,
      connect: async (socketPath) => {
        const connection = new ScriptedSource(socketPath);
        this.onLogin(connection);
        this.connections.push(connection);
        return connection;
      },
      store: {
        awaitOlderAppends: () => this.settled(),
        append: (epoch, follows, items) => {
          const answer = Promise.withResolvers<AppendResult>();
          this.appends.push({ ...answer, epoch, follows, items });
          return answer.promise;
        },
      },
      guardFile: (name) => this.guardFile(name),
      clock: this.clock,
      log: silentLogger,
      onStatus: () => {},
      ...more,
    });
    onTestFinished(() => void this.sync.close());
  }

  /** The connections that sync has made its own stream, the oldest first. */
  get streams(): ScriptedSource[] {
    return this.connections.filter(({ dump }) => dump?.serverId === SERVER_ID);
  }

  get stream(): ScriptedSource {
    return this.streams.at(-1)!;
  }

  get placeholders(): ScriptedSource[] {
    return this.connections.filter(({ dump }) => dump !== null && dump.serverId !== SERVER_ID);
  }

  get open(): ScriptedSource[] {
    return this.connections.filter(({ alive }) => alive);
  }

  /** The acks of all streams that cover any part of a binlog. */
  get acks(): Ack[] {
    return this.streams.flatMap(({ acks }) => acks).filter(({ file, position }) => file !== '0' || position !== 0);
  }

  /** Sets the target, and lets mysqld begin its dump. */
  async attach(): Promise<this> {
    this.sync.setTarget({ epoch: EPOCH, socketPath: SOCKET });
    await this.clock.pass(0);
    await this.deliver(...this.binlog.begin(FILE));
    return this;
  }

  async deliver(...packets: readonly Buffer[]): Promise<void> {
    this.stream.deliver(...packets);
    await this.clock.pass(0);
  }

  /** Lets mysqld send a transaction, and returns the position that its commit waits for. */
  async commit(bytes = 1): Promise<Ack> {
    await this.deliver(...this.binlog.commit(bytes));
    return this.binlog.end;
  }

  async answer(index: number, result = ACCEPTED): Promise<void> {
    this.appends.at(index)!.resolve(result);
    await this.clock.pass(0);
  }
}
