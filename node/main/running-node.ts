import { closeSync } from 'node:fs';
import { adviceOf, PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { readCachedSettings } from '../../config/cluster-wide.ts';
import { type NodeConfig, readNodeConfig } from '../../config/config.ts';
import { keepStartedFile } from '../../config/started-file.ts';
import { sampleOfViews } from '../../observe/monitor/cluster-sample.ts';
import { endAllOf } from '../../observe/pids/end-all.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import { ClusterWatch, type ViewListener } from '../../proxy/routing/cluster-watch.ts';
import { rememberedTarget } from '../../proxy/routing/remembered-target.ts';
import type { FromProxy } from '../../proxy/routing/view.ts';
import { APPLY_SIGNAL, type ApplyOutcome, takeRestartRequest, writeApplyState } from '../process/apply-request.ts';
import { batchScheduling, INHERITED_SCHEDULING } from '../process/cpu/batch-scheduling.ts';
import { Priorities } from '../process/cpu/cpu-priority.ts';
import { watchPriorities } from '../process/cpu/priority-watch.ts';
import { SpareCore } from '../process/cpu/spare-core.ts';
import type { Command } from '../process/launcher.ts';
import { proxyCommands } from '../process/proxy-workers.ts';
import {
  AGENT_RUNTIME,
  BACKGROUND_RUNTIME,
  BINLOGSVR_RUNTIME,
  componentOf,
  PROXY_RUNTIME,
} from '../process/runtime.ts';
import { type ProxyFeed, Supervisor } from '../process/supervisor.ts';
import { checkSeries, checkSetup, type NodeSetup, restartScope, writeSetup } from './node-setup.ts';

/**
 * The supervisor's process outlives every `config apply`. So that command needs nobody to start the node again, and in
 * a container it does not end the container that it runs in.
 */
export class RunningNode {
  readonly #log: Logger;
  #setup: NodeSetup;
  #supervisor: Supervisor;
  #proxies: readonly Command[] = [];
  #priorityWatch: Disposable | null = null;
  #applying: Promise<void> = Promise.resolve();
  #answered = 0;
  #stopping = false;

  constructor(setup: NodeSetup, log: Logger) {
    this.#log = log;
    this.#setup = setup;
    this.#supervisor = this.#start();
    this.#answer(null);
  }

  /** Takes the settings of the file that need no restart. */
  reload(): void {
    const changed = this.#setup.reloaded.reload();
    if (changed !== null) this.#supervisor.reload(changed);
  }

  /** Takes all settings of the file, after any earlier request. Rejects if the stopped node cannot start again. */
  apply(): Promise<void> {
    this.#applying = this.#applying.then(async () => {
      const outcome = await this.#apply();
      if (!this.#stopping) this.#answer(outcome);
    });
    return this.#applying;
  }

  stop(): Promise<void> {
    this.#stopping = true;
    return this.#stopSupervisor();
  }

  killAll(): Promise<void> {
    return this.#supervisor.killAll();
  }

  async #stopSupervisor(): Promise<void> {
    using _watch = this.#priorityWatch;
    this.#priorityWatch = null;
    await this.#supervisor.stop();
  }

  async #apply(): Promise<ApplyOutcome> {
    const restartsAll = takeRestartRequest(this.#setup.config.dataDir);
    let next: NodeSetup;
    try {
      next = await this.#checkFile();
    } catch (error) {
      this.#log.event('node', 'the configuration was not applied', { reason: reasonOf(error) });
      return { refusal: adviceOf(error) };
    }
    const scope = restartsAll ? 'node' : restartScope(this.#setup, next);
    await (scope === 'node' ? this.#restartAll(next) : this.#restartMysqld(next));
    return { restarted: scope };
  }

  async #checkFile(): Promise<NodeSetup> {
    const { file, node, dataDir } = this.#setup.config;
    const config = readNodeConfig(file);
    if (config.node !== node || config.dataDir !== dataDir)
      throw new PhxError('CONFIG_INVALID', `${file}: node and data_dir cannot change while the node runs.`);
    return await checkSetup(config, this.#log);
  }

  async #restartMysqld(next: NodeSetup): Promise<void> {
    if (next.install !== null) this.#log.event('node', 'restarting mysqld to apply the configuration');
    await this.#supervisor.restartMysqld(() => {
      const { clusterSettings } = this.#setup.reloaded;
      this.#setup = next;
      keepStartedFile(next.config.dataDir, next.text);
      return next.reloaded.withClusterSettings(clusterSettings) ?? next.config;
    });
  }

  async #restartAll(next: NodeSetup): Promise<void> {
    this.#log.event('node', 'asked to stop', { signal: APPLY_SIGNAL });
    await this.#stopSupervisor();
    await endAllOf(next.config.dataDir, 'node', systemClock);
    await checkSeries(next, this.#log);
    if (this.#stopping) return;
    for (const shared of this.#proxies[0]?.inherits ?? []) closeSync(shared);
    this.#setup = next;
    this.#supervisor = this.#start();
  }

  #start(): Supervisor {
    const { config, reloaded, install } = this.#setup;
    const log = this.#log;
    writeSetup(this.#setup);
    for (const warning of config.warnings) log.warn(warning);
    this.#proxies = proxyCommands(componentOf('proxy', config, PROXY_RUNTIME), config, log);
    const batched = config.proxy.batchScheduling ? batchScheduling(log) : INHERITED_SCHEDULING;
    const supervisor: Supervisor = new Supervisor({
      nodeDir: config.dataDir,
      config: reloaded.withClusterSettings(readCachedSettings(config.dataDir)) ?? config,
      onClusterSettings: (settings) => {
        const changed = this.#setup.reloaded.withClusterSettings(settings);
        if (changed !== null) supervisor.reload(changed);
      },
      binlogsvr: componentOf('binlogsvr', config, BINLOGSVR_RUNTIME),
      agent: install === null ? null : componentOf('agent', config, AGENT_RUNTIME),
      proxies: this.#proxies.map(batched),
      monitor: componentOf('monitor', config, BACKGROUND_RUNTIME),
      archiver: componentOf('archiver', config, BACKGROUND_RUNTIME),
      scheduled: batched,
      startFeed: (deliver) => startFeed(config, log, deliver),
      clock: systemClock,
      log,
    });
    log.event('node', 'node starts', { node: config.node, cluster: config.cluster, dataDir: config.dataDir });
    supervisor.start();
    const { cpuPriority } = config;
    if (cpuPriority !== 'off') {
      this.#priorityWatch = watchPriorities(
        new Priorities(cpuPriority),
        new SpareCore(config.node, log),
        () => supervisor.pids(),
        systemClock,
        log,
      );
    }
    return supervisor;
  }

  /** A full disk must not end the node from here. */
  #answer(last: ApplyOutcome | null): void {
    if (last !== null) this.#answered += 1;
    try {
      writeApplyState(this.#setup.config.dataDir, { answered: this.#answered, last });
    } catch (error) {
      this.#log.warn('cannot write the file that `config apply` reads', { reason: reasonOf(error) });
    }
  }
}

function startFeed(config: NodeConfig, log: Logger, deliver: ViewListener): ProxyFeed {
  const watch = new ClusterWatch({
    nodes: config.nodes,
    self: config.self,
    connect: (node) => {
      const host = node.id === config.node ? config.local : node.host;
      return createBinlogsvrClient(rememberedTarget({ host, rpc: node.rpc }), config.security, node.id, 'seldom');
    },
    readsWithoutMajority: config.proxy.readsWithoutMajority,
    // The dump port reports in a drain like one more worker.
    workers: config.proxy.workers + 1,
    waitsForOwnNode: true,
    lease: config.lease,
    clock: systemClock,
    log,
  });
  watch.onView(deliver);
  return {
    answer: (question) => watch.answer(question as FromProxy),
    sample: () => sampleOfViews(watch.known, systemClock),
    [Symbol.asyncDispose]: () => watch.close(),
  };
}
