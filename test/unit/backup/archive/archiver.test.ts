// Runs the archivers of three nodes against one shared archive, on a clock that the test moves.

import { describe, expect, it, onTestFinished } from 'vitest';
import { Archiver } from '../../../../backup/archive/archiver.ts';
import type { Head } from '../../../../backup/archive/head.ts';
import { lastDue, parseSchedule } from '../../../../backup/archive/schedule.ts';
import {
  type BackupSummary,
  ScheduledBackups,
  type ScheduledBackupsPort,
} from '../../../../backup/archive/scheduled-backups.ts';
import { newFaults } from '../../../../backup/faults.ts';
import { MissingObjectError, type Target } from '../../../../backup/target/target.ts';
import { delay } from '../../../../base/async.ts';
import { type Fault, NO_END } from '../../../../base/check/fault.ts';
import { PhxError } from '../../../../base/errors.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { EMPTY_VIEW_FIELDS } from '../../../support/fakes/view-defaults.ts';

const NODES = [1, 2, 3];
const upTo = (last: number): string => (last === 0 ? '' : `11e79a41-e5a4-11f1-b90f-02fc00000001:1-${last}`);
const HEAD: Head = { format: 1, stores: ['1', '2', '3'], gtidSet: '', lastFile: '', skipped: '', resumedAt: 0 };

const FAULT: Fault = { tables: ['s.t'], after: 1, upTo: 5, wrong: [], isActive: false };

/** Node 1 is the master. */
function viewOf(node: number, position: number, list: readonly Fault[] = []): View {
  const members = NODES.map((id) => ({ node: id, kind: 'voter', storeId: String(id) }));
  const facts = {
    ...EMPTY_VIEW_FIELDS,
    master: 1,
    open: true,
    quorum: true,
    baseline: true,
    agent: { servingReads: true },
  };
  const faults = { list, cloneId: 0 };
  return { ...facts, node, members, gtidSet: upTo(position), appliedIndex: position, faults } as unknown as View;
}

function stopAtTheEnd(): AbortController {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  return stop;
}

class Archivers {
  readonly clock = new HandClock();
  readonly commitTimes: number[] = [];
  readonly writers = new Set<number>();
  /** The nodes whose requests to the target never return. */
  readonly stalled = new Set<number>();
  readonly nodes = NODES.map((node) => this.#start(node));
  head = HEAD;
  hold: string | null = null;
  isForked = false;
  faults: readonly Fault[] = [];

  /** Commits once a second, and returns the longest time that a commit has waited for the archive. */
  async load(seconds: number): Promise<number> {
    let worst = 0;
    for (let i = 0; i < seconds; i += 1) {
      this.commitTimes.push(this.clock.now());
      await this.clock.pass(1000);
      const oldest = this.commitTimes[GtidSet.parse(this.head.gtidSet).count()] ?? this.clock.now();
      worst = Math.max(worst, this.clock.now() - oldest);
    }
    return worst;
  }

  /** The views arrive just after the archiver's beats, which is the worst moment. */
  async *#views(node: number, signal: AbortSignal): AsyncGenerator<View> {
    for (let ms = 1; ; ms = 500) {
      await delay(this.clock, ms, signal);
      yield viewOf(node, this.commitTimes.length, this.faults);
    }
  }

  #start(node: number): Archiver {
    const reach = (ms: number): Promise<void> =>
      this.stalled.has(node) ? new Promise(() => {}) : delay(this.clock, ms);
    const archiver = new Archiver({
      clock: this.clock,
      log: silentLogger,
      maxLagMs: 10_000,
      views: (signal) => this.#views(node, signal),
      status: async () => ({ view: viewOf(node, this.commitTimes.length, this.faults), held: this.hold !== null }),
      head: () => reach(50).then(() => this.head),
      compare: async () => {
        if (this.isForked) throw new PhxError('DIR_FOREIGN', 'It holds another history.');
      },
      archive: async (view, { onHead }) => {
        await reach(300);
        this.writers.add(node);
        this.head = { ...HEAD, gtidSet: view.gtidSet, faults: newFaults(this.head.faults, view) ?? this.head.faults };
        onHead?.(this.head);
        return { files: 1, transactions: 1, bytes: 1, lost: GtidSet.EMPTY, head: this.head };
      },
      hold: async (_, gtidSet) => {
        this.hold = gtidSet;
      },
    });
    queueMicrotask(() => void archiver.run(stopAtTheEnd().signal));
    return archiver;
  }
}

describe('the archivers of a cluster', () => {
  it('leave the work to the first replica, and move the hold after it', async () => {
    const cluster = new Archivers();
    expect(await cluster.load(40)).toBeLessThanOrEqual(5000);
    await cluster.clock.pass(20_000);
    expect([[...cluster.writers], cluster.hold]).toEqual([[2], upTo(40)]);
    expect(cluster.nodes.map(({ lagMs }) => lagMs)).toEqual([0, 0, 0]);
  });

  it.each([
    [[2], 3],
    [[2, 3], 1],
  ])('stay within the allowed lag when %j cannot reach the target', async (stalled, writer) => {
    const cluster = new Archivers();
    await cluster.load(9);
    for (const node of stalled) cluster.stalled.add(node);
    cluster.writers.clear();
    expect(await cluster.load(40)).toBeLessThanOrEqual(10_000);
    expect([...cluster.writers]).toEqual([writer]);
  });

  it('note a fault at once although nothing is written, and again after the head has lost it', async () => {
    const cluster = new Archivers();
    await cluster.load(9);
    await cluster.clock.pass(10_000);
    cluster.faults = [FAULT];
    await cluster.clock.pass(2000);
    expect(cluster.head.faults?.list).toEqual([FAULT]);
    cluster.head = { ...cluster.head, faults: undefined };
    await cluster.clock.pass(35_000);
    expect(cluster.head.faults?.list).toEqual([FAULT]);
    cluster.writers.clear();
    await cluster.clock.pass(70_000);
    expect([...cluster.writers]).toEqual([]);
  });

  it('do not take the progress of another history for their own', async () => {
    const cluster = new Archivers();
    await cluster.load(9);
    await cluster.clock.pass(20_000);
    [cluster.isForked, cluster.head] = [true, { ...HEAD, gtidSet: upTo(1000) }];
    await cluster.load(70);
    for (const { lagMs, error } of cluster.nodes)
      expect([lagMs > 20_000, error]).toEqual([true, expect.stringMatching(/another history/)]);
  });

  it('hold the whole log and report the lag while nobody reaches the target, and then catch up', async () => {
    const cluster = new Archivers();
    for (const node of NODES) cluster.stalled.add(node);
    await cluster.load(30);
    expect(cluster.hold).toBe('');
    for (const { lagMs, error } of cluster.nodes)
      expect([lagMs > 29_000, error]).toEqual([true, expect.stringMatching(/no progress/)]);
    cluster.stalled.clear();
    await cluster.clock.pass(20_000);
    expect([cluster.head.gtidSet, ...cluster.nodes.map(({ error }) => error)]).toEqual([upTo(30), '', '', '']);
  });
});

describe('a schedule', () => {
  const wednesday = Date.parse('2026-11-11T10:30:00Z');

  it.each([
    ['02:00', '2026-11-11T02:00:00Z'],
    ['Daily 23:15 UTC', '2026-11-10T23:15:00Z'],
    ['sun 2:00', '2026-11-08T02:00:00Z'],
    ['weekly', '2026-11-08T00:00:00Z'],
    ['every 6h', '2026-11-11T06:00:00Z'],
    ['hourly', '2026-11-11T10:00:00Z'],
  ])('%j was last due at %s', (text, due) => {
    const schedule = parseSchedule(text);
    expect(schedule && lastDue(schedule, wednesday)).toBe(Date.parse(due));
  });

  it('is off, or refused', () => {
    expect(parseSchedule('off')).toBeNull();
    for (const text of ['', '0h', '24:00', 'someday 02:00', '0 2 * * *']) expect(parseSchedule(text)).toBeUndefined();
  });
});

describe('scheduled backups', () => {
  const MINUTE = 60_000;

  /** `copied` is the position of the next backup. The log ends at 9. */
  type Known = { head: Head; faults?: readonly Fault[]; copied?: number };

  /** A backup takes three minutes. Returns the nodes that began one, in order. */
  function cluster(
    clock: HandClock,
    failing: readonly number[],
    archiver: Known = { head: HEAD },
    aheadMs = 0,
  ): number[] {
    const objects = new Map<string, Buffer>();
    const target = {
      url: 'memory',
      put: async (name: string, body: Buffer) => void objects.set(name, body),
      remove: async ([name = '']: readonly string[]) => void objects.delete(name),
      async *get(name: string) {
        if (!objects.has(name)) throw new MissingObjectError({ url: 'memory' }, name);
        yield objects.get(name);
      },
    } as unknown as Target;
    const began: number[] = [];
    let newest: BackupSummary | null = null;
    for (const node of NODES) {
      const backups = new ScheduledBackups({
        clock,
        log: silentLogger,
        schedule: { everyMs: 30 * MINUTE, offsetMs: 0 },
        target,
        archiver: {
          get view() {
            return viewOf(node, 9, archiver.faults);
          },
          get head() {
            return archiver.head;
          },
        },
        newestBackup: async () => newest,
        createBackup: async () => {
          began.push(node);
          if (failing.includes(node)) throw new Error('the disk is full');
          await delay(clock, 3 * MINUTE);
          const gtidSet = upTo(archiver.copied ?? archiver.head.resumedAt + 1);
          newest = {
            id: String(began.length),
            node,
            gtidSet,
            mysqlVersion: '8.4.2',
            finishedAt: new Date(clock.wall() + aheadMs).toISOString(),
          };
          return newest;
        },
        prune: async () => ({ removed: [], archiveFiles: 0 }),
      });
      void backups.run(stopAtTheEnd().signal);
    }
    return began;
  }

  it('are taken by one node: at once, after a gap in the archive, and when they are due', async () => {
    const clock = new HandClock();
    clock.wallMs = 20 * MINUTE;
    const archiver = { head: HEAD };
    const began = cluster(clock, [], archiver);
    await clock.pass(5 * MINUTE);
    expect(began).toEqual([2]);
    archiver.head = { ...HEAD, resumedAt: 5 };
    await clock.pass(4.5 * MINUTE);
    expect(began).toEqual([2, 2]);
    await clock.pass(5 * MINUTE);
    expect(began).toEqual([2, 2, 2]);
  });

  it.each(['are back', 'have been gone for a day'])('are said to have vanished until they %s', async (end) => {
    const clock = new HandClock();
    const old = { id: 'old', node: 2, gtidSet: upTo(1), mysqlVersion: '8.4.2', finishedAt: new Date(0).toISOString() };
    let newest: BackupSummary | null = old;
    const backups = new ScheduledBackups({
      clock,
      log: silentLogger,
      schedule: null,
      archiver: { view: viewOf(2, 9), head: HEAD },
      newestBackup: async () => newest,
    } as unknown as ScheduledBackupsPort);
    void backups.run(stopAtTheEnd().signal);
    const vanishedWith = async (listed: BackupSummary | null, minutes = 2) => {
      newest = listed;
      await clock.pass(minutes * MINUTE);
      return backups.vanished;
    };
    const next = { ...old, id: 'next' };
    expect([await vanishedWith(old), await vanishedWith(null), await vanishedWith(next)]).toEqual([
      undefined,
      'old',
      'old',
    ]);
    expect(await (end === 'are back' ? vanishedWith(old) : vanishedWith(next, 24 * 60))).toBeUndefined();
  });

  it('are taken once in each period, although their dates lie 30 days ahead', async () => {
    const clock = new HandClock();
    clock.wallMs = 20 * MINUTE;
    const began = cluster(clock, [], { head: HEAD }, 30 * 24 * 60 * MINUTE);
    await clock.pass(9 * MINUTE);
    expect(began).toEqual([2]);
    await clock.pass(10 * MINUTE);
    expect(began).toEqual([2, 2]);
  });

  /** The first backup has been taken, and the next one is due in 25 minutes. */
  async function afterFirstBackup(known: Known): Promise<Readonly<{ clock: HandClock; began: number[] }>> {
    const clock = new HandClock();
    clock.wallMs = 30 * MINUTE;
    const began = cluster(clock, [], known);
    await clock.pass(5 * MINUTE);
    return { clock, began };
  }

  it.each<[string, number, Fault['wrong']]>([
    ['would replay it', 1, []],
    ['holds its wrong data', 6, [{ node: 2, cloneId: 0, until: 7 }]],
  ])('follow the end of a fault once, if the newest %s', async (_, copied, wrong) => {
    const known: Known = { head: HEAD, copied };
    const { clock, began } = await afterFirstBackup(known);
    Object.assign(known, { faults: [{ ...FAULT, wrong }], copied: 9 });
    await clock.pass(20 * MINUTE);
    expect(began).toEqual([2, 2]);
  });

  it('do not follow a fault that lies before the newest', async () => {
    const known: Known = { head: HEAD, copied: 5 };
    const { clock, began } = await afterFirstBackup(known);
    known.faults = [FAULT];
    await clock.pass(5 * MINUTE);
    expect(began).toEqual([2]);
  });

  it('keep to the schedule while the nodes differ, also if that has no end', async () => {
    const known: Known = { head: HEAD };
    const { clock, began } = await afterFirstBackup(known);
    known.faults = [{ ...FAULT, upTo: NO_END, wrong: [{ node: 2, cloneId: 0, until: NO_END }], isActive: true }];
    await clock.pass(24 * MINUTE);
    expect(began).toEqual([2]);
    await clock.pass(10 * MINUTE);
    expect(began).toEqual([2, 2]);
  });

  it('are tried once on each node after a fault, if none helps', async () => {
    const known: Known = { head: HEAD };
    const { clock, began } = await afterFirstBackup(known);
    known.faults = [FAULT];
    await clock.pass(24 * MINUTE);
    expect(began.slice(1).toSorted()).toEqual(NODES);
  });

  it('are taken by the next node if the first one fails', async () => {
    const clock = new HandClock();
    const began = cluster(clock, [2]);
    await clock.pass(5 * MINUTE);
    expect(began).toEqual([2, 3]);
  });
});
