/**
 * Measures the CPU time per operation of the codecs on the commit path, as the best of five rounds:
 *
 *   npm run bench:codecs
 *
 * A transaction is three events of about 400 bytes in total. An append holds 24 of them, as it does with 64 clients.
 */
import { crc32 } from 'node:zlib';
import { epochOf, instanceId, nodeId } from '../../../base/brands.ts';
import { EventWriter } from '../../../binlogsvr/dump/event-writer.ts';
import { CHOSEN_BALLOT } from '../../../binlogsvr/paxos/types.ts';
import { apply, initialState } from '../../../binlogsvr/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../binlogsvr/state/value-codec.ts';
import type { AppendValue } from '../../../binlogsvr/state/values.ts';
import { encodeGroup, groupBytes, KIND } from '../../../binlogsvr/store/segment-format.ts';
import { encodeRotate } from '../../../mysql/binlog/binlog-event.ts';
import { EventSplitter } from '../../../mysql/binlog/event-splitter.ts';
import { TransactionAssembler } from '../../../mysql/binlog/transaction-stream.ts';
import { parseGtid } from '../../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodePacket, PacketReader } from '../../../mysql/protocol/packet.ts';
import { encodeAck, parseDumpPacket } from '../../../mysql/protocol/semi-sync.ts';
import { encodeFormatDescription, encodeTransaction } from '../../sim/mysqld/storage/binlog-bytes.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const BATCH = 24;
const ROUNDS = 5;
const ROUND_MS = 200;

/** Returns the CPU nanoseconds of one `run` in the best round, because the other rounds were disturbed. */
function cost(what: string, perRun: number, run: () => void): void {
  let best = Number.POSITIVE_INFINITY;
  for (let round = 0; round < ROUNDS; round += 1) {
    const end = performance.now() + ROUND_MS;
    const before = process.cpuUsage();
    let runs = 0;
    do {
      for (let i = 0; i < 32; i += 1) run();
      runs += 32;
    } while (performance.now() < end);
    const { user, system } = process.cpuUsage(before);
    best = Math.min(best, ((user + system) * 1000) / runs / perRun);
  }
  console.log(`${what.padEnd(66)} ${Math.round(best).toLocaleString('en-US').padStart(9)} ns`);
}

const transactions = Array.from({ length: BATCH }, (_, i) =>
  encodeTransaction({
    uuid: UUID,
    gno: i + 1,
    writes: { k: 'x'.repeat(220) },
    serverId: 1,
    timestamp: 1,
    sequence: i + 1,
    start: 4 + i * 400,
  }),
);
const events = transactions.flatMap((bytes) => new EventSplitter().push(bytes));
const opening = [
  encodeRotate({ file: 'binlog.000001', position: 4, serverId: 1, crc: true }),
  encodeFormatDescription(1, 1, 4),
];
const dumpPacket = (event: Buffer): Buffer => encodePacket(Buffer.concat([Buffer.from([0, 0xef, 0]), event]), 1);
const stream = Buffer.concat(events.map(dumpPacket));

const set = Array.from({ length: 3 }, (_, i) => `${UUID.slice(0, -1)}${i}:1-${100_000 * (i + 1)}`).join(',');
const parsedSet = GtidSet.parse(set);
const binarySet = parsedSet.encode();

const append: AppendValue = {
  kind: 'append',
  epoch: epochOf(1),
  follows: 0,
  items: transactions.map((bytes, i) => ({
    kind: 'part',
    gtid: `${UUID}:${i + 1}`,
    first: true,
    last: true,
    crc: crc32(bytes),
    events: bytes,
  })),
};
const encoded = encodeValue(append);
const file: AppendValue = {
  kind: 'append',
  epoch: epochOf(1),
  follows: 0,
  items: [{ kind: 'file', name: 'binlog.000001', formatDescription: opening[1] as Buffer, tellsXa: true }],
};
/** A state with an elected master and an open binlog file, ready for the next append. */
const elected = { ...initialState(), epoch: epochOf(1), master: nodeId(1), open: true };
const begun = apply(elected, instanceId(1), file).state;
const next: AppendValue = { ...append, follows: begun.appendSeq };
const verdict = apply(begun, instanceId(2), next).applied;
if (!verdict.accepted) throw new Error(`the append of the bench is refused: ${verdict.reason}`);

console.log(
  `one transaction: ${Math.round(encoded.length / BATCH)} bytes in the log; one append: ${encoded.length} bytes`,
);
cost('GTID set of three servers: parse, lately seen', 1, () => GtidSet.parse(set));
cost('GTID set of three servers: from binary', 1, () => GtidSet.decode(binarySet));
cost('GTID set of three servers: one more transaction', 1, () => parsedSet.add(`${UUID}:300001`));
cost('GTID set of three servers: contains', 1, () => parsedSet.contains(`${UUID.slice(0, -1)}1:7`));
cost('GTID: parse', 1, () => parseGtid(`${UUID}:300001`));
cost('ack: encode and frame', 1, () => encodePacket(encodeAck('binlog.000001', 123_456), 0));
cost('per transaction: packets of a dump cut from the stream', BATCH, () => {
  const reader = new PacketReader();
  reader.push(stream);
  while (reader.next() !== null);
});
cost('per transaction: packets, semi-sync header, checksums, assembled', BATCH, () => {
  const reader = new PacketReader();
  const assembler = new TransactionAssembler();
  for (const event of opening) assembler.push(event);
  reader.push(stream);
  for (let packet = reader.next(); packet !== null; packet = reader.next())
    assembler.push(parseDumpPacket(packet.payload, { semiSync: true }).event);
});
cost('per transaction: append encoded', BATCH, () => encodeValue(append));
cost('per transaction: append decoded', BATCH, () => decodeValue(encoded));
cost('per transaction: append applied', BATCH, () => apply(begun, instanceId(2), next));
const group = [{ kind: KIND.entry, seq: 11, instance: instanceId(11), ballot: CHOSEN_BALLOT, payload: encoded }];
const groupBuffer = Buffer.alloc(groupBytes(group));
cost('per append: record of the store with its checksum', 1, () => {
  encodeGroup(groupBuffer, 1, { segment: 1, offset: 0, position: 0 }, group);
});
const sink = { write: () => true, cork: () => {}, uncork: () => {}, drained: async () => {} };
cost('per transaction: cut into events and framed for a replica', BATCH, () => {
  const writer = new EventWriter(sink, 1);
  for (const bytes of transactions) void writer.push(new EventSplitter().push(bytes));
  void writer.flush();
});
