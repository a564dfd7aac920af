// The entry point of the binlogsvr process, which runs the replicated log, sync and the dump server.

import { createHash } from 'node:crypto';
import { readAdopted } from '../../agent/host/datadir/adopted-file.ts';
import { nodePaths } from '../../agent/host/node-paths.ts';
import { normaliseSettingName } from '../../agent/mysqld/mysql-settings.ts';
import { INTERNAL_ACCOUNTS, internalPassword, otherPasswords } from '../../base/accounts.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { ToBinlogsvr } from '../../base/ipc.ts';
import { mysqldServerId, syncServerId } from '../../base/server-ids.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { systemRandom } from '../../base/system/system-random.ts';
import { startBinlogsvr } from '../../binlogsvr/binlogsvr.ts';
import { startDumpServer } from '../../binlogsvr/dump/dump-server.ts';
import { LogHold } from '../../binlogsvr/log/log-hold.ts';
import { certificateStatus, mysqlCertificateFiles } from '../../proto/tls-files.ts';
import { AppendGate } from '../../sync/append-gate.ts';
import { appendStoreOf } from '../../sync/append-store.ts';
import { mysqldSource } from '../../sync/mysqld-source.ts';
import { Sync } from '../../sync/sync.ts';
import { configChecksum } from '../config/config-checksum.ts';
import { givenConfig, LiveConfig } from '../config/live-config.ts';
import { readReplicaPassword, replicaPasswordFileOf } from '../config/replica-password.ts';
import { version } from '../entry.ts';
import { JournalFile, readJournal } from '../journal/journal-file.ts';
import { askForLevel } from '../log-level.ts';
import { readLogs } from '../log-reader.ts';
import { createLogger } from '../logger.ts';
import type { Sample } from '../metrics/measures.ts';
import { binlogsvrSamples } from '../metrics/of-binlogsvr.ts';
import { eventSamples } from '../metrics/of-journal.ts';
import { readMysqlInstall } from '../node-dir.ts';
import { DIED_OF } from '../process/child.ts';
import { STOP_MS } from '../process/stop-times.ts';
import { watchCertificates } from './certificate-watch.ts';
import { answerSupervisor, dieWithSupervisor, onStop, watchSupervisor } from './component.ts';
import { DumpSource } from './dump-source.ts';
import { SingleNodeBootstrap } from './lone-bootstrap.ts';
import { readLostVoters, writeLostVoters } from './lost-voters.ts';
import { askOwnMysqld } from './own-mysqld.ts';
import { sendSettingsToSupervisor } from './settings-messages.ts';
import { shareForeignKeyMode } from './share-foreign-key-mode.ts';
import { VerifyHolds } from './verify-holds.ts';

/** The time allowed for sending a call's response before the process exits. */
const ANSWER_MS = 200;
/** A member dials a returning node within this time, however it was unreachable before (binlogsvr/peers/peers.ts). */
const MEMBERS_CALL_MS = 8_000;
/** The most events in one response. */
const EVENTS_MAX = 10_000;

/**
 * Runs the node's store together with its writer and its readers. They share one process so that an append needs no
 * RPC. The binlog flows from the local mysqld through sync into the replicated log, and from there through the dump
 * server to replicas and CDC clients.
 */
export async function runBinlogsvr(): Promise<void> {
  dieWithSupervisor();
  let samples: () => readonly Sample[] = () => [];
  const questions = answerSupervisor('binlogsvr', () => samples());
  const config = await givenConfig();
  const { cluster, node, self, security, lease, dataDir, listen } = config;
  // An adopted server bootstraps its cluster alone, so that an empty node can never propose the baseline first.
  const adopted = (await readAdopted(dataDir)) !== null;
  const nodes = adopted ? [self] : config.nodes;
  const founder = new SingleNodeBootstrap({
    dataDir,
    alone: config.join === null && nodes.length === 1,
    adopted,
    until: config.foundUntil,
    wallMs: systemClock.wall(),
  });
  const journal = new JournalFile(dataDir, 'binlogsvr', node, systemClock);
  const log = createLogger('binlogsvr', node, 1, journal);
  const live = new LiveConfig(config);
  const clock = systemClock;
  watchSupervisor(questions, clock, log);
  const witness = config.join?.kind === 'witness';
  let holds: VerifyHolds | null = null;
  const source = new DumpSource(live, log);
  const binlogsvr = await startBinlogsvr({
    cluster,
    self,
    listen,
    nodes,
    dataDir,
    security,
    lease,
    purge: live.part((now) => now.log),
    join: config.join !== null || founder.joins,
    ...(founder.listens ? { listenMs: MEMBERS_CALL_MS } : {}),
    clock,
    random: systemRandom,
    log,
    groupCommitMs: config.replication.groupCommitMs,
    configChecksum: Buffer.from(configChecksum(config), 'hex'),
    version: version(),
    mysqlVersion: witness ? '' : readMysqlInstall(config).version,
    suspectStore: process.env[DIED_OF] !== undefined,
    waitForStore: true,
    lost: readLostVoters(dataDir),
    repairsItself: () => live.now.check?.repair === 'auto',
    tools: {
      events: async (since, max) =>
        (await readJournal(dataDir, since, Math.min(max, EVENTS_MAX))).map((entry) => JSON.stringify(entry)),
      logs: async (request) => JSON.stringify(await readLogs(dataDir, request)),
      logLevel: askForLevel,
      hold: async (request) => {
        if (holds === null) throw new PhxError('BUSY', 'hold: this node is still starting');
        return holds.hold(request);
      },
      endHold: (id) => holds?.end(id) ?? false,
      holdForSnapshot: (request) => source.hold(request),
      noteVerify: (text, facts) => log.event('verify', text, facts),
      noteCommand: ({ command, user, host, id }, address) =>
        log.event('command', `${user} on ${host} ran phxsql ${command}`, { address, commandId: id }),
      forceQuorum: (lost) => {
        writeLostVoters(dataDir, lost);
        log.event('member', 'voters were declared lost: this process restarts without them', { lost });
        clock.after(ANSWER_MS, () => process.exit(1));
      },
    },
    onFatal: (error) => {
      // An acceptor that cannot store its votes must not answer.
      log.error('the store failed: this process ends', { reason: String(error) });
      process.exit(1);
    },
  });
  binlogsvr.replicatedLog.events.onChange(() => founder.look(binlogsvr.replicatedLog.state.baseline !== null));
  process.on('message', (message: ToBinlogsvr) => {
    if (message.kind === 'pids') binlogsvr.setPids(JSON.stringify(message.pids));
    if (message.kind === 'backup') binlogsvr.setBackup(message.report === null ? '' : JSON.stringify(message.report));
  });

  sendSettingsToSupervisor(binlogsvr.replicatedLog);
  if (!witness) void shareForeignKeyMode(config, binlogsvr.replicatedLog, clock, log);
  watchCertificates(() => certificateStatus(security.tls, clock.wall()), clock, log);

  const replicatedLog = binlogsvr.replicatedLog;
  const held = new LogHold({
    source: replicatedLog,
    clock,
    takesOver: () => binlogsvr.waiting() === 'election',
    onChange: (listener) => {
      const stops = [replicatedLog.events.onChange(listener), replicatedLog.events.onSuccession(listener)];
      return () => {
        for (const stop of stops) stop();
      };
    },
  });
  const gate = new AppendGate(appendStoreOf(replicatedLog), clock);
  holds = new VerifyHolds(held, gate);

  const account = (name: 'sync' | 'replica' | 'agent') => ({
    user: INTERNAL_ACCOUNTS[name],
    password: internalPassword(security.clusterSecret, name),
    others: otherPasswords(security, name),
  });
  const binlogClientPasswords = (): readonly string[] => {
    try {
      const password = readReplicaPassword(replicaPasswordFileOf(config.rootPasswordFile));
      return password === null ? [] : [password];
    } catch (error) {
      log.warn('cannot read the password of binlog clients, so it is not accepted', { reason: reasonOf(error) });
      return [];
    }
  };
  const sync = new Sync({
    serverId: syncServerId(node),
    replicaUuid: uuidOf(`${cluster} sync ${node}`),
    connect: mysqldSource(account('sync')),
    pid: process.pid,
    store: gate,
    flow: { policy: live.part(({ flow }) => flow), candidateLagMs: binlogsvr.candidateLagMs },
    clock,
    log,
    onStatus: binlogsvr.setSyncStatus,
  });
  binlogsvr.setSyncStatus(sync.status);
  binlogsvr.onReport(({ attachEpoch, mysqlSocket }) => sync.setTarget({ epoch: attachEpoch, socketPath: mysqlSocket }));

  samples = () => [
    ...binlogsvrSamples(binlogsvr, witness ? null : sync, clock.now(), lease.takeoverMs),
    ...eventSamples('binlogsvr', journal),
  ];

  const dump = witness
    ? null
    : await startDumpServer({
        host: listen,
        port: self.dump,
        ...source.dumpOptions(held, replicatedLog),
        ownServerId: mysqldServerId(node),
        serverUuid: uuidOf(`${cluster} dump`),
        serverVersion: readMysqlInstall(config).version,
        settings: live.part(({ mysqld, clusterWide }) =>
          Object.fromEntries(
            Object.entries({ ...mysqld, ...clusterWide.mysqld }).map(([name, value]) => [
              normaliseSettingName(name),
              String(value),
            ]),
          ),
        ),
        account: {
          ...account('replica'),
          // The passwords are read at each login, so that one that was just set works at once.
          get others(): readonly string[] {
            return [...otherPasswords(security, 'replica'), ...binlogClientPasswords()];
          },
        },
        tls: security.tls === null ? null : mysqlCertificateFiles(security.tls),
        source: replicatedLog,
        totals: binlogsvr.rowTotals,
        repaired: binlogsvr.repairedTables,
        askApplier: askOwnMysqld(mysqldSource(account('agent')), nodePaths(dataDir).socket),
        waiting: binlogsvr.waiting,
        onChange: (listener) => replicatedLog.events.onChange(listener),
        consumers: replicatedLog.retention.consumers,
        clock,
        log,
      });
  onStop(STOP_MS.binlogsvr, log, async () => {
    await sync.close();
    await dump?.close();
    await binlogsvr.close();
  });
}

/** Derives a UUID from a name, so that a restarted process does not look like a different server. */
function uuidOf(name: string): string {
  const hex = createHash('sha256').update(name).digest('hex');
  return [hex.slice(0, 8), hex.slice(8, 12), `5${hex.slice(13, 16)}`, `8${hex.slice(17, 20)}`, hex.slice(20, 32)].join(
    '-',
  );
}
