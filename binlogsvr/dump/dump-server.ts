// Listens on the dump port and starts a session for each binlog client.

import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as loopTurn } from 'node:timers/promises';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { FailedLogins } from '../../base/failed-logins.ts';
import { CutOffClients } from './cut-off-clients.ts';
import { type DumpServerOptions, DumpSession } from './dump-session.ts';
import { DumpSlots } from './dump-slots.ts';
import { DumpedLog } from './dumped-log.ts';

export interface DumpServer extends AsyncDisposable {
  readonly port: number;
  close(): Promise<void>;
}

/**
 * Starts a MySQL endpoint that acts as the source for the local mysqld and any other binlog client (invariant I7).
 * @throws PhxError PORT_IN_USE
 */
export async function startDumpServer(options: DumpServerOptions): Promise<DumpServer> {
  const slots = new DumpSlots<DumpSession>();
  const cutOff = new CutOffClients(options.clock, options.isCurrent ?? (() => true));
  const failedLogins = new FailedLogins(options.clock);
  const shared = { slots, cutOff, log: new DumpedLog(options), takeTurn: takingTurns(), failedLogins };
  let connectionId = 0;
  const server: Server = createServer({ noDelay: true }, (socket: Socket) => {
    connectionId += 1;
    const session = new DumpSession(socket, options.relay?.newSessionId() ?? connectionId, options, shared);
    slots.come(session);
    session
      .run()
      .catch((error: unknown) =>
        options.log.info('dump client left', { client: session.name, reason: reasonOf(error) }),
      )
      .finally(() => slots.leave(session));
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      reject(
        error.code === 'EADDRINUSE'
          ? new PhxError('PORT_IN_USE', `listen on dump port ${options.host}:${options.port}: in use`)
          : error,
      );
    });
    server.listen(options.port, options.host, resolve);
  });
  const address = server.address();
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closing ??= new Promise((resolve) => {
      server.close(() => resolve());
      slots.closeAll();
    });
    return closing;
  };
  return {
    port: typeof address === 'object' && address !== null ? address.port : options.port,
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Returns a function whose callers go on one after the other, one in each turn of the event loop. Clients call it
 * between small pieces of work, so a commit waits for one such piece at most, however many clients there are.
 */
function takingTurns(): () => Promise<void> {
  let last = Promise.resolve();
  return () => {
    last = last.then(() => loopTurn());
    return last;
  };
}
