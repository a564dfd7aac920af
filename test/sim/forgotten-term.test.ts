/*
 * A power cut makes a new master forget its term (docs/SCHEDULES.md 29).
 *
 *   A switches over to B, and B acknowledges T.
 *   B loses power. Its mysqld loses T, and its store forgets that the Transfer and T were chosen.
 *   B is asked once more to take over from A, and agrees.
 *   B learns of the old Transfer, but not yet of T, so its mysqld seems to have executed the whole log.
 */
import { expect, test } from 'vitest';
import { instanceId } from '../../base/brands.ts';
import type { PeerMessage } from '../../binlogsvr/core/peers/peer-transport.ts';
import { without } from '../script/steps.ts';
import type { MysqlSide } from './mysqld/mysql-side.ts';
import type { SimNode } from './node.ts';
import { ScriptedWorld } from './scripted-world.ts';

const roleOf = ({ server }: SimNode): string | undefined => server?.services.agentReport?.role;

class ForgetfulWorld extends ScriptedWorld {
  /** Returns what the next master reads of T. After `rotates`, B's new binlog lacks the file that the log names. */
  async play(rotates: boolean): Promise<string | undefined> {
    const { kernel, nodes, log } = this;
    const a = nodes[this.master - 1] as SimNode;
    const b = nodes[this.master % 3] as SimNode;
    const { mysqld } = this.sides.get(b.id) as MysqlSide;
    const epoch = this.newest()?.epoch ?? 0;
    for (const node of nodes) node.stop('proxy');
    if (rotates) void mysqld.listening?.commits.rotate();
    await this.longestGapMs(3000);
    const { saved } = b.disk.memory;

    void a.server?.services.switchover(b.id, 5000);
    await this.until('B is master', () => roleOf(b) === 'master');
    const datadir = mysqld.disk.snapshot();
    void mysqld.listening?.write({ T: 'acknowledged' });
    await this.until('T is committed', () => mysqld.listening?.read('T') !== undefined);

    b.cutPower(false);
    b.disk.memory.saved = saved;
    mysqld.disk.restore({ ...datadir, unsynced: true });
    const allowed = new Set<PeerMessage>();
    const tellB = (message: PeerMessage): void => {
      allowed.add(message);
      a.peers?.send(b.id, message);
    };
    for (const node of nodes) node.loses = (_, message) => !allowed.has(message);
    for (const node of nodes) node.processes.get('agent')?.freeze(5000);
    b.power();
    await this.until('B agrees again', () => {
      tellB({ kind: 'successorAsk', epoch });
      return b.server?.services.agentReport?.takesOver === epoch;
    });

    const transfer = instanceId(log.electionOf(epoch + 1) ?? 0);
    const entries = a.disk.memory.records.flatMap((record) =>
      record.kind === 'accepted' &&
      record.entry.instance > (saved?.appliedIndex ?? 0) &&
      record.entry.instance <= transfer
        ? [record.entry]
        : [],
    );
    tellB({ kind: 'learned', entries, chosenUpTo: transfer, leaseAge: null, firstRetained: 1 });
    await this.until('B begins a promotion', () => roleOf(b) === 'promoting');
    await kernel.runUntil(kernel.now + 50);
    for (const node of nodes) node.loses = null;
    await this.until('a node is master', () => nodes.some((node) => roleOf(node) === 'master'));
    return this.sides.get(this.master)?.mysqld.listening?.read('T');
  }
}

const started = (seed: number): Promise<ForgetfulWorld> => new ForgetfulWorld({ seed, nodes: 3 }).begin();

test.each([false, true])('the next master has the acknowledged commit (binlog rotated: %s)', async (rotates) => {
  expect(await (await started(3)).play(rotates)).toBe('acknowledged');
});

test('without promotion-begins-its-epoch a master lacks the acknowledged commit', async () => {
  without('promotion-begins-its-epoch');
  expect(await (await started(3)).play(false)).toBeUndefined();
});
