import { expect, test } from 'vitest';
import { SiteWatch } from '../../../../agent/tasks/watches/site-watch.ts';
import { sourceHistoryIn } from '../../../../mysqld/site-facts.ts';
import { encodeSource } from '../../../../mysqld/standby-source.ts';
import { SOURCE } from './source-case.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

/** Returns the standby's note after three questions to a source that is always one transaction ahead. */
async function noteAfter(markAt: (question: number) => number) {
  let asked = 0;
  const sites = { id: 'own', demotions: 0, upkeep: '', sourceHistory: '' };
  const source = encodeSource({ ...SOURCE, kind: 'phxsql', promoting: false });
  const view = { source, sites, gtidSet: '', open: true, master: 1, epoch: 1 };
  const ask = async () => {
    asked += 1;
    view.gtidSet = `${UUID}:1-${asked}`;
    const history = { id: 'source', since: 1, index: 10 * asked, marks: [{ instance: 1, digest: markAt(asked) }] };
    return {
      history,
      lastTransaction: 10 * asked,
      isCurrent: true,
      executed: `${UUID}:1-${asked + 1}`,
      demotion: null,
    };
  };
  const watch = new SiteWatch({
    clock: { now: () => 1000 * asked, after: () => () => {} },
    options: {
      self: { id: 1 },
      client: { keepSiteRecord: async ({ to }: { to: string }) => Object.assign(sites, { sourceHistory: to }) },
    },
    role: () => 'master',
    server: { standby: { connect: async () => ({ ask }) } },
    views: { view },
    watch: { probe: { superReadOnly: false } },
  } as never);
  for (let question = 0; question < 3; question += 1) await watch.due()?.();
  return sourceHistoryIn(view as never);
}

test('a standby notes the history of a source that it never catches up with', async () => {
  expect(await noteAfter(() => 7)).toMatchObject({ history: { index: 10, marks: [{ digest: 7 }] }, fault: '' });
});

test('it notes no history that the source has left before the standby had its transactions', async () => {
  const note = await noteAfter((question) => (question === 1 ? 7 : 8));
  expect(note).toMatchObject({ history: { index: 20, marks: [{ digest: 8 }] }, fault: '' });
});
