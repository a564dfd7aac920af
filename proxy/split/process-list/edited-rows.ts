// Puts the clients' addresses and the replicas' activity into the rows with which the master answers SHOW PROCESSLIST.

import { ByteReader } from '../../../mysql/byte-reader.ts';
import { encodeLenencBytes } from '../../../mysql/lenenc.ts';
import type { Servers } from '../servers/servers.ts';
import type { Job } from '../statement/relay.ts';
import { type Additions, askAdditions, busier, SLEEP } from './activity.ts';
import { SHORT_INFO_CHARS } from './statements.ts';

const NULL_CELL = Buffer.from([0xfb]);

/** `job` is answered in the text protocol. */
export function withEditedRows({ host, state }: Servers, job: Job, full: boolean): Job {
  let additions: Additions = { hosts: new Map(), activities: new Map() };
  const shown = (info: string): string => {
    const text = full ? info : [...info].slice(0, SHORT_INFO_CHARS).join('');
    return state.textMode.charset === 'utf8' ? text : text.replace(/[^\0-\x7f]/gu, '?');
  };
  return {
    ...job,
    outgoing: async (master) => {
      additions = await askAdditions(host, master.target);
      return job.outgoing(master);
    },
    editRow: (row) => edited(row, additions, shown),
  };
}

/** The columns are Id, User, Host, db, Command, Time, State and Info. Percona Server has more after those. */
function edited(row: Buffer, { hosts, activities }: Additions, shown: (info: string) => string): Buffer {
  const reader = new ByteReader(row, 'row of the process list');
  const cells = (count: number): (string | null)[] =>
    Array.from({ length: count }, () => {
      const length = reader.lenencOrNull();
      return length === null ? null : reader.text(length);
    });
  const raw = (count: number): Buffer => {
    const from = reader.offset;
    cells(count);
    return row.subarray(from, reader.offset);
  };
  const id = Number(cells(1)[0]);
  const [idCell, user, seenHost, database] = [row.subarray(0, reader.offset), raw(1), raw(1), raw(1)];
  const host = hosts.get(id);
  const head = Buffer.concat([idCell, user, host === undefined ? seenHost : encodeLenencBytes(host), database]);
  const tail = row.subarray(reader.offset);
  const onReplica = activities.get(id);
  const [command, time] = cells(4);
  if (onReplica === undefined || command !== SLEEP) return Buffer.concat([head, tail]);
  const now = busier(onReplica, { command, seconds: Number(time), state: null, info: null });
  const texts = [now.command, String(now.seconds), now.state ?? ''].map((text) => encodeLenencBytes(text));
  const info = now.info === null ? NULL_CELL : encodeLenencBytes(shown(now.info));
  return Buffer.concat([head, ...texts, info, row.subarray(reader.offset)]);
}
