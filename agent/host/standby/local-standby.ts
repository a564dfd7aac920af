/** What the master of a standby cluster needs from this machine: the source's password, and one note on disk. */
import type { Security } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { StandbyHost } from '../../mysqld/mysqld-server.ts';
import { exists, readIfThere, removeDurably, writeDurably } from '../datadir/durable-file.ts';
import { sealPassword, unsealPassword } from './sealed-password.ts';

export function localStandby(noteFile: string, security: Security): StandbyHost {
  return {
    seal: (password) => sealPassword(password, security.clusterSecret),
    unseal: (sealed) => unsealPassword(sealed, security),
    fromLog: async () => {
      const text = await readIfThere(noteFile);
      return text === null ? null : GtidSet.parse(text.trim());
    },
    noteFromLog: (gtids) => writeDurably(noteFile, `${gtids}\n`),
    forgetFromLog: async () => {
      if (await exists(noteFile)) await removeDurably(noteFile);
    },
  };
}
