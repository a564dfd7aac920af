// Connects the dump port to dumpsql, so that it serves SQL and snapshots to MySQL accounts.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { PhxError } from '../../base/errors.ts';
import { newSessionId, type ProxySessions } from '../../base/messages/proxy-session.ts';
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
import { withoutCall } from '../../proto/rpc-errors.ts';
import type { ToProxy } from '../../proxy/routing/view.ts';
import { PortKeys } from '../../proxy/split/login/port-keys.ts';
import { DumpsqlChild } from '../dumpsql/dumpsql-child.ts';
import { componentOf, DUMPSQL_RUNTIME } from '../process/runtime.ts';
import { splitOptions } from './split-options.ts';

const HOLD_CALL_MS = CATCH_UP_MS + 1000;

type SourceOptions = Pick<
  DumpServerOptions,
  'serverId' | 'hostname' | 'retention' | 'relay' | 'ownSource' | 'barrier' | 'isCurrent' | 'site'
>;

/** Create it before the log opens, because the supervisor sends its first view at once. */
export class DumpSource {
  readonly #live: LiveConfig;
  readonly #dumpsql: DumpsqlChild;
  readonly #keys: PortKeys;
  /** The clients for other nodes, by address. They stay until the process ends. */
  readonly #clients = new Map<string, ReturnType<typeof createBinlogsvrClient>>();
  #hold: SnapshotHold | null = null;

  constructor(live: LiveConfig, log: Logger) {
    this.#live = live;
    const { now } = live;
    const certificate = splitOptions(now, live).settings.certificate ?? mysqldCertificate(now.dataDir);
    this.#keys = new PortKeys(certificate, () => systemClock.wall());
    this.#dumpsql = new DumpsqlChild({
      command: componentOf('dumpsql', now, DUMPSQL_RUNTIME),
      config: () => live.now,
      // If the supervisor is gone, this process ends anyway.
      send: (message) => process.send?.(message, undefined, undefined, () => {}),
      replicas: { hold: (node, request) => this.#holdOn(node, request), preferred: async () => this.#preferred() },
      clock: systemClock,
      log,
    });
    process.on('message', (message: ToProxy) => this.#dumpsql.fromSupervisor(message));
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
        const { master, replicas } = this.#dumpsql.view;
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
      relay: {
        newSessionId: () => newSessionId(randomBytes),
        secureContext: () => this.#keys.secureContext(),
        serve: (arrival) => this.#dumpsql.serve(arrival),
      },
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

  listSessions(timeoutMs: number): Promise<ProxySessions> {
    return this.#dumpsql.listSessions(timeoutMs);
  }

  close(): Promise<void> {
    return this.#dumpsql.close();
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
    return client.holdForSnapshot(request, HOLD_CALL_MS).then(
      ({ instance }) => instance,
      (error: PhxError) => Promise.reject(withoutCall(error)),
    );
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
