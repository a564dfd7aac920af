// The end of a client's link in dumpsql.

import type { Socket } from 'node:net';
import { deserialize } from 'node:v8';
import { PacketReader } from '../../mysql/protocol/packet.ts';
import type { RelayedArrival } from '../../mysql/source/relay-interface.ts';
import type { TableRow } from '../../mysql/source/table.ts';
import type { Caller } from './calls.ts';
import type { LinkHead } from './messages.ts';

/** Calls `then` with the head of a link, and leaves the link paused at the client's first byte. */
export function readHead(link: Socket, then: (head: LinkHead) => void): void {
  const reader = new PacketReader();
  const onData = (chunk: Buffer): void => {
    reader.push(chunk);
    const packet = reader.next();
    if (packet === null) return;
    link.off('data', onData).pause();
    link.unshift(reader.takeRest());
    then(deserialize(packet.payload));
  };
  link.on('data', onData).on('error', () => {}); // 'close' follows
}

export function arrivalOn(link: Socket, { key, introduction }: LinkHead, caller: Caller): RelayedArrival {
  async function* pieces(): AsyncGenerator<readonly TableRow[]> {
    const next = caller.method(key, 'nextRows');
    for (let rows = await next(); rows !== null; rows = await next()) yield rows;
  }
  return {
    ...introduction,
    socket: link,
    admit: caller.method(key, 'admit'),
    answers: {
      variables: caller.method(key, 'variables'),
      reach: caller.method(key, 'reach'),
      positionAt: caller.method(key, 'positionAt'),
      killDump: caller.method(key, 'killDump'),
      table: async (statement) => ({ columns: await caller.method(key, 'openTable')(statement), pieces: pieces() }),
      dump: async (command, variables) => {
        await caller.method(key, 'dumpAfterwards')(command, variables);
        await new Promise<void>((resolve) => link.end(resolve));
      },
    },
  };
}
