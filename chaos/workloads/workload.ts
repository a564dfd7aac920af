import { setTimeout as pause } from 'node:timers/promises';
import { reasonOf } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import type { Outcome } from '../history/event.ts';
import type { HistoryWriter } from '../history/write.ts';
import { Link, StepFailed } from '../run/link.ts';
import type { ChaosTarget, PortKind } from '../run/target.ts';

export const DATABASE = 'phxsql_chaos';
const AGAIN_MS = 200;

/** What clients share: where to write down, when to end, chance of their own. */
export type Stage = Readonly<{
  target: ChaosTarget;
  writer: HistoryWriter;
  /** Numbers of processes, over the whole run. */
  nextProcess: () => number;
  seed: number;
  /** Clients begin nothing any more. */
  stopped: () => boolean;
  /** Between two operations of one client, on average, ms. */
  paceMs: number;
  /** So long a last read is tried, when all is healed. */
  lastReadMs: number;
}>;

export interface Workload {
  readonly name: string;
  /** Tables it needs, in DATABASE. */
  readonly tables: readonly string[];
  /** What it asks through; third ports only where the target has some. */
  readonly ports: readonly PortKind[];
  /** Its clients; each promise ends after `stopped`. */
  clients(stage: Stage): readonly Promise<void>[];
  /** After all was healed: what is there at the end. */
  finish?(stage: Stage): Promise<void>;
}

/** One operation as it is asked: what comes back is what was answered. */
export type Asked = Readonly<{ f: string; value: unknown; work: (link: Link) => Promise<unknown> }>;

/** A client: one connection, one operation after the other. */
export class Client {
  readonly #stage: Stage;
  readonly #workload: string;
  readonly #home: string;
  /** Why the last operation was not answered. */
  #why = '';
  readonly link: Link;
  readonly random: Prng;
  process: number;

  constructor(stage: Stage, workload: string, kind: PortKind, number: number, begin: readonly string[] = []) {
    this.#stage = stage;
    this.#workload = workload;
    this.#home = `${kind}:${number}`;
    this.link = new Link(stage.target, kind, number, begin, DATABASE);
    this.random = new Prng(stage.seed * 1000 + number * 17 + workload.length);
    this.process = stage.nextProcess();
  }

  /** Until the stage is over. null: nothing to ask now. `paceTimes`: slower than others. */
  async run(next: () => Asked | null, paceTimes = 1): Promise<void> {
    while (!this.#stage.stopped()) {
      const asked = next();
      if (asked !== null) await this.ask(asked);
      await this.rest(paceTimes);
    }
    this.link.drop();
  }

  /** Pauses between two operations, on average for `paceTimes` times the stage's pace. */
  async rest(paceTimes: number): Promise<void> {
    const mean = this.#stage.paceMs * paceTimes;
    await pause(mean / 2 + this.random.below(Math.max(1, mean)));
  }

  /** Writes down what was asked and what came of it. A connection that cannot be had is no operation. */
  async ask({ f, value, work }: Asked): Promise<Outcome | null> {
    const { writer } = this.#stage;
    try {
      // A process is a connection: what a session saw ends with it.
      if (await this.link.open()) this.process = this.#stage.nextProcess();
    } catch (error) {
      this.#why = reasonOf(error);
      return null;
    }
    const event = { process: this.process, workload: this.#workload, f, port: this.link.port };
    writer.write({ type: 'invoke', time: writer.now(), ...event, value });
    try {
      const answer = await work(this.link);
      writer.write({ type: 'ok', time: writer.now(), ...event, value: answer });
      return 'ok';
    } catch (error) {
      const type = error instanceof StepFailed ? error.outcome : 'info';
      this.#why = reasonOf(error);
      if (type === 'info') this.link.drop();
      writer.write({ type, time: writer.now(), ...event, value, error: this.#why.slice(0, 200) });
      return type;
    }
  }

  /** An answer is owed: asked until it comes. @throws if it does not; the history shows that it was wanted */
  async insist(asked: Asked): Promise<void> {
    const { writer, lastReadMs, nextProcess } = this.#stage;
    const end = performance.now() + lastReadMs;
    for (;;) {
      const outcome = await this.ask(asked);
      if (outcome === 'ok') return;
      if (performance.now() < end) {
        await pause(AGAIN_MS);
        continue;
      }
      if (outcome === null) {
        const { f, value } = asked;
        const event = { process: nextProcess(), workload: this.#workload, f, port: this.#home, value };
        writer.write({ type: 'invoke', time: writer.now(), ...event });
        writer.write({ type: 'fail', time: writer.now(), ...event, error: this.#why.slice(0, 200) });
      }
      throw new Error(`${this.#home} not checked, no answer to ${asked.f} in ${lastReadMs / 1000} s: ${this.#why}`);
    }
  }
}

/** Statements of one transaction; what fails before its COMMIT was sent never happened. */
export async function transaction<T>(link: Link, body: () => Promise<T>): Promise<T> {
  await link.query('START TRANSACTION', [], 'none');
  let result: T;
  try {
    result = await body();
  } catch (error) {
    // A connection that is lost rolls back by itself.
    if (link.connected) await link.query('ROLLBACK', [], 'none').catch(() => link.drop());
    throw error;
  }
  await link.query('COMMIT', [], 'commit');
  return result;
}

/**
 * Asks every node's own mysqld, whatever answers the others gave. @throws naming each that could not be checked
 */
export async function askEveryNode(
  stage: Stage,
  workload: string,
  questions: (client: Client) => readonly Asked[],
): Promise<void> {
  const { nodes } = await stage.target.view();
  if (nodes.length === 0) throw new Error('no node checked: none is known');
  const unchecked: string[] = [];
  for (const { id } of nodes) {
    const client = new Client(stage, workload, 'node', id);
    try {
      for (const asked of questions(client)) await client.insist(asked);
    } catch (error) {
      unchecked.push(reasonOf(error));
    }
    client.link.drop();
  }
  if (unchecked.length > 0) throw new Error(unchecked.join('; '));
}
