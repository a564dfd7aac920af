/** What `phxsql promote` asks of the source: how far it is, and whether it can still take writes. */

import { PhxError } from '../../base/errors.ts';
import type { Security } from '../../base/topology.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { askSiteAt, openSite } from '../../mysqld/host/connections/site-session.ts';
import type { SourceSession } from '../../mysqld/host/connections/source-session.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { SiteFacts } from '../../mysqld/site-facts.ts';
import type { Source } from '../../mysqld/standby-source.ts';
import { countOpenXa } from './open-xa.ts';
import { ProviderWrites } from './provider-writes.ts';
import { isInGroup, mergeUpstreams, type Upstream, upstreamOfCluster, upstreamOfServer } from './source-upstream.ts';

const ER_SPECIFIC_ACCESS_DENIED = 1227;
/** New writes on the source wait while super_read_only waits for running ones, so that wait is kept short. */
const LOCK_WAIT_SECONDS = 3;
const READ_ONLY_SQL = 'SELECT @@GLOBAL.read_only AS plain, @@GLOBAL.super_read_only AS super';

export type Position = Readonly<{
  /** It need not list a hosted service's own writes. */
  executed: GtidSet;
  /** The source has read_only = ON and does not replicate, so only its administrators can write. */
  isReadOnly: boolean;
  /** It has super_read_only = ON as well, so it cannot commit anything more but XA transactions. */
  isFinal: boolean;
  /** Those that have written on a read-only source, and are not in `executed`. It is null if the source cannot tell. */
  openXa?: number | null;
  /** The transactions that the source has received from other servers, and has not applied yet. */
  pending: GtidSet;
  upstream: Upstream;
  /** What a cluster says about its role. It is absent for a MySQL server, and for an older release. */
  site?: SiteFacts;
}>;

export const WRITABLE_AFTER_RESTART =
  'The old server does not load persisted settings, so add super_read_only = ON to its options.';

const WRITABLE = { isReadOnly: false, isFinal: false } as const;

/** It asks all addresses that answer, because one of them may lag. */
export class SourceWatch implements Disposable {
  readonly #source: Source;
  readonly #sessions: readonly SourceSession[];
  readonly #undo: (() => Promise<unknown>)[] = [];
  readonly #provider: readonly ProviderWrites[];

  private constructor(source: Source, sessions: readonly SourceSession[]) {
    const { ignoredTables = [] } = source;
    this.#provider =
      ignoredTables.length === 0 ? [] : sessions.map((session) => new ProviderWrites(session, ignoredTables));
    this.#source = source;
    this.#sessions = sessions;
  }

  /** @throws PhxError MYSQL_AUTH, MYSQL_DOWN, CONFIG_INVALID */
  static async open(source: Source, security: Security): Promise<SourceWatch> {
    return new SourceWatch(source, await openSite(source, security));
  }

  async position(): Promise<Position> {
    // The GTIDs are read last, so that they include whatever was committed before the source became read-only.
    const modes = await Promise.all(this.#sessions.map((session) => this.#modeOf(session)));
    const upstream = await this.#upstream();
    const site = this.#source.kind === 'phxsql' ? await askSiteAt(this.#source, this.#sessions) : null;
    const isReadOnly = !upstream.isReplica && modes.every((mode) => mode.isReadOnly);
    const openXa = isReadOnly ? await Promise.all(this.#sessions.map(countOpenXa)) : [];
    const sets = await Promise.all(this.#sessions.map((session) => session.gtids('executed')));
    const ignored = await Promise.all(this.#provider.map((writes) => writes.poll()));
    const union = (some: readonly GtidSet[]): GtidSet => some.reduce((all, set) => all.union(set), GtidSet.EMPTY);
    return {
      executed: union(sets).subtract(union(ignored)),
      pending: upstream.received.subtract(union(sets)),
      upstream,
      ...(site === null ? {} : { site }),
      isReadOnly,
      openXa: openXa.reduce((sum, count) => (sum === null || count === null ? null : sum + count), 0),
      isFinal: !upstream.isReplica && modes.every(({ isFinal }) => isFinal),
    };
  }

  async stopWrites(): Promise<void> {
    for (const session of this.#sessions) {
      const [was] = await session.query(READ_ONLY_SQL);
      if (Number(was?.['super']) === 1) continue;
      await session.query(`SET SESSION lock_wait_timeout = ${LOCK_WAIT_SECONDS}`);
      await session.query('SET GLOBAL super_read_only = ON').catch((error: unknown) => {
        if (!(error instanceof PhxError)) throw error;
        const hint =
          sqlErrno(error.cause) === ER_SPECIFIC_ACCESS_DENIED
            ? 'Grant SYSTEM_VARIABLES_ADMIN to the account on the source, or run that statement there yourself.'
            : 'A long write may be running on the source. Try again when it has ended.';
        throw new PhxError(error.code, error.message, { hint });
      });
      const variable = Number(was?.['plain']) === 1 ? 'super_read_only' : 'read_only';
      this.#undo.push(() => session.query(`SET GLOBAL ${variable} = OFF`));
    }
  }

  /** Makes stopWrites outlast a restart of the source. Returns what the operator has to do where that is not possible. */
  async stayReadOnly(): Promise<readonly string[]> {
    const todos = new Set<string>();
    for (const session of this.#sessions) {
      // The group decides which member is writable.
      if (await isInGroup(session)) todos.add('The next primary of its group would take writes, so stop the group.');
      else {
        await session.query('SET PERSIST super_read_only = ON');
        const [row] = await session.query('SELECT @@GLOBAL.persisted_globals_load AS loads');
        if (Number(row?.['loads']) !== 1) todos.add(WRITABLE_AFTER_RESTART);
      }
    }
    return [...todos];
  }

  /** Undoes stopWrites, and returns true if that had changed anything. */
  async resumeWrites(): Promise<boolean> {
    const steps = this.#undo.splice(0);
    for (const step of steps) await step();
    return steps.length > 0;
  }

  async #upstream(): Promise<Upstream> {
    if (this.#source.kind === 'phxsql') return await upstreamOfCluster(this.#sessions);
    const upstream = mergeUpstreams(await Promise.all(this.#sessions.map(upstreamOfServer)));
    // A hosted service's own writes would keep the positions moving for ever.
    return this.#provider.length === 0 ? upstream : { ...upstream, readPositions: '' };
  }

  /** A dump port always calls itself read-only. */
  async #modeOf(session: SourceSession): Promise<Pick<Position, 'isReadOnly' | 'isFinal'>> {
    if (this.#source.kind === 'phxsql') return WRITABLE;
    const [row] = await session.query(READ_ONLY_SQL);
    if (Number(row?.['plain']) !== 1) return WRITABLE;
    return { isReadOnly: true, isFinal: Number(row?.['super']) === 1 };
  }

  [Symbol.dispose](): void {
    for (const session of this.#sessions) session[Symbol.dispose]();
  }
}
