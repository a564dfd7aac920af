/**
 * Components and resource groups. MySQL does not replicate them, so every node sets them up from the [server] section
 * of its configuration when mysqld starts.
 */

import { reasonOf } from '../../base/errors.ts';
import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import type { Query, Row } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

export type ServerSettings = Readonly<{
  /** Names without the prefix `component_`. */
  components: readonly string[];
  uninstallComponents: readonly string[];
  /** Each is a name, optionally followed by the VCPU and THREAD_PRIORITY clauses of CREATE RESOURCE GROUP. */
  resourceGroups: readonly string[];
  /** A new cluster runs with partial_revokes ON. */
  partialRevokes: boolean;
}>;

export const NO_SERVER_SETTINGS: ServerSettings = {
  components: [],
  uninstallComponents: [],
  resourceGroups: [],
  partialRevokes: false,
};

export const SERVER_OBJECTS_SQL: readonly string[] = [
  'SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ component_urn AS name FROM mysql.component',
  `SELECT RESOURCE_GROUP_NAME AS name FROM information_schema.RESOURCE_GROUPS WHERE RESOURCE_GROUP_TYPE = 'USER'`,
];

const URN_PREFIX = 'file://component_';
const DEFAULT_GROUP = 'usr_default';

type Found = readonly (readonly Row[])[];

const componentsIn = ([rows = []]: Found): readonly string[] =>
  rows.map((row) => String(row['name']).replace(URN_PREFIX, ''));
const groupsIn = ([, rows = []]: Found): readonly string[] => rows.map((row) => String(row['name']).toLowerCase());
const groupName = (group: string): string => group.split(' ', 1).join('').toLowerCase();

/** MySQL 9.6 moved MD5() and SHA1() into a component. */
function wantedComponents({ components, uninstallComponents }: ServerSettings, version: string): readonly string[] {
  const hashing = atLeast(parseMysqlVersion(version) ?? [0, 0, 0], [9, 6, 0]) ? ['classic_hashing'] : [];
  return [...new Set([...hashing, ...components])].filter((name) => !uninstallComponents.includes(name));
}

/** The statements that set mysqld up, given its answers to SERVER_OBJECTS_SQL. */
export function setupStatements(settings: ServerSettings, version: string, found: Found): readonly string[] {
  const [installed, groups] = [componentsIn(found), groupsIn(found)];
  const urn = (name: string): string => sqlText(`${URN_PREFIX}${name}`);
  return [
    ...settings.uninstallComponents
      .filter((name) => installed.includes(name))
      .map((name) => `UNINSTALL COMPONENT ${urn(name)}`),
    ...wantedComponents(settings, version)
      .filter((name) => !installed.includes(name))
      .map((name) => `INSTALL COMPONENT ${urn(name)}`),
    ...settings.resourceGroups.map((group) => {
      const [name = '', ...clauses] = group.split(' ');
      return groups.includes(groupName(group))
        ? `ALTER RESOURCE GROUP \`${name}\` ${clauses.join(' ')}`
        : `CREATE RESOURCE GROUP \`${name}\` TYPE = USER ${clauses.join(' ')}`;
    }),
  ];
}

/** Gives a private server the components that a node has. Returns the statements that failed, each with its error. */
export async function installComponents(
  query: Query,
  settings: ServerSettings,
  version: string,
): Promise<readonly string[]> {
  const found = [await query(SERVER_OBJECTS_SQL[0] as string)];
  const failures: string[] = [];
  for (const statement of setupStatements({ ...settings, resourceGroups: [] }, version, found)) {
    await query(statement).catch((error: unknown) => failures.push(`${statement} failed: ${reasonOf(error)}`));
  }
  return failures;
}

/** Warnings about the differences between this mysqld and its configuration. */
export function setupWarnings(settings: ServerSettings, version: string, found: Found): readonly string[] {
  const compare = (kind: string, setting: string, has: readonly string[], wanted: readonly string[]): string[] => [
    ...wanted
      .filter((name) => !has.includes(name))
      .map(
        (name) =>
          `${kind} ${name} is missing: the node sets it up when mysqld starts, and agent.log says if that fails`,
      ),
    ...has
      .filter((name) => !wanted.includes(name))
      .map((name) => `${kind} ${name} is not replicated: add it to [server] ${setting} on all nodes, or remove it`),
  ];
  const groups = [DEFAULT_GROUP, ...settings.resourceGroups.map(groupName)];
  return [
    ...compare('component', 'components', componentsIn(found), wantedComponents(settings, version)),
    ...compare('resource group', 'resource_groups', [DEFAULT_GROUP, ...groupsIn(found)], groups),
  ];
}
