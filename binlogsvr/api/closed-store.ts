// Keeps a node answering RPC calls with the reason while its store cannot be opened.

import { Server, type sendUnaryData } from '@grpc/grpc-js';
import { delay } from '../../base/async.ts';
import { type ErrorCode, PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type NodeAddress, rpcAddress, type Security } from '../../base/topology.ts';
import { serviceClass } from '../../proto/loader.ts';
import { type IncomingCall, objectionTo, SERVER_OPTIONS, serverCredentials } from '../../proto/rpc-channel.ts';
import { toServiceError } from '../../proto/rpc-errors.ts';

/** The interval between attempts to open a store whose disk is full or failing. */
export const STORE_RETRY_MS = 5_000;

/** The errors that are worth retrying. A disk may get free space or recover, but other store errors are permanent. */
const RETRYABLE: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['STORE_IO', 'DISK_TOO_SMALL']);

export type ClosedStoreOptions = Readonly<{
  self: NodeAddress;
  listen?: string;
  security: Security;
  clock: Clock;
  log: Logger;
}>;

/**
 * Calls `open` until it succeeds. An acceptor that cannot store its votes must not vote, but a node that is completely
 * silent looks dead. So while its disk is full or failing (STORE_IO, DISK_TOO_SMALL), the process keeps running, takes
 * no part in the cluster, and refuses every call with the reason, which `phxsql status` shows. It retries every 5 s.
 * Any other error is thrown. While an older store is migrated, the reason is the progress of the migration.
 */
export async function openWhenPossible<T>(
  open: (onMigration: (progress: string) => Promise<void>) => Promise<T>,
  options: ClosedStoreOptions,
): Promise<T> {
  const { self, clock, log } = options;
  let closed = null as ClosedServer | null;
  let logged = '';
  const answerWith = async (code: ErrorCode, reason: string): Promise<void> => {
    closed ??= await ClosedServer.listen(options);
    closed.code = code;
    closed.reason = reason;
  };
  try {
    for (;;) {
      try {
        return await open((progress) => answerWith('STORE_IO', progress));
      } catch (error) {
        if (!(error instanceof PhxError) || !RETRYABLE.has(error.code)) throw error;
        if (logged !== error.message)
          log.event('store', 'the store is closed', { node: self.id, reason: error.message });
        logged = error.message;
        await answerWith(error.code, error.message);
        await delay(clock, STORE_RETRY_MS);
      }
    }
  } finally {
    closed?.close();
  }
}

/** What all kinds of calls have in common. Calls with a stream of responses come without a `done` callback. */
type Call = IncomingCall & Readonly<{ emit(event: 'error', error: object): boolean }>;

/** Listens at the node's address and refuses every call with the same reason. */
class ClosedServer {
  reason = '';
  code: ErrorCode = 'STORE_IO';
  readonly #server = new Server(SERVER_OPTIONS);
  #isClosed = false;

  /** @throws PhxError PORT_IN_USE */
  static async listen({ self, listen, security }: ClosedStoreOptions): Promise<ClosedServer> {
    const closed = new ClosedServer();
    for (const service of ['Binlogsvr', 'Admin'] as const) closed.#refuse(service, security);
    const address = rpcAddress({ host: listen ?? self.host, rpc: self.rpc });
    await new Promise<void>((resolve, reject) => {
      closed.#server.bindAsync(address, serverCredentials(security), (error) => {
        if (error === null) resolve();
        else reject(new PhxError('PORT_IN_USE', `listen on ${address}: ${reasonOf(error)}`, { cause: error }));
      });
    });
    return closed;
  }

  #refuse(service: 'Binlogsvr' | 'Admin', security: Security): void {
    const definition = serviceClass(service).service;
    const refuse = (call: Call, done?: sendUnaryData<unknown>): void => {
      const why = new PhxError(this.code, `its store is closed: ${this.reason}`);
      const refusal = toServiceError(objectionTo(call, security, 'members') ?? why);
      if (done === undefined) call.emit('error', refusal);
      else done(refusal);
      // close() misses a client that is in its TLS handshake, which would then never reach the real server.
      if (this.#isClosed) this.#server.tryShutdown(() => {});
    };
    this.#server.addService(definition, Object.fromEntries(Object.keys(definition).map((name) => [name, refuse])));
  }

  close(): void {
    this.#isClosed = true;
    this.#server.forceShutdown();
  }
}
