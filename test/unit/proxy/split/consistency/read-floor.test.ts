// Tests proxy/split/consistency/read-floor.ts.

import { closeSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { systemClock } from '../../../../../base/system/system-clock.ts';
import { LogPosition } from '../../../../../proxy/split/consistency/log-position.ts';
import { type ReadFloor, readFloorFor } from '../../../../../proxy/split/consistency/read-floor.ts';
import { createSharedFile } from '../../../../../proxy/split/consistency/shared-writes.ts';
import { Watermark } from '../../../../../proxy/split/consistency/watermark.ts';
import { until } from '../../fakes.ts';

const WORKERS = 3;
const uuid = (n: number): string => `00000000-0000-0000-0000-${String(n).padStart(12, '0')}`;

/** The workers of one node, and a log that answers their barriers at once. */
class Node {
  readonly fd = createSharedFile(WORKERS, tmpdir());
  readonly workers: ReadFloor[];
  barriers = 0;
  quorum = true;
  source = uuid(1);
  readonly #newest = new Map<string, number>();

  constructor() {
    onTestFinished(() => closeSync(this.fd));
    this.workers = Array.from({ length: WORKERS }, (_, index) => this.start(index));
  }

  start(index: number): ReadFloor {
    const position: LogPosition = new LogPosition(systemClock, (ticket) => {
      this.barriers += 1;
      position.answered(ticket, this.quorum ? this.#gtidSet : null);
    });
    return readFloorFor('node', position, { fd: this.fd, index, workers: WORKERS });
  }

  get #gtidSet(): string {
    return [...this.#newest].map(([source, gno]) => `${source}:1-${gno}`).join(',');
  }

  commit(): Watermark {
    this.#newest.set(this.source, (this.#newest.get(this.source) ?? 0) + 1);
    return Watermark.of(this.#gtidSet);
  }
}

/** Runs random writes, reads, restarts and changes of the master. Returns how many reads could have missed a write. */
async function staleReads(seed: number): Promise<number> {
  const random = new Prng(seed);
  const node = new Node();
  let acknowledged = Watermark.NONE;
  let stale = 0;
  for (let step = 0; step < 200; step += 1) {
    const index = random.below(WORKERS);
    const worker = node.workers[index]!;
    const choice = random.below(20);
    if (choice === 0) node.workers[index] = node.start(index);
    else if (choice === 1) node.source = `${uuid(random.below(4))}${random.chance(1, 3) ? `:${'t'.repeat(32)}` : ''}`;
    else if (choice === 2) node.commit();
    else if (choice < 11) {
      acknowledged = node.commit();
      worker.acknowledging(choice === 3 ? null : acknowledged);
    } else if (!(worker.current() ?? (await worker.fetch()))?.covers(acknowledged)) stale += 1;
  }
  return stale;
}

describe('the floor of consistency = "node"', () => {
  it('covers every write that any worker has acknowledged', async () => {
    for (let seed = 1; seed <= 20; seed += 1) expect(await staleReads(seed), `seed ${seed}`).toBe(0);
  });

  it.each(['write-is-shared-before-its-ok', 'missed-writes-are-looked-up'] as const)(
    'misses writes without the rule %s',
    async (rule) => {
      onTestFinished(switchOff(rule));
      expect(await staleReads(1)).toBeGreaterThan(0);
    },
  );

  it('needs no barrier while one master numbers the writes', async () => {
    const node = new Node();
    for (const worker of node.workers) worker.acknowledging(node.commit());
    for (const worker of node.workers) await worker.fetch();
    for (const writer of node.workers) {
      const executed = node.commit();
      writer.acknowledging(executed);
      for (const reader of node.workers) expect(reader.current()?.covers(executed)).toBe(true);
    }
    expect(node.barriers).toBe(WORKERS);
  });

  it('does not trust a slot that is half written, and stays unknown without a majority', async () => {
    const node = new Node();
    const reader = node.workers[1]!;
    expect(await reader.fetch()).not.toBeNull();
    writeSync(node.fd, Buffer.from('half'), 0, 4, 20);
    node.quorum = false;
    expect(await reader.fetch()).toBeNull();
    expect(reader.current()).toBeNull();
  });
});

describe('the position of the log', () => {
  /** Returns what a read gets that arrives while a request is in flight, when the log grows meanwhile. */
  async function positionOfLateRead(): Promise<string | undefined> {
    const tickets: number[] = [];
    const position = new LogPosition(systemClock, (ticket) => tickets.push(ticket));
    const early = [position.fetch(), position.fetch()];
    await until(() => tickets.length > 0, 'a request');
    const late = position.fetch();
    expect(tickets).toEqual([1]);
    position.answered(1, `${uuid(1)}:1-5`);
    position.answered(2, `${uuid(1)}:1-6`);
    for (const each of early) expect((await each)?.beyond(Watermark.NONE)).toBe(`${uuid(1)}:5`);
    return (await late)?.beyond(Watermark.NONE);
  }

  it('comes from a request that was sent after the read arrived', async () => {
    expect(await positionOfLateRead()).toBe(`${uuid(1)}:6`);
  });

  it('is too old without that rule', async () => {
    onTestFinished(switchOff('log-position-is-asked-after'));
    expect(await positionOfLateRead()).toBe(`${uuid(1)}:5`);
  });
});
