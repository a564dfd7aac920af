// The site to which `phxsql demote` and `phxsql swap` give the writes: another cluster, or the old server of a move.

import { PhxError } from '../../../base/errors.ts';
import { guardsHandOvers } from '../../../binlogsvr/core/state/log-version.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import { olderStandbyFaults, olderStandbyWarning } from '../../../migrate/source/source-faults.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { askSiteAt, openSite } from '../../../mysqld/host/connections/site-session.ts';
import type { SourceSession } from '../../../mysqld/host/connections/source-session.ts';
import { cannotFollow } from '../../../mysqld/host/offline/copy-source.ts';
import { ownSiteOf, type SiteFacts } from '../../../mysqld/site-facts.ts';
import { type Source, sourceIn, sourceName, wayBackIn } from '../../../mysqld/standby-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import { OldServer, OPEN_STATEMENTS, requireNoFaults, statementLines } from './old-server.ts';
import type { StandbyClient, StandbyState } from './standby-client.ts';
import { noWayBack } from './way-back.ts';

const POLL_MS = 20;

export class Heir implements Disposable {
  /** The site as the source that the cluster is to follow. */
  readonly source: Source;
  readonly #cluster: ClusterClient;
  readonly #sessions: readonly SourceSession[];
  readonly #mysqlVersion: string;

  private constructor(cluster: ClusterClient, source: Source, sessions: readonly SourceSession[], version: string) {
    this.source = source;
    this.#cluster = cluster;
    this.#sessions = sessions;
    this.#mysqlVersion = version;
  }

  /** Without a URL, it is the old server. */
  static async open(cluster: ClusterClient, state: StandbyState, url?: string, passwordFile = ''): Promise<Heir> {
    const { security } = cluster.source;
    if (url === undefined) {
      const isMovingBack = state.source?.kind === 'mysql' && Boolean(state.view.sites?.demotions);
      const kept = isMovingBack ? state.source : wayBackIn(state.view);
      if (kept?.kind !== 'mysql') throw noWayBack('For another cluster, give its URL and --password-file.');
      const source = { ...kept, upkeep: undefined };
      return new Heir(cluster, source, await openSite(source, security), '');
    }
    if (!url.startsWith('phxsql://')) {
      throw new PhxError('CONFIG_INVALID', 'The URL must have the form phxsql://HOST1,HOST2,HOST3.', {
        hint: 'To go back to the server that `phxsql promote --keep-source` has kept, leave out the URL.',
      });
    }
    const given = await cluster.unlessInterrupted(() => GivenSource.examine(url, passwordFile)).catch(ofOtherSite);
    const source = sourceIn({ source: given.encode(security.clusterSecret) }) as Source;
    return new Heir(cluster, source, await openSite(source, security), given.facts.variables['version'] ?? '');
  }

  async ask(): Promise<SiteFacts> {
    const facts = await this.#cluster.unlessInterrupted(() => askSiteAt(this.source, this.#sessions));
    if (facts !== null && (this.source.kind === 'mysql' || guardsHandOvers(facts))) return facts;
    throw new PhxError('MEMBER_REFUSED', 'Nothing was changed: the other site runs an older release of PhxSQL.', {
      hint: 'Upgrade and start all of its nodes first.',
    });
  }

  /** Makes the checks that depend on the kind of site. */
  async check(standby: StandbyClient, { view }: StandbyState, isSwap: boolean): Promise<void> {
    const name = sourceName(this.source);
    if (this.source.kind === 'phxsql') {
      const versions = [this.#mysqlVersion, view.agent?.mysqlVersion ?? ''] as const;
      const faults = olderStandbyFaults(...versions);
      if (faults.length > 0) throw cannotFollow(name, faults);
      for (const warning of olderStandbyWarning(...versions)) say(warning);
    } else {
      using server = await OldServer.open(this.source, this.#cluster.source.security);
      const unlike = await server.settingFaults(standby, false, say);
      requireNoFaults(
        `Nothing was changed, because ${name} may have other data:`,
        unlike,
        'Do that there, and then run `phxsql verify --source`.',
      );
      if (!isSwap) return;
      const hint = 'For a hosted server, run `phxsql demote`, which prints the statements that its owner must run.';
      const ofChannel = { what: 'it lacks the channel phxsql_way_back', todo: 'run `phxsql way-back resume`' };
      const faults = [...(await server.privilegeFaults()), ...((await server.hasChannel()) ? [] : [ofChannel])];
      requireNoFaults(`Nothing was changed, because ${name} cannot be opened:`, faults, hint);
    }
  }

  /** A cluster promotes itself. The old server is opened here, once it has every transaction of the demoted cluster. */
  async promote(standby: StandbyClient, timeoutMs: number): Promise<void> {
    const state = await standby.poll();
    if (this.source.kind !== 'mysql') return;
    using server = await OldServer.open(this.source, standby.security);
    if (state.source?.demotion !== undefined) await this.#untilComplete(state, timeoutMs);
    // An earlier run may have ended just after it had opened the server.
    else if ((await server.isReadOnly()) || !(await server.hasChannel())) return;
    await this.#cluster.confirmTurn();
    // A forced promotion may have come between.
    if ((await standby.poll()).source?.promoting !== false) return;
    for (const warning of await server.takeWrites(state.view.disabledEvents)) say(`warning: ${warning}`);
  }

  async #untilComplete(state: StandbyState, timeoutMs: number): Promise<void> {
    const cluster = this.#cluster;
    const lacks = (other: SiteFacts): GtidSet => writesIn(state).subtract(GtidSet.parse(other.executed));
    const other = await cluster.until(
      () => this.ask(),
      (seen) => lacks(seen).isEmpty,
      timeoutMs,
      POLL_MS,
    );
    if (other.history.id !== state.source?.demotion?.heir) {
      throw new PhxError(
        'MEMBER_REFUSED',
        "Neither side takes writes: the old server's address now leads to another server.",
        {
          hint: 'Let it lead to the old server, and repeat the command. Or let the cluster take writes again with `phxsql promote --force`.',
        },
      );
    }
    if (!lacks(other).isEmpty) {
      const why = other.master?.fault ? `, because ${other.master.fault}` : '';
      throw new PhxError('TIMEOUT', `Neither side takes writes: the old server still lacks ${lacks(other)}${why}.`, {
        hint: 'Fix that, and repeat the command. Or let the cluster take writes again with `phxsql promote --force`.',
      });
    }
  }

  /** Says how the operator promotes the site after a mere demotion. */
  nextSteps(state: StandbyState): readonly string[] {
    const done = `This cluster is a standby now, and waits for ${sourceName(this.source)}. Neither takes writes.`;
    if (this.source.kind === 'phxsql') return [done, 'Run `phxsql promote` there.'];
    return [
      done,
      'Run `phxsql swap`, or have its owner run these statements. The first must return 0.',
      ...statementLines([`SELECT WAIT_FOR_EXECUTED_GTID_SET('${writesIn(state)}', 60)`, ...OPEN_STATEMENTS]),
      'Events that have come by replication then need ALTER EVENT … ENABLE, by their definer.',
    ];
  }

  [Symbol.dispose](): void {
    for (const session of this.#sessions) session[Symbol.dispose]();
  }
}

/** The usual messages speak of a source, which an operator would here take for this cluster. */
function ofOtherSite(error: unknown): never {
  if (!(error instanceof PhxError) || !['MYSQL_AUTH', 'MYSQL_DOWN'].includes(error.code)) throw error;
  throw new PhxError(error.code, error.message.replace('the source', 'the other site'), {
    hint:
      error.code === 'MYSQL_AUTH'
        ? "--password-file must hold the other site's secret."
        : 'The URL names its read-write ports. Add ?dump-port=PORT unless its dump ports are moved by the same offset.',
  });
}

function writesIn({ view }: StandbyState): GtidSet {
  const { logged, upkeep } = ownSiteOf(view);
  return logged.subtract(upkeep);
}
