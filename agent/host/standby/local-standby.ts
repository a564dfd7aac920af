/** What the master of a standby cluster needs from this machine: the source's password, a connection, a note on disk, and the relay log. */

import { join } from 'node:path';
import { exists, readIfThere, removeDurably, writeDurably } from '../../../base/system/durable-file.ts';
import type { Security } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { sealPassword, unsealPassword } from '../../../mysqld/host/connections/sealed-password.ts';
import { askSite, openSite } from '../../../mysqld/host/connections/site-session.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { StandbyHost } from '../../../mysqld/mysqld-server.ts';
import { relayLogInspector } from '../datadir/relay-log-files.ts';
import { copyRelayLog, RELAY_NAME } from './relay-log-copy.ts';

/** Older releases write one line break, and read over the second. */
const NOTE_END = '\n\n';

export function localStandby({ fromLog: noteFile, datadir, runDir }: NodePaths, security: Security): StandbyHost {
  return {
    seal: (password) => sealPassword(password, security.clusterSecret),
    unseal: (sealed) => unsealPassword(sealed, security),
    writeAuthority: async (certificates) => {
      const file = join(runDir, 'source-ca.pem');
      await writeDurably(file, certificates);
      return file;
    },
    fromLog: async () => {
      const text = await readIfThere(noteFile);
      return text === null ? null : { gtids: GtidSet.parse(text.trim()), mayBeStale: !text.endsWith(NOTE_END) };
    },
    connect: async (site) => {
      const [session] = await openSite(site, security);
      return {
        ask: () => askSite(site, session),
        query: (sql) => session.query(sql),
        [Symbol.dispose]: () => session[Symbol.dispose](),
      };
    },
    copyRelayLog: (wanted, edit) => copyRelayLog(datadir, wanted, edit),
    inspectRelayLog: relayLogInspector(join(datadir, `${RELAY_NAME}.index`)),
    noteFromLog: (gtids) => writeDurably(noteFile, gtids + NOTE_END),
    forgetFromLog: async () => {
      if (await exists(noteFile)) await removeDurably(noteFile);
    },
  };
}
