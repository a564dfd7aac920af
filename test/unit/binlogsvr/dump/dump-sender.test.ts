import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { DumpSender } from '../../../../binlogsvr/dump/dump-sender.ts';
import { parseHeartbeat } from '../../../../mysql/binlog/binlog-event.ts';
import { PacketReader } from '../../../../mysql/protocol/packet.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test('A waiting stream sends one heartbeat in each period, but none while transactions are held back.', async () => {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const received = buffer(connect((server.address() as AddressInfo).port, '127.0.0.1'));
  const [socket] = await once(server, 'connection');
  const clock = new HandClock();
  const wait = Promise.withResolvers<void>();
  const feed = { at: null as object | null, events: () => [], wait: () => wait.promise };
  const heartbeat = { periodMs: 500, serverId: 9, version: 2 } as const;
  const sender = new DumpSender({ socket, gone: new AbortController().signal, heartbeat, takeTurn: null, clock });
  const sending = sender.send(feed as never, false).catch(({ message }) => message);
  for (const position of [100, 200, null, 400]) {
    feed.at = position === null ? null : { file: '1-binlog.000001', position };
    for (let step = 0; step < 52; step += 1) await clock.pass(10);
  }
  wait.reject(new Error('ended'));
  const reason = await sending;
  await clock.pass(2000);
  socket.end();
  const reader = new PacketReader({ maxPayloadBytes: 1024 });
  reader.push(await received);
  const positions = [];
  for (let packet = reader.next(); packet !== null; packet = reader.next()) {
    positions.push(parseHeartbeat(packet.payload.subarray(1)).position);
  }
  expect({ reason, positions }).toEqual({ reason: 'ended', positions: [100, 200, 400] });
});
