// Checks the order of all that the agent does to a scripted mysqld, and lets any one of its calls fail.

import { PhxError } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { ScriptedAgent } from './scripted-agent.ts';

type Method = (...args: never[]) => Promise<unknown>;

export class WatchedMysqld {
  /** The rules that were broken. */
  readonly broken: string[] = [];
  /** The statements and calls so far. */
  readonly calls: string[] = [];
  /** The number of the call that fails without any effect. */
  failing = -1;
  applies = false;
  runsEvents = false;
  binlogHoldsReplicated = false;
  semiSync = true;
  syncsBinlog = true;
  flushesRedo = true;
  /** A power cut would lose something from these files. */
  readonly unsynced = new Set<'binlog' | 'redo log'>();
  readonly #agent: ScriptedAgent;
  #knowsHoles = false;

  constructor(agent: ScriptedAgent) {
    this.#agent = agent;
    const { mysqld, context } = agent;
    const { admin, binlog, processes } = mysqld;
    const { work, probe } = admin;
    const { signal } = processes;
    Object.assign(admin, {
      work: async (statements: readonly string[], ms: number) => {
        for (const sql of statements) {
          this.#call(sql);
          this.#executes(sql);
          if (sql.startsWith('SET')) await work([sql], ms);
        }
        return await work(
          statements.filter((sql) => !sql.startsWith('SET')),
          ms,
        );
      },
      probe: async () => {
        this.#call('probe');
        const answer = await probe();
        return { ...answer, semiSync: { ...answer.semiSync, on: answer.semiSync.on && this.semiSync } };
      },
    });
    Object.assign(processes, {
      signal: (pid: number, name: 'SIGTERM') => {
        const isSafe = !mysqld.writable && mysqld.waiting === 0 && this.semiSync;
        if (name === 'SIGTERM') this.#require(isSafe, 'a shutdown could confirm a commit without its ack');
        this.calls.push(name);
        signal(pid, name);
      },
    });
    this.#watch(binlog, 'markUnsynced', () => {
      this.#require(!context.views.view?.source, "a standby's master stops syncing");
      this.#require(!this.binlogHoldsReplicated, 'a binlog file with replicated transactions is marked');
    });
    this.#watch(binlog, 'syncNewest', () => this.syncsBinlog && this.unsynced.delete('binlog'));
    this.#watch(binlog, 'markSynced', () => this.#require(this.unsynced.size === 0, 'the marker goes too early'));
    this.#watch(binlog, 'discard', () => this.#require(mysqld.child === null, 'a binlog in use is discarded'));
    this.#watch(binlog, 'truncate', () => {
      const { open, master, node } = agent.view();
      this.#require(!open || master !== node, 'the binlog is truncated while its epoch can still take those commits');
    });
    this.#watch(mysqld, 'start', () => {
      this.#require(!mysqld.unsynced, 'mysqld starts with an unsynced binlog');
      Object.assign(this, { applies: false, runsEvents: false, semiSync: true, syncsBinlog: true, flushesRedo: true });
      this.unsynced.clear();
    });
    this.#watch(mysqld.lastCommit, 'note');
    this.#watch(mysqld.standby, 'forgetFromLog');
    this.#watch(mysqld.skipped, 'save', () => this.#require(!this.applies, 'a skip is noted while the applier runs'));
    const { client } = context.options;
    for (const name of ['fence', 'transfer'] as const) this.#watch(client, name, () => this.#epochEnds());
    for (const name of ['barrier', 'compareTail', 'report'] as const) this.#watch(client, name);
    this.#watch(client, 'prefixHoles', () => {
      this.#knowsHoles = true;
    });
  }

  #watch<K extends string>(owner: Record<K, Method>, name: K, effect = (): unknown => null): void {
    const method = owner[name].bind(owner);
    owner[name] = async (...args) => {
      this.#call(name);
      effect();
      return await method(...args);
    };
  }

  #call(what: string): void {
    this.calls.push(what);
    if (this.calls.length - 1 === this.failing) throw new PhxError('UNAVAILABLE', `${what} fails`);
  }

  #require(holds: boolean, otherwise: string): void {
    if (!holds) this.broken.push(otherwise);
  }

  #epochEnds(): void {
    const { child, sessions, waiting, writable } = this.#agent.mysqld;
    const isClosed = !sessions && !writable && waiting === 0 && !this.runsEvents;
    const hasNeverOpened = this.#agent.context.role() === 'promoting' && !writable;
    this.#require(child === null || isClosed || hasNeverOpened, 'the epoch ends while mysqld serves');
  }

  #executes(sql: string): void {
    const { mysqld, view } = this.#agent;
    const [executed, logged] = [GtidSet.parse(mysqld.gtidExecuted), GtidSet.parse(view().gtidSet)];
    if (sql === 'STOP REPLICA') this.applies = false;
    else if (sql.startsWith('START REPLICA')) {
      this.#require(!mysqld.writable && mysqld.waiting === 0, 'a mysqld that may commit is attached');
      this.#require(!mysqld.unsynced && this.syncsBinlog, 'an unsynced mysqld is attached');
      this.#require(executed.isSubsetOf(logged), 'a mysqld with errant transactions is attached');
      // A master that steps down without a restart has no holes.
      const isWhole = this.#knowsHoles || executed.equals(logged) || this.#agent.context.role() === 'demoting';
      this.#require(isWhole, 'a mysqld is attached that may hold more than it lists');
      this.applies = true;
    } else if (sql.endsWith('event_scheduler = OFF')) this.runsEvents = false;
    else if (sql.includes('GLOBAL sync_binlog')) {
      this.syncsBinlog = sql.endsWith('1');
      if (!this.syncsBinlog) this.unsynced.add('binlog');
      this.#require(this.syncsBinlog || mysqld.unsynced, 'the binlog is unsynced without the marker');
    } else if (sql.includes('GLOBAL innodb_flush_log_at_trx_commit')) {
      this.flushesRedo = sql.endsWith('1');
      if (!this.flushesRedo) this.unsynced.add('redo log');
    } else if (sql === 'FLUSH LOCAL ENGINE LOGS' && this.flushesRedo) this.unsynced.delete('redo log');
    else if (sql === 'FLUSH LOCAL BINARY LOGS') this.binlogHoldsReplicated = false;
    else if (sql === 'SET GLOBAL super_read_only = OFF') {
      const { open, master, node } = view();
      this.#require(open && master === node, 'mysqld opens outside its epoch');
      this.#require(!this.applies, 'mysqld opens while it replicates');
      this.#require(mysqld.unsynced || this.unsynced.size === 0, 'the binlog may get ahead of the redo log');
      if (this.#agent.context.role() !== 'promoting') return;
      this.#require(executed.equals(logged), 'a new master differs from the log');
      this.#require(mysqld.waiting === 0 && this.semiSync, 'a new master does not wait for its acks');
    } else if (sql === 'SET GLOBAL read_only = OFF') this.#require(!view().source, 'clients can write on a standby');
  }
}
