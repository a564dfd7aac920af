import type { DiskImage } from '../machine/disk.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimNode } from '../node.ts';
import type { Faults } from './faults.ts';

export const STORE_FAULTS = ['store wiped', 'older disk restored'] as const;

/**
 * Injects faults that affect a node's whole store. Both kinds make an acceptor lose records, so only one store in a
 * world is affected at a time.
 */
export class StoreFaults {
  readonly #kernel: Kernel;
  readonly #faults: Faults;
  readonly #nodes: readonly SimNode[];
  #image: Readonly<{ node: SimNode; image: DiskImage }> | null = null;

  constructor(kernel: Kernel, faults: Faults, nodes: readonly SimNode[]) {
    this.#kernel = kernel;
    this.#faults = faults;
    this.#nodes = nodes;
    faults.define('store wiped', (node) => this.#wipe(node));
    faults.define('older disk restored', (node) => this.#restore(node));
  }

  /** Gives a known node an empty disk. */
  #wipe(node: SimNode): boolean {
    if (!node.powered || !this.#faults.forgets(node)) return false;
    this.#whileOff(node, () => node.disk.wipe());
    return true;
  }

  /**
   * Takes an image of a node's volume, lets the node run on, and restores the image in a later call. The cluster
   * promises only that peers that heard how far the store had got will refuse it. So the image is restored only when
   * all other nodes have that on disk. Before that, no node could detect the rollback.
   */
  #restore(node: SimNode): boolean {
    if (this.#image === null) {
      const image = node.powered ? node.disk.image() : null;
      if (image !== null) this.#image = { node, image };
      return false;
    }
    const { node: victim, image } = this.#image;
    if (!victim.powered) return false;
    if (victim.disk.memory.identity?.storeId !== image.storeId) {
      this.#image = null;
      return false;
    }
    const others = this.#nodes.filter((each) => each !== victim && each.inUse);
    if (!others.every((each) => remembers(each, victim, image))) {
      // The peers remember the position that the node reports when it reconnects.
      victim.processes.get('binlogsvr')?.kill('so that it says again how far it is');
      return false;
    }
    if (!this.#faults.forgets(victim)) return false;
    this.#image = null;
    this.#whileOff(victim, () => victim.disk.restore(image));
    return true;
  }

  #whileOff(node: SimNode, work: () => void): void {
    node.cutPower(false);
    work();
    this.#kernel.post(50 + this.#faults.long(), () => node.power());
  }
}

/**
 * Tells whether a node has recorded on disk that the victim's store got beyond the image
 * (binlogsvr/core/peers/peer-watermarks.ts).
 */
function remembers({ disk }: SimNode, { id }: SimNode, { storeId, durableSeq }: DiskImage): boolean {
  const json = disk.memory.meta.get('peer-floors');
  if (json === undefined) return false;
  const watermarks = new Map(JSON.parse(json) as [number, [string, number, number][]][]).get(id) ?? [];
  return watermarks.some(([store, seq]) => store === storeId && seq > durableSeq);
}
