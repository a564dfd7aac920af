// Runs the agent's steps on a scripted mysqld, with a plain view in place of the log. A test can step in before any call.

import { onTestFinished } from 'vitest';
import { AgentState } from '../../../agent/agent-state.ts';
import { MysqldWatch } from '../../../agent/mysqld/mysqld-watch.ts';
import type { AgentContext, AgentOptions, Exposure } from '../../../agent/shared/context.ts';
import { Timeline } from '../../../agent/shared/timeline.ts';
import { ViewKeeper } from '../../../agent/shared/view-keeper.ts';
import { PhxError } from '../../../base/errors.ts';
import { silentLogger } from '../../../base/ports.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Probe, Row } from '../../../mysqld/mysqld-admin.ts';
import type { AgentReport, AgentRole, TailTransaction, View } from '../../../proto/binlogsvr-types.ts';
import { ScriptedMysqld, T } from '../../script/scripted-mysqld.ts';
import { QUIET_HOST } from '../../support/fakes/agent-defaults.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { ME, view } from './decide-cases.ts';

export const EPOCH = 5;
export const NEVER = new AbortController().signal;

/** Returns the GTID set of the transactions with these numbers. */
export const setOf = (...numbers: readonly number[]): string => GtidSet.of(...numbers.map((n) => T(n).gtid)).toString();

export function fail(): never {
  throw new PhxError('UNAVAILABLE', 'it fails');
}

export const sqlError = (errno: number): Error =>
  Object.assign(new Error(`error ${errno}`), { errno, sqlState: 'HY000' });

const WAY_TO: Readonly<Partial<Record<AgentRole, readonly AgentRole[]>>> = {
  replica: ['recovering', 'replica'],
  demoting: ['master', 'demoting'],
};

export class LoneAgent {
  readonly clock = new HandClock();
  readonly mysqld = new ScriptedMysqld(this.clock);
  readonly state = new AgentState(silentLogger);
  readonly context: AgentContext;
  /** The local log holds T1 and T2, and node 2 is its master. */
  view: View = view({ gtidSet: setOf(1, 2) });
  /** The local log learns this at a read barrier. */
  news: Partial<View> = {};
  /** The log refuses fences and transfers while this is set. */
  refuses = false;
  /** The transactions that the log finds in the holes of a GTID set. */
  holes = '';
  /** These fields replace those of mysqld's answer to a probe. */
  probed: Partial<Probe> = {};
  semiSync: Partial<Probe['semiSync']> = {};
  /** Returns the rows of a statement, or nothing for the scripted mysqld's own answer. */
  rowsOf: (sql: string) => readonly Row[] | undefined = () => undefined;
  /** The statements and the names of the calls so far. */
  readonly calls: string[] = [];
  readonly #hooks: (readonly [string, () => unknown])[] = [];

  /** Returns an agent whose mysqld has executed T1 and T2. A master has the open epoch, and serves. */
  static async as(role: AgentRole, shown: Partial<View> = {}, options: Partial<AgentOptions> = {}): Promise<LoneAgent> {
    const agent = new LoneAgent(options);
    const { mysqld, context, state } = agent;
    for (const n of [1, 2]) mysqld.write(T(n));
    context.watch.begin((await mysqld.start()).pid, 0);
    for (const step of WAY_TO[role] ?? [role]) state.become(step, '');
    mysqld.sessions = role === 'master' || role === 'replica';
    if (role === 'master') {
      agent.show({ master: ME });
      mysqld.writable = true;
      context.watch.opened(EPOCH);
      state.expose({ servingWrites: true, attachEpoch: EPOCH });
    }
    agent.show(shown);
    context.views.start();
    await Promise.all([context.watch.probeNow(), context.views.refresh()]);
    agent.calls.length = 0;
    return agent;
  }

  private constructor(options: Partial<AgentOptions>) {
    const { clock, mysqld, state } = this;
    const log = silentLogger;
    const client = this.#client();
    this.#watchMysqld();
    const changed = (): void => {};
    const watch = new MysqldWatch({ admin: mysqld.admin, clock, log, changed });
    const report = () => ({}) as AgentReport;
    const views = new ViewKeeper({ isSteady: () => false, client, clock, log, report, changed });
    onTestFinished(() => {
      views.close();
      watch.close();
    });
    const self = { id: ME, dump: 3 };
    const security = { clusterSecret: 'a secret of the tests', tls: null };
    this.context = {
      options: { ...QUIET_HOST, self, nodes: [self], client, security, lease: DEFAULT_LEASE, ...options } as never,
      server: mysqld,
      admin: mysqld.admin,
      watch,
      views,
      timeline: new Timeline(clock, log),
      events: { update: () => {}, stop: () => this.#call('stop events'), replicatedUntil: () => {} },
      clock,
      log,
      role: () => state.role,
      stopping: () => state.stopping,
      become: (role, reason) => void state.become(role, reason),
      say: () => {},
      expose: async (change: Partial<Exposure>) => void state.expose(change),
    };
  }

  /** Changes the local log. The agent learns of that at its next report. */
  show(change: Partial<View>): void {
    this.view = { ...this.view, ...change };
  }

  /** Changes the local log, and tells the agent at once. */
  tell(change: Partial<View>): void {
    this.show(change);
    this.context.views.accept(this.view, this.clock.now());
  }

  /** Runs `effect` before each call that contains `text`. The call fails if `effect` does. */
  before(text: string, effect: () => unknown): void {
    this.#hooks.push([text, effect]);
  }

  did(text: string): boolean {
    return this.calls.some((call) => call.includes(text));
  }

  /** Returns those of `texts` that some call has contained, in the order in which they first appeared. */
  order(...texts: readonly string[]): readonly string[] {
    return [...new Set(this.calls.flatMap((call) => texts.filter((text) => call.includes(text))))];
  }

  /** Lets time pass until `step` has ended. Returns 'done', or its error's name and the cause for a re-clone, if any. */
  async outcome(step: Promise<unknown>): Promise<string> {
    let outcome = '';
    step.then(
      () => {
        outcome = 'done';
      },
      (error) => {
        outcome = [error.name, error.recloneCause?.kind].join(' ').trim();
      },
    );
    const end = this.clock.now() + 120_000;
    await this.clock.pass(0);
    while (outcome === '' && this.clock.now() < end) await this.clock.pass(100);
    return outcome || 'hangs';
  }

  async #call(name: string): Promise<void> {
    this.calls.push(name);
    for (const [text, effect] of this.#hooks) if (name.includes(text)) await effect();
  }

  #client(): AgentOptions['client'] {
    const answering =
      <A extends unknown[]>(name: (...args: A) => string, answer: (...args: A) => unknown) =>
      async (...args: A) => {
        await this.#call(name(...args));
        return answer(...args);
      };
    const decides = (change: Partial<View>) => {
      const instance = this.view.appliedIndex + 1;
      if (!this.refuses) this.show({ ...change, appliedIndex: instance });
      return { accepted: !this.refuses, code: '', reason: '', instance, appendSeq: 0 };
    };
    return {
      report: answering(
        () => 'report',
        () => this.view,
      ),
      barrier: answering(
        () => 'barrier',
        () => {
          this.show(this.news);
          return this.view;
        },
      ),
      fence: answering(
        (epoch: number, release: boolean) => `${release ? 'release' : 'fence'} epoch ${epoch}`,
        () => decides({ open: false }),
      ),
      transfer: answering(
        (epoch: number, _: number) => `transfer epoch ${epoch}`,
        (epoch, master) => decides({ epoch: epoch + 1, master }),
      ),
      renew: answering(
        (epoch: number) => `renew ${epoch}`,
        () => ({ accepted: !this.refuses, code: 'WRONG_EPOCH', reason: '', epoch: this.view.epoch }),
      ),
      compareTail: answering(
        (_: Iterable<TailTransaction>) => 'compareTail',
        (transactions) => {
          const held = [...transactions].map(({ gtid }) => GtidSet.parse(this.view.gtidSet).contains(gtid));
          return { matching: [...held, false].indexOf(false), reason: '', appliedIndex: this.view.appliedIndex };
        },
      ),
      prefixHoles: answering(
        () => 'prefixHoles',
        () => this.holes,
      ),
      subscribe: async function* (signal: AbortSignal) {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        yield* [];
      },
    } as never;
  }

  #watchMysqld(): void {
    const { admin, binlog, processes } = this.mysqld;
    const { work, probe } = admin;
    const { signal } = processes;
    Object.assign(admin, {
      work: async (statements: readonly string[], ms: number) => {
        const results = [];
        for (const sql of statements) {
          await this.#call(sql);
          const rows = this.rowsOf(sql) ?? (await work([sql], ms))[0];
          results.push(rows ?? []);
        }
        return results;
      },
      probe: async () => {
        await this.#call('probe');
        const answer = await probe();
        return { ...answer, ...this.probed, semiSync: { ...answer.semiSync, ...this.semiSync } };
      },
    });
    Object.assign(processes, {
      signal: (pid: number, name: 'SIGKILL') => {
        void this.#call(name);
        signal(pid, name);
      },
    });
    const watch = (owner: object, ...names: readonly string[]): void => {
      for (const name of names) {
        const method = Reflect.get(owner, name).bind(owner);
        Reflect.set(owner, name, async (...args: unknown[]) => {
          await this.#call(`${name}()`);
          return await method(...args);
        });
      }
    };
    watch(admin, 'connect');
    watch(binlog, 'index', 'truncate', 'discard', 'markUnsynced', 'markSynced', 'syncNewest');
    watch(this.mysqld, 'start', 'markOpened', 'forgetOpened');
  }
}
