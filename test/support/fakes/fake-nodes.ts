// Nodes whose tables are lists of texts, for tests of what drives a comparison.

import { delay } from '../../../base/async.ts';
import { type Subject, subjectText } from '../../../base/check/check-state.ts';
import type { Damage } from '../../../base/check/damage.ts';
import type { Attached } from '../../../base/check/proof.ts';
import { PhxError } from '../../../base/errors.ts';
import type { NodeReader } from '../../../compare/node-reader.ts';
import type { Opened, Snapshot } from '../../../compare/snapshot.ts';
import { tableOf } from '../../../compare/table.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Readers } from '../../../observe/check/readers.ts';
import type { Collected } from '../../../observe/status/status-collector.ts';
import type { HandClock } from './hand-clock.ts';

/** Each text stands for one chunk, which takes CHUNK_MS to read. */
export const CHUNK_MS = 50;

const UUID = '11111111-1111-1111-1111-111111111111';

export class FakeNodes {
  /** The chunks of each table of schema s, by node. */
  readonly data = new Map<number, Map<string, string[]>>();
  /** The definitions that are not the usual one, by `node table`. */
  readonly definitions = new Map<string, string>();
  /** The tables that are being written all the time. With `node table`, only that node writes it. */
  readonly busy = new Set<string>();
  /** The tables that have a stored generated column. */
  readonly risky = new Set<string>();
  /** Every chunk that the master has read, as `table chunk`. */
  readonly read: string[] = [];
  /** The table that each snapshot has locked, or ''. */
  readonly pins: string[] = [];
  readonly absent = new Set<number>();
  readonly clones = new Map<number, Readonly<{ cloneId: number; donor: number }>>();
  readonly series = new Map<number, string>();
  /** What each node reports about itself. */
  readonly damage = new Map<number, readonly Damage[]>();
  /** Is called before a node reads a chunk, and may throw. */
  onRead: (node: number, table: string) => void = () => {};
  /** The time for each table that is listed or surveyed, for a request for definitions, and for a table without chunks. */
  costs = { listedMs: 0, surveyedMs: 0, describeMs: 0, tinyTableMs: 0 };
  master = 1;
  /** The state of the check in the log. */
  json = '';
  busyMs = 0;
  /** The number of transactions in the log. */
  position = 0;
  readonly starts = new Map<number, Attached>();
  readonly #clock: HandClock;

  constructor(clock: HandClock, tables: Readonly<Record<string, number>>, nodes = [1, 2, 3]) {
    this.#clock = clock;
    const chunks = (count: number): string[] => Array.from({ length: count }, () => 'same');
    for (const node of nodes)
      this.data.set(node, new Map(Object.entries(tables).map(([name, n]) => [name, chunks(n)])));
  }

  set(node: number, table: string, chunk: number, text: string): void {
    this.data.get(node)?.get(table)?.splice(chunk, 1, text);
  }

  get readers(): Readers {
    const fake = this;
    const readers: Partial<Readers> = {
      get busyMs() {
        return new Map([[1, fake.busyMs]]);
      },
      poll: async () => this.#collected(),
      presentIn: () => [...this.data.keys()].filter((node) => !this.absent.has(node)),
      open: async () => this.#opened(),
      inSnapshot: (opened, pinned, work) => {
        this.pins.push(pinned === null ? '' : subjectText(pinned));
        const snapshot: Snapshot = { ...opened, gtids: this.#gtids, beganAt: this.#clock.now(), masterHeldMs: 1 };
        return work(snapshot);
      },
      note: async () => {},
      close: async () => {},
    };
    return readers as Readers;
  }

  get #gtids(): GtidSet {
    return GtidSet.parse(this.position === 0 ? '' : `${UUID}:1-${this.position}`);
  }

  #collected(): Collected {
    const ids = [...this.data.keys()];
    const statusOf = (id: number) => ({
      check: { json: this.json },
      view: {
        gtidSet: this.#gtids.toString(),
        agent: { reclone: this.clones.get(id), attached: this.starts.get(id) ?? { id: 1, position: 0 } },
      },
    });
    const replies = new Map(ids.map((id) => [id, { status: statusOf(id) }]));
    return { nodes: ids.map((id) => ({ id })), replies } as unknown as Collected;
  }

  #opened(): Opened {
    const replicas = [...this.data.keys()].filter((node) => node !== this.master && !this.absent.has(node));
    if (replicas.length === 0) throw new PhxError('MYSQL_DOWN', 'there is nothing to compare');
    return {
      epoch: 1,
      readers: [this.#reader(this.master), ...replicas.map((node) => this.#reader(node))],
      damage: this.damage,
      leftOut: new Map([...this.absent].map((node) => [node, 'is down'])),
    };
  }

  #reader(node: number): NodeReader {
    const tables = this.data.get(node) as Map<string, string[]>;
    const subjects = (): Subject[] => [...tables.keys()].map((name) => ({ schema: 's', name }));
    const id = { name: 'id', type: 'int', charset: null, virtual: false };
    const fake = this;
    let described: readonly Subject[] = [];
    const work = async (ms: number): Promise<void> => {
      if (ms === 0 || node !== this.master) return;
      await delay(this.#clock, ms);
      this.busyMs += ms;
    };
    const reader: Partial<NodeReader> = {
      node,
      roundTripMs: 0,
      get busyMs() {
        return fake.busyMs;
      },
      series: this.series.get(node) ?? '9.7',
      requireAccess: async () => {},
      tables: async () => {
        await work(tables.size * this.costs.listedMs);
        return subjects();
      },
      tablesAmong: async (asked) => asked.filter(({ name }) => tables.has(name)),
      present: async ({ name }) => ({ gtids: '', unchangedMs: 0, bytes: (tables.get(name)?.length ?? 0) * 2_500_000 }),
      changesAmong: async (asked) => {
        await work(asked.length * this.costs.surveyedMs);
        return asked
          .filter(({ name }) => this.busy.has(name) || this.busy.has(`${node} ${name}`))
          .map((each) => ({ ...each, changedMsAgo: 0, bytes: (tables.get(each.name)?.length ?? 0) * 2_500_000 }));
      },
      describeAhead: async (asked) => {
        await work(this.costs.describeMs);
        described = asked;
      },
      describe: async () => [],
      ask: async (sql) => (sql.includes('STORED GENERATED') ? [...this.risky].map((t) => ({ s: 's', t })) : []),
      objects: async () => new Map(),
      definition: async ({ name }) => {
        if (!described.some((each) => each.name === name)) await work(this.costs.describeMs);
        return {
          parts: new Map([['options', this.definitions.get(`${node} ${name}`) ?? '']]),
          fulltext: [],
          dependent: [],
          columns: [],
        };
      },
      table: async ({ name }) => (tables.has(name) ? tableOf('s', name, [id], [{ name: 'id', part: null }]) : null),
      bound: async ({ name }, after) => {
        const next = Number(after?.[0] ?? 0) + 1;
        return next >= (tables.get(name)?.length ?? 0) ? null : [String(next)];
      },
      checksum: async ({ name }, { after }) => {
        const chunk = Number(after?.[0] ?? 0);
        this.onRead(node, name);
        await work(tables.get(name)?.length === 0 ? this.costs.tinyTableMs : CHUNK_MS);
        if (node === this.master) this.read.push(`${name} ${chunk}`);
        return { rows: 1, text: tables.get(name)?.[chunk] ?? '' };
      },
      rows: async ({ name }, { after }) => [{ key: ['1'], hash: tables.get(name)?.[Number(after?.[0] ?? 0)] ?? '' }],
    };
    return reader as NodeReader;
  }
}
