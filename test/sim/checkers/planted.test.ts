/**
 * A canary run ends at the first checker that fails. These tests show that the later checkers work too, by planting
 * damage in a world that has passed.
 */
import { expect, it } from 'vitest';
import { reasonOf } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { FullWorld } from '../full-world.ts';
import type { Engine } from '../mysqld/storage/engine.ts';
import type { SimNode } from '../node.ts';
import { type Checker, noticedBy } from './check.ts';
import { CLIENT_KEY } from './history.ts';

const SEED = 4;

/** Damages a member that is not the master. */
type Damage = (node: SimNode, engine: Engine) => void;

class Planted extends FullWorld {
  readonly #damage: Damage;

  constructor(damage: Damage) {
    super({ seed: SEED, nodes: 3 });
    this.#damage = damage;
  }

  protected override async verifyEnd(): Promise<void> {
    const rest = (): Promise<void> => this.kernel.runUntil(this.kernel.now + 100);
    await super.verifyEnd();
    await rest();
    const replicas = this.nodes.filter((each) => this.seatOf(each) !== undefined && each.id !== this.newest()?.master);
    // A former master may still be closed to clients, and then serves nothing wrong.
    const node = replicas.find(({ id }) => this.sides.get(id)?.mysqld.listening?.offlineMode === false);
    const side = this.sides.get(node?.id ?? 0);
    if (node === undefined || side === undefined) throw new Error(`seed ${SEED} ends without a replica: take another`);
    this.#damage(node, side.mysqld.disk.engine);
    await rest();
    await super.verifyEnd();
  }
}

const PLANTED: readonly Readonly<{ what: string; by: Checker; saying: RegExp; damage: Damage }>[] = [
  {
    what: 'a row that differs',
    by: 'mysqld',
    saying: /has k\S* = wrong, the log says/,
    damage: (_, { rows }) => {
      for (const key of rows.keys()) if (key.startsWith(CLIENT_KEY)) rows.set(key, 'wrong');
    },
  },
  {
    what: 'a MySQL that lacks transactions in the end',
    by: 'mysqld',
    saying: /has executed .*, the log holds/,
    damage: (node, engine) => {
      node.stop('agent');
      node.stop('binlogsvr');
      engine.gtidSet = GtidSet.EMPTY;
    },
  },
  {
    what: 'a MySQL that serves what is in no log',
    by: 'mysqld',
    saying: /serves \S+:1, which is not in the log/,
    damage: (_, engine) => {
      engine.gtidSet = engine.gtidSet.add('99999999-9999-9999-9999-999999999999:1');
    },
  },
  {
    what: 'a second lease holder',
    by: 'lease',
    saying: /two lease holders/,
    damage: ({ id, server }) => {
      if (server !== null) server.services.leaseReply = () => ({ node: id, epoch: 1, remainingMs: 500 });
    },
  },
  {
    what: 'other bytes on one disk',
    by: 'disks',
    saying: /with different bytes/,
    damage: ({ disk: { memory } }) => {
      for (const record of memory.records) {
        if (record.kind === 'accepted') Object.assign(record, { entry: { ...record.entry, value: Buffer.from('x') } });
      }
    },
  },
  {
    what: 'a state without what was acknowledged',
    by: 'history',
    saying: /acknowledged write .* is lost/,
    damage: ({ server }) => {
      if (server === null) return;
      const { replicatedLog } = server.services;
      server.process.freeze(60_000);
      Object.defineProperty(replicatedLog, 'state', { value: { ...replicatedLog.state, gtidSet: GtidSet.EMPTY } });
    },
  },
];

it('the checkers pass a run without a planted fault', async () => {
  expect((await new Planted(() => {}).run()).counts['write acknowledged']).toBeGreaterThan(0);
});

it.each(PLANTED)('$what is noticed by its checker: $by', async ({ by, saying, damage }) => {
  const failure = await new Planted(damage).run().catch((error: unknown) => error);
  expect({ by: noticedBy(failure), saying: reasonOf(failure) }).toEqual({ by, saying: expect.stringMatching(saying) });
});
