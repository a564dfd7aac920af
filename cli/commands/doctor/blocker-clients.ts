import type { ClusterStatus } from '../../../observe/status/status.ts';
import { askProxies, type SessionSources } from '../sessions/cluster-sessions.ts';

/**
 * Adds the client's address to each note on the master's activity that names a session. The status itself has no such
 * addresses, because its page may be open to anybody.
 */
export async function withBlockerClients(status: ClusterStatus, nodes: SessionSources): Promise<ClusterStatus> {
  if (!status.activity?.some(({ session }) => session)) return status;
  const { sessions } = await askProxies(nodes);
  const activity = status.activity.map((note) => {
    const { client, via } = sessions.find(({ node, id }) => node === status.master && id === note.session) ?? {};
    return via ? { ...note, text: `${note.text}, whose client is ${client}, through node ${via.node}` } : note;
  });
  return { ...status, activity };
}
