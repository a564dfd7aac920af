// The simulated RPC client of a binlogsvr.

import { PhxError } from '../../../base/errors.ts';
import { Newest } from '../../../base/newest.ts';
import type { Prng } from '../../../base/prng.ts';
import { lastCommits } from '../../../binlogsvr/api/last-commits.ts';
import { prefixHoles } from '../../../binlogsvr/api/prefix-holes.ts';
import { TailComparison } from '../../../binlogsvr/api/tail-compare.ts';
import type { LogValue } from '../../../binlogsvr/core/state/values.ts';
import type { NodeServices } from '../../../binlogsvr/node-services.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type {
  AgentReport,
  BinlogsvrClient,
  LastCommitsReply,
  LastCommitsRequest,
  LeaseReply,
  MemberChange,
  MemberOutcome,
  NodeStatus,
  Outcome,
  SwitchoverOutcome,
  TailReply,
  TailTransaction,
  View,
} from '../../../proto/binlogsvr-types.ts';
import { type ViewUpdate, withProgress } from '../../../proto/view-progress.ts';
import type { Tally } from '../tally.ts';
import type { Kernel } from './kernel.ts';
import type { SimProcess } from './process.ts';

/** A running binlogsvr. */
export type Server = Readonly<{ process: SimProcess; services: NodeServices }>;

/** How the calls of a seed behave. Chances are per thousand calls. */
export type RpcProfile = Readonly<{ delayMs: readonly [number, number]; requestLost: number; replyLost: number }>;
export const QUICK_RPC: RpcProfile = { delayMs: [0.05, 0.5], requestLost: 0, replyLost: 0 };

/** Tells whether requests currently reach the server, and whether responses get back. `distanceMs` delays both. */
export type RpcPath = Readonly<{ there: () => boolean; back: () => boolean; distanceMs: number }>;
const LOCAL: RpcPath = { there: () => true, back: () => true, distanceMs: 0 };

/** A call notices within this time that its connection broke. */
const RESET_MS_MAX = 20;
/** As in binlogsvr/api/rpc-server.ts, the server leaves a part of the timeout for the response to travel. */
const SERVER_SHARE = 0.95;

/**
 * One process's client of a binlogsvr. Calls take time, requests may be lost, and a response may be lost after the call
 * has taken effect.
 */
export class SimBinlogsvrClient implements BinlogsvrClient {
  readonly address: string;
  readonly #kernel: Kernel;
  readonly #caller: SimProcess;
  readonly #server: () => Server | null;
  readonly #random: Prng;
  readonly #profile: () => RpcProfile;
  readonly #tally: Tally;
  readonly #path: RpcPath;
  #lastReport: AgentReport | null = null;

  constructor(
    kernel: Kernel,
    caller: SimProcess,
    server: () => Server | null,
    profile: () => RpcProfile,
    tally: Tally,
    path: RpcPath = LOCAL,
  ) {
    this.address = `binlogsvr of ${caller.machine.name}`;
    this.#kernel = kernel;
    this.#caller = caller;
    this.#server = server;
    this.#random = kernel.fork();
    this.#profile = profile;
    this.#tally = tally;
    this.#path = path;
  }

  baseline(gtidSet: string, timeoutMs: number): Promise<Outcome> {
    return this.#call('baseline', timeoutMs, ({ lease }, ms) => lease.baseline(gtidSet, ms));
  }

  campaign(gtidExecuted: string, basedOnEpoch: number, timeoutMs: number): Promise<Outcome> {
    return this.#call('campaign', timeoutMs, ({ lease }, ms) => lease.campaign(gtidExecuted, basedOnEpoch, ms));
  }

  renew(epoch: number, timeoutMs: number): Promise<Outcome> {
    return this.#call('renew', timeoutMs, ({ lease }, ms) => lease.renew(epoch, ms));
  }

  fence(epoch: number, release: boolean, timeoutMs: number): Promise<Outcome> {
    return this.#call(release ? 'release' : 'fence', timeoutMs, ({ lease }, ms) => lease.fence(epoch, release, ms));
  }

  transfer(epoch: number, to: number, timeoutMs: number): Promise<Outcome> {
    return this.#call('transfer', timeoutMs, (services, ms) => services.transfer(epoch, to, ms));
  }

  barrier(timeoutMs: number): Promise<View> {
    return this.#call('barrier', timeoutMs, (services, ms) => services.barrier(ms));
  }

  async logPosition(timeoutMs: number): Promise<string> {
    return (await this.barrier(timeoutMs)).gtidSet;
  }

  lastCommits(request: LastCommitsRequest, timeoutMs: number): Promise<LastCommitsReply> {
    return this.#call('lastCommits', timeoutMs, ({ replicatedLog }, ms) => lastCommits(replicatedLog, request, ms));
  }

  drained(report: Parameters<BinlogsvrClient['drained']>[0], timeoutMs: number): Promise<void> {
    return this.#call('drained', timeoutMs, ({ drainer }) => drainer.reported(report));
  }

  sessionStates(ids: readonly number[], timeoutMs: number): ReturnType<BinlogsvrClient['sessionStates']> {
    return this.#call('sessionStates', timeoutMs, ({ drainer }) => drainer.statesOf(ids));
  }

  report(report: AgentReport, timeoutMs: number): Promise<View> {
    this.#lastReport = report;
    return this.#call('report', timeoutMs, (services) => services.report(report));
  }

  signOfLife(gtidExecuted: string, wantsReport: () => void): void {
    const last = this.#lastReport;
    this.#call('report', 1_000, (services) => last !== null && services.signOfLife(last, gtidExecuted)).then(
      (isEnough) => isEnough || wantsReport(),
      () => {}, // The real client does not learn of a lost sign of life either.
    );
  }

  lease(timeoutMs: number): Promise<LeaseReply> {
    return this.#call('lease', timeoutMs, (services) => services.leaseReply());
  }

  status(timeoutMs: number): Promise<NodeStatus> {
    return this.#call('status', timeoutMs, (services) => services.status());
  }

  changeMember(change: MemberChange, timeoutMs: number): Promise<MemberOutcome> {
    return this.#call('changeMember', timeoutMs, (services, ms) => services.changeMember(change, ms));
  }

  switchover(to: number, timeoutMs: number): Promise<SwitchoverOutcome> {
    return this.#call('switchover', timeoutMs, (services, ms) => services.switchover(to, ms));
  }

  /** Appends for a scripted master. This method is not part of the BinlogsvrClient interface. */
  propose(value: LogValue, timeoutMs: number): Promise<Outcome> {
    return this.#call('append', timeoutMs, async ({ replicatedLog, lease }, ms) => {
      try {
        return lease.appliedOutcome(await replicatedLog.propose(value, 'data', ms));
      } catch (error) {
        return lease.refusal(error);
      }
    });
  }

  compareTail(transactions: Iterable<TailTransaction>, timeoutMs: number): Promise<TailReply> {
    return this.#call('compareTail', timeoutMs, async ({ replicatedLog }) => {
      const comparison = new TailComparison(replicatedLog);
      for (const transaction of transactions) if (!(await comparison.next(transaction))) break;
      return comparison.result;
    });
  }

  prefixHoles(gtidExecuted: string, timeoutMs: number): Promise<string> {
    return this.#call('prefixHoles', timeoutMs, async ({ replicatedLog }) =>
      (await prefixHoles(replicatedLog, GtidSet.parse(gtidExecuted))).toString(),
    );
  }

  subscribe(signal: AbortSignal): AsyncGenerator<View, void, undefined> {
    const newest = new Newest<View>();
    const end = (reason: string): void =>
      newest.end(new PhxError('UNAVAILABLE', `subscribe to ${this.address}: ${reason}`));
    let stop: () => void = () => {};
    let lastAt = 0;
    this.#kernel.post(this.#delay(), () => {
      const server = this.#path.there() ? this.#server() : null;
      if (server === null || !server.process.alive) {
        this.#kernel.post(this.#delay(), () => this.#caller.deliver(() => end('nobody listens')));
        return;
      }
      // This also covers a frozen server that dies before it reads the request. The OS then closes its connections.
      const forget = server.process.onDeath(() => {
        this.#kernel.post(this.#delay(), () => this.#caller.deliver(() => end('the server ended the stream')));
      });
      server.process.deliver(() => {
        if (signal.aborted || !this.#caller.alive) {
          forget();
          return;
        }
        let previous: View;
        const push = (_: View, update: ViewUpdate): boolean => {
          const view = update.progress ? withProgress(previous, update.progress) : update;
          previous = view;
          if (!server.process.alive) return true;
          lastAt = Math.max(lastAt, this.#kernel.now + this.#delay());
          if (!this.#path.back()) return true;
          this.#kernel.post(lastAt - this.#kernel.now, () => {
            this.#caller.deliver(() => newest.push(view));
          });
          return true;
        };
        const { remove } = server.services.feed.add({ push });
        const unwatch = this.#caller.onDeath(() => remove());
        stop = () => {
          forget();
          unwatch();
          remove();
        };
      });
    });
    return newest.read(signal, () => stop());
  }

  /** Makes any other call. This method is not part of the BinlogsvrClient interface. */
  call<T>(what: string, timeoutMs: number, work: (services: NodeServices, ms: number) => Promise<T> | T): Promise<T> {
    return this.#call(what, timeoutMs, work);
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  #call<T>(what: string, timeoutMs: number, work: (services: NodeServices, ms: number) => Promise<T> | T): Promise<T> {
    const { requestLost, replyLost } = this.#profile();
    return new Promise<T>((resolve, reject) => {
      let settled = false;
      let forget: () => void = () => {};
      const settle = (act: () => void): void => {
        if (settled) return;
        settled = true;
        cancelTimer();
        forget();
        act();
      };
      const fail = (code: 'TIMEOUT' | 'UNAVAILABLE', reason: string): void =>
        settle(() => reject(new PhxError(code, `${what} at ${this.address}: ${reason}`)));
      const cancelTimer = this.#caller.clock.after(timeoutMs, () =>
        fail('TIMEOUT', `no answer within ${timeoutMs} ms`),
      );
      const broken = (): void => {
        this.#kernel.post(this.#random.below(RESET_MS_MAX), () =>
          this.#caller.deliver(() => fail('UNAVAILABLE', 'the connection broke')),
        );
      };
      const answer = (act: () => void): void => {
        if (this.#drawn(replyLost)) {
          this.#tally.add('answer of a call lost');
          broken();
          return;
        }
        if (this.#path.back()) this.#kernel.post(this.#delay(), () => this.#caller.deliver(() => settle(act)));
      };
      if (this.#drawn(requestLost)) {
        this.#tally.add('call lost');
        broken();
        return;
      }
      const arrive = (): void => {
        if (!this.#path.there()) return;
        const server = this.#server();
        if (server === null || !server.process.alive) {
          broken();
          return;
        }
        forget = server.process.onDeath(broken);
        server.process.deliver(() => {
          // A simulated kill cannot interrupt JavaScript, so a dead server may still finish the call. deliver() then
          // drops its answer.
          const done = (value: T): void => server.process.deliver(() => answer(() => resolve(value)));
          const failed = (error: unknown): void => server.process.deliver(() => answer(() => reject(error)));
          try {
            const value = work(server.services, timeoutMs * SERVER_SHARE);
            if (value instanceof Promise) value.then(done, failed);
            else done(value);
          } catch (error) {
            failed(error);
          }
        });
      };
      this.#caller.emit('call', what, () => this.#kernel.post(this.#delay(), arrive));
    });
  }

  #drawn(perThousand: number): boolean {
    return perThousand > 0 && this.#random.below(1000) < perThousand;
  }

  #delay(): number {
    const [from, to] = this.#profile().delayMs;
    return this.#path.distanceMs + from + ((to - from) * this.#random.below(1000)) / 1000;
  }
}
