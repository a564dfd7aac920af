// Serves binlogsvr's gRPC API to the agent, the proxies and the command line.

import type {
  MethodDefinition,
  Server,
  ServerDuplexStream,
  ServerReadableStream,
  ServerUnaryCall,
  ServerWritableStream,
  ServiceDefinition,
  ServiceError,
  sendUnaryData,
} from '@grpc/grpc-js';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { ProxySessions } from '../../base/messages/proxy-session.ts';
import type { Security } from '../../base/topology.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type {
  AdminCalls,
  AgentReport,
  CommandNote,
  DiskReport,
  DropTablesRequest,
  HoldReply,
  HoldRequest,
  LastCommitsRequest,
  LeaseReply,
  LogsRequest,
  MysqlSession,
  ProofNewsRequest,
  SiteRecordChange,
  SnapshotHoldRequest,
  TailTransaction,
  WritersRequest,
} from '../../proto/binlogsvr-types.ts';
import type { Answer, Answered, Asked, Question } from '../../proto/request-stream.ts';
import { type Callers, type IncomingCall, objectionTo } from '../../proto/rpc-channel.ts';
import { toServiceError } from '../../proto/rpc-errors.ts';
import { serverDefinition } from '../../proto/server-definition.ts';
import type { ViewUpdate } from '../../proto/view-progress.ts';
import type { ReplicatedLog } from '../core/replicated-log.ts';
import type { StoreName } from '../core/state/store-name.ts';
import type { NodeServices } from '../node-services.ts';
import { writersOf } from '../proof/writer-search.ts';
import { lastCommits } from './last-commits.ts';
import { prefixHoles } from './prefix-holes.ts';
import { TailComparison } from './tail-compare.ts';
import { SUBSCRIBERS_MAX } from './view-feed.ts';

/** The most unanswered requests on one stream. At this limit the server stops reading the stream. */
const REQUESTS_MAX = 64;

type Answers = Readonly<{
  [What in keyof Asked]: (of: Asked[What], timeoutMs: number) => Promise<Answered[What]> | Answered[What];
}> &
  Readonly<{
    /** Takes a sign of life. Returns false to ask for a whole report. */
    alive: (gtidExecuted: string) => boolean;
  }>;

/** Answers each request as soon as it can, so that a renewal that waits for a majority does not hold up a report. */
export function converse(call: ServerDuplexStream<Question, Answer>, answers: Answers): void {
  let open = true;
  let waiting = 0;
  const answer = async (request: Question): Promise<Partial<Answered>> => {
    const { report, renew, lease, position, drained, sessionStates, timeoutMs } = request;
    if (request.alive) return {};
    if (report) return { report: await answers.report(report, timeoutMs) };
    if (renew) return { renew: await answers.renew(renew, timeoutMs) };
    if (lease) return { lease: await answers.lease(lease, timeoutMs) };
    if (position) return { position: await answers.position(position, timeoutMs) };
    if (drained) return { drained: await answers.drained(drained, timeoutMs) };
    if (sessionStates) return { sessionStates: await answers.sessionStates(sessionStates, timeoutMs) };
    throw new PhxError('UNAVAILABLE', 'this version does not know this kind of request');
  };
  const tell = (more: Answer): void => {
    waiting -= 1;
    if (open) call.write(more);
    if (waiting < REQUESTS_MAX) call.resume();
  };
  call.on('data', (request: Question) => {
    const { number, alive } = request;
    if (alive && answers.alive(alive.gtidExecuted)) return;
    waiting += 1;
    if (waiting >= REQUESTS_MAX) call.pause();
    answer(request).then(
      (answered) => tell({ number, code: '', reason: '', ...answered }),
      (error: unknown) =>
        tell({ number, code: error instanceof PhxError ? error.code : 'UNAVAILABLE', reason: reasonOf(error) }),
    );
  });
  const close = (): void => {
    open = false;
  };
  call.on('cancelled', close);
  call.on('error', close);
  call.on('end', () => {
    close();
    call.end();
  });
}

/**
 * The longest time that a call may take, whatever its client's deadline. A switchover is exempt, because the successor
 * may need minutes to catch up or restart.
 */
const CALL_MS_MAX = 30_000;
/** The share of the caller's timeout that the server may use. The rest is for sending the response. */
const DEADLINE_SHARE = 0.95;
/** The most batches that may wait in a binlog tail comparison. At this limit the server stops reading the stream. */
const COMPARE_BATCHES_MAX = 8;

type ViewStream = ServerWritableStream<Readonly<{ proxiesOf: number; takesProgress: boolean }>, ViewUpdate>;
type Unary<Request> = ServerUnaryCall<Request, unknown>;
type AdminHandlers = {
  [Name in keyof AdminCalls]: (call: Unary<AdminCalls[Name][0]>, done: sendUnaryData<unknown>) => void;
};

export type DiskTools = Readonly<{
  last: () => DiskReport;
  measure: () => Promise<DiskReport>;
  free: () => Promise<void>;
  dropTables: (request: DropTablesRequest) => Promise<void>;
}>;

/** The operator tools that the enclosing process provides. */
export type NodeTools = Readonly<{
  events: (since: number, max: number) => Promise<readonly string[]>;
  logs: (request: LogsRequest) => Promise<string>;
  logLevel: (level: string, process: string) => void;
  /** It returns null while the node is starting. */
  disk?: () => DiskTools | null;
  /** A witness has no mysqld, and so lacks this. */
  processList?: () => Promise<readonly MysqlSession[]>;
  proxySessions?: (timeoutMs: number) => Promise<ProxySessions>;
  /** Records the lost voters for the next process, and ends this process once the response has been sent. */
  forceQuorum: (lost: readonly StoreName[]) => void;
  /** Marks the store to be set aside, and restarts the node. */
  dropStore?: () => void;
  /** Ends this process once the response has been sent. */
  restart?: () => void;
  hold: (request: HoldRequest) => Promise<HoldReply>;
  endHold: (id: number) => boolean;
  holdForSnapshot?: (request: SnapshotHoldRequest) => Promise<number>;
  noteVerify: (text: string, facts: Readonly<Record<string, unknown>>) => void;
  /** `address` is where the call came from. The note itself is the caller's own word. */
  noteCommand?: (note: CommandNote, address: string) => void;
}>;

/**
 * Registers the services of proto/binlogsvr.proto. Every call must present the cluster secret and, with TLS, a
 * certificate. The agent's calls need this node's own certificate, and calls that change the cluster need an
 * administrator's.
 */
export function registerRpc(
  server: Server,
  services: NodeServices,
  security: Security,
  self: number,
  tools: NodeTools | null,
): void {
  const { replicatedLog, lease } = services;
  const unary =
    <Request, Reply>(callers: Callers, answer: (request: Request, timeoutMs: number) => Promise<Reply> | Reply) =>
    (call: Unary<Request>, done: sendUnaryData<unknown>): void => {
      const objection = objectionTo(call, security, callers, self);
      if (objection !== null) {
        done(toServiceError(objection));
        return;
      }
      Promise.try(() => answer(call.request, timeLeft(call.getDeadline()))).then(
        (reply) => done(null, reply),
        (error: unknown) => done(toServiceError(error)),
      );
    };
  const streaming =
    <Call extends IncomingCall & { emit(event: 'error', error: Partial<ServiceError>): boolean }>(
      callers: Callers,
      serve: (call: Call) => void,
    ) =>
    (call: Call): void => {
      const objection = objectionTo(call, security, callers, self);
      if (objection === null) serve(call);
      else call.emit('error', toServiceError(objection));
    };
  const service = serverDefinition('Binlogsvr');
  const subscribe = service['Subscribe'] as MethodDefinition<unknown, ViewUpdate>;
  const views = { ...subscribe, responseSerialize: cacheLast(subscribe.responseSerialize) };
  server.addService({ ...service, Subscribe: views } as ServiceDefinition, {
    baseline: unary('own node', ({ gtidSet, source }: { gtidSet: string; source: string }, ms) =>
      lease.baseline(gtidSet, ms, source),
    ),
    keepSource: unary('own node', ({ from, to, epoch }: { from: string; to: string; epoch: number }, ms) =>
      lease.changeSource({ kind: 'changeSource', from, to, epoch }, ms),
    ),
    keepSiteRecord: unary('own node', ({ name, from, to }: SiteRecordChange, ms) =>
      lease.changeSites({ kind: 'setSiteRecord', name, from, to }, ms),
    ),
    stand: unary('own node', ({ gtidExecuted, basedOnEpoch }: { gtidExecuted: string; basedOnEpoch: number }, ms) =>
      lease.campaign(gtidExecuted, basedOnEpoch, ms),
    ),
    renew: unary('own node', ({ epoch }: { epoch: number }, ms) => lease.renew(epoch, ms)),
    fence: unary('own node', ({ epoch, release }: { epoch: number; release: boolean }, ms) =>
      lease.fence(epoch, release, ms),
    ),
    transfer: unary('own node', ({ epoch, to }: { epoch: number; to: number }, ms) => services.transfer(epoch, to, ms)),
    keepCheck: unary('own node', async ({ epoch, json }: { epoch: number; json: string }, ms) => {
      await services.check.write(epoch, json, ms);
      return {};
    }),
    awaitProofNews: unary('own node', (request: ProofNewsRequest, ms) => services.proofDesk.news(request, ms)),
    definitions: unary('own node', ({ after }: { after: number }) => services.definitions.after(after)),
    writers: unary('own node', (request: WritersRequest) => writersOf(replicatedLog, request)),
    barrier: unary('members', ({ timeoutMs }: { timeoutMs: number }, ms) =>
      services.barrier(timeoutMs > 0 ? Math.min(timeoutMs, ms) : ms),
    ),
    lastCommits: unary('members', (request: LastCommitsRequest, ms) => lastCommits(replicatedLog, request, ms)),
    report: unary('own node', (report: AgentReport) => services.report(report)),
    forgottenXa: unary('own node', async ({ gtidExecuted }: { gtidExecuted: string }) => {
      const executed = GtidSet.parse(gtidExecuted);
      return { gtidSet: (await prefixHoles(replicatedLog, executed)).toString() };
    }),
    lease: unary('members', (): LeaseReply => services.leaseReply()),
    ask: streaming('members', (call: ServerDuplexStream<Question, Answer>) => {
      const notOwnNode = objectionTo(call, security, 'own node', self);
      const own = (): void => {
        if (notOwnNode !== null) throw notOwnNode;
      };
      let lastReport: AgentReport | null = null;
      converse(call, {
        report: (report) => {
          own();
          lastReport = report;
          return services.report(report);
        },
        alive: (gtidExecuted) => lastReport !== null && services.signOfLife(lastReport, gtidExecuted),
        renew: ({ epoch }, ms) => {
          own();
          return lease.renew(epoch, Math.min(CALL_MS_MAX, ms * DEADLINE_SHARE));
        },
        lease: ({ proxiesOf }) => services.leaseReply(proxiesOf),
        drained: (report) => {
          services.drainer.reported(report);
          return {};
        },
        sessionStates: async ({ ids }) => ({ states: await services.drainer.statesOf(ids) }),
        position: async (_, ms) => {
          await replicatedLog.barrier(Math.min(CALL_MS_MAX, ms * DEADLINE_SHARE));
          return { gtidSet: replicatedLog.state.gtidSet.toString() };
        },
      });
    }),
    compareTail: (
      call: ServerReadableStream<{ transactions: TailTransaction[] }, unknown>,
      done: sendUnaryData<unknown>,
    ): void => {
      const objection = objectionTo(call, security, 'own node', self);
      if (objection === null) serveComparison(call, done, replicatedLog);
      else done(toServiceError(objection));
    },
    subscribe: streaming('members', (call: ViewStream) => serveViews(call, services)),
  });
  const admin: AdminHandlers = {
    status: unary('members', () => ({ ...services.status(), space: tools?.disk?.()?.last() ?? null })),
    disks: unary('administrators', async ({ free }) => {
      if (free) await diskToolsOf(tools).free();
      return diskToolsOf(tools).measure();
    }),
    dropTables: unary('administrators', async (request) => {
      await diskToolsOf(tools).dropTables(request);
      return {};
    }),
    events: unary('members', async ({ since, max }) => ({
      lines: await toolsOf(tools).events(since, max),
    })),
    forceQuorum: unary('administrators', ({ lost, configVersion }) => {
      const refusal = services.forceRefusal(lost, configVersion);
      if (refusal === '') toolsOf(tools).forceQuorum(lost);
      return { refusal };
    }),
    setAside: unary('administrators', async (request) => {
      await services.setAside(request, () => tools?.dropStore?.());
      return {};
    }),
    notACopy: unary('administrators', async (request) => ({
      refusal: await services.notACopy(request, () => tools?.restart?.()),
    })),
    logs: unary('administrators', async (request) => ({ pageJson: await toolsOf(tools).logs(request) })),
    logLevel: unary('administrators', ({ level, process }) => {
      toolsOf(tools).logLevel(level, process);
      return {};
    }),
    processList: unary('administrators', async () => ({ sessions: (await toolsOf(tools).processList?.()) ?? [] })),
    proxySessions: unary('members', (_, ms) => {
      const { proxySessions } = toolsOf(tools);
      if (proxySessions === undefined) throw new PhxError('UNAVAILABLE', 'this binlogsvr runs without a proxy');
      return proxySessions(ms);
    }),
    repair: unary('administrators', ({ from, spreadMark }) => {
      if (spreadMark === 0) return { id: services.check.orderRepair(from, false) };
      services.check.endUnloggedMark(spreadMark);
      return { id: 0 };
    }),
    hold: unary('members', (request) => toolsOf(tools).hold(request)),
    endHold: unary('members', ({ id }) => ({ held: toolsOf(tools).endHold(id) })),
    holdForSnapshot: unary('nodes', async (request) => {
      const { holdForSnapshot } = toolsOf(tools);
      if (holdForSnapshot === undefined) throw new PhxError('UNAVAILABLE', 'this node has no dump port');
      return { instance: await holdForSnapshot(request) };
    }),
    noteVerify: unary('administrators', ({ text, factsJson }) => {
      toolsOf(tools).noteVerify(text, JSON.parse(factsJson) as Record<string, unknown>);
      return {};
    }),
    skipTransactions: unary('administrators', ({ gtids, epoch }, ms) => services.lease.skip(gtids, epoch, ms)),
    changeSource: unary('administrators', ({ from, to, epoch }, ms) =>
      lease.changeSource({ kind: 'changeSource', from, to, epoch }, ms),
    ),
    demote: unary('administrators', ({ operation, demotions, to, epoch, lastDefinition }, ms) =>
      lease.changeSites({ kind: 'demote', operation, demotions, to, epoch, lastDefinition }, ms),
    ),
    setSiteRecord: unary('administrators', ({ name, from, to }, ms) =>
      lease.changeSites({ kind: 'setSiteRecord', name, from, to }, ms),
    ),
    changeSettings: unary('administrators', (change, ms) => replicatedLog.membership.changeSettings(change, ms)),
    setPause: unary('administrators', (request, ms) => replicatedLog.membership.setPause(request, ms)),
    // Restarting a replica needs no administrator's certificate, so neither does its turn.
    setOperation: unary('members', (request, ms) => services.operations.request(request, ms)),
    noteCommand: (call, done) =>
      unary('administrators', (note: CommandNote) => {
        toolsOf(tools).noteCommand?.(note, call.getPeer().replace(/:\d+$/, ''));
        return {};
      })(call, done),
    holdLog: unary('members', (request, ms) => replicatedLog.retention.holds.change(request, ms)),
    disconnectConsumer: unary('administrators', ({ user }) => ({
      dumps: replicatedLog.retention.consumers.disconnect(user),
    })),
    finalizeUpgrade: unary('administrators', (_, ms) => services.finalizeUpgrade(ms)),
    busySessions: unary('administrators', () => services.drainer.busySessions()),
    switchover: (call, done) =>
      unary('administrators', ({ to, timeoutMs, ...terms }: typeof call.request) =>
        services.switchover(to, timeoutMs, { ...terms, isCancelled: () => call.cancelled }),
      )(call, done),
    changeMember: unary('administrators', (change, ms) => services.changeMember(change, ms)),
  };
  server.addService(serverDefinition('Admin'), admin);
}

function toolsOf(tools: NodeTools | null): NodeTools {
  if (tools === null) throw new PhxError('UNAVAILABLE', 'this binlogsvr runs without the operator tools');
  return tools;
}

/** Caches the last result of `encode`, so that a view that goes to all subscribers is encoded only once. */
function cacheLast<T, R>(encode: (value: T) => R): (value: T) => R {
  let last: Readonly<{ value: T; encoded: R }> | null = null;
  return (value) => {
    if (last?.value !== value) last = { value, encoded: encode(value) };
    return last.encoded;
  };
}

function serveViews(call: ViewStream, { feed, drainer }: NodeServices): void {
  if (feed.size >= SUBSCRIBERS_MAX) {
    call.emit('error', toServiceError(new PhxError('BUSY', `subscribe: ${SUBSCRIBERS_MAX} streams are open already`)));
    return;
  }
  const { proxiesOf, takesProgress } = call.request;
  const { ready, remove } = feed.add({
    push: (view, update) => call.write(takesProgress ? update : view),
    drains: proxiesOf !== 0,
  });
  call.on('drain', ready);
  const removals = proxiesOf === 0 ? [remove] : [remove, drainer.addProxies(proxiesOf)];
  for (const each of removals) call.on('cancelled', each).on('error', each).on('close', each);
}

function serveComparison(
  call: ServerReadableStream<{ transactions: TailTransaction[] }, unknown>,
  done: sendUnaryData<unknown>,
  replicatedLog: ReplicatedLog,
): void {
  const comparison = new TailComparison(replicatedLog);
  let waiting = 0;
  let finished = false;
  let work: Promise<void> = Promise.resolve();
  const finish = (error: unknown): void => {
    if (finished) return;
    finished = true;
    if (error === null) done(null, comparison.result);
    else done(toServiceError(error));
  };
  call.on('data', ({ transactions }: { transactions: TailTransaction[] }) => {
    waiting += 1;
    if (waiting >= COMPARE_BATCHES_MAX) call.pause();
    work = work.then(async () => {
      for (const transaction of transactions) {
        if (finished) return;
        if (!(await comparison.next(transaction))) finish(null);
      }
      waiting -= 1;
      if (waiting < COMPARE_BATCHES_MAX) call.resume();
    });
    work.catch(finish);
  });
  call.on('end', () => {
    work.then(() => finish(null), finish);
  });
  call.on('cancelled', () => {
    finished = true;
  });
}

/** Returns the milliseconds that the server may use before a gRPC deadline (wall clock), at most CALL_MS_MAX. */
function timeLeft(deadline: Date | number): number {
  const at = typeof deadline === 'number' ? deadline : deadline.getTime();
  const left = Number.isFinite(at) ? at - Date.now() : CALL_MS_MAX;
  return Math.min(CALL_MS_MAX, Math.max(0, left * DEADLINE_SHARE));
}

function diskToolsOf(tools: NodeTools | null): DiskTools {
  const disk = tools?.disk?.();
  if (!disk) throw new PhxError('BUSY', 'this node is still starting');
  return disk;
}
