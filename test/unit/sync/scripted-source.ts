// A connection to mysqld and a binlog for it, both of which a test drives by hand.

import { encodeHeartbeat, encodeRotate } from '../../../mysql/binlog/binlog-event.ts';
import { eventsOf } from '../../../mysql/binlog/event-splitter.ts';
import type { Ack } from '../../../mysql/protocol/semi-sync.ts';
import type { DumpRequest, SourceConnection } from '../../../sync/source-connection.ts';
import { encodeFormatDescription, encodeTransaction } from '../../sim/mysqld/storage/binlog-bytes.ts';

export const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

const packetOf = (event: Buffer): Buffer => Buffer.concat([Buffer.from([0, 0xef, 0]), event]);

/** Writes the packets of a dump. `end` is the position behind the last event. */
export class ScriptedBinlog {
  end: Ack = { file: '', position: 0 };
  gno = 0;

  begin(file: string): Buffer[] {
    const description = encodeFormatDescription(1, 0, 4);
    this.end = { file, position: 4 + description.length };
    return [encodeRotate({ file, position: 4, serverId: 1, crc: true }), description].map(packetOf);
  }

  commit(bytes = 1): Buffer[] {
    const { file, position: start } = this.end;
    const gno = ++this.gno;
    const writes = { k: 'v'.repeat(bytes) };
    const events = encodeTransaction({ uuid: UUID, writes, gno, sequence: gno, serverId: 1, timestamp: 0, start });
    this.end = { file, position: start + events.length };
    return [...eventsOf(events)].map(packetOf);
  }

  heartbeat({ file, position }: Ack = this.end, version: 1 | 2 = 2): Buffer {
    return packetOf(encodeHeartbeat({ file, logPos: position, serverId: 1, version }));
  }
}

/** Records what sync does with a connection, even after it has ended. */
export class ScriptedSource implements SourceConnection {
  readonly serverUuid = UUID;
  readonly socketPath: string;
  readonly queries: string[] = [];
  readonly acks: Ack[] = [];
  readonly #listeners: ((error: Error) => void)[] = [];
  alive = true;
  dump: DumpRequest | null = null;
  refusesQueries = false;

  constructor(socketPath: string) {
    this.socketPath = socketPath;
  }

  /** Delivers packets of the dump. An error of the receiver ends the connection, as it ends a real one. */
  deliver(...packets: readonly Buffer[]): void {
    try {
      for (const packet of packets) if (this.alive) this.dump?.onPacket(packet);
    } catch (error) {
      this.destroy(error as Error);
    }
  }

  onClose(listener: (error: Error) => void): void {
    if (this.alive) this.#listeners.push(listener);
    else listener(new Error('the connection was closed'));
  }

  async query(sql: string): Promise<void> {
    if (this.refusesQueries || !this.alive) throw new Error('the query has failed');
    this.queries.push(sql);
  }

  async ping(): Promise<void> {}

  startDump(request: DumpRequest): void {
    this.dump = request;
  }

  sendAck(payload: Uint8Array): void {
    const bytes = Buffer.from(payload);
    this.acks.push({ file: bytes.toString('utf8', 9), position: Number(bytes.readBigUInt64LE(1)) });
  }

  pause(): void {}

  resume(): void {}

  destroy(error = new Error('the connection was closed')): void {
    this.alive = false;
    for (const listener of this.#listeners.splice(0)) listener(error);
  }
}
