import { connect } from 'node:net';
import { addressText } from '../../../base/text/wording.ts';
import type { MemberKind } from '../../../proto/binlogsvr-types.ts';
import { type Finding, fault, ok, warning } from './finding.ts';

/** Checks that a node's ports accept connections. */

const CONNECT_MS_MAX = 2_000;

const PORTS = [
  { port: 'rw', name: 'read-write', by: 'Clients', proxy: true, witness: true },
  { port: 'ro', name: 'read-only', by: 'Clients', proxy: true, witness: true },
  { port: 'split', name: 'statement-aware', by: 'Clients', proxy: true, witness: true },
  { port: 'dump', name: 'dump', by: 'Binlog clients', proxy: false, witness: false },
  { port: 'mysql', name: 'mysqld', by: 'The proxies of all nodes', proxy: false, witness: false },
  { port: 'http', name: 'HTTP', by: 'Load balancers and Prometheus', proxy: false, witness: true },
] as const;

type Listens = Readonly<{
  id: number;
  host: string;
  rw: number;
  ro: number;
  /** Absent if the node has none, or it is not known. */
  split?: number | undefined;
  dump: number;
  mysql: number;
  http: number;
}>;

/**
 * For a node that answers on its rpc port. `here` is false for a node on another host: only its mysqld port has to be
 * open to this host. A node that is not `serving` has a closed mysqld port for a reason that is reported elsewhere.
 */
export async function judgePorts(
  node: Listens,
  kind: MemberKind,
  here: boolean,
  serving: boolean,
): Promise<readonly Finding[]> {
  const wanted = PORTS.flatMap((each) => {
    const at = node[each.port];
    const skipped = (kind === 'witness' && !each.witness) || (each.port === 'mysql' && !serving);
    return at === undefined || skipped ? [] : [{ ...each, at }];
  });
  const tried = await Promise.all(
    wanted.map(async (each) => ({ ...each, error: await connectError(node.host, each.at) })),
  );
  const closed = tried.filter(({ error }) => error !== '');
  const findings = closed.flatMap(({ port, name, by, proxy, at, error }) => {
    if (!here && port !== 'mysql') return [];
    const what = `its ${name} port ${addressText({ host: node.host, port: at })} cannot be reached: ${error}`;
    if (proxy) {
      const remedy = `${by} need it. \`phxsql logs --node ${node.id} --process proxy\` shows why nothing listens there.`;
      return [fault('ports', node.id, what, remedy)];
    }
    const unless = port === 'http' ? ', unless [http] enabled = false' : '';
    return [warning('ports', node.id, what, `${by} need it${unless}. Check the listen setting and the firewall.`)];
  });
  if (findings.length > 0) return findings;
  const list = (ports: typeof tried): string => ports.map(({ name, at }) => `${name} ${at}`).join(', ');
  const open = `open ports: ${list(tried.filter(({ error }) => error === ''))}`;
  return [ok('ports', node.id, closed.length === 0 ? open : `${open}; not open to this host: ${list(closed)}`)];
}

/** Returns '' if the port accepts a connection. */
function connectError(host: string, port: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_MS_MAX });
    const end = (error: string): void => {
      socket.destroy();
      resolve(error);
    };
    socket.once('connect', () => end(''));
    socket.once('timeout', () => end(`no answer within ${CONNECT_MS_MAX} ms`));
    socket.once('error', (error) => end((error as NodeJS.ErrnoException).code ?? error.message));
  });
}
