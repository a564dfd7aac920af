// Keeps a long relayed result from occupying the event loop, which also acknowledges commits.

import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import { ClientChannel } from '../split/channel.ts';

/** After this many bytes, the session stops reading from the server until its next turn of the event loop. */
export const TURN_BYTES = 32 * 1024;

export class PacedChannel extends ClientChannel {
  readonly #takeTurn: () => Promise<void>;
  #bytes = 0;

  constructor(socket: Socket, clock: Clock, takeTurn: () => Promise<void>) {
    super(socket, clock);
    this.#takeTurn = takeTurn;
  }

  /** Reports a full socket at the end of a turn, and room again at the start of the next one. */
  override writeAll(pieces: readonly Buffer[]): boolean {
    const room = super.writeAll(pieces);
    for (const piece of pieces) this.#bytes += piece.length;
    if (this.#bytes < TURN_BYTES) return room;
    this.#bytes = 0;
    void this.#takeTurn().then(() => {
      if (this.drained() === null) this.onDrain();
    });
    return false;
  }

  /** Writes a part of one of the port's own answers, and resolves when the next part may follow. */
  async send(bytes: Buffer): Promise<void> {
    this.write(bytes);
    await this.drained();
    await this.#takeTurn();
  }
}
