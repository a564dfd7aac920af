// Connects the dump port to the proxy's relay, so that it serves SQL and snapshots to MySQL accounts.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { PhxError } from '../../base/errors.ts';
import type { ProxySession } from '../../base/messages/proxy-session.ts';
import { hasOtherCandidate } from '../../base/other-candidate.ts';
import type { Logger } from '../../base/ports.ts';
import { DUMP_SERVER_ID } from '../../base/server-ids.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { rpcAddress } from '../../base/topology.ts';
import type { LogSource } from '../../binlogsvr/core/log/log-source.ts';
import type { ReplicatedLog } from '../../binlogsvr/core/replicated-log.ts';
import { electionOf, isElectable, kindOf } from '../../binlogsvr/core/state/membership.ts';
import type { Member } from '../../binlogsvr/core/state/values.ts';
import type { DumpServerOptions } from '../../binlogsvr/dump/dump-session.ts';
import { CATCH_UP_MS } from '../../binlogsvr/dump/dumped-log.ts';
import { SnapshotHold } from '../../binlogsvr/dump/snapshot-hold.ts';
import type { LiveConfig } from '../../config/live-config.ts';
import type { SnapshotHoldRequest } from '../../mysql/source/relay-interface.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { siteFactsOf } from '../../mysqld/site-facts.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { DEFAULT_PROXY_LIMITS } from '../../proxy/net/limits.ts';
import type { ToProxy } from '../../proxy/routing/view.ts';
import { SourceRelay } from '../../proxy/source/source-relay.ts';
import { splitOptions } from './split-options.ts';

const HOLD_CALL_MS = CATCH_UP_MS + 1000;

type SourceOptions = Pick<
  DumpServerOptions,
  'serverId' | 'hostname' | 'retention' | 'relay' | 'ownSource' | 'barrier' | 'isCurrent' | 'site'
>;

/** Create it before the log opens, because the supervisor sends its first view at once. */
export class DumpSource {
  readonly #live: LiveConfig;
  readonly #relay: SourceRelay;
  /** The clients for other nodes, by address. They stay until the process ends. */
  readonly #clients = new Map<string, ReturnType<typeof createBinlogsvrClient>>();
  #hold: SnapshotHold | null = null;

  constructor(live: LiveConfig, log: Logger) {
    this.#live = live;
    const { proxy, dataDir } = live.now;
    const { limits, settings } = splitOptions(live.now, live);
    this.#relay = new SourceRelay({
      limits,
      // allow_from and require_tls apply here too. Access rules and rate limits belong to the statement-aware port.
      settings: {
        ...settings,
        certificate: settings.certificate ?? mysqldCertificate(dataDir),
        access: [],
        rates: [],
      },
      sendsHeader: proxy.sendsHeader,
      leaseLostMs: DEFAULT_PROXY_LIMITS.leaseLostMs,
      // If the supervisor is gone, this process ends anyway.
      send: (message) => process.send?.(message, undefined, undefined, () => {}),
      replicas: { hold: (node, request) => this.#holdOn(node, request), preferred: () => this.#preferred() },
      clock: systemClock,
      log,
    });
    process.on('message', (message: ToProxy) => {
      if (message.kind === 'view') this.#relay.setView(message.view);
      if (message.kind === 'sessionStates') this.#relay.sessionStates.answered(message.ticket, message.states);
    });
  }

  dumpOptions(
    source: LogSource,
    log: Pick<ReplicatedLog, 'barrier' | 'contact' | 'state'>,
    view: () => View,
  ): SourceOptions {
    const isCurrent = (): boolean => log.contact.isCurrentAt(log.state.appliedIndex);
    const { cluster, node, flow } = this.#live.now;
    this.#hold = new SnapshotHold({
      self: node,
      source,
      cluster: () => {
        const { master, replicas } = this.#relay.view;
        const electable = this.#members.filter(isElectable).map((member) => member.node);
        const isNeeded = electable.includes(node) && !hasOtherCandidate(node, replicas, electable);
        return { hasMaster: master !== null, hasOtherCandidate: !isNeeded };
      },
      lastCandidateMs: flow.killBlockersAfterMs,
      clock: systemClock,
    });
    return {
      serverId: DUMP_SERVER_ID,
      hostname: cluster,
      retention: this.#live.part((now) => now.log),
      relay: this.#relay,
      ownSource: this.#hold.source,
      barrier: (timeoutMs) => log.barrier(timeoutMs),
      isCurrent,
      site: () => {
        const { history, appliedIndex: index, lastTransactionIndex: lastTransaction } = log.state;
        const facts = { history: { ...history, index }, lastTransaction, isCurrent: isCurrent() };
        return history.id === '' ? null : JSON.stringify(siteFactsOf(view(), facts));
      },
    };
  }

  async hold(request: SnapshotHoldRequest): Promise<number> {
    if (this.#hold === null) throw new PhxError('UNAVAILABLE', 'this node has no dump port, or is still starting');
    return this.#hold.request(request);
  }

  listSessions(): ProxySession[] {
    return this.#relay.listSessions();
  }

  get #members(): readonly Member[] {
    return this.#hold?.source.state.members ?? [];
  }

  /** A promotion ends all sessions of a node. Among equals, the node with the highest id is the last to campaign. */
  #preferred(): readonly number[] {
    const rank = (member: Member): number => (isElectable(member) ? (electionOf(member) === 'prefer' ? 2 : 1) : 0);
    return this.#members
      .filter((member) => kindOf(member) !== 'witness')
      .sort((a, b) => rank(a) - rank(b) || b.node - a.node)
      .map((member) => member.node);
  }

  async #holdOn(node: number, request: SnapshotHoldRequest): Promise<number> {
    const { node: self, nodes, security } = this.#live.now;
    if (node === self) return this.hold(request);
    const at = this.#members.find((member) => member.node === node)?.address ?? nodes.find(({ id }) => id === node);
    if (at === undefined) throw new PhxError('UNAVAILABLE', `the address of node ${node} is not known`);
    const address = rpcAddress(at);
    const client = this.#clients.get(address) ?? createBinlogsvrClient(address, security, node);
    this.#clients.set(address, client);
    return client.holdForSnapshot(request, HOLD_CALL_MS).then(({ instance }) => instance);
  }
}

/**
 * Returns the self-signed certificate that the node's mysqld has made, or null while there is none. Making another one
 * means loading a large library, and commits would wait for that.
 */
function mysqldCertificate(dataDir: string): () => SecureContext | null {
  const read = (name: string): Buffer => readFileSync(join(nodePaths(dataDir).datadir, name));
  let context: SecureContext | null = null;
  return () => {
    try {
      context ??= createSecureContext({ key: read('server-key.pem'), cert: read('server-cert.pem') });
      return context;
    } catch {
      return null;
    }
  };
}
