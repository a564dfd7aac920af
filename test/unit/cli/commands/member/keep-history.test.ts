import { afterEach, expect, it, vi } from 'vitest';
import type { NodeClient } from '../../../../../cli/cluster-client.ts';
import { keepHistory } from '../../../../../cli/commands/member/keep-history.ts';
import { Interrupted } from '../../../../../cli/interruption.ts';
import { fakeCluster } from '../../../../support/fakes/fake-cluster.ts';
import { MASTER, up } from '../../../../support/fakes/status-replies.ts';

afterEach(() => void vi.restoreAllMocks());

const members = [1, 2, 3].map((node) => ({ node, storeId: `s${node}`, kind: 'voter', host: '' }));

/** Node 1 has one history, and nodes 2 and 3 have another. Every poll and every call is a step. */
class Fork {
  /** A node that has set its store aside gets a new one, with the history that is kept. */
  readonly setAside: number[] = [];
  readonly alarms = new Set([1, 2, 3]);
  isForced = false;
  readonly keep: number;

  constructor(keep: number) {
    this.keep = keep;
  }

  /** Interrupts the command in step `at`, and returns false if it has no such step. */
  async run(at = Infinity): Promise<boolean> {
    const abort = new AbortController();
    let steps = 0;
    const step = (): void => {
      steps += 1;
      if (steps === at) abort.abort(new Interrupted());
    };
    const replies = () => {
      step();
      return [1, 2, 3].map((node) => this.#reply(node));
    };
    const change = (): void => {
      expect(abort.signal.aborted, `a change after step ${at}`).toBe(false);
      step();
    };
    const callsOf = (node: number): Partial<NodeClient> => ({
      setAside: async ({ store }) => {
        change();
        if (store) this.setAside.push(node);
        else this.alarms.delete(node);
        return {} as never;
      },
      forceQuorum: async () => {
        change();
        this.isForced = true;
        return { refusal: '' };
      },
    });
    await keepHistory(fakeCluster(replies, callsOf, abort.signal), this.keep, {
      dir: '.',
      timeout: 30,
      yes: true,
    }).catch((error: unknown) => (error instanceof Interrupted ? null : Promise.reject(error)));
    return abort.signal.aborted;
  }

  #reply(node: number) {
    const isNew = this.setAside.includes(node);
    const side = Math.min(isNew ? this.keep : node, 2);
    const marks = [
      { instance: 1, digest: 1 },
      { instance: 50, digest: side },
    ];
    const storeId = `${isNew ? 'new' : 's'}${node}`;
    const other = { node: 9, id: 'b', since: 1, marks: [], index: 9, transactions: 1, lastCommitAt: 0 };
    const others = this.alarms.has(node) ? [other] : [];
    const history = { id: 'a', since: 1, marks, storeId, awaits: null, trouble: '', givesUp: '', others };
    const quorum = side === 2 ? !this.setAside.some((id) => id > 1) : this.isForced;
    const leads = quorum && node === side;
    const view = { members, history, quorum, master: side, leader: leads, leaseRemainingMs: leads ? 2000 : 0 };
    return up(node, { ...view, gtidSet: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9' } as never, leads ? MASTER : {});
  }
}

it.each([
  ['a minority', 1, [2, 3]],
  ['the majority', 2, [1]],
])('keeping the history of %s can be interrupted at each step, and repeated', async (_, keep, setAside) => {
  const write = (_text: string, written?: () => void): void => written?.();
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockImplementation(write as never);
  for (let at = 1; ; at += 1) {
    const fork = new Fork(keep);
    const isInterrupted = await fork.run(at);
    if (isInterrupted) await fork.run();
    expect(fork, `after step ${at}`).toEqual({ keep, setAside, alarms: new Set(), isForced: keep === 1 });
    if (!isInterrupted) return expect(at).toBeGreaterThan(5);
  }
});
