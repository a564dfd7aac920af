/**
 * Decides which settings a node's mysqld runs with. It lives in the agent's process.
 *
 * - mysqld starts with the [mysqld] section and, over it, the cluster-wide settings. `[server] memory` fills in
 *   the sizes that neither gives.
 * - If it does not start with them, the next attempt uses the last settings that it served with. So a bad setting
 *   neither keeps the node down nor is taken for damaged data. If that fails too, the attempts alternate.
 * - An unsafe value is left out, wherever it comes from (unsafe-settings.ts).
 * - A cluster-wide setting that changes while mysqld runs is applied with SET GLOBAL.
 */

import { statfsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { SettingsReport } from '../../base/cluster-settings.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { DEFAULTS, NATIVE_FOREIGN_KEYS } from '../../mysql/restrictions/mysql-settings.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { MysqldExit } from '../../mysqld/mysqld-host.ts';
import { memorySettings, missingSizes } from '../../mysqld/settings/memory-sizing.ts';
import type { UserSettings, UserSettingValue } from '../../mysqld/settings/my-cnf.ts';
import type { SettingsAt } from '../../mysqld/settings/statement-settings.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { NodeConfig } from '../config.ts';
import { byVariable, MYSQLD_PREFIX, mergeOptions, variableName } from '../input/option-names.ts';
import { parseSize } from '../input/units.ts';
import { LOGGED_CASCADES, ranWithLoggedCascades } from './foreign-key-mode.ts';
import { readSettingsRecord, type SettingsRecord, writeSettingsRecord } from './last-good.ts';
import { ignoredLine, unsafeSettings, withoutUnsafe } from './unsafe-settings.ts';

export type KeeperOptions = Readonly<{
  dataDir: string;
  mysqlVersion: string;
  /** The newest configuration. */
  config: () => Pick<NodeConfig, 'mysqld' | 'clusterWide' | 'memoryBytes'>;
  /** A mysqld has outlived the agent before this one. */
  isRunning: boolean;
  /** Rejects with mysqld's error if it refuses the statement. */
  execute: (statement: string) => Promise<unknown>;
  /** Asks mysqld for the settings that the binlog does not record, and for how far it has come. */
  readUnlogged?: () => Promise<SettingsAt>;
  /** Why mysqld has just failed to start with these settings. */
  whyNotStarted: (settings: UserSettings) => Promise<string>;
  log: Logger;
}>;

const ER_UNKNOWN_SYSTEM_VARIABLE = 1193;
const ER_WRONG_TYPE_FOR_VAR = 1232;
const ER_READ_ONLY_VARIABLE = 1238;

const UNLOGGED_CHANGES_MAX = 8;
const CLONE_PACKET_BYTES_MIN = 2 * 1024 * 1024;

/** Options whose variable has another name. */
const VARIABLE_OF: Readonly<Record<string, string>> = { default_time_zone: 'time_zone' };

/** For these, DEFAULT means the value that mysqld has started with, which may be another on each node. */
const COMPILED_DEFAULTS: Readonly<Record<string, string>> = { default_time_zone: 'SYSTEM' };

/** A value that SET GLOBAL did not take. `reason` is null if a restart will take it. */
type Refused = Readonly<{ value: UserSettingValue | undefined; reason: string | null }>;

export class SettingsKeeper {
  readonly #options: KeeperOptions;
  readonly #refused = new Map<string, Refused>();
  #record: SettingsRecord;
  /** The settings that mysqld did not start with. They are not tried again while the last good ones work. */
  #rejected: UserSettings | null = null;
  #starts = 0;
  #hasServed = false;
  #startFailed = false;
  /** The configuration that the present mysqld has been brought in line with. */
  #applied: ReturnType<KeeperOptions['config']> | null = null;
  #report: SettingsReport = { version: 0, pendingRestart: [], failures: [], rollback: '' };

  constructor(options: KeeperOptions) {
    this.#options = options;
    const record = readSettingsRecord(options.dataDir);
    // A mysqld that an earlier release started has no record. It runs with what the file says.
    const { mysqld } = options.config();
    const unknown = { started: mysqld, running: mysqld, fromCluster: [], rollback: '' };
    const { keepsLoggedCascades = ranWithLoggedCascades(options.dataDir, record, options.mysqlVersion) } = record;
    this.#record = { ...record, ...(options.isRunning && record.started !== null ? {} : unknown), keepsLoggedCascades };
  }

  /** What goes into my.cnf and into a new data directory. */
  get forStart(): UserSettings {
    return (this.#starts === 0 ? null : this.#record.started) ?? this.#wanted();
  }

  /** What mysqld runs with now. It is another object after each start and each change. */
  get running(): UserSettings {
    return this.#record.running;
  }

  get report(): SettingsReport {
    return this.#report;
  }

  /** Says why MySQL would refuse a CLONE between this node and another, or ''. */
  get cloneObstacle(): string {
    const { mysqld, clusterWide } = this.#options.config();
    const packet =
      byVariable(clusterWide.mysqld).get('max_allowed_packet') ?? byVariable(mysqld).get('max_allowed_packet');
    const isTooSmall = packet !== undefined && (parseSize(String(packet)) ?? Number(packet)) < CLONE_PACKET_BYTES_MIN;
    return isTooSmall ? 'CLONE needs a max_allowed_packet of at least 2M on every node' : '';
  }

  /** What `phxsql status` shows. */
  get warnings(): readonly string[] {
    const { pendingRestart, failures } = this.#report;
    // The settings are only to blame once mysqld has served with the old ones.
    const rollback = this.#hasServed ? this.#report.rollback : '';
    return [
      ...(rollback === ''
        ? []
        : [
            `MySQL does not start with its new settings, so it runs with the last good ones. Correct them: ${rollback}`,
          ]),
      ...unsafeSettings(this.#options.config().mysqld).map(ignoredLine),
      ...(this.cloneObstacle === '' ? [] : [`This node cannot be repaired or copied, because ${this.cloneObstacle}.`]),
      ...failures.map(({ name, reason }) => `The cluster-wide setting ${name} is not in effect: ${reason}`),
      ...(pendingRestart.length === 0
        ? []
        : [`A restart is needed for ${pendingRestart.join(', ')}. Run \`phxsql config apply\`.`]),
    ];
  }

  /** mysqld exits with status 1 when it aborts, and with status 2 or a signal when it crashes. */
  exited({ code, signal }: MysqldExit): void {
    const failed = code === 1 || code === 2 || signal === 'SIGABRT' || signal === 'SIGSEGV';
    this.#startFailed = failed && !this.#hasServed && this.#starts > 0;
  }

  /** Chooses the settings for the mysqld that is about to start. */
  async beforeStart(): Promise<void> {
    const { whyNotStarted, log, config } = this.#options;
    const { good, started } = this.#record;
    let { rollback } = this.#record;
    if (this.#startFailed && this.#rejected !== null) this.#rejected = null;
    else if (this.#startFailed && good !== null && started !== null && !isDeepStrictEqual(good.settings, started)) {
      rollback = await whyNotStarted(started);
      if (ruleHolds('bad-settings-roll-back')) this.#rejected = started;
      log.event('mysqld', 'mysqld did not start with its new settings, so the last good ones are tried', {
        reason: rollback,
      });
    }
    const wanted = this.#wanted();
    if (!isDeepStrictEqual(this.#rejected, wanted)) this.#rejected = null;
    const settings = this.#rejected === null || good === null ? wanted : withoutUnsafe(good.settings);
    this.#starts += 1;
    this.#startFailed = false;
    this.#hasServed = false;
    this.#applied = null;
    this.#refused.clear();
    this.#save({
      started: settings,
      running: settings,
      fromCluster: [...byVariable(config().clusterWide.mysqld).keys()],
      rollback: this.#rejected === null ? '' : rollback,
      ignored: unsafeSettings(config().mysqld).map(({ name }) => name),
    });
    this.#report = { ...this.#report, pendingRestart: [], failures: [], rollback: this.#record.rollback };
  }

  /** Called regularly while mysqld runs, one call at a time. It sends no statement unless a setting has changed. */
  async poll(isServing: boolean): Promise<void> {
    const { mysqlVersion } = this.#options;
    if (isServing && !this.#hasServed) {
      this.#hasServed = true;
      this.#save({ good: { settings: this.#record.started ?? {}, mysqlVersion } });
    }
    const config = this.#options.config();
    if (!this.#hasServed || config === this.#applied) return;
    if (
      this.#record.keepsLoggedCascades &&
      byVariable({ ...config.mysqld, ...config.clusterWide.mysqld }).has(NATIVE_FOREIGN_KEYS)
    ) {
      this.#save({ keepsLoggedCascades: false });
    }
    const start = this.#starts;
    const wanted = byVariable(this.#wanted());
    const cluster = byVariable(config.clusterWide.mysqld);
    // A mysqld that an earlier release started may run with unsafe values.
    const unsafe = unsafeSettings(this.#record.running).map(({ name }) => variableName(name));
    for (const variable of new Set([
      ...cluster.keys(),
      ...unsafe,
      ...this.#record.fromCluster,
      ...this.#refused.keys(),
    ])) {
      const value = wanted.get(variable);
      const refused = this.#refused.get(variable);
      if (refused !== undefined && isDeepStrictEqual(refused.value, value)) continue;
      this.#refused.delete(variable);
      if (isDeepStrictEqual(byVariable(this.#record.running).get(variable), value)) continue;
      const reason = await this.#setGlobal(variable, value);
      if (start !== this.#starts) return;
      if (reason === '') this.#took(variable, value);
      else this.#refused.set(variable, { value, reason });
    }
    await this.#noteUnlogged();
    if (start !== this.#starts) return;
    this.#applied = config;
    const changes = this.#record.unlogged?.slice(1) ?? [];
    const refused = [...this.#refused].map(([variable, { reason }]) => ({
      name: `${MYSQLD_PREFIX}${variable}`,
      reason,
    }));
    this.#report = {
      version: config.clusterWide.version,
      overridden: config.clusterWide.overridden ?? [],
      pendingRestart: refused.filter(({ reason }) => reason === null).map(({ name }) => name),
      failures: [
        ...config.clusterWide.failures,
        ...unsafeSettings(config.clusterWide.mysqld).map(({ name, reason }) => ({
          name: `${MYSQLD_PREFIX}${variableName(name)}`,
          reason: `${reason}. Remove it with \`phxsql config unset\`.`,
        })),
        ...refused.flatMap(({ name, reason }) => (reason === null ? [] : [{ name, reason }])),
      ],
      rollback: isDeepStrictEqual(wanted, byVariable(this.#record.running)) ? '' : this.#record.rollback,
      ...(changes.length > 0 && { unloggedChanges: JSON.stringify(changes) }),
    };
  }

  /** The archive takes these changes from the report, so that a restore makes them at the same place. */
  async #noteUnlogged(): Promise<void> {
    const now = await this.#options.readUnlogged?.();
    const { unlogged = [] } = this.#record;
    if (now === undefined || isDeepStrictEqual(now.values, unlogged.at(-1)?.values)) return;
    const [first, ...changes] = unlogged;
    const earlier = changes.filter(({ position }) => position < now.position).slice(1 - UNLOGGED_CHANGES_MAX);
    this.#save({ unlogged: first === undefined ? [now] : [first, ...earlier, now] });
  }

  #wanted(): UserSettings {
    const { mysqld, clusterWide, memoryBytes } = this.#options.config();
    const kept = this.#record.keepsLoggedCascades ? LOGGED_CASCADES : {};
    const given = mergeOptions(
      [kept, mysqld, clusterWide.mysqld].flatMap((settings) => Object.entries(withoutUnsafe(settings))),
    );
    if (memoryBytes == null) return given;
    const sizes = memorySettings(memoryBytes, diskBytesOf(this.#options.dataDir));
    return { ...missingSizes(sizes, [...byVariable(given).keys()], this.#options.mysqlVersion), ...given };
  }

  /** '' on success, null if only a restart can set it, else mysqld's reason. Rejects if mysqld cannot be reached. */
  async #setGlobal(variable: string, value: UserSettingValue | undefined): Promise<string | null> {
    if (typeof value === 'object') return null;
    const given = value ?? DEFAULTS.find(({ name }) => name === variable)?.value ?? COMPILED_DEFAULTS[variable];
    const text = typeof given === 'boolean' ? (given ? 'ON' : 'OFF') : String(given);
    const number = /^-?\d+(\.\d+)?$/.test(text) ? text : parseSize(text);
    const literals = given === undefined ? ['DEFAULT'] : [...(number === null ? [] : [number]), sqlText(text)];
    let reason = '';
    for (const literal of literals) {
      try {
        await this.#options.execute(`SET GLOBAL ${VARIABLE_OF[variable] ?? variable} = ${literal}`);
        return '';
      } catch (error) {
        const errno = sqlErrno(error);
        if (errno === null) throw error;
        if (errno === ER_READ_ONLY_VARIABLE || errno === ER_UNKNOWN_SYSTEM_VARIABLE) return null;
        reason = reasonOf(error);
        if (errno !== ER_WRONG_TYPE_FOR_VAR) break;
      }
    }
    return reason;
  }

  #took(variable: string, value: UserSettingValue | undefined): void {
    const running = byVariable(this.#record.running);
    if (value === undefined) running.delete(variable);
    else running.set(variable, value);
    this.#options.log.info('changed a MySQL variable', { variable });
    this.#save({
      running: Object.fromEntries(running),
      fromCluster: [...new Set([...this.#record.fromCluster, variable])],
    });
  }

  /** A full disk must not stop mysqld from here: the record only serves a later rollback. */
  #save(change: Partial<SettingsRecord>): void {
    this.#record = { ...this.#record, ...change };
    try {
      writeSettingsRecord(this.#options.dataDir, this.#record);
    } catch (error) {
      this.#options.log.warn("cannot record mysqld's settings", { reason: reasonOf(error) });
    }
  }
}

/** Returns the size of the file system, or Infinity if it is unknown. */
function diskBytesOf(path: string): number {
  try {
    const stats = statfsSync(path);
    return stats.blocks * stats.frsize || Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
