// Keeps one connection to another site, and moves on to its next address when that one is of no use.

import { withDeadline } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Row } from '../../../mysqld/mysqld-admin.ts';
import type { SiteConnection } from '../../../mysqld/mysqld-server.ts';
import type { SiteFacts } from '../../../mysqld/site-facts.ts';
import { encodeResealed, encodeSource, type Source } from '../../../mysqld/standby-source.ts';
import type { TaskContext } from '../../shared/context.ts';

const ANSWER_MS_MAX = 3_000;

export class OtherSite {
  readonly #context: TaskContext;
  #connection: SiteConnection | null = null;
  #connectedTo = '';
  #address = 0;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  /** Returns null if the site runs an older release. @throws PhxError */
  async ask(site: Source): Promise<SiteFacts | null> {
    const { clock, server } = this.#context;
    if (this.#connectedTo !== encodeSource(site)) this.close();
    this.#connectedTo = encodeSource(site);
    const addresses = site.addresses.slice(this.#address % site.addresses.length).slice(0, 1);
    let facts: SiteFacts | null = null;
    try {
      this.#connection ??= await server.standby.connect({ ...site, addresses });
      facts = await withDeadline(clock, ANSWER_MS_MAX, 'ask the other site', this.#connection.ask());
      return facts;
    } finally {
      if (!facts?.isCurrent) {
        this.#address += 1;
        this.close();
      }
    }
  }

  /** It uses the connection of the last `ask`. @throws PhxError */
  async query(sql: string): Promise<readonly Row[]> {
    if (this.#connection === null) throw new PhxError('MYSQL_DOWN', 'the connection was closed');
    return await withDeadline(this.#context.clock, ANSWER_MS_MAX, 'ask the other site', this.#connection.query(sql));
  }

  /** Returns the site with its password under the cluster's new secret, or null if that is not being replaced. */
  resealed(site: Source): string | null {
    const { standby } = this.#context.server;
    try {
      const { password, isCurrent } = standby.unseal(site.sealedPassword);
      return isCurrent ? null : encodeResealed(site, standby.seal(password));
    } catch {
      return null; // `ask` reports that no secret fits.
    }
  }

  close(): void {
    this.#connection?.[Symbol.dispose]();
    this.#connection = null;
  }
}
