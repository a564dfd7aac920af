/**
 * Follows the cluster's log and removes the cache entries of the products that change. Run one of these.
 *
 * It needs no code for failovers. The log holds only committed transactions and is the same on every node, so after
 * any error it resumes from the GTID set in Redis, at the next dump port.
 */
import { on } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import ZongJi, { type AnyBinlogEvent, GtidSet } from '@vlasky/zongji';
import { type ConnectionOptions, createConnection, type Pool, type RowDataPacket } from 'mysql2/promise';
import type { CacheStore } from './cache-store.ts';
import { queryAt } from './products.ts';

const RETRY_MS = 500;
const IDS_PER_QUERY = 10_000;
/** It must differ from the server id of every other binlog client. */
const SERVER_ID = 7001;
const ER_POSITION_NOT_IN_LOG = 1236;
/**
 * These statements may change any product without row events, as TRUNCATE and the RENAME of an online migration do.
 * The rows of an XA transaction are in the log long before XA COMMIT makes them visible.
 */
const CHANGES_ANYTHING = /\bproducts\b|\bDROP\s+(DATABASE|SCHEMA)\b|^XA COMMIT\b/i;

export type InvalidatorOptions = Readonly<{
  store: CacheStore;
  pool: Pool;
  /** The dump port of each node, with an account from `phxsql account cdc add`. */
  dumpPorts: readonly ConnectionOptions[];
  signal: AbortSignal;
  onError: (error: unknown) => void;
}>;

/** Runs until `signal` aborts. */
export async function runInvalidator({ store, pool, dumpPorts, signal, onError }: InvalidatorOptions): Promise<void> {
  for (let attempt = 0; !signal.aborted; attempt += 1) {
    const source = dumpPorts[attempt % dumpPorts.length] as ConnectionOptions;
    try {
      await follow(store, source, (await store.position()) ?? (await rebuild(store, pool, source)), signal);
    } catch (error) {
      if (signal.aborted) return;
      onError(error);
      if ((error as { errno?: number }).errno === ER_POSITION_NOT_IN_LOG) await store.turnOff().catch(onError);
      await pause(RETRY_MS);
    }
  }
}

/** Takes the position before it reads the ids, so that the log has every insert that the scan misses. */
async function rebuild(store: CacheStore, pool: Pool, source: ConnectionOptions): Promise<string> {
  const connection = await createConnection({ allowPublicKeyRetrieval: true, ...source });
  const [[status]] = await connection
    .query<RowDataPacket[]>('SELECT @@global.gtid_executed AS position')
    .finally(() => connection.destroy());
  const position = String(status?.['position']);
  await store.rebuild(position, allIds(pool, position));
  return position;
}

async function* allIds(pool: Pool, position: string): AsyncGenerator<number> {
  const sql = 'SELECT id FROM shop.products WHERE id > ? ORDER BY id LIMIT ?';
  for (let after: number | undefined = Number.MIN_SAFE_INTEGER; after !== undefined;) {
    const ids: number[] = (await queryAt(pool, position, sql, [after, IDS_PER_QUERY])).map(({ id }) => id);
    yield* ids;
    after = ids.at(-1);
  }
}

/** Returns when the state in Redis has to be read or built again. */
async function follow(store: CacheStore, source: ConnectionOptions, from: string, signal: AbortSignal): Promise<void> {
  const zongji = new ZongJi(source);
  // The loop gets only the first error. Without this listener, that of zongji's other connection would end the process.
  zongji.on('error', () => {});
  const seen = GtidSet.parse(from);
  let saved = from;
  let ids: number[] = [];
  try {
    const events = on(zongji, 'binlog', { signal }) as AsyncIterable<[AnyBinlogEvent]>;
    zongji.start({ serverId: SERVER_ID, gtidSet: from, includeSchema: { shop: ['products'] } });
    for await (const [event] of events) {
      if (event.gtid !== undefined) seen.add(event.gtid);
      if ('query' in event && CHANGES_ANYTHING.test(event.query)) return await store.turnOff();
      for (const id of idsIn(event)) ids.push(id);
      if (event.getEventName() !== 'xid') continue;
      if (!(await store.advance(saved, seen.toString(), ids))) return;
      saved = seen.toString();
      ids = [];
    }
  } finally {
    zongji.stop();
  }
}

function idsIn(event: AnyBinlogEvent): number[] {
  if (!('rows' in event)) return [];
  const isUpdate = event.getEventName() === 'updaterows';
  const rows = event.rows.flatMap((row) => (isUpdate ? [row.before, row.after] : [row]));
  return rows.map((row) => (row as { id: number }).id);
}
