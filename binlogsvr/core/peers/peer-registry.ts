// Remembers what each connected peer has said about itself.

import type { NodeId } from '../../../base/brands.ts';
import type { PeerHello } from './peer-transport.ts';

/** Remembers the last hello of each connected peer, and the log position that its store has reported. */
export class PeerRegistry {
  readonly #up = new Map<NodeId, PeerHello>();
  /** The positions are kept after a peer disconnects, for the status. */
  readonly #chosen = new Map<NodeId, number>();

  meet(hello: PeerHello): void {
    if (this.#up.get(hello.node)?.storeId !== hello.storeId) this.#chosen.set(hello.node, 0);
    this.#up.set(hello.node, hello);
    this.heard(hello.node, hello.storeId, hello.chosenUpTo);
  }

  leave(node: NodeId): void {
    this.#up.delete(node);
  }

  /** Records a peer's log position. Reports from an older store of that node are ignored. */
  heard(from: NodeId, storeId: string, chosenUpTo: number): void {
    if (this.#up.get(from)?.storeId !== storeId) return;
    if (chosenUpTo > this.chosenUpTo(from)) this.#chosen.set(from, chosenUpTo);
  }

  get up(): readonly NodeId[] {
    return [...this.#up.keys()];
  }

  get hellos(): readonly PeerHello[] {
    return [...this.#up.values()];
  }

  helloOf(node: NodeId): PeerHello | undefined {
    return this.#up.get(node);
  }

  storeOf(node: NodeId): string | null {
    return this.#up.get(node)?.storeId ?? null;
  }

  /** The highest position that a connected peer has reported. */
  get furthest(): number {
    let furthest = 0;
    for (const node of this.#up.keys()) furthest = Math.max(furthest, this.chosenUpTo(node));
    return furthest;
  }

  chosenUpTo(node: NodeId): number {
    return this.#chosen.get(node) ?? 0;
  }
}
