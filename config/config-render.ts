/** Writes a node's configuration file. */
import { stringify } from 'smol-toml';
import type { NodeId } from '../base/brands.ts';
import type { NodeAddress } from '../base/topology.ts';
import type { JoinConfig } from './config.ts';

/** Paths are relative to the file. */
export type RenderInput = Readonly<{
  cluster: string;
  node: NodeId;
  nodes: readonly NodeAddress[];
  join?: JoinConfig;
  dataDir: string;
  secretFile: string;
  rootPasswordFile: string;
  /** The files that the nodes of one machine share. Absent if each node has its own host. */
  oneMachine?: Readonly<{ mysqlInstallFile: string; mysqlTemplateDir: string }>;
  tls?: Readonly<Record<'ca' | 'cert' | 'key' | 'mysql' | 'admin', string>>;
  listen?: string;
  /** For a node that is listed alone (lone-bootstrap.ts). */
  foundUntil?: string;
  /** Further tables. */
  settings: Readonly<Record<string, unknown>>;
}>;

export function renderNodeConfig(input: RenderInput): string {
  const body = stringify({
    cluster: input.cluster,
    node: input.node,
    data_dir: input.dataDir,
    secret_file: input.secretFile,
    ...(input.listen === undefined ? {} : { listen: input.listen }),
    ...(input.foundUntil === undefined ? {} : { found_until: input.foundUntil }),
    root_password_file: input.rootPasswordFile,
    ...(input.oneMachine === undefined
      ? {}
      : {
          mysql_install_file: input.oneMachine.mysqlInstallFile,
          mysql_template_dir: input.oneMachine.mysqlTemplateDir,
        }),
    nodes: input.nodes.map(({ id, host, rw, ro, split, dump, rpc, mysql, http }) => ({
      id,
      host,
      rw,
      ro,
      ...(split === undefined ? {} : { split }),
      dump,
      rpc,
      mysql,
      http,
    })),
    ...(input.join === undefined ? {} : { join: { ...input.join } }),
    ...(input.tls === undefined ? {} : { tls: { ...input.tls } }),
    ...input.settings,
  });
  return `# Written once, by phxsql; yours to edit (docs/CONFIG.md).\n${body}`;
}
