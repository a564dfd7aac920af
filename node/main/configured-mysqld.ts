/** Connects the node's mysqld with the keeper of its settings, in the agent's process. */

import { LocalMysqld, type LocalMysqldOptions } from '../../agent/host/local-mysqld.ts';
import { agentLogin } from '../../base/accounts.ts';
import { runTask } from '../../base/background.ts';
import { nextBeat } from '../../base/heartbeat.ts';
import { CALM_BEAT_MS } from '../../base/timing.ts';
import { requireUnchangedSeries } from '../../config/install/series-guard.ts';
import type { LiveConfig } from '../../config/live-config.ts';
import { SettingsKeeper } from '../../config/mysqld/settings-keeper.ts';
import { countExecuted } from '../../mysqld/applier/executed-count.ts';
import { AdminConnection } from '../../mysqld/host/connections/admin-connection.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import {
  type SettingsAt,
  UNLOGGED_SETTINGS_SQL,
  unloggedSettingsIn,
} from '../../mysqld/settings/statement-settings.ts';

const STATEMENT_MS_MAX = 10_000;

type Options = Omit<LocalMysqldOptions, 'userMysqldSettings'>;

export class ConfiguredMysqld extends LocalMysqld {
  readonly settings: SettingsKeeper;
  readonly #options: Options;
  readonly #connection: AdminConnection;

  constructor(options: Options, live: LiveConfig) {
    const { dataDir, mysqlInstall, host, security, clock, log } = options;
    const settings = new SettingsKeeper({
      dataDir,
      mysqlVersion: mysqlInstall.version,
      config: () => live.now,
      isRunning: host.current() !== null,
      execute: (statement) => this.#connection.run([statement], STATEMENT_MS_MAX),
      readUnlogged: () => this.#readUnlogged(),
      whyNotStarted: (tried) => this.#whyNotStarted(tried),
      log,
    });
    super({
      ...options,
      runningSettings: () => settings.running,
      get userMysqldSettings() {
        return settings.forStart;
      },
    });
    this.settings = settings;
    this.#options = options;
    const login = { socket: this.socket, ...agentLogin(security) };
    this.#connection = new AdminConnection(login, clock);
    host.onExit((exit) => settings.exited(exit));
  }

  override async configure(...args: Parameters<LocalMysqld['configure']>): Promise<void> {
    await requireUnchangedSeries(this.#options.mysqlInstall);
    await this.settings.beforeStart();
    await super.configure(...args);
  }

  /** Runs as long as the process does. */
  async keepSettings(isServing: () => boolean): Promise<never> {
    const { host, clock } = this.#options;
    for (;;) {
      await nextBeat(clock, CALM_BEAT_MS);
      if (host.current() === null) continue;
      await runTask(this.#options, 'settings', async () => {
        // A mysqld that starts or is being cloned may not answer for a long time.
        await this.settings.poll(isServing()).catch((error: unknown) => (isServing() ? Promise.reject(error) : null));
      });
      this.#connection.destroy();
    }
  }

  async #readUnlogged(): Promise<SettingsAt> {
    const query: Query = async (sql) => (await this.#connection.run([sql], STATEMENT_MS_MAX))[0] ?? [];
    const values = unloggedSettingsIn(await query(UNLOGGED_SETTINGS_SQL));
    return { position: await countExecuted(query), values };
  }

  /**
   * mysqld rejects some options before it opens its error log, and validation names the setting, so it is asked first.
   */
  async #whyNotStarted(tried: UserSettings): Promise<string> {
    const { validateWithMysqld } = await import('../../config/mysqld/validate.ts');
    const verdict = await validateWithMysqld(this.#options.mysqlInstall, tried).catch(() => null);
    return verdict?.faults.join('; ') || (await this.complaint()) || `see ${this.errorLog}`;
  }
}
