// Puts the replicas' activity into the rows with which the master answers SHOW PROCESSLIST.

import { ByteReader } from '../../../mysql/byte-reader.ts';
import { encodeLenencBytes } from '../../../mysql/lenenc.ts';
import type { Servers } from '../servers/servers.ts';
import type { Job } from '../statement/relay.ts';
import { type Activity, askActivity, busier, SLEEP } from './activity.ts';
import { SHORT_INFO_CHARS } from './statements.ts';

const NULL_CELL = Buffer.from([0xfb]);

/** `job` is answered in the text protocol. */
export function withEditedRows({ host, state }: Servers, job: Job, full: boolean): Job {
  let activities: ReadonlyMap<number, Activity> = new Map();
  const shown = (info: string): string => {
    const text = full ? info : [...info].slice(0, SHORT_INFO_CHARS).join('');
    return state.textMode.charset === 'utf8' ? text : text.replace(/[^\0-\x7f]/gu, '?');
  };
  return {
    ...job,
    outgoing: async (master) => {
      activities = await askActivity(host, master.target);
      return job.outgoing(master);
    },
    editRow: (row) => edited(row, activities, shown),
  };
}

/** The columns are Id, User, Host, db, Command, Time, State and Info. Percona Server has more after those. */
function edited(row: Buffer, activities: ReadonlyMap<number, Activity>, shown: (info: string) => string): Buffer {
  const reader = new ByteReader(row, 'row of the process list');
  const cells = (count: number): (string | null)[] =>
    Array.from({ length: count }, () => {
      const length = reader.lenencOrNull();
      return length === null ? null : reader.text(length);
    });
  const onReplica = activities.get(Number(cells(4)[0]));
  const head = row.subarray(0, reader.offset);
  const [command, time] = cells(4);
  if (onReplica === undefined || command !== SLEEP) return row;
  const now = busier(onReplica, { command, seconds: Number(time), state: null, info: null });
  const texts = [now.command, String(now.seconds), now.state ?? ''].map((text) => encodeLenencBytes(text));
  const info = now.info === null ? NULL_CELL : encodeLenencBytes(shown(now.info));
  return Buffer.concat([head, ...texts, info, row.subarray(reader.offset)]);
}
