// Finds out whether this node runs on a copy of another node's disk.

import type { NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { rpcAddress } from '../../../base/topology.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import type { PeerHello } from '../peers/peer-transport.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { PeerAddress } from '../state/values.ts';
import type { LogStore } from '../store/store-port.ts';

/** This key is stored, so it must not be renamed. */
const META = 'copy';

/** A node that knows that it is a copy is no original. Nor is one without a log, such as a host whose disk has moved. */
export type Sighting = 'nobody' | 'node' | 'copy' | 'empty';

/** Asks whether that node of this cluster runs at that address, by its own configuration. It never rejects. */
export type LookAt = (node: NodeId, address: PeerAddress) => Promise<Sighting>;

export function sightingOf({ baseline, history }: Pick<View, 'baseline' | 'history'>): Sighting {
  if (history?.trouble === 'copy') return 'copy';
  return baseline || !ruleHolds('a-copy-has-seen-its-original') ? 'node' : 'empty';
}

export type CopyCheckOptions = Readonly<{
  self: NodeId;
  store: LogStore;
  addresses?: ReadonlyMap<NodeId, PeerAddress> | undefined;
  lookAt?: LookAt | undefined;
}>;

/**
 * A copy has the same log, secret and stores as its original, and looks like a cluster that has moved. The only
 * difference is that the original still runs. The finding is in the store, so that a copy does not wake up when its
 * original stops. Only an operator withdraws it.
 */
export class CopyCheck {
  readonly #options: CopyCheckOptions;
  #reason: string;

  private constructor(options: CopyCheckOptions, reason: string) {
    this.#options = options;
    this.#reason = reason;
  }

  static async load(options: CopyCheckOptions): Promise<CopyCheck> {
    return new CopyCheck(options, (await options.store.getMeta(META)) ?? '');
  }

  /** Why this node is a copy, or '' if it is not known to be one. */
  get reason(): string {
    return this.#reason;
  }

  /** True if this node runs at another address than its log has for it. */
  hasMoved(state: ReplicatedState): boolean {
    return this.#moves(state).some(({ node }) => node === this.#options.self);
  }

  /** Returns whether the peer runs where this node's configuration has it, or null if that does not list it. */
  isAsConfigured({ node, address }: PeerHello): boolean | null {
    const configured = this.#options.addresses?.get(node);
    return configured === undefined || address === undefined ? null : rpcAddress(configured) === rpcAddress(address);
  }

  /** Returns the evidence that this node is a copy, or ''. It asks no node unless this one has moved. */
  async look(state: ReplicatedState): Promise<string> {
    const { self, lookAt } = this.#options;
    if (lookAt === undefined || !this.hasMoved(state) || !ruleHolds('copy-stands-still')) return '';
    const findings = this.#moves(state).map(async ({ node, logged, configured }) => {
      const [old, present] = await Promise.all([
        lookAt(node, logged),
        node === self ? 'node' : lookAt(node, configured),
      ]);
      if (present === 'copy' && !ruleHolds('a-copy-has-seen-its-original')) return `node ${node} is a copy`;
      // If nobody is at the new address, the file may only be ahead of a node that has yet to move.
      return old === 'node' && present !== 'nobody' ? `the original node ${node} runs at ${rpcAddress(logged)}` : '';
    });
    return (await Promise.all(findings)).find((finding) => finding !== '') ?? '';
  }

  /** Resolves when the finding is on disk. It holds at once. */
  async found(reason: string): Promise<void> {
    this.#reason = reason;
    await this.#options.store.putMeta(META, reason);
  }

  /** Takes the finding off the disk. This process has closed its connections, so it goes on standing still. */
  async withdraw(): Promise<void> {
    await this.#options.store.putMeta(META, '');
  }

  #moves({
    members,
  }: ReplicatedState): readonly Readonly<{ node: NodeId; logged: PeerAddress; configured: PeerAddress }>[] {
    return members.flatMap(({ node, address: logged }) => {
      const configured = this.#options.addresses?.get(node);
      return logged && configured && rpcAddress(logged) !== rpcAddress(configured)
        ? [{ node, logged, configured }]
        : [];
    });
  }
}
