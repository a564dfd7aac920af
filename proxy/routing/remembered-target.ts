// Lets gRPC reach a node by the address that its name had last, while the name server does not answer.

import type { LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { experimental, status } from '@grpc/grpc-js';
import { isLoopback, type NodeAddress, rpcAddress } from '../../base/topology.ts';
import { lookup } from '../net/lookup.ts';

const SCHEME = 'remembered';
/** gRPC asks again after each connection that has failed. */
const PAUSE_MS = 500;

class RememberingResolver implements experimental.Resolver {
  readonly #target: experimental.GrpcUri;
  readonly #listener: experimental.ResolverListener;
  #askedAt = Number.NEGATIVE_INFINITY;
  #due: NodeJS.Timeout | null = null;

  constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
    this.#target = target;
    this.#listener = listener;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#due ??= setTimeout(() => this.#resolve(), Math.max(0, this.#askedAt + PAUSE_MS - performance.now())).unref();
  }

  destroy(): void {
    if (this.#due !== null) clearTimeout(this.#due);
    this.#due = null;
  }

  #resolve(): void {
    const [host = '', port] = this.#target.path.split(':');
    const due = this.#due;
    this.#askedAt = performance.now();
    lookup(host, { all: true }, (error, found) => {
      if (this.#due !== due) return;
      this.#due = null;
      const endpointOf = ({ address }: LookupAddress) => ({ addresses: [{ host: address, port: Number(port) }] });
      const result =
        error === null
          ? experimental.statusOrFromValue((found as LookupAddress[]).map(endpointOf))
          : experimental.statusOrFromError<never>({ code: status.UNAVAILABLE, details: error.message });
      this.#listener(result, {}, null, '');
    });
  }
}

experimental.registerResolver(SCHEME, RememberingResolver);

/** gRPC's own resolver keeps an address only for as long as the channel lives, and a silent channel is replaced. */
export function rememberedTarget(node: Pick<NodeAddress, 'host' | 'rpc'>): string {
  return isIP(node.host) !== 0 || isLoopback(node.host) ? rpcAddress(node) : `${SCHEME}:${rpcAddress(node)}`;
}
