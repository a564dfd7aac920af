// Three binlogsvrs, with real sockets and files, that restart with much of the log behind their saved state.

import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { type Binlogsvr, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import type { ReplicatedLog } from '../../../binlogsvr/core/replicated-log.ts';
import { SegmentLogStore } from '../../../binlogsvr/core/store/log-store.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';

const SECURITY = { clusterSecret: 'a secret', tls: null };
const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const MiB = 1024 * 1024;
/** The time that the agent gives each of its calls. */
const CALL_MS = 5000;
const PATIENCE = { timeout: 90_000 };

export class LongTail {
  readonly #dir: string;
  readonly #nodes: readonly NodeAddress[];
  readonly #running = new Map<number, Binlogsvr>();
  #transactions = 0;

  private constructor(dir: string, nodes: readonly NodeAddress[]) {
    this.#dir = dir;
    this.#nodes = nodes;
  }

  /**
   * Returns a stopped cluster whose nodes have acknowledged `mebibytes` transactions of 1 MiB. None of them has saved
   * its state since, so none will know that those were chosen. A power cut has this effect, because the state is not
   * synced.
   */
  static async stage(mebibytes: number): Promise<LongTail> {
    const cluster = new LongTail(await mkdtemp(join(tmpdir(), 'phxsql-tail-')), await rpcNodes(3));
    onTestFinished(async () => {
      await cluster.#stop();
      await rm(cluster.#dir, { recursive: true, force: true });
    });
    await cluster.start([1, 2, 3]);
    await expect.poll(() => cluster.log(1).mayVote && cluster.log(1).quorum, PATIENCE).toBe(true);
    await using client = cluster.#client(1);
    expect(await client.baseline('', CALL_MS)).toMatchObject({ accepted: true });
    await cluster.elect([1]);
    await cluster.#agree();
    await cluster.#stop();

    const save = vi.spyOn(SegmentLogStore.prototype, 'saveState').mockResolvedValue();
    await cluster.start([1, 2, 3]);
    await cluster.log(1).lead(PATIENCE.timeout);
    for (let i = 0; i < mebibytes; i += 1) await cluster.append(1);
    await cluster.#agree();
    await cluster.#stop();
    save.mockRestore();
    return cluster;
  }

  log(node: number): ReplicatedLog {
    return (this.#running.get(node) as Binlogsvr).replicatedLog;
  }

  async start(nodes: readonly number[]): Promise<void> {
    for (const node of nodes) {
      const binlogsvr = await startBinlogsvr({
        cluster: 'tail',
        self: this.#nodes[node - 1] as NodeAddress,
        nodes: this.#nodes,
        dataDir: join(this.#dir, String(node)),
        security: SECURITY,
        lease: { leaseMs: 3000, renewMs: 500, takeoverMs: 3400 },
        clock: systemClock,
        random: systemRandom,
        log: silentLogger,
        configChecksum: createHash('sha256').update('config').digest(),
        onFatal: (error) => {
          throw error;
        },
      });
      this.#running.set(node, binlogsvr);
    }
  }

  /** Lets all `candidates` close the open epoch and campaign at once, as their agents do. Returns the new master. */
  async elect(candidates: readonly number[]): Promise<number> {
    const epoch = Math.max(...candidates.map((node) => this.log(node).state.epoch));
    const masters = await Promise.all(
      candidates.map(async (node) => {
        await using client = this.#client(node);
        return await vi.waitFor(async () => {
          if (this.log(node).state.epoch === epoch) await client.fence(epoch, false, CALL_MS);
          const { state } = this.log(node);
          if (state.epoch === epoch) await client.campaign(state.gtidSet.toString(), epoch, CALL_MS);
          expect(this.log(node).state.epoch).toBe(epoch + 1);
          return this.log(node).state.master;
        }, PATIENCE);
      }),
    );
    return masters[0] as number;
  }

  async append(master: number): Promise<void> {
    const log = this.log(master);
    await log.lead(PATIENCE.timeout);
    const { epoch, appendSeq: follows } = log.state;
    this.#transactions += 1;
    const events = Buffer.alloc(MiB, this.#transactions % 251);
    const gtid = `${UUID}:${this.#transactions}`;
    const part = { kind: 'part', gtid, first: true, last: true, crc: crc32(events), events } as const;
    const applied = await log.propose({ kind: 'append', epoch, follows, items: [part] }, 'data', PATIENCE.timeout);
    expect(applied.reason).toBe('');
  }

  /** Checks that the master takes a write, and that every running node then holds all acknowledged transactions. */
  async expectWhole(master: number): Promise<void> {
    await this.append(master);
    await this.#agree();
    for (const node of this.#running.keys()) {
      expect(this.log(node).state.gtidSet.toString(), `node ${node}`).toBe(`${UUID}:1-${this.#transactions}`);
    }
  }

  async #agree(): Promise<void> {
    const positions = () => new Set([...this.#running.keys()].map((node) => this.log(node).state.appliedIndex));
    await expect.poll(() => positions().size, PATIENCE).toBe(1);
  }

  #client(node: number) {
    return createBinlogsvrClient(`127.0.0.1:${this.#nodes[node - 1]?.rpc}`, SECURITY);
  }

  async #stop(): Promise<void> {
    await Promise.all([...this.#running.values()].map((binlogsvr) => binlogsvr.close()));
    this.#running.clear();
  }
}
