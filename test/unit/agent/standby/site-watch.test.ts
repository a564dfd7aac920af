import { expect, test } from 'vitest';
import { SiteWatch } from '../../../../agent/tasks/watches/site-watch.ts';
import { Prng } from '../../../../base/prng.ts';
import { sourceHistoryIn } from '../../../../mysqld/site-facts.ts';
import { encodeResealed, encodeSource, type Source, sourceIn } from '../../../../mysqld/standby-source.ts';
import { SOURCE } from './source-case.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

/** Returns a standby that asks its source with `ask`, at most once in `pauseMs`. */
function standbyOf(ask: () => Promise<unknown>, pauseMs: number) {
  let now = 0;
  const sites = { id: 'own', demotions: 0, upkeep: '', sourceHistory: '' };
  const source = encodeSource({ ...SOURCE, kind: 'phxsql', promoting: false });
  const view = { source, sites, gtidSet: '', skipped: '', open: true, master: 1, epoch: 1 };
  const watch = new SiteWatch({
    clock: { now: () => now, after: () => () => {} },
    options: {
      self: { id: 1 },
      client: { keepSiteRecord: async ({ to }: { to: string }) => Object.assign(sites, { sourceHistory: to }) },
    },
    role: () => 'master',
    server: { standby: { connect: async () => ({ ask }) } },
    views: { view },
    watch: { probe: { superReadOnly: false } },
  } as never);
  const look = async () => {
    await watch.due()?.();
    now += pauseMs;
    return sourceHistoryIn(view as never);
  };
  return { view, look };
}

/** Returns the standby's note after three questions to a source that is always one transaction ahead. */
async function noteAfter(markAt: (question: number) => number) {
  let asked = 0;
  const { view, look } = standbyOf(async () => {
    asked += 1;
    view.gtidSet = `${UUID}:1-${asked}`;
    const history = { id: 'source', since: 1, index: 10 * asked, marks: [{ instance: 1, digest: markAt(asked) }] };
    const executed = `${UUID}:1-${asked + 1}`;
    return { history, lastTransaction: 10 * asked, isCurrent: true, executed, demotion: null, skipped: '' };
  }, 1000);
  await look();
  await look();
  return await look();
}

test('a standby notes the history of a source that it never catches up with', async () => {
  expect(await noteAfter(() => 7)).toMatchObject({ history: { index: 10, marks: [{ digest: 7 }] }, fault: '' });
});

test('it notes no history that the source has left before the standby had its transactions', async () => {
  const note = await noteAfter((question) => (question === 1 ? 7 : 8));
  expect(note).toMatchObject({ history: { index: 20, marks: [{ digest: 8 }] }, fault: '' });
});

type Value = { digest?: number; isTransaction?: boolean };

/** A value with a digest is a mark, which a change of master or a restart leaves. */
function factsOf(log: Value[]) {
  const marks = log.flatMap(({ digest }, i) => (digest === undefined ? [] : [{ instance: i + 1, digest }]));
  return {
    history: { id: 'source', since: 1, index: log.length, marks: marks.slice(-32) },
    lastTransaction: log.findLastIndex(({ isTransaction }) => isTransaction) + 1,
    executed: `${UUID}:1-${log.filter(({ isTransaction }) => isTransaction).length}`,
    isCurrent: true,
    demotion: null,
    skipped: '',
  };
}

test('the note outlives a new secret of the cluster, but not `phxsql follow`', async () => {
  const facts = factsOf([{ digest: 1 }, { isTransaction: true }]);
  const { view, look } = standbyOf(async () => facts, 1000);
  view.gtidSet = facts.executed;
  const note = await look();
  expect(note).not.toBeNull();
  for (const sealed of ['second', 'third']) {
    view.source = encodeResealed(sourceIn(view) as Source, sealed);
    expect(sourceHistoryIn(view as never)).toEqual(note);
  }
  view.source = encodeSource({ ...SOURCE, kind: 'phxsql', promoting: false, sealedPassword: 'fourth' });
  expect(sourceHistoryIn(view as never)).toBeNull();
});

test('a source that returns to any point is noticed at once, exactly if it has lost a transaction', async () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    const mark = () => ({ digest: random.below(2 ** 30) });
    const markShare = [1, 10, 40][seed % 3] as number;
    const log: Value[] = [mark(), { isTransaction: true }];
    let behind = 0;
    const { view, look } = standbyOf(async () => factsOf(log.slice(0, Math.max(2, log.length - behind))), 11_000);
    for (let step = random.below(200); step >= 0; step -= 1) {
      log.push(random.below(100) < markShare ? mark() : { isTransaction: random.below(2) === 0 });
      view.gtidSet = factsOf(log).executed;
      // The node that answers may be a little behind the one that answered before.
      behind = step === 0 ? 0 : random.below(4);
      expect((await look())?.fault, `seed ${seed}`).toBe('');
    }
    const lost = log.splice(2 + random.below(log.length - 1));
    // A source that has just started may answer before its restart has left a mark.
    await look();
    log.push(mark());
    const hasLost = lost.some(({ isTransaction }) => isTransaction);
    expect((await look())?.fault.includes('has gone back'), `seed ${seed}`).toBe(hasLost);
  }
});
