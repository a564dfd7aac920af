// Implements the file operations, SQL and calls to other nodes that a re-clone needs.

import { join } from 'node:path';
import { agentLogin } from '../../../base/accounts.ts';
import { withDeadline } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { bytesUnder, freeDiskBytes, isOnSameDisk } from '../../../base/system/disk-space.ts';
import { exists, readIfThere, removeDurably, writeDurably } from '../../../base/system/durable-file.ts';
import { type NodeAddress, rpcAddress, type Security } from '../../../base/topology.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import type { BinlogsvrClient } from '../../../proto/binlogsvr-types.ts';
import { nodesOf } from '../../../proto/member-nodes.ts';
import { standingIn } from '../../../proto/view-history.ts';
import type { PolledNode } from '../../clone/clone-donor.ts';
import type { CloneHost, CloneSource } from '../../clone/clone-host.ts';
import type { CloneProgress, DataFacts, RecloneJournal } from '../../clone/reclone-plan.ts';
import { type Row, sqlErrno } from '../../mysqld-admin.ts';
import { AdminConnection } from '../connections/admin-connection.ts';
import { DataFolder } from '../files/data-folder.ts';
import { type NodePaths, nodePaths } from '../files/node-paths.ts';
import { parseJournal } from '../files/reclone-journal.ts';
import { cloneInstance, loginAtDonor } from './clone-instance.ts';

const LOOK_MS = 1_000;
const SETTING_MS_MAX = 5_000;
const PROGRESS_MS_MAX = 2_000;
/** In effect there is no limit. A clone that hangs is noticed by its lack of progress. */
const CLONE_MS_MAX = 7 * 86_400_000;
/** This error means success: the copy is complete, and mysqld exits because it cannot restart itself. */
const ER_RESTART_SERVER_FAILED = 3707;

/** In the order of the stages. */
export const PROGRESS_SQL =
  'SELECT STAGE AS stage, STATE AS state, ESTIMATE AS estimate, DATA AS data FROM performance_schema.clone_progress';

export type LocalCloneOptions = Readonly<{
  self: NodeAddress;
  /** The configured nodes. The log may know more members. */
  nodes: readonly NodeAddress[];
  dataDir: string;
  mysqlVersion: string;
  security: Security;
  /** This node's binlogsvr, which knows the members. */
  store: Pick<BinlogsvrClient, 'status'>;
  /** Says which setting would make every CLONE fail, or ''. */
  obstacle: () => string;
  clock: Clock;
}>;

/** The files, connections and calls to other nodes that a re-clone needs. */
export class LocalCloneHost implements CloneHost {
  readonly mysqlVersion: string;
  readonly #options: LocalCloneOptions;
  readonly #paths: NodePaths;
  readonly #folder: DataFolder;
  readonly #work: AdminConnection;
  readonly #watch: AdminConnection;
  readonly #clients = new Map<string, BinlogsvrClient>();

  constructor(options: LocalCloneOptions) {
    this.#options = options;
    this.mysqlVersion = options.mysqlVersion;
    this.#paths = nodePaths(options.dataDir);
    this.#folder = new DataFolder(this.#paths.datadir);
    const login = { socket: this.#paths.socket, ...agentLogin(options.security) };
    this.#work = new AdminConnection(login, options.clock);
    this.#watch = new AdminConnection(login, options.clock);
  }

  async readJournal(): Promise<RecloneJournal | null> {
    const path = this.#paths.reprovision;
    const text = await readIfThere(path);
    return text === null ? null : parseJournal(text, path);
  }

  async writeJournal(journal: RecloneJournal): Promise<void> {
    await writeDurably(this.#paths.reprovision, `${JSON.stringify(journal, null, 2)}\n`);
  }

  async removeJournal(): Promise<void> {
    await removeDurably(this.#paths.reprovision);
  }

  async measure(): Promise<DataFacts> {
    const [bytes, asides] = await Promise.all([this.#folder.bytes(), this.#folder.asides()]);
    const store = join(this.#options.dataDir, 'store');
    const logBytes = (await isOnSameDisk(store, this.#paths.datadir)) ? await bytesUnder(store) : 0;
    return {
      bytes,
      asides,
      logBytes,
      obstacle: this.#options.obstacle(),
      freeBytes: await freeDiskBytes(this.#paths.datadir),
    };
  }

  setAside(folder: string, reason: string, isDisposable: boolean): Promise<void> {
    return this.#folder.setAside(folder, reason, isDisposable);
  }

  async holdsReturnedData(): Promise<boolean> {
    return (await this.#folder.wasSetAside()) || (await exists(this.#paths.history));
  }

  async erase(): Promise<void> {
    await this.#folder.erase();
    // That plan was for a binlog that no longer exists.
    await removeDurably(this.#paths.truncationPlan);
  }

  async poll(): Promise<readonly PolledNode[]> {
    const { store, nodes, self } = this.#options;
    const members = await store.status(LOOK_MS).then(
      (status) => (status.members ?? []).filter(({ kind }) => kind !== 'witness'),
      () => [],
    );
    // Use the log's members, or the configured nodes if the log cannot be asked.
    const known = members.length === 0 ? nodes : nodesOf(members, nodes);
    return Promise.all(known.filter(({ id }) => id !== self.id).map((each) => this.#ask(each)));
  }

  async clone({ maxMiBPerS, ...donor }: CloneSource): Promise<void> {
    const login = await loginAtDonor(donor, this.#options.security);
    try {
      await this.#work.run([`SET GLOBAL clone_max_data_bandwidth = ${Math.floor(maxMiBPerS)}`], SETTING_MS_MAX);
      await cloneInstance(login, (sql, isTheCopy) => this.#work.run([sql], isTheCopy ? CLONE_MS_MAX : SETTING_MS_MAX));
    } catch (error) {
      if (sqlErrno(error) === ER_RESTART_SERVER_FAILED) return;
      // The cause is left out, because it holds the statement and so the password.
      throw new PhxError('MYSQL_DOWN', reasonOf(error));
    }
  }

  async progress(): Promise<CloneProgress | null> {
    const [rows = []] = await this.#watch.run([PROGRESS_SQL], PROGRESS_MS_MAX);
    return progressOf(rows);
  }

  hangUp(): void {
    this.#work.destroy();
    this.#watch.destroy();
  }

  async #ask({ id: node, host, rpc, mysql: port }: NodeAddress): Promise<PolledNode> {
    const { clock, security } = this.#options;
    const address = rpcAddress({ host, rpc });
    let client = this.#clients.get(`${node} ${address}`);
    if (client === undefined) {
      client = createBinlogsvrClient(address, security, node);
      this.#clients.set(`${node} ${address}`, client);
    }
    try {
      const { view, executedIndex } = await withDeadline(clock, LOOK_MS + 100, 'status', client.status(LOOK_MS));
      const agent = view.agentAlive ? view.agent : null;
      const maintenance = view.membership?.maintenance === true;
      const answer = { agent, logSet: view.gtidSet, executedIndex, maintenance, standing: standingIn(view) };
      return { node, host, port, answer, error: '' };
    } catch (error) {
      return { node, host, port, answer: null, error: reasonOf(error) };
    }
  }
}

/** Reads performance_schema.clone_progress, which has one row for each stage of the last clone. */
export function progressOf(rows: readonly Row[]): CloneProgress | null {
  if (rows.length === 0) return null;
  const stages = rows.map((row) => ({
    stage: String(row['stage']),
    state: String(row['state']),
    estimate: Number(row['estimate'] ?? 0),
    data: Number(row['data'] ?? 0),
  }));
  const now =
    stages.find(({ state }) => state === 'In Progress') ?? stages.findLast(({ state }) => state === 'Completed');
  return {
    stage: now?.stage ?? '',
    doneBytes: stages.reduce((sum, { data }) => sum + data, 0),
    estimateBytes: stages.reduce((sum, { estimate }) => sum + estimate, 0),
  };
}
