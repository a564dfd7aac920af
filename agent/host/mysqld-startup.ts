/**
 * What the agent does to a mysqld that has just started, before anything else uses it: it gets past damaged grant
 * tables, and it sets up components and resource groups.
 */

import { join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { writeDurably } from '../../base/system/durable-file.ts';
import type { Security } from '../../base/topology.ts';
import { WILDCARD_MARKER } from '../../mysqld/accounts/partial-revokes.ts';
import { type MysqldAdmin, sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { MysqldStartup } from '../../mysqld/mysqld-server.ts';
import {
  SERVER_OBJECTS_SQL,
  type ServerSettings,
  setupStatements,
  setupWarnings,
} from '../../mysqld/objects/server-objects.ts';
import { masterSettings } from '../../mysqld/settings/applier-settings.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { GRANT_ROWS_SQL, GrantTableCheck, rescueScript, SERVICE_ACCOUNTS } from '../mysqld/grant-tables.ts';
import { RetryLaterError } from '../shared/errors.ts';

const STATEMENT_MS_MAX = 30_000;
const POLL_MS_MAX = 2_000;
/** The login errors for a wrong password, an unknown plugin, an expired password and a locked account. */
const ACCOUNT_ERRORS: ReadonlySet<number | null> = new Set([1045, 1524, 1862, 3118]);

export type StartupOptions = Readonly<{
  admin: MysqldAdmin;
  security: Security;
  settings: ServerSettings;
  runningSettings: () => UserSettings;
  version: string;
  runDir: string;
  /** Makes a later start of another mysqld on this data show. */
  seal?: () => Promise<void>;
  log: Logger;
}>;

export class LocalStartup implements MysqldStartup {
  readonly #options: StartupOptions;
  /** Whether the next start, or else the last one, runs the script of grant-tables.ts. */
  #rescue: 'no' | 'next' | 'last' = 'no';
  #isStandby = false;

  constructor(options: StartupOptions) {
    this.#options = options;
  }

  get partialRevokes(): boolean {
    return this.#options.settings.partialRevokes;
  }

  get masterSettings(): readonly string[] {
    return masterSettings(this.#options.runningSettings());
  }

  /** The next start repeats the last one, in which the grant tables shut the agent out. */
  get repeatsStart(): boolean {
    return this.#rescue === 'next';
  }

  /** The init file for the start that is being prepared. Usually there is none. */
  async initFile(): Promise<string | null> {
    this.#rescue = this.#rescue === 'next' ? 'last' : 'no';
    if (this.#rescue === 'no') return null;
    const file = join(this.#options.runDir, 'rescue.sql');
    await writeDurably(file, rescueScript(this.#options.security, this.#isStandby));
    return file;
  }

  loginFailed(error: unknown, isStandby = false): void {
    this.#isStandby = isStandby;
    if (error instanceof PhxError && ACCOUNT_ERRORS.has(sqlErrno(error.cause))) this.#startAgain(error.message);
  }

  async finish(isStandby = false): Promise<void> {
    this.#isStandby = isStandby;
    await this.#options.seal?.();
    if (await this.#accountsAreDamaged()) this.#startAgain('the grant tables are damaged');
    const { admin, settings, version, log } = this.#options;
    const found = await admin.work(SERVER_OBJECTS_SQL, STATEMENT_MS_MAX).catch(refusedAs(null));
    const statements = found === null ? [] : setupStatements(settings, version, found);
    if (statements.length === 0) return;
    // MySQL logs none of these statements, but refuses them under super_read_only. read_only and offline_mode stay on.
    await admin.work(['SET GLOBAL super_read_only = OFF'], STATEMENT_MS_MAX);
    for (const statement of statements) {
      await admin.work([statement], STATEMENT_MS_MAX).catch((error: unknown) => {
        refusedAs(null)(error);
        log.warn('mysqld refuses a statement for the [server] section', { statement, reason: reasonOf(error) });
      });
    }
    await admin.work(['SET GLOBAL super_read_only = ON'], STATEMENT_MS_MAX);
  }

  async warnings(): Promise<readonly string[]> {
    const { admin, settings, version } = this.#options;
    return setupWarnings(settings, version, await admin.runInBackground(SERVER_OBJECTS_SQL, POLL_MS_MAX));
  }

  /** The agent can log in, but sync or information_schema may still lack an account. */
  async #accountsAreDamaged(): Promise<boolean> {
    const { admin, security } = this.#options;
    const marker = this.#isStandby ? [] : [`SHOW CREATE PROCEDURE mysql.${WILDCARD_MARKER}`];
    const statements = [...marker, ...GRANT_ROWS_SQL];
    const answers = await admin.work(statements, STATEMENT_MS_MAX).catch(refusedAs(null));
    if (answers === null) return false;
    // The master repairs the accounts that only other nodes use, and a new cluster may not have them yet.
    const local = SERVICE_ACCOUNTS.filter(({ host }) => host === 'localhost');
    return new GrantTableCheck(security).damaged(answers.slice(marker.length), local).length > 0;
  }

  #startAgain(reason: string): void {
    if (this.#rescue === 'last') return;
    this.#rescue = 'next';
    throw new RetryLaterError(`${reason}; mysqld is started again, with the cluster's accounts in its memory`);
  }
}

/** Turns an error that MySQL sent into `value`, and passes any other on. */
function refusedAs<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (sqlErrno(error) === null) throw error;
    return value;
  };
}
