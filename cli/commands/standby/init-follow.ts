/** `phxsql init --follow`: copies a running server, which becomes the first node of a standby cluster. */
import type { Adopted } from '../../../agent/host/datadir/adopted-file.ts';
import { cannotFollow, copySource } from '../../../agent/host/standby/copy-source.ts';
import type { UserSettings } from '../../../agent/mysqld/my-cnf.ts';
import { normaliseSettingName } from '../../../agent/mysqld/mysql-settings.ts';
import type { Fault } from '../../../agent/recovery/adoption.ts';
import { say } from '../../output.ts';
import { type FirstNode, initFirstNode, type NodeFlags } from '../cluster/init.ts';
import { GivenSource } from './given-source.ts';
import { copyFaults, gapFaults, positionFaults } from './source-faults.ts';

export type FollowOptions = NodeFlags & Readonly<{ follow: string; passwordFile: string }>;

/** The settings that data cannot be opened without, with MySQL's defaults. */
const PART_OF_THE_DATA: Readonly<Record<string, string>> = {
  lower_case_table_names: '0',
  innodb_page_size: '16384',
  innodb_data_file_path: 'ibdata1:12M:autoextend',
};

const LOGGED_CASCADES =
  'warning: the source runs with innodb_native_foreign_keys = OFF. A REPLACE of a parent row, or a cascade that a trigger starts, can then give this standby other rows, as it can any replica of that server. If the application does that, restart the source with the setting ON first.';

export async function initFollow(flags: FollowOptions): Promise<void> {
  const source = await GivenSource.examine(flags.follow, flags.passwordFile);
  const { variables } = source.facts;
  const needed = Object.entries(PART_OF_THE_DATA).flatMap(([name, usual]): [string, string][] =>
    (variables[name] ?? usual) === usual ? [] : [[name, variables[name] ?? usual]],
  );
  // The source's GRANT and REVOKE statements must mean the same here.
  const partialRevokes = variables['partial_revokes'] === 'ON';
  if (source.logsCascades) say(LOGGED_CASCADES);
  await initFirstNode(flags, {
    action: `follow ${source.name}`,
    settings: {
      ...(needed.length === 0 ? {} : { mysqld: Object.fromEntries(needed) }),
      ...(partialRevokes ? { server: { partial_revokes: true } } : {}),
    },
    provide: (node) => copy(source, { ...node, partialRevokes }, settingFaults(needed, node.settings)),
    summary: ({ gtidSet }) =>
      `copied ${source.name}; the cluster begins with ${gtidSet}, and follows the source until phxsql promote`,
  });
}

async function copy(source: GivenSource, node: FirstNode, ofSettings: readonly Fault[]): Promise<Adopted> {
  const faults = [...copyFaults(source.facts, node.install.version), ...source.binlogFaults, ...ofSettings];
  if (faults.length > 0) throw cannotFollow(source.name, faults);
  // A server that has executed nothing is refused before it is copied.
  const before = await source.position();
  const ofPosition = positionFaults(before.executed, before.executed, before.purged);
  if (ofPosition.length > 0) throw cannotFollow(source.name, ofPosition);
  return await copySource({
    ...node,
    donor: source.donor,
    source: source.encode(node.clusterSecret),
    check: async (copied) => {
      const { executed, purged } = await source.position();
      return [...positionFaults(copied, executed, purged), ...gapFaults(copied, executed)];
    },
  });
}

function settingFaults(needed: readonly [string, string][], settings: UserSettings): readonly Fault[] {
  const given = new Set(Object.keys(settings).map(normaliseSettingName));
  return needed
    .filter(([name]) => !given.has(name))
    .map(([name, value]) => ({
      what: `its data needs ${name} = ${value}`,
      todo: 'set that under [mysqld] in the configuration of every node',
    }));
}
