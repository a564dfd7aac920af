// Tells the operator which histograms the master lacks.

import type { Subject } from '../base/check/check-state.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { oneLine } from '../base/text/one-line.ts';
import { subjectIn } from '../compare/dictionary.ts';
import { type Histograms, histogramLines, histogramsToRebuild, readHistograms } from '../observe/check/histograms.ts';
import type { StatusCollector, StatusSource } from '../observe/status/status-collector.ts';
import { say, sayInFull } from './output.ts';

const ASK_MS = 1_000;

export class LostHistograms {
  readonly #source: StatusSource;
  readonly #collector: StatusCollector;
  #known: Histograms = [];

  constructor(source: StatusSource, collector: StatusCollector) {
    this.#source = source;
    this.#collector = collector;
  }

  /** A former master is offline for a few seconds after a switchover, so it has to be asked before. */
  async learnFrom(whom: 'master' | 'all', counts = (_table: Subject) => true): Promise<void> {
    this.#known = ((await this.#read(whom)) ?? []).filter((row) => counts(subjectIn(row)));
  }

  /** Returns the statements that build what the master lacks now. */
  async tell(master?: number): Promise<readonly string[]> {
    if (this.#known.length === 0) return [];
    const own = await this.#read(master ?? 'master');
    if (own === null) say('warning: The master did not list its histograms in time, and may lack some.');
    const statements = own === null ? [] : histogramsToRebuild(own, this.#known);
    if (statements.length > 0) await sayInFull(histogramLines(statements.map(oneLine)).join('\n'));
    return statements;
  }

  async #read(whom: 'master' | 'all' | number): Promise<Histograms | null> {
    const { nodes, replies } = await this.#collector.ask(ASK_MS);
    const views = [...replies.values()].flatMap((reply) => ('status' in reply ? reply.status.view : []));
    const wanted = whom === 'master' ? views.sort((a, b) => b.epoch - a.epoch)[0]?.master : whom;
    const asked = nodes.filter(({ id }) => wanted === 'all' || id === wanted);
    const answers = await Promise.all(asked.map((node) => readHistograms(node, this.#source.security, systemClock)));
    return answers.every((rows) => rows === null) ? null : answers.flatMap((rows) => rows ?? []);
  }
}
