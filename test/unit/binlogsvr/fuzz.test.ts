import { expect, it } from 'vitest';
import { type Ballot, epochOf, instanceId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { invariant } from '../../../base/invariant.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../binlogsvr/core/state/value-codec.ts';
import { peekLeaseKey } from '../../../binlogsvr/core/state/value-peek.ts';
import type { LogValue } from '../../../binlogsvr/core/state/values.ts';
import { decodeIdentity, encodeIdentity } from '../../../binlogsvr/core/store/identity.ts';
import { BLOCK_INSTANCES, decodeBlock, encodeBlock } from '../../../binlogsvr/core/store/index-format.ts';
import { emptyCheckpoint, Ledger } from '../../../binlogsvr/core/store/ledger.ts';
import {
  decodeCheckpoint,
  decodeEntry,
  decodeJournal,
  decodeLegacyBlock,
  encodeLogKey,
  RECORD_CLASS,
} from '../../../binlogsvr/core/store/migration/legacy-records.ts';
import { GroupReplay } from '../../../binlogsvr/core/store/replay.ts';
import {
  type Content,
  encodeGroup,
  groupBytes,
  KIND,
  parseSegment,
} from '../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../binlogsvr/core/store/segment-writer.ts';
import { answerQuery } from '../../../binlogsvr/dump/dump-queries.ts';
import { parseNodeConfig } from '../../../config/config.ts';
import { EventSplitter } from '../../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { fuzz, MUTATIONS, SEED } from '../../fuzz/run.ts';
import type { FuzzTarget } from '../../fuzz/target.ts';
import {
  encodeCheckpoint,
  encodeEntry,
  encodeJournal,
  encodeLegacyBlock,
} from '../../support/fixtures/legacy-store.ts';
import { decodeMessages, encodeMessage, MESSAGES } from './core/peers/peer-messages.ts';

const GTID = '3e11fa47-71ca-11e1-9e33-c80aa9429562:7';
const event = Buffer.alloc(40, 1);
event.writeUInt32LE(40, 9);
const values: readonly LogValue[] = [
  { kind: 'noop' },
  { kind: 'baseline', node: nodeId(1), gtidSet: GTID, members: [{ node: nodeId(1), storeId: 's' }] },
  {
    kind: 'append',
    epoch: epochOf(1),
    follows: 0,
    items: [
      { kind: 'file', name: 'binlog.000001', formatDescription: event },
      { kind: 'part', gtid: GTID, first: true, last: true, crc: 1, events: event },
    ],
  },
  { kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(0), executedUpTo: instanceId(1) },
  { kind: 'renew', epoch: epochOf(1), renewal: 1 },
  { kind: 'fence', epoch: epochOf(1), basedOnRenewal: 1, by: nodeId(2), release: false },
  { kind: 'transfer', epoch: epochOf(1), to: nodeId(2), executedUpTo: instanceId(9) },
  { kind: 'replaceStore', node: nodeId(1), oldStoreId: 'a', newStoreId: 'b', configVersion: 1 },
  {
    kind: 'replaceMember',
    node: nodeId(1),
    member: { node: nodeId(4), storeId: 's', kind: 'witness', address: { host: 'h', rpc: 17000 } },
    configVersion: 1,
  },
  { kind: 'removeMember', node: nodeId(2), configVersion: 1 },
  { kind: 'setElection', node: nodeId(2), election: 'never', configVersion: 1 },
  { kind: 'setMaintenance', node: nodeId(2), on: true, configVersion: 1 },
];
const encoded = values.map((value) => encodeValue(value));
const key = encodeLogKey(7, RECORD_CLASS.entry, 9);
const slots = Array.from({ length: BLOCK_INSTANCES }, (_, i) => ({ seq: i + 1, crc: 2, length: 3 }));
const checkpointKey = encodeLogKey(7, RECORD_CLASS.checkpoint, 9);
const checkpoint = {
  sealed: instanceId(64),
  seq: 9,
  promised: 513 as Ballot,
  open: [8],
  meta: { a: 'b' },
  applied: null,
  base: null,
};
const state = initialState();
const config = `cluster = "c"
node = 1
data_dir = "d"
secret_file = "s"
[[nodes]]
id = 1
host = "127.0.0.1"
rw = 54321
[lease]
lease_ms = 3000
[mysqld]
max_connections = 100
`;

/** A record decoder returns null for damage. The store then reports lost votes or fetches the value again. */
const refusedIfNull = (found: unknown): void => {
  if (found === null) throw new PhxError('STORE_CORRUPT', 'refused');
};

/** An error from protobufjs counts as a refusal, because it ends the stream that the frame came on. */
function decodeFrame(bytes: Uint8Array): void {
  try {
    decodeMessages(bytes);
  } catch (error) {
    throw error instanceof PhxError ? error : new PhxError('PEER_REFUSED', 'read frame', { cause: error });
  }
}

const MARKER = 0x5a5b_5c5d;
const contents = encoded.map(
  (payload, i): Content => ({
    kind: KIND.entry,
    seq: i + 1,
    instance: instanceId(i + 1),
    ballot: 513 as Ballot,
    payload,
  }),
);

/** A segment file with all values in groups of three. */
function segmentFile(): Buffer {
  const file = Buffer.alloc(groupBytes(contents));
  for (let i = 0, at = 0; i < contents.length; i += 3) {
    const group = contents.slice(i, i + 3);
    encodeGroup(file.subarray(at), MARKER, { segment: 1, offset: at, position: at }, group);
    at += groupBytes(group);
  }
  return file;
}

/** The parser may lose records of a damaged file, but any record that it calls intact must have been written. */
function replaySegment(bytes: Uint8Array): void {
  const ledger = new Ledger(emptyCheckpoint(FIRST_PLACE));
  const groups = new GroupReplay(ledger);
  for (const record of parseSegment(Buffer.from(bytes), MARKER, 1, 0)) {
    const written = contents[record.seq - 1] as Content;
    if (record.intact) invariant(Buffer.compare(record.payload, written.payload) === 0, 'another payload');
    groups.take(record);
  }
  invariant(groups.lost !== null || ledger.live.size === ledger.durableSeq, 'a hole went unnoticed');
  refusedIfNull(ledger.live.size === contents.length ? ledger : null);
}

const indexSlots = slots.map((_, i) => ({ segment: 1, offset: i, position: i, length: 3, crc: 2 }));

const targets: readonly FuzzTarget[] = [
  {
    name: 'log value, applied',
    samples: encoded,
    run: (bytes) => void apply(state, instanceId(1), decodeValue(bytes)),
  },
  { name: 'lease key of a log value', samples: encoded, run: (bytes) => refusedIfNull(peekLeaseKey(bytes)) },
  { name: 'segment file', samples: [segmentFile()], run: replaySegment },
  {
    name: 'index block',
    samples: [encodeBlock({ last: instanceId(64), slots: indexSlots, laterSegment: 1 })],
    run: (bytes) => refusedIfNull(decodeBlock(instanceId(64), bytes)),
  },
  {
    name: 'entry record',
    samples: [encodeEntry(key, 513 as Ballot, encoded[2] as Uint8Array)],
    run: (bytes) => refusedIfNull(decodeEntry(key, bytes)),
  },
  {
    name: 'journal record',
    samples: [encodeJournal(key, { kind: 'promised', ballot: 513 as Ballot })],
    run: (bytes) => refusedIfNull(decodeJournal(key, bytes)),
  },
  {
    name: 'block record',
    samples: [encodeLegacyBlock(key, slots)],
    run: (bytes) => refusedIfNull(decodeLegacyBlock(key, bytes)),
  },
  {
    name: 'checkpoint record',
    samples: [encodeCheckpoint(checkpointKey, checkpoint)],
    run: (bytes) => refusedIfNull(decodeCheckpoint(checkpointKey, bytes)),
  },
  {
    name: 'identity record',
    samples: [encodeIdentity({ format: 3, cluster: 'c', node: nodeId(1), storeId: 's', createdWallMs: 1 })],
    run: (bytes) => refusedIfNull(decodeIdentity(bytes)),
  },
  {
    name: 'saved state',
    samples: [Buffer.from(stateToJson(state))],
    run: (bytes) => void stateFromJson(Buffer.from(bytes).toString()),
  },
  {
    name: 'events of a chunk',
    samples: [Buffer.concat([event, event])],
    run: (bytes) => void new EventSplitter().push(bytes),
  },
  { name: 'frame of a peer', samples: MESSAGES.map(encodeMessage), run: decodeFrame },
  {
    name: 'query at the dump server',
    samples: [
      'SET @a = 1, @b := @@global.binlog_checksum',
      "SHOW VARIABLES LIKE 'x'",
      'SELECT @@version AS v, @a LIMIT 1',
    ].map((sql) => Buffer.from(sql)),
    run: (bytes) => {
      const facts = { serverId: 1, serverUuid: 'u', serverVersion: '9', file: 'f', position: 4, nowWallMs: 1 };
      const sets = { gtidSet: GtidSet.EMPTY, purged: GtidSet.EMPTY, settings: {} };
      const answer = answerQuery(Buffer.from(bytes).toString(), new Map(), { ...facts, ...sets });
      refusedIfNull(answer.kind === 'error' ? null : answer);
    },
  },
  {
    name: 'node configuration',
    samples: [Buffer.from(config)],
    run: (bytes) => {
      const files = { secret: () => 'x'.repeat(64), readFile: () => '' };
      void parseNodeConfig(Buffer.from(bytes).toString(), '/etc/phxsql/node.toml', files);
    },
  },
];

it.each(targets)(`$name takes damaged input (seed ${SEED})`, { timeout: 3_600_000 }, (target) => {
  const tally = fuzz(target, SEED, MUTATIONS);
  expect(tally.refused, 'nothing was refused: the mutations do not reach it').toBeGreaterThan(0);
});
