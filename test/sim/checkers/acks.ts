// Checks what sync acknowledges.

import type { SourceConnection } from '../../../sync/source-connection.ts';
import { parseAck } from '../../support/fakes/other-side.ts';
import type { Kernel } from '../machine/kernel.ts';
import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('mysqld');

/** An ack covers every lower position, so the number of its file must be guarded against a second use (I1). */
export function watchAcks(connection: SourceConnection, guarded: ReadonlySet<string>, kernel: Kernel): void {
  const sendAck = connection.sendAck.bind(connection);
  const watched: SourceConnection['sendAck'] = (payload) => {
    try {
      const { file, position } = parseAck(payload);
      check(guarded.has(file) || position === 0, () => `sync acknowledges in ${file} before it is guarded`);
    } catch (error) {
      kernel.fail(error);
    }
    sendAck(payload);
  };
  connection.sendAck = watched;
}
