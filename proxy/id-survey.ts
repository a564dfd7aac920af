import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import type { ConnectionIds } from './connection-ids.ts';
import type { Backend } from './routing/view.ts';
import type { AccountLookup } from './split/login/account-lookup.ts';

/** After this time every proxy has heard of a new member list. Nodes report at least every 500 ms. */
const SETTLE_MS = 2000;
const RETRY_MS = 1000;

/**
 * Keeps connection ids distinct when the members change, and with them the step of connection-ids.ts.
 *
 * A session that stays open may then have an id that belongs to another node. So each worker asks every server for
 * such ids, when it first sees the server and after each change. Until all proxies have heard of the change and all
 * servers have answered, new ids have to fit the former step as well.
 */
export class IdSurvey {
  readonly #ids: ConnectionIds;
  readonly #lookup: Pick<AccountLookup, 'query'> | null;
  readonly #clock: Clock;
  #servers: readonly Backend[] = [];
  /** For each node that has been asked, whether it has answered. A new map voids the answers that are under way. */
  #round = new Map<number, boolean>();
  #settled = true;
  #cancelSettle: () => void = () => {};

  /** Without `lookup`, no server is asked. */
  constructor(ids: ConnectionIds, lookup: Pick<AccountLookup, 'query'> | null, clock: Clock) {
    this.#ids = ids;
    this.#lookup = lookup;
    this.#clock = clock;
  }

  update(step: number, servers: readonly Backend[]): void {
    this.#servers = step === 1 ? [] : servers;
    if (step !== this.#ids.step) {
      this.#ids.changeStep(step);
      this.#settled = false;
      this.#cancelSettle();
      this.#cancelSettle = this.#clock.after(SETTLE_MS, () => {
        this.#settled = true;
        this.#round = new Map();
        this.#proceed();
      });
    }
    this.#proceed();
  }

  close(): void {
    this.#cancelSettle();
    this.#servers = [];
  }

  #proceed(): void {
    for (const server of this.#servers) if (!this.#round.has(server.node)) void this.#ask(server, this.#round);
    if (this.#settled && this.#servers.every(({ node }) => this.#round.get(node))) this.#ids.forgetFormerSteps();
  }

  async #ask(server: Backend, round: Map<number, boolean>): Promise<void> {
    const { node } = server;
    round.set(node, false);
    try {
      const rows = await this.#lookup?.query(server, straysSql(node, this.#ids.step));
      if (round !== this.#round) return;
      this.#ids.setStrays(node, JSON.parse(rows?.[0]?.[0] ?? '[]') as number[]);
      round.set(node, true);
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      await new Promise<void>((resolve) => this.#clock.after(RETRY_MS, resolve));
      round.delete(node);
    }
    this.#proceed();
  }
}

/** The sessions of the cluster's own accounts have any id, but no client knows those ids. */
const straysSql = (node: number, step: number): string =>
  `SELECT JSON_ARRAYAGG(PROCESSLIST_ID) FROM performance_schema.threads WHERE TYPE = 'FOREGROUND'
     AND LEFT(IFNULL(PROCESSLIST_USER, ''), 7) <> 'phxsql_' AND PROCESSLIST_ID % ${step} <> ${node % step} LIMIT 1`;
