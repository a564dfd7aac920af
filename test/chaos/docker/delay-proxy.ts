/**
 * A separate process that simulates slow links. It accepts TCP connections and forwards their bytes in order after a
 * delay. It takes these commands over its IPC channel, and exits with its parent:
 *
 *   { open: key, host, port, from, to }   listens for connections from node `from` to `to`; responds { key, port }
 *   { delay: ms }                         sets the delay for each direction
 *   { cuts: [[from, to], …] }             holds bytes in the listed directions; responds { key: "cuts" }
 *   { close: true }                       closes all connections and listeners
 */
import { connect, createServer, type Server, type Socket } from 'node:net';

export type DelayCommand =
  | Readonly<{
      open: string;
      listenHost: string;
      listenPort?: number;
      host: string;
      port: number;
      from: number;
      to: number;
    }>
  | Readonly<{ delay: number }>
  | Readonly<{ cuts: readonly (readonly [number, number])[] }>
  | Readonly<{ close: true }>;
export type DelayAnswer = Readonly<{ key: string; port: number }>;

/** The sender is paused while this many bytes are queued in one direction. */
const QUEUED_BYTES_MAX = 8 * 1024 * 1024;
const CUT_LOOK_MS = 50;

let delayMs = 0;
let cuts = new Set<string>();
const servers: Server[] = [];
const sockets = new Set<Socket>();

function handOn(source: Socket, target: Socket, direction: string): void {
  const queue: { due: number; chunk: Buffer | null }[] = [];
  let queued = 0;
  let timer: NodeJS.Timeout | undefined;
  const send = (): void => {
    timer = undefined;
    while (queue.length > 0) {
      const wait = cuts.has(direction) ? CUT_LOOK_MS : (queue[0]?.due ?? 0) - performance.now();
      if (wait > 0) {
        timer = setTimeout(send, wait);
        return;
      }
      const { chunk } = queue.shift()!;
      if (chunk === null) target.end();
      else {
        queued -= chunk.length;
        target.write(chunk);
      }
      if (queued < QUEUED_BYTES_MAX) source.resume();
    }
  };
  const put = (chunk: Buffer | null): void => {
    queue.push({ due: performance.now() + delayMs, chunk });
    queued += chunk?.length ?? 0;
    if (queued >= QUEUED_BYTES_MAX) source.pause();
    if (timer === undefined) send();
  };
  source.on('data', put);
  source.on('end', () => put(null));
  source.on('close', () => {
    clearTimeout(timer);
    target.destroy();
  });
}

process.on('message', (command: DelayCommand) => {
  if ('delay' in command) delayMs = command.delay;
  else if ('cuts' in command) {
    cuts = new Set(command.cuts.map(([from, to]) => `${from}>${to}`));
    process.send?.({ key: 'cuts', port: 0 } satisfies DelayAnswer);
  } else if ('close' in command) {
    for (const server of servers.splice(0)) server.close();
    for (const socket of sockets) socket.destroy();
  } else {
    const { open: key, listenHost, listenPort = 0, host, port, from, to } = command;
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const upstream = connect({ host, port, noDelay: true, allowHalfOpen: true });
      for (const socket of [client, upstream]) {
        sockets.add(socket);
        socket.on('error', () => socket.destroy());
        socket.on('close', () => sockets.delete(socket));
      }
      handOn(client, upstream, `${from}>${to}`);
      handOn(upstream, client, `${to}>${from}`);
    });
    servers.push(server);
    server.listen(listenPort, listenHost, () => {
      const address = server.address();
      if (typeof address === 'object' && address !== null)
        process.send?.({ key, port: address.port } satisfies DelayAnswer);
    });
  }
});
process.on('disconnect', () => process.exit(0));
