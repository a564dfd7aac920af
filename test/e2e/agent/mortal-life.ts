import { finishTruncation, truncate } from '../../../agent/host/datadir/binlog-truncator.ts';
import { discardBinlog, type UnsyncedPaths } from '../../../agent/host/datadir/unsynced-binlog.ts';
import type { AgentStore } from '../../../agent/shared/context.ts';
import type { Clock } from '../../../base/ports.ts';
import { silentLogger } from '../../../base/ports.ts';
import type { MysqldAdmin } from '../../../mysqld/mysqld-admin.ts';
import type { MysqldProcesses, MysqldServer } from '../../../mysqld/mysqld-server.ts';

/** Returns a promise that never settles, which stops whatever a dead process would have done next. */
const never = <T>(): Promise<T> => new Promise<T>(() => {});

type TruncationPaths = Parameters<typeof finishTruncation>[0]['paths'];

/**
 * One run of an agent, with all its ports, which die with it at a chosen step. As after kill -9, no pending call
 * settles, no timer fires and nothing more is done. What was already done stays done.
 *
 * A step is a call of a port that recovery makes (before it, and again after it if it changed something), or a step of
 * the binlog truncation (binlog-truncator.ts).
 */
export class MortalLife {
  /** The steps so far, in order, up to the one at which the agent died. */
  readonly steps: string[] = [];
  readonly #dieAt: number;
  #dead = false;

  /** `dieAt` is the number of the last step, counted from 1. With Infinity the agent does not die. */
  constructor(dieAt = Number.POSITIVE_INFINITY) {
    this.#dieAt = dieAt;
  }

  get dead(): boolean {
    return this.#dead;
  }

  clock(real: Clock): Clock {
    const unlessDead = (fire: () => void) => (): void => {
      if (!this.#dead) fire();
    };
    return {
      now: () => real.now(),
      wall: () => real.wall(),
      after: (ms, fire) => real.after(ms, unlessDead(fire)),
      soon: (fire) => real.soon(unlessDead(fire)),
    };
  }

  client(real: AgentStore): AgentStore {
    const life = this;
    return {
      baseline: this.#still(real.baseline.bind(real)),
      campaign: this.#still(real.campaign.bind(real)),
      renew: this.#still(real.renew.bind(real)),
      fence: this.#step('fence', true, real.fence.bind(real)),
      transfer: this.#still(real.transfer.bind(real)),
      barrier: this.#step('barrier', true, real.barrier.bind(real)),
      compareTail: this.#step('compareTail', false, real.compareTail.bind(real)),
      prefixHoles: this.#step('prefixHoles', false, real.prefixHoles.bind(real)),
      report: this.#still(real.report.bind(real)),
      status: this.#still(real.status.bind(real)),
      signOfLife: (executed, wantsReport) => this.#dead || real.signOfLife(executed, wantsReport),
      async *subscribe(signal) {
        for await (const view of real.subscribe(signal)) {
          if (life.#dead) await never();
          yield view;
        }
      },
    };
  }

  server(real: MysqldServer, paths: TruncationPaths & UnsyncedPaths): MysqldServer {
    const life = this;
    const truncation = { paths, log: silentLogger, afterStep: (step: string) => this.#dieInside(`cut: ${step}`) };
    const { binlog } = real;
    return {
      admin: this.#admin(real.admin),
      processes: this.#processes(real.processes),
      socket: real.socket,
      errorLog: real.errorLog,
      binlog: {
        truncatedDir: binlog.truncatedDir,
        index: this.#step('read index', false, () => binlog.index()),
        async *read(index, line) {
          for await (const piece of binlog.read(index, line)) {
            if (life.#dead) await never();
            yield piece;
          }
        },
        freshUuid: () => binlog.freshUuid(),
        truncate: this.#step('cut', true, (plan) => truncate(plan, truncation)),
        finishTruncation: this.#step('finishTruncation', true, () => finishTruncation(truncation)),
        removed: this.#step('read what was cut', false, () => binlog.removed()),
        forgetRemoved: this.#step('forget what was cut', true, () => binlog.forgetRemoved()),
        isUnsynced: this.#step('look for the marker', false, () => binlog.isUnsynced()),
        markUnsynced: this.#step('write the marker', true, () => binlog.markUnsynced()),
        markSynced: this.#step('remove the marker', true, () => binlog.markSynced()),
        deletions: binlog.deletions,
        syncNewest: this.#still(() => binlog.syncNewest()),
        discard: this.#step('discard', true, (serverUuid) =>
          discardBinlog(paths, serverUuid, (step) => this.#dieInside(`discard: ${step}`)),
        ),
      },
      ensureDatadir: this.#step('ensureDatadir', false, (creating) => real.ensureDatadir(creating)),
      configure: this.#step('configure', true, (options) => real.configure(options)),
      start: this.#step('start mysqld', true, () => real.start()),
      openedFor: this.#still((pid) => real.openedFor(pid)),
      markOpened: this.#still((pid, epoch) => real.markOpened(pid, epoch)),
      forgetOpened: this.#step('forgetOpened', true, () => real.forgetOpened()),
      disks: async () => [],
      probeDisk: this.#still(() => real.probeDisk()),
      ignoredSettings: this.#step('ignoredSettings', false, () => real.ignoredSettings()),
      rootPassword: this.#still(() => real.rootPassword()),
      damage: { update: this.#still((change) => real.damage.update(change)) },
      startup: real.startup,
      standby: real.standby,
      lastCommit: real.lastCommit,
      skipped: real.skipped,
      history: real.history,
      relayLog: real.relayLog,
      unlogged: real.unlogged,
      checkedVersion: real.checkedVersion,
      complaint: this.#still(() => real.complaint()),
      tryEmpty: this.#still(() => real.tryEmpty()),
      note: this.#still((gtids) => real.note(gtids)),
      noted: this.#still(() => real.noted()),
      unwanted: this.#still(() => real.unwanted()),
      diskWrites: this.#still(() => real.diskWrites()),
      certificateStamp: this.#still(() => real.certificateStamp()),
      writeAuthorities: this.#still(() => real.writeAuthorities()),
    };
  }

  #processes(real: MysqldProcesses): MysqldProcesses {
    return {
      current: () => real.current(),
      onExit: (listener) =>
        real.onExit((exit) => {
          if (!this.#dead) listener(exit);
        }),
      signal: (pid, signal) => {
        if (!this.#dead) real.signal(pid, signal);
      },
      isOurs: this.#still((pid) => real.isOurs(pid)),
      find: this.#step('find mysqlds', false, () => real.find()),
      kill: (pid) => {
        if (!this.#dead) real.kill(pid);
      },
      lockHolders: this.#step('look at the lock', false, () => real.lockHolders()),
    };
  }

  #admin(real: MysqldAdmin): MysqldAdmin {
    return {
      connect: this.#still(() => real.connect()), // This is repeated until mysqld has started.
      reset: () => {
        if (!this.#dead) real.reset();
      },
      probe: this.#still(() => real.probe()),
      regularProbe: this.#still((withChannel, known) => real.regularProbe(withChannel, known)),
      allowFor: (slowdown) => real.allowFor(slowdown),
      onStopsListening: (listener) => real.onStopsListening(() => this.#dead || listener()),
      channel: this.#still(() => real.channel()),
      channelForWork: this.#still((deadlineMs) => real.channelForWork(deadlineMs)),
      work: this.#still((statements, deadlineMs) => real.work(statements, deadlineMs)),
      runInBackground: this.#still((statements, deadlineMs) => real.runInBackground(statements, deadlineMs)),
      ownConnection: () => {
        const own = real.ownConnection();
        return {
          run: this.#still((statements, deadlineMs) => own.run(statements, deadlineMs)),
          destroy: () => own.destroy(),
        };
      },
      ping: this.#still(() => real.ping()),
      canLogIn: this.#still((deadlineMs) => real.canLogIn(deadlineMs)),
      waiters: this.#still(() => real.waiters()),
    };
  }

  /** Wraps a call that does not count as a step. */
  #still<A extends unknown[], R>(call: (...args: A) => Promise<R>): (...args: A) => Promise<R> {
    return async (...args) => {
      if (this.#dead) return never();
      const result = await call(...args).then(
        (value) => () => value,
        (error: unknown) => () => {
          throw error;
        },
      );
      return this.#dead ? never() : result();
    };
  }

  #step<A extends unknown[], R>(
    name: string,
    changes: boolean,
    call: (...args: A) => Promise<R>,
  ): (...args: A) => Promise<R> {
    const guarded = this.#still(call);
    return async (...args) => {
      if (this.#dead || this.#dies(name)) return never();
      const result = await guarded(...args);
      return changes && this.#dies(`${name}, done`) ? never() : result;
    };
  }

  #dies(step: string): boolean {
    this.steps.push(step);
    if (this.steps.length >= this.#dieAt) this.#dead = true;
    return this.#dead;
  }

  /** Ends the running code with an error that is never reported, so the port's promise never settles. */
  #dieInside(step: string): void {
    if (this.#dead || this.#dies(step)) throw new Error(`died after ${step}`);
  }
}
