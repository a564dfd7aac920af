// The gRPC client of binlogsvr's API.

import type { CallOptions, Client, ClientReadableStream, ClientUnaryCall, Metadata, ServiceError } from '@grpc/grpc-js';
import { PhxError } from '../base/errors.ts';
import type { TransactionState } from '../base/messages/drain.ts';
import { Newest } from '../base/newest.ts';
import { FINISH_MS_MAX, NOTICE_MS_MAX } from '../base/timing.ts';
import type { Security } from '../base/topology.ts';
import type {
  AdminClient,
  AgentReport,
  BinlogsvrClient,
  DefinitionsReply,
  Drained,
  LastCommitsReply,
  LastCommitsRequest,
  LeaseReply,
  NodeStatus,
  NodeToolClient,
  Outcome,
  ProofNews,
  ProofNewsRequest,
  SiteRecordChange,
  SwitchoverOutcome,
  TailReply,
  TailTransaction,
  View,
  WritersReply,
  WritersRequest,
} from './binlogsvr-types.ts';
import { serviceClass } from './loader.ts';
import { type Answered, type AskCall, type Asked, RequestStream } from './request-stream.ts';
import { authMetadata, channelCredentials, clientOptions, type Pings } from './rpc-channel.ts';
import { fromServiceError, withOwnCertificate } from './rpc-errors.ts';
import { ownCertificateFault } from './tls-files.ts';
import { type ViewUpdate, withProgress } from './view-progress.ts';

const COMPARE_BATCH = 1000;
/** A switchover that has started succeeds or fails within this time. */
const SWITCHOVER_END_MS = NOTICE_MS_MAX + FINISH_MS_MAX;

type Reply<T> = (error: ServiceError | null, reply?: T) => void;
type Unary = (request: object, metadata: Metadata, options: CallOptions, reply: Reply<unknown>) => ClientUnaryCall;
type Raw = Client & Record<string, unknown>;

/** The part of a client-streaming call that is used here. */
type WriteCall = {
  write(message: object): boolean;
  end(): void;
  cancel(): void;
  once(event: 'drain', listener: () => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
};

/** The time since the server last completed a step of setting up a TLS connection. */
type ConnectionProgress = Readonly<{ msSinceProgress: number }>;

/**
 * Creates a client for one node's binlogsvr, which connects only on the first call. A call fails at once with
 * UNAVAILABLE if the server is down, and with TIMEOUT if it does not answer. If `node` is given, only that node's
 * certificate is accepted. A definite refusal is returned as an Outcome, and an unknown outcome is thrown.
 */
export function createBinlogsvrClient(
  address: string,
  security: Security,
  node: number | null = null,
  pings: Pings = 'always',
): BinlogsvrClient & AdminClient & NodeToolClient & ConnectionProgress {
  return new GrpcBinlogsvrClient(address, security, node, pings).withAdminCalls();
}

class GrpcBinlogsvrClient implements BinlogsvrClient, NodeToolClient {
  readonly address: string;
  readonly #binlogsvr: Raw;
  readonly #admin: Raw;
  readonly #metadata: Metadata;
  readonly #requests: RequestStream;
  readonly #security: Security;
  #progressAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(address: string, security: Security, node: number | null, pings: Pings) {
    this.address = address;
    this.#security = security;
    const [Binlogsvr, Admin] = [serviceClass('Binlogsvr'), serviceClass('Admin')];
    const credentials = channelCredentials(security, node, () => {
      this.#progressAt = performance.now();
    });
    const options = clientOptions(address, pings);
    const binlogsvr = new Binlogsvr(address, credentials, options);
    this.#binlogsvr = binlogsvr as unknown as Raw;
    const shared = { ...options, channelOverride: binlogsvr.getChannel() };
    this.#admin = new Admin(address, credentials, shared) as unknown as Raw;
    this.#metadata = authMetadata(security);
    const ask = binlogsvr['ask'] as (metadata: Metadata) => AskCall;
    this.#requests = new RequestStream(address, () => ask.call(binlogsvr, this.#metadata));
  }

  /** Adds a method for each call of the service Admin that has none of its own here. */
  withAdminCalls(): this & AdminClient {
    const names = Object.values(serviceClass('Admin').service).map(({ originalName = '' }) => originalName);
    const calls = names
      .filter((name) => !(name in this))
      .map((name) => [name, (request: object, ms: number) => this.#call(this.#admin, name, request, ms)]);
    return Object.assign(this, Object.fromEntries(calls) as AdminClient);
  }

  baseline(gtidSet: string, timeoutMs: number, source = ''): Promise<Outcome> {
    return this.#call(this.#binlogsvr, 'baseline', { gtidSet, source }, timeoutMs);
  }

  keepSource(from: string, to: string, timeoutMs: number, epoch = 0): Promise<Outcome> {
    return this.#call(this.#binlogsvr, 'keepSource', { from, to, epoch }, timeoutMs);
  }

  keepSiteRecord(change: SiteRecordChange, timeoutMs: number): Promise<Outcome> {
    return this.#call(this.#binlogsvr, 'keepSiteRecord', change, timeoutMs);
  }

  campaign(gtidExecuted: string, basedOnEpoch: number, timeoutMs: number): Promise<Outcome> {
    // The method keeps its released name on the wire.
    return this.#call(this.#binlogsvr, 'stand', { gtidExecuted, basedOnEpoch }, timeoutMs);
  }

  renew(epoch: number, timeoutMs: number): Promise<Outcome> {
    return this.#ask('renew', { epoch }, timeoutMs);
  }

  fence(epoch: number, release: boolean, timeoutMs: number): Promise<Outcome> {
    return this.#call(this.#binlogsvr, 'fence', { epoch, release }, timeoutMs);
  }

  transfer(epoch: number, to: number, timeoutMs: number): Promise<Outcome> {
    return this.#call(this.#binlogsvr, 'transfer', { epoch, to }, timeoutMs);
  }

  barrier(timeoutMs: number): Promise<View> {
    return this.#call(this.#binlogsvr, 'barrier', { timeoutMs }, timeoutMs);
  }

  async logPosition(timeoutMs: number): Promise<string> {
    return (await this.#ask('position', {}, timeoutMs)).gtidSet;
  }

  lastCommits(request: LastCommitsRequest, timeoutMs: number): Promise<LastCommitsReply> {
    return this.#call(this.#binlogsvr, 'lastCommits', request, timeoutMs);
  }

  report(report: AgentReport, timeoutMs: number): Promise<View> {
    return this.#ask('report', report, timeoutMs);
  }

  signOfLife(gtidExecuted: string, wantsReport: () => void): void {
    this.#requests.signOfLife(gtidExecuted, wantsReport);
  }

  lease(timeoutMs: number, proxiesOf = 0): Promise<LeaseReply> {
    return this.#ask('lease', { proxiesOf }, timeoutMs);
  }

  status(timeoutMs: number): Promise<NodeStatus> {
    return this.#call(this.#admin, 'status', {}, timeoutMs);
  }

  async keepCheck(epoch: number, json: string, timeoutMs: number): Promise<void> {
    await this.#call(this.#binlogsvr, 'keepCheck', { epoch, json }, timeoutMs);
  }

  awaitProofNews(request: ProofNewsRequest, timeoutMs: number, signal?: AbortSignal): Promise<ProofNews> {
    return this.#call(this.#binlogsvr, 'awaitProofNews', request, timeoutMs, signal);
  }

  definitions(after: number, timeoutMs: number): Promise<DefinitionsReply> {
    return this.#call(this.#binlogsvr, 'definitions', { after }, timeoutMs);
  }

  writers(request: WritersRequest, timeoutMs: number): Promise<WritersReply> {
    return this.#call(this.#binlogsvr, 'writers', request, timeoutMs);
  }

  async drained(report: Drained, timeoutMs: number): Promise<void> {
    await this.#ask('drained', report, timeoutMs);
  }

  async sessionStates(ids: readonly number[], timeoutMs: number): Promise<readonly TransactionState[]> {
    return (await this.#ask('sessionStates', { ids }, timeoutMs)).states;
  }

  switchover(
    to: number,
    timeoutMs: number,
    drainMs?: number,
    force?: boolean,
    signal?: AbortSignal,
    proofMs = 0,
  ): Promise<SwitchoverOutcome> {
    return this.#call(
      this.#admin,
      'switchover',
      { to, timeoutMs, drainMs, force, proofMs },
      timeoutMs + proofMs + (drainMs ?? 0) + SWITCHOVER_END_MS,
      signal,
    );
  }

  async compareTail(transactions: Iterable<TailTransaction>, timeoutMs: number): Promise<TailReply> {
    this.#assertOpen();
    return new Promise((resolve, reject) => {
      let done = false;
      const open = this.#binlogsvr.compareTail as (m: Metadata, o: CallOptions, r: Reply<object>) => WriteCall;
      const call = open.call(this.#binlogsvr, this.#metadata, deadline(timeoutMs), (error, reply) => {
        done = true;
        if (error !== null) reject(fromServiceError(error, `compare tail with ${this.address}`));
        else resolve(reply as TailReply);
      });
      call.on('error', () => {}); // The callback reports the error.
      const iterator = transactions[Symbol.iterator]();
      const pump = (): void => {
        for (;;) {
          if (done) return;
          const batch: TailTransaction[] = [];
          while (batch.length < COMPARE_BATCH) {
            const next = iterator.next();
            if (next.done === true) break;
            batch.push(next.value);
          }
          if (batch.length === 0) {
            call.end();
            return;
          }
          if (!call.write({ transactions: batch })) {
            call.once('drain', pump);
            return;
          }
        }
      };
      try {
        pump();
      } catch (error) {
        call.cancel();
        reject(error);
      }
    });
  }

  async prefixHoles(gtidExecuted: string, timeoutMs: number): Promise<string> {
    const reply = await this.#call<{ gtidSet: string }>(this.#binlogsvr, 'forgottenXa', { gtidExecuted }, timeoutMs);
    return reply.gtidSet;
  }

  async *subscribe(signal: AbortSignal, proxiesOf = 0): AsyncGenerator<View, void, undefined> {
    this.#assertOpen();
    if (signal.aborted) return;
    const open = this.#binlogsvr.subscribe as (request: object, m: Metadata) => ClientReadableStream<ViewUpdate>;
    const call = open.call(this.#binlogsvr, { proxiesOf, takesProgress: true }, this.#metadata);
    const newest = new Newest<View>();
    let view: View | null = null;
    call.on('data', (update: ViewUpdate) => {
      view = update.progress ? view && withProgress(view, update.progress) : update;
      if (view !== null) newest.push(view);
    });
    call.on('error', (error: Error) => newest.end(fromServiceError(error, `subscribe to ${this.address}`)));
    call.on('end', () => {
      newest.end(new PhxError('UNAVAILABLE', `subscribe to ${this.address}: the server ended the stream`));
    });
    yield* newest.read(signal, () => call.cancel());
  }

  get msSinceProgress(): number {
    return performance.now() - this.#progressAt;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    this.#requests.close();
    this.#binlogsvr.close();
  }

  async #ask<What extends keyof Asked>(what: What, of: Asked[What], timeoutMs: number): Promise<Answered[What]> {
    this.#assertOpen();
    return await this.#requests.ask(what, of, timeoutMs);
  }

  #call<T>(client: Raw, method: string, request: object, timeoutMs: number, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#assertOpen();
      signal?.throwIfAborted();
      const cancel = (): void => call.cancel();
      const call = (client[method] as Unary).call(
        client,
        request,
        this.#metadata,
        deadline(timeoutMs),
        (error, reply) => {
          signal?.removeEventListener('abort', cancel);
          if (error !== null) reject(this.#explained(fromServiceError(error, `${method} at ${this.address}`)));
          else resolve(reply as T);
        },
      );
      signal?.addEventListener('abort', cancel);
    });
  }

  /** A server that rejects the caller's certificate closes the connection without giving a reason. */
  #explained(error: PhxError): PhxError {
    const fault = error.code === 'UNAVAILABLE' ? ownCertificateFault(this.#security.tls, Date.now()) : null;
    return fault === null ? error : withOwnCertificate(error, fault);
  }

  #assertOpen(): void {
    if (this.#closed) throw new PhxError('UNAVAILABLE', `call ${this.address}: the client is closed`);
  }
}

function deadline(timeoutMs: number): CallOptions {
  return { deadline: Date.now() + timeoutMs };
}
