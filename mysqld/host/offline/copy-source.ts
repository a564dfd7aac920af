/** Copies a running MySQL server, and turns the copy into the data of a standby cluster's first node. */

import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import { exists, makePrivateDirectory, syncDirectory, writeDurably } from '../../../base/system/durable-file.ts';
import { readText } from '../../../base/system/text-file.ts';
import { addressText } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Fault, serverFaults } from '../../datadir/adoption.ts';
import { encodeSource, type Source, sourceIn } from '../../standby-source.ts';
import { cloneInstance } from '../clone/clone-instance.ts';
import { PROGRESS_SQL, progressOf } from '../clone/local-clone.ts';
import { type Adopted, adoptedFileOf, type StandbyFile } from '../files/adopted-file.ts';
import { nodePaths } from '../files/node-paths.ts';
import { type AdoptOptions, changeAccounts, factsOf, removeOwnBinlog, startArgs } from './adopt-datadir.ts';
import { initialiseArgs, initialiseDatadir } from './datadir.ts';
import { OfflineServer } from './offline-server.ts';

const PROGRESS_EVERY_MS = 5_000;
const MIB = 1024 * 1024;
/** The cluster loads the first two itself, and excludes the others. */
const OWN_PLUGINS = '^(mysql_clone|semisync_|group_replication)';

const SILENT: Logger = { debug() {}, info() {}, warn() {}, error() {}, event() {} };

/** The mysqld that is copied. */
export type Donor = Pick<Source, 'sslMode' | 'sslCa'> &
  Readonly<{
    host: string;
    port: number;
    user: string;
    password: string;
    /** CLONE needs these server variables to be equal on both sides, and these plugin libraries to be loaded. */
    variables: Readonly<Record<string, string>>;
    plugins: readonly string[];
  }>;

export type CopyOptions = Omit<AdoptOptions, 'datadir' | 'binlogIndex'> &
  Readonly<{
    donor: Donor;
    /** The source as the log is to hold it. */
    source: string;
    /** Creates a data directory with the source's data and GTIDs. Without it, the source is copied with CLONE. */
    copyInto?: (datadir: string) => Promise<void>;
    /** Returns what keeps a copy with these GTIDs from following the source. */
    check: (copied: GtidSet) => Promise<readonly Fault[]>;
  }>;

export const copyDirOf = (nodeDir: string): string => join(nodeDir, 'copy-of-source');

/**
 * All work is done in a folder of its own, and the data is moved into place last. So a run that fails or is interrupted
 * can simply be repeated. The source is only read.
 * @throws PhxError DIR_FOREIGN, DISK_TOO_SMALL, MYSQL_UNSUITABLE
 */
export async function copySource(options: CopyOptions): Promise<Adopted> {
  const { nodeDir, source } = options;
  const { datadir } = nodePaths(nodeDir);
  for (const path of [datadir, join(nodeDir, 'store')]) {
    if (!(await exists(path))) continue;
    throw new PhxError('DIR_FOREIGN', `Cannot make a standby: ${path} exists already.`, {
      hint: 'A standby begins with an empty data directory.',
    });
  }
  const work = copyDirOf(nodeDir);
  await rm(work, { recursive: true, force: true });
  await makePrivateDirectory(work);
  try {
    const copy = join(work, 'data');
    await (options.copyInto?.(copy) ?? clone(options, join(work, 'recipient'), copy));
    const followed = sourceIn({ source }) as Source;
    const format = followed.ignoredTables === undefined ? 2 : 3;
    const { upkeep, ...adopted } = await prepare(options, copy);
    const file: StandbyFile = { format, ...adopted, source: encodeSource({ ...followed, upkeep }) };
    await writeDurably(adoptedFileOf(nodeDir), `${JSON.stringify(file, null, 2)}\n`);
    await rename(copy, datadir);
    await syncDirectory(nodeDir);
    return file;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

/** Only a running mysqld can receive a clone, so an empty one is started in `recipient`. */
async function clone(options: CopyOptions, recipient: string, copy: string): Promise<void> {
  const { install, donor, settings, clock, say } = options;
  say(`copying ${addressText(donor)}, which keeps serving`);
  await initialiseDatadir({ ...options, datadir: recipient, templateDir: null, log: SILENT });
  const args = [
    ...[...new Set(['mysql_clone.so', ...donor.plugins])].map((library) => `--plugin-load-add=${library}`),
    ...Object.entries(donor.variables).map(([name, value]) => `--${name}=${value}`),
    ...initialiseArgs(settings),
  ];
  await using server = await OfflineServer.start({ install, datadir: recipient, clock, args });
  const done = new AbortController();
  const watching = showProgress(server, options, done.signal);
  try {
    // AppArmor may keep mysqld from reading the operator's file.
    const sslCa = donor.sslCa && join(recipient, 'source-ca.pem');
    if (sslCa !== '') await writeDurably(sslCa, readText(donor.sslCa));
    await cloneInstance({ ...donor, sslCa, usesTls: donor.sslMode !== 'DISABLED' }, (sql) => server.query(sql), copy);
  } catch (error) {
    // The cause is left out, because it holds the statement and so the password.
    throw new PhxError('MYSQL_UNSUITABLE', `Cannot copy ${addressText(donor)}: ${reasonOf(error)}`);
  } finally {
    done.abort();
    await watching;
  }
}

async function showProgress(server: OfflineServer, { clock, say }: CopyOptions, done: AbortSignal): Promise<void> {
  try {
    for (;;) {
      await delay(clock, PROGRESS_EVERY_MS, done);
      const { doneBytes = 0, estimateBytes = 0 } = progressOf(await server.queryAside(PROGRESS_SQL)) ?? {};
      if (estimateBytes > 0) say(`copied ${Math.round(doneBytes / MIB)} of ${Math.round(estimateBytes / MIB)} MiB`);
    }
  } catch {
    // The copy has ended, and reports its own error.
  }
}

/** Checks the copy and changes its accounts, as `init --adopt` does with a stopped server. `upkeep` has the GTIDs of that. */
async function prepare(options: CopyOptions, datadir: string): Promise<Adopted & Readonly<{ upkeep: string }>> {
  const { install, clock, donor, check, say } = options;
  say('starting the copy without network, to check it');
  const args = startArgs({ ...options, datadir });
  await using server = await OfflineServer.start({ install, datadir, clock, args });
  // A source that is itself a replica passes its channels on.
  await server.query('RESET REPLICA ALL');
  const facts = await factsOf(server, GtidSet.EMPTY);
  // They belong to a coordinator that is still running, so nobody must resolve them by hand.
  const ofXa = {
    what: 'XA transactions were prepared when the copy ended',
    todo: 'pause all XA transactions, and run the command again',
  };
  const faults = [
    ...serverFaults({ ...facts, preparedXa: 0 }),
    ...(facts.preparedXa > 0 ? [ofXa] : []),
    ...(await check(GtidSet.parse(facts.gtidExecuted))),
  ];
  if (faults.length > 0) throw cannotFollow(addressText(donor), faults);
  await server.query(`DELETE FROM mysql.plugin WHERE dl RLIKE '${OWN_PLUGINS}'`);
  const adopted = await changeAccounts(server, options);
  await server.stop();
  await removeOwnBinlog(datadir);
  return { ...adopted, upkeep: GtidSet.parse(adopted.gtidSet).subtract(GtidSet.parse(facts.gtidExecuted)).toString() };
}

/** Lists all faults with their remedies, so that they can be fixed at once. */
export function cannotFollow(name: string, faults: readonly Fault[]): PhxError {
  return new PhxError('MYSQL_UNSUITABLE', faultsText(`Cannot follow ${name}:`, faults));
}

export const faultsText = (refusal: string, faults: readonly Fault[]): string =>
  [refusal, ...faults.map(({ what, todo }) => `  - ${what}. Fix: ${todo}.`)].join('\n');
