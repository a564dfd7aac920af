// Adds a time limit to the TLS handshakes of gRPC clients.

import type { Socket } from 'node:net';
import { type CallCredentials, ChannelCredentials, type ChannelOptions, type experimental } from '@grpc/grpc-js';

/** A TLS handshake that takes longer will never finish. A client that is closed earlier ends its handshakes at once. */
const HANDSHAKE_MS = 5_000;

type Target = Parameters<ChannelCredentials['_createSecureConnector']>[0];

/**
 * Credentials whose handshakes time out. grpc-js sets no limit, so each dial would leak a socket if the peer accepts
 * connections but never answers, as with a frozen process or a firewall that has lost its state.
 * test/integration/binlogsvr/doors.test.ts covers this.
 */
export class BoundedCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  readonly #onProgress: () => void;

  /** `onProgress` is called when the server has accepted a connection, and again when the handshake is complete. */
  constructor(inner: ChannelCredentials, onProgress = (): void => {}) {
    super();
    this.#onProgress = onProgress;
    this.#inner = inner;
  }

  override _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  override _equals(other: ChannelCredentials): boolean {
    return other instanceof BoundedCredentials && this.#inner._equals(other.#inner);
  }

  override _createSecureConnector(
    target: Target,
    options: ChannelOptions,
    callCredentials?: CallCredentials,
  ): experimental.SecureConnector {
    const inner = this.#inner._createSecureConnector(target, options, callCredentials);
    const handshaking = new Set<Socket>();
    const onProgress = this.#onProgress;
    return {
      async connect(socket) {
        onProgress();
        handshaking.add(socket);
        const timer = setTimeout(() => socket.destroy(), HANDSHAKE_MS);
        try {
          const secured = await inner.connect(socket);
          onProgress();
          return secured;
        } finally {
          clearTimeout(timer);
          handshaking.delete(socket);
        }
      },
      waitForReady: () => inner.waitForReady(),
      getCallCredentials: () => inner.getCallCredentials(),
      destroy() {
        for (const socket of handshaking) socket.destroy();
        inner.destroy();
      },
    };
  }
}
