// The background check with its default settings, on nodes that are lists of texts and a log that names their tables.

import { expect } from 'vitest';
import { delay } from '../../../../base/async.ts';
import { nodeId } from '../../../../base/brands.ts';
import { type CheckState, checkStateOf } from '../../../../base/check/check-state.ts';
import { provedUpTo } from '../../../../base/check/proof.ts';
import { repairVerdict } from '../../../../base/check/repair-verdict.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { judgeCheck } from '../../../../binlogsvr/core/state/check-rule.ts';
import { ProofDesk } from '../../../../binlogsvr/proof/proof-desk.ts';
import { checkConfigOf, checkSchema } from '../../../../config/check-schema.ts';
import { drive, type RunOptions } from '../../../../observe/check/run-check.ts';
import type { LoggedStatement } from '../../../../proto/binlogsvr-types.ts';
import { FakeNodes } from '../../../support/fakes/fake-nodes.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

export const MINUTE = 60_000;
/** A table of 100 MB takes this many chunks, which is two seconds. */
export const MB_100 = 40;

export class Scene {
  readonly clock = new HandClock();
  readonly nodes: FakeNodes;
  readonly events: string[] = [];
  readonly desk = new ProofDesk({ clock: this.clock, definedAt: () => this.#definedAt, unproved: () => this.unproved });
  /** The log has purged the transactions up to this position. */
  purged = 0;
  readonly #log: (LoggedStatement & { isDdl: boolean })[] = [];
  #definedAt = 0;
  #epoch = 0;
  #term = new AbortController();

  constructor(tables: Readonly<Record<string, number>>) {
    this.nodes = new FakeNodes(this.clock, tables);
    this.elect(1);
  }

  get state(): CheckState {
    return checkStateOf(this.nodes.json);
  }

  get unproved(): number[] {
    const { master, starts, data } = this.nodes;
    const facts = { check: this.state, master, attachedOf: (node: number) => starts.get(node) };
    return [...data.keys()].filter((node) => provedUpTo(facts, node) < this.#definedAt);
  }

  get verdict() {
    return repairVerdict(this.state, { epoch: this.#epoch, master: this.nodes.master, hasUnlogged: false });
  }

  /** Logs one statement about these tables. */
  define(names: string | string[], rewrittenBytes = 0): void {
    this.#definedAt = this.#append([names].flat(), rewrittenBytes, true);
    this.desk.poke();
  }

  write(name: string): void {
    this.#append([name], 0, false);
  }

  #append(names: string[], rewrittenBytes: number, isDdl: boolean): number {
    const subjects = names.map((name) => ({ schema: 's', name }));
    const position = this.#log.length + 1;
    this.#log.push({ subjects, rewrittenBytes, position, master: this.nodes.master, epoch: this.#epoch, isDdl });
    this.nodes.position = position;
    return position;
  }

  /** `epochs` is more than 1 if there were masters in between that never ran the check. */
  elect(master: number, epochs = 1): void {
    const { clock, nodes } = this;
    this.#epoch += epochs;
    const epoch = this.#epoch;
    nodes.master = master;
    this.#term.abort();
    this.#term = new AbortController();
    const behind = (after: number) => this.#log.slice(Math.max(after, this.purged));
    const options: RunOptions = {
      self: nodeId(master),
      epoch,
      security: { clusterSecret: 'a secret', tls: null },
      config: checkConfigOf(checkSchema.parse({})),
      save: async (json) => {
        expect(judgeCheck({ check: { version: 0, json: '' } }, { version: 0, json })).toHaveProperty('change');
        if (epoch === this.#epoch) nodes.json = json;
        this.desk.poke();
      },
      awaitNews: (request) => delay(clock, 1).then(() => this.desk.news(request, 30_000)),
      definitions: async (after) => ({
        statements: behind(after).filter(({ isDdl }) => isDdl),
        upTo: this.#definedAt,
        isPurged: after < this.purged,
      }),
      writers: async ({ after, subjects }) => ({
        writers: behind(after)
          .filter((each) => each.subjects.some(({ name }) => name === subjects[0]?.name))
          .map(({ master: node, position }) => ({ node, position })),
        upTo: this.#log.length,
        isPurged: after < this.purged,
        hasMore: false,
      }),
      cpuMs: () => 0,
      clock,
      log: { ...silentLogger, event: (_, what) => void this.events.push(what) },
    };
    void drive(options, nodes.readers, this.#term.signal);
  }

  /** Returns how long it took. */
  async until(holds: (state: CheckState) => unknown, limitMs = 10 * MINUTE, stepMs = 1_000): Promise<number> {
    const began = this.clock.now();
    while (!holds(this.state)) {
      if (this.clock.now() - began > limitMs) throw new Error(`not in time: ${this.nodes.json}`);
      await this.clock.pass(stepMs);
    }
    return this.clock.now() - began;
  }

  proved(limitMs: number): Promise<number> {
    return this.until(() => this.unproved.length === 0, limitMs, Math.min(1_000, limitMs / 10));
  }
}

export const many = (prefix: string, count: number, chunks: number): Record<string, number> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, chunks]));
