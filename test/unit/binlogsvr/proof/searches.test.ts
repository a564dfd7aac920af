// The searches of the log must agree with a plain list of what was written, on random logs.

import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../base/brands.ts';
import { Prng } from '../../../../base/prng.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { DefinitionSearch } from '../../../../binlogsvr/proof/definition-search.ts';
import type { Source } from '../../../../binlogsvr/proof/logged-parts.ts';
import { writersOf } from '../../../../binlogsvr/proof/writer-search.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const UUID = '00000000-0000-0000-0000-000000000001';
const BASELINE = 10;
const event = (type: number, ...body: (Buffer | string)[]) =>
  encodeEvent({ type, serverId: 1, timestamp: 1, body: Buffer.concat(body.map((each) => Buffer.from(each))) });
const query = (sql: string) => event(EVENT_TYPE.QUERY, Object.assign(Buffer.alloc(13), { 8: 1 }), `s\0${sql}`);
const tableMap = (name: string) => event(EVENT_TYPE.TABLE_MAP, Buffer.alloc(8), `\x01s\0\x01${name}\0`);

const members = [1, 2, 3].map((node) => ({ node: nodeId(node), storeId: `s${node}` }));

function ledLog() {
  const log = new MemoryLog();
  log.apply({ kind: 'baseline', node: nodeId(1), gtidSet: `${UUID}:1-${BASELINE}`, members, logVersion: 5 });
  log.apply({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(0), executedUpTo: instanceId(1) });
  return log;
}

function randomLog(random: Prng) {
  const log = ledLog();
  const written: { position: number; master: number; table: string; defines: boolean }[] = [];
  const samples = [log.state];
  const ddlEvery = random.pick([3, 200]);
  while (written.length < 400) {
    const { epoch, master, appliedIndex } = log.state;
    const [table, defines] = [random.pick([...'abcdefgh']), random.chance(1, ddlEvery)];
    const head = defines ? [query(`CREATE TABLE ${table} (n INT) START TRANSACTION`)] : [query('BEGIN')];
    const events = Buffer.concat([...head, tableMap(table), event(EVENT_TYPE.WRITE_ROWS, Buffer.alloc(50))]);
    const position = BASELINE + written.length + 1;
    const part = { kind: 'part', gtid: `${UUID}:${position}`, first: true, last: true, crc: crc32(events) } as const;
    const last = { ...part, ...(defines && { defines }) };
    const cut = events.length - random.below(defines ? 70 : 100);
    const items = random.chance(1, 4)
      ? [
          { ...part, last: false, crc: 0, events: events.subarray(0, cut) },
          { ...last, first: false, events: events.subarray(cut) },
        ]
      : [{ ...last, events }];
    // A change of master may cut a transaction short, or come before its append.
    const transferAt = random.chance(1, 40) ? random.below(items.length) : -1;
    const outcomes = items.map((item, i) => {
      if (i === transferAt)
        log.apply({ kind: 'transfer', epoch, to: random.pick(members).node, executedUpTo: appliedIndex });
      return log.apply({ kind: 'append', epoch, follows: log.state.appendSeq, items: [item] });
    });
    if (outcomes.every(({ accepted }) => accepted)) written.push({ position, master, table, defines });
    if (random.chance(1, 20)) samples.push(log.state);
  }
  const kept = samples.slice(random.chance(1, 3) ? random.below(samples.length) : 0);
  const start = kept[0] as ReplicatedState;
  const reads: number[] = [];
  const source: Source = {
    state: log.state,
    sampleFor: async () => ({ state: start }),
    sampleWhile: async (holds) => [...kept, log.state].findLast(holds) ?? null,
    readLog: (from) => {
      expect(from).toBeGreaterThan(start.appliedIndex);
      reads.push(from);
      return log.readLog(from, 1 + random.below(400));
    },
  };
  return { source, written, purged: start.gtidSet.count(), reads };
}

const SEEDS = Array.from({ length: 40 }, (_, i) => i + 1);

test.each(SEEDS)(
  'the statements behind a position are listed in order, or said to be purged (seed %i)',
  async (seed) => {
    const random = new Prng(seed);
    const { source, written, purged, reads } = randomLog(random);
    const search = new DefinitionSearch(source);
    for (const after of [random.below(410), random.below(410)]) {
      reads.length = 0;
      const wanted = written.filter(({ defines, position }) => defines && position > after);
      const found = [];
      let isPurged = false;
      for (let upTo = after; upTo < source.state.definedAt;) {
        const reply = await search.after(upTo);
        found.push(
          ...reply.statements.map(({ position, master, subjects }) => ({ position, master, table: subjects[0]?.name })),
        );
        isPurged ||= reply.isPurged;
        upTo = reply.upTo;
      }
      expect(wanted.filter(({ position }) => position > purged)).toMatchObject(found);
      expect(isPurged).toBe(wanted.some(({ position }) => position <= purged));
      // It passes over the stretches without DDL.
      expect(reads.length).toBeLessThanOrEqual(100 * (found.length + Number(isPurged)));
    }
  },
);

test.each(SEEDS)('each master that has written a table is named with its first write (seed %i)', async (seed) => {
  const random = new Prng(seed);
  const { source, written, purged } = randomLog(random);
  const after = BASELINE + random.below(400);
  const firsts = (writes: readonly { node: number; position: number }[]) =>
    new Map(writes.toReversed().map(({ node, position }) => [node, position]));
  const found = [];
  for (let [upTo, hasMore] = [after, true]; hasMore;) {
    const reply = await writersOf(source, { after: upTo, subjects: [{ schema: 'S', name: 'A' }] });
    expect(reply.isPurged).toBe(upTo < purged);
    found.push(...reply.writers);
    ({ upTo, hasMore } = reply);
  }
  const wanted = written.filter(({ table, position }) => table === 'a' && position > Math.max(after, purged));
  expect(firsts(found)).toEqual(firsts(wanted.map(({ master, position }) => ({ node: master, position }))));
});

test.each([
  ['ALTER TABLE a ADD n INT', 's', true],
  ['ALTER TABLE a ADD n INT', 'tenant', false],
  ['ALTER TABLE tenant.a ADD n INT', 'tenant', true],
  ['ALTER TABLE `Tenant`.b EXCHANGE PARTITION p WITH TABLE `Tenant`.a', 'tenant', true],
  ['RENAME TABLE b TO tenant.a', 'tenant', true],
  ['ALTER TABLE tenant.b ADD n INT', 'tenant', false],
])('in schema s, "%s" counts as a write of %s.a: %s', async (sql, schema, counts) => {
  const log = ledLog();
  const sample = { state: log.state };
  const events = query(sql);
  const item = { kind: 'part', gtid: `${UUID}:11`, first: true, last: true, crc: crc32(events), events } as const;
  log.apply({ kind: 'append', epoch: log.state.epoch, follows: log.state.appendSeq, items: [item] });
  const source: Source = {
    state: log.state,
    sampleFor: async () => sample,
    sampleWhile: async () => sample.state,
    readLog: (from) => log.readLog(from, 1000),
  };
  const { writers } = await writersOf(source, { after: BASELINE, subjects: [{ schema, name: 'a' }] });
  expect(writers).toEqual(counts ? [{ node: 1, position: 11 }] : []);
});
