// Gives one session of the dump port a snapshot that matches a position in the log.

import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { BinlogPosition } from '../../mysql/source/binlog-statements.ts';
import type { LogAnswers } from '../../mysql/source/relay-interface.ts';
import type { Backend } from '../routing/view.ts';
import type { Servers } from '../split/servers/servers.ts';
import { SessionOver } from '../split/servers/session-opener.ts';
import { executedOn, untilExecuted } from './own-queries.ts';
import type { SnapshotLock, SnapshotLocks } from './snapshot-locks.ts';

/** How long a held replica may take to execute the log up to its position. */
const REPLICA_WAIT_MS = 60_000;
/** How long the master may take to commit what is already in the log. */
const MASTER_WAIT_MS = 10_000;

export type SessionSnapshotOptions = Readonly<{
  user: string;
  locks: SnapshotLocks;
  answers: Pick<LogAnswers, 'reach' | 'positionAt'>;
  isOpen: () => boolean;
  /** Ends the client's connection. */
  end: (reason: string) => void;
}>;

/**
 * The read lock holds one replica at a position and moves the session there, so writers are never stopped. The session
 * returns to the master when it has unlocked and its transaction has ended.
 *
 *   on the master ──lock──► on the replica, held ──unlock──► on the replica ──commit──► on the master
 */
export class SessionSnapshot {
  readonly #options: SessionSnapshotOptions;
  /** The replica that runs the session's statements, or null if the master does. */
  pinned: Backend | null = null;
  /** The lock under which the session reads. It may belong to another session of the same account. */
  #lock: SnapshotLock | null = null;
  #ownsLock = false;
  /** The instance of the last position that the session was told outside a lock. */
  #toldInstance = 0;

  constructor(options: SessionSnapshotOptions) {
    this.#options = options;
  }

  /** Throws SessionOver if the replica's mysqld was lost while the lock was held. It may return with other data. */
  beforeCommand(servers: Servers): void {
    if (this.#lock?.active === true && servers.master.session === null)
      throw new SessionOver('the read lock was lost with its replica');
    this.#returnIfDone(servers);
  }

  #returnIfDone(servers: Servers): void {
    if (this.pinned === null || this.#lock?.active === true || servers.state.lostWithMaster !== '') return;
    this.#lock = null;
    this.#move(servers, null);
  }

  /** The position of what the session's server shows. Every later snapshot contains everything before it. */
  async position(servers: Servers): Promise<BinlogPosition> {
    const { answers } = this.#options;
    if (this.#lock?.active === true) return answers.positionAt(this.#lock.instance);
    const server = await servers.master.ready();
    this.#toldInstance = await answers.reach(await executedOn(server));
    const position = await answers.positionAt(this.#toldInstance);
    // The log has a transaction a moment before the master commits it.
    await untilExecuted(server, position.gtidSet, MASTER_WAIT_MS);
    return position;
  }

  /** The client asks the server for gtid_executed. The port does not see the answer, which may be any position. */
  asksForGtids(): void {
    if (this.#lock?.active !== true) this.#toldInstance = Number.POSITIVE_INFINITY;
  }

  /** Takes the read lock. Returns '', or the reason why no replica can be paused for it. Rejects with a PhxError. */
  async lock(servers: Servers): Promise<string> {
    const { user, locks, answers, isOpen, end } = this.#options;
    await commit(servers);
    if (this.#ownsLock) return '';
    const why = servers.state.lostWithMaster;
    if (why !== '') return `the session cannot move to a replica, because of ${why}`;
    this.#lock = null;
    this.#returnIfDone(servers);
    const instance = await answers.reach(await executedOn(await servers.master.ready()));
    const lock = await locks.take(user, instance, isOpen);
    if (lock === null) return 'no replica is available';
    try {
      await this.#enter(servers, lock);
    } catch (error) {
      void lock.release();
      throw error;
    }
    this.#ownsLock = true;
    lock.onLost = (reason) => end(`the read lock was lost: ${reason}`);
    // The client has left meanwhile, and close() has found no lock.
    if (!isOpen()) this.close();
    return '';
  }

  /** Called before a transaction with a consistent snapshot. It reads under the account's lock, if there is one. */
  async join(servers: Servers): Promise<void> {
    const lock = this.#options.locks.of(this.#options.user);
    if (lock === null || this.#lock?.active === true) return;
    // This session has read a later position than the lock's, and its snapshot must contain everything before that.
    if (lock.instance < this.#toldInstance && ruleHolds('snapshot-is-not-before-its-position')) return;
    const { whyEndsWithMaster, tablesLocked, inTransaction } = servers.state;
    const characteristics = inTransaction ? '' : servers.state.characteristics;
    if (whyEndsWithMaster !== '' || tablesLocked) {
      const why = `this session cannot move to the replica that the account has locked, because of ${whyEndsWithMaster || 'its table locks'}`;
      throw new PhxError('UNAVAILABLE', why);
    }
    await commit(servers);
    await this.#enter(servers, lock);
    // SET TRANSACTION applies to the next transaction, which now runs on the replica.
    const server = await servers.master.ready();
    for (const sql of characteristics.split(';')) if (sql.trim() !== '') await server.query(sql);
  }

  /** Rejects with SessionOver if the replica did not stay paused, so that no tool trusts a wrong position. */
  async unlock(): Promise<void> {
    if (!this.#ownsLock) return;
    this.#ownsLock = false;
    const why = (await this.#lock?.release()) ?? '';
    if (why !== '' && ruleHolds('unlock-confirms-the-hold')) throw new SessionOver(`the read lock was lost: ${why}`);
  }

  close(): void {
    if (this.#ownsLock) void this.#lock?.release();
    this.#ownsLock = false;
  }

  async #enter(servers: Servers, lock: SnapshotLock): Promise<void> {
    const { gtidSet } = await this.#options.answers.positionAt(lock.instance);
    const seen = (await servers.master.ready()).executed;
    this.#move(servers, lock.replica);
    const server = await servers.master.ready();
    await untilExecuted(server, gtidSet, REPLICA_WAIT_MS);
    // A replica that was just cloned can be ahead of its own node's log.
    if (!GtidSet.parse(await executedOn(server)).isSubsetOf(GtidSet.parse(gtidSet))) {
      throw new PhxError('UNAVAILABLE', `node ${lock.replica.node} has executed more than its log holds; try again`);
    }
    // The relay would wait for whatever the session has seen on the master since the lock, which never comes.
    server.noteExecuted(seen);
    this.#lock = lock;
  }

  /** The next statement opens a session on the new server, with the variables and the database of the old one. */
  #move(servers: Servers, replica: Backend | null): void {
    const master = servers.master.session;
    if (master !== null) servers.master.lostInUse(master);
    master?.connection.close();
    this.pinned = replica;
  }
}

/** FLUSH and START TRANSACTION commit the open transaction. */
async function commit(servers: Servers): Promise<void> {
  const { ok } = await (await servers.master.ready()).query('COMMIT AND NO CHAIN NO RELEASE');
  servers.state.learn(null, ok);
}
