// The simulated implementation of the agent's CloneHost interface. The agent may die at each step.

import type { PolledNode } from '../../../mysqld/clone/clone-donor.ts';
import type { CloneHost } from '../../../mysqld/clone/clone-host.ts';
import { standingIn } from '../../../proto/view-history.ts';
import type { SimNetwork } from '../machine/network.ts';
import type { SimProcess } from '../machine/process.ts';
import type { SimNode } from '../node.ts';
import type { MysqldNode } from './node.ts';
import type { Variant } from './storage/engine.ts';

const FILE_MS = 0.2;
const CLONE_MS = 300;

export type CloneWorld = Readonly<{
  network: SimNetwork;
  /** The members that have a mysqld. */
  members: () => readonly SimNode[];
  /** Returns the mysqld of a host. */
  mysqldOf: (place: number) => MysqldNode;
  cloneMs?: number;
  onSetAside: (node: number, variant: Variant) => void;
  onCloned: (node: number, donor: number, variant: Variant) => void;
}>;

/** A donor's port is the number of its host. */
export function simCloneHost(world: CloneWorld, self: SimNode, agent: SimProcess): CloneHost {
  const own = world.mysqldOf(self.site.place);
  const { disk } = own;
  const step = <T>(what: string, effect: () => T): Promise<T> => agent.io(what, FILE_MS, effect);
  const erase = (): void => {
    const { journal } = disk;
    disk.wipe();
    disk.journal = journal;
  };
  const ask = ({ id, server, site: { place } }: SimNode): PolledNode => {
    const address = { node: id, host: 'sim', port: place };
    if (server === null || server.process.frozen || world.network.isBlocked(self.site.place, place)) {
      return { ...address, answer: null, error: 'no answer' };
    }
    const { view, executedIndex } = server.services.status();
    const agent = view.agentAlive ? view.agent : null;
    const answer = { agent, logSet: view.gtidSet, executedIndex, standing: standingIn(view) };
    return { ...address, answer, error: '' };
  };
  return {
    mysqlVersion: '9.7.4',
    readJournal: () => step('read the journal', () => disk.journal),
    writeJournal: (journal) =>
      step('write the journal', () => {
        disk.journal = journal;
      }),
    removeJournal: () =>
      step('remove the journal', () => {
        disk.journal = null;
      }),
    measure: () => step('measure the data', () => ({ bytes: 1, freeBytes: 2 ** 40, asides: [] })),
    setAside: () =>
      step('set the data aside', () => {
        disk.notes.set('reason', 'it was set aside');
        if (disk.present) world.onSetAside(self.id, disk.engine.variant);
        erase();
      }),
    holdsReturnedData: () => step('look at the data', () => disk.notes.has('reason') || disk.notes.has('history')),
    erase: () => step('erase the data', erase),
    poll: () =>
      step('ask the others', () =>
        world
          .members()
          .filter((node) => node !== self)
          .map(ask),
      ),
    clone: ({ port }) =>
      agent.io('clone', world.cloneMs ?? CLONE_MS, () => {
        const donor = world.mysqldOf(port);
        if (donor.listening === null || own.listening === null) throw new Error('the connection was lost');
        const engine = donor.disk.engine.copy();
        engine.prepared.clear();
        engine.flush();
        own.kill();
        disk.engine = engine;
        world.onCloned(self.id, port, engine.variant);
      }),
    progress: async () => null,
    hangUp: () => {},
  };
}
