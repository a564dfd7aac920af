/**
 * Keeps mysqld from confirming commits without sync's ack while it shuts down.
 *
 * During a shutdown MySQL turns semi-sync off when it has exactly one replica fewer than it waits for. If it waited for
 * one replica, that would happen whenever sync is disconnected. So it waits for four, and three placeholder replicas
 * acknowledge the whole binlog in advance and disconnect. mysqld remembers these standing acks, so sync's ack completes
 * the count. With fewer than three replicas connected, semi-sync stays on (docs/SCHEDULES.md 9.6 and 9.11).
 */

import { delay, unlessAborted } from '../base/async.ts';
import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { PLACEHOLDER_SERVER_IDS, SEMI_SYNC_REPLICA_COUNT } from '../base/server-ids.ts';
import { isEof, isErr, parseErr } from '../mysql/protocol/result.ts';
import { encodeAck } from '../mysql/protocol/semi-sync.ts';
import { type DumpRequest, replicaVariables, type SourceConnection } from './source-connection.ts';

/**
 * Semi-sync counts the start of a dump as an ack, and compares file names as text. mysqld ignores the folder when it
 * opens the file. A dump from this folder therefore acknowledges every binlog file before it sends its first event.
 */
const FOLDER_THAT_SORTS_LAST = '~/';
/** The placeholders use semi-sync only if this holds. With a lower count, their acks alone would confirm commits. */
const COUNT_IS_RIGHT = `(@@GLOBAL.rpl_semi_sync_source_wait_for_replica_count = ${SEMI_SYNC_REPLICA_COUNT})`;
/** This name sorts before every binlog file. */
const ACK_OF_NOTHING = encodeAck('0', 0);
const WAKE_EVERY_MS = 1;
const LOGIN_RETRY_MS = 10;
const LOGIN_MS_MAX = 3_000;

export type StandingAckOptions = Readonly<{
  logIn: (signal: AbortSignal) => Promise<SourceConnection>;
  /** Sync's own stream. Nothing is left open once it has closed. */
  stream: SourceConnection;
  /** Resolves to the binlog file in which that stream starts. The placeholders log in meanwhile. */
  firstFile: Promise<string>;
  /** The transactions that mysqld need not send. */
  gtidSet: Uint8Array;
  clock: Clock;
}>;

/** Leaves the standing acks in a mysqld that is not open for writes yet. Doing so again changes nothing. */
export async function leaveStandingAcks(options: StandingAckOptions): Promise<void> {
  const stop = new AbortController();
  options.stream.onClose(() => stop.abort());
  // It ends with an error when it is stopped.
  wakeAckReceiver(options, stop.signal).catch(() => {});
  try {
    await Promise.all(PLACEHOLDER_SERVER_IDS.map((serverId) => runPlaceholder(serverId, options, stop.signal)));
  } finally {
    stop.abort();
  }
}

async function runPlaceholder(serverId: number, options: StandingAckOptions, signal: AbortSignal): Promise<void> {
  const connection = await logInWhenFree(options, signal);
  const acknowledge = async (): Promise<void> => {
    await connection.query(`SET ${replicaVariables(COUNT_IS_RIGHT)}`);
    const file = FOLDER_THAT_SORTS_LAST + (await options.firstFile);
    await dumpToEnd(connection, { serverId, file, gtidSet: options.gtidSet });
  };
  try {
    await unlessAborted(signal, "sync's stream has ended", acknowledge());
  } finally {
    connection.destroy();
  }
}

/** Readers may have used up max_connections. The promotion closes their sessions at about this time. */
async function logInWhenFree({ logIn, clock }: StandingAckOptions, signal: AbortSignal): Promise<SourceConnection> {
  const end = clock.now() + LOGIN_MS_MAX;
  for (;;) {
    try {
      return await logIn(signal);
    } catch (error) {
      if (clock.now() >= end) throw error;
      await delay(clock, LOGIN_RETRY_MS, signal);
    }
  }
}

/** When this resolves, mysqld has taken the ack and no longer counts the connection as a replica. */
function dumpToEnd(connection: SourceConnection, from: Omit<DumpRequest, 'onPacket'>): Promise<void> {
  return new Promise((resolve, reject) => {
    connection.onClose(reject);
    connection.startDump({
      ...from,
      stopsAtEnd: true,
      onPacket: (payload) => {
        if (isEof(payload)) resolve();
        else if (isErr(payload)) {
          reject(new PhxError('MYSQL_PROTOCOL', `mysqld refused a standing ack: ${parseErr(payload).message}`));
        }
      },
    });
  });
}

/** mysqld ends a dump only when its ack receiver wakes up, which takes a second if no ack arrives. */
async function wakeAckReceiver({ stream, firstFile, clock }: StandingAckOptions, signal: AbortSignal): Promise<never> {
  await firstFile;
  for (;;) {
    await delay(clock, WAKE_EVERY_MS, signal);
    stream.sendAck(ACK_OF_NOTHING);
  }
}
