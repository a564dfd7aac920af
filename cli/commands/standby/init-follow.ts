/** `phxsql init --follow`: copies a running server, which becomes the first node of a standby cluster. */

import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { copyLogically } from '../../../migrate/copy/logical-copy.ts';
import { requireChosenSettings, unusualSettings } from '../../../migrate/copy/source-settings.ts';
import { KeptCopy } from '../../../migrate/proof/kept-copy.ts';
import { failedProof, hasPassed, type Proof, proofLines, THE_SOURCE } from '../../../migrate/proof/proof.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import {
  copyFaults,
  gapFaults,
  logicalCopyFaults,
  positionFaults,
  providerTables,
} from '../../../migrate/source/source-faults.ts';
import { parseSourceUrl } from '../../../migrate/source/source-url.ts';
import { normaliseSettingName } from '../../../mysql/restrictions/mysql-settings.ts';
import type { Fault } from '../../../mysqld/datadir/adoption.ts';
import type { Adopted } from '../../../mysqld/host/files/adopted-file.ts';
import { cannotFollow, copySource } from '../../../mysqld/host/offline/copy-source.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';
import { goOnToTheEnd } from '../../interruption.ts';
import { say } from '../../output.ts';
import { showingProgress } from '../backup/watched.ts';
import { type FirstNode, initFirstNode, type NodeFlags } from '../cluster/init.ts';

export type FollowOptions = NodeFlags &
  Readonly<{ follow: string; passwordFile: string; logical?: true; acceptDifferences?: true }>;

/** The settings that data cannot be opened without, with MySQL's defaults. */
const PART_OF_THE_DATA: Readonly<Record<string, string>> = {
  lower_case_table_names: '0',
  innodb_page_size: '16384',
  innodb_data_file_path: 'ibdata1:12M:autoextend',
};

const LOGGED_CASCADES =
  'warning: the source runs with innodb_native_foreign_keys = OFF. A REPLACE of a parent row, or a cascade that a trigger starts, can then give this standby other rows, as it can any replica of that server. If the application does that, restart the source with the setting ON first.';

const COMMIT_ORDER =
  'warning: the source runs with binlog_transaction_dependency_tracking = COMMIT_ORDER, so the standby applies few transactions at once and may never catch up. Set it to WRITESET there.';

export async function initFollow(flags: FollowOptions): Promise<void> {
  if (!flags.logical && parseSourceUrl(flags.follow).sslMode === 'VERIFY_IDENTITY') {
    throw new PhxError(
      'CONFIG_INVALID',
      "MySQL's CLONE cannot check the source's name, which VERIFY_IDENTITY asks for.",
      {
        hint: 'For a MySQL source, add --logical. Or, if you trust every server of that authority, copy with ssl-mode=VERIFY_CA, and then give this URL to `phxsql follow`.',
      },
    );
  }
  const source = await GivenSource.examine(flags.follow, flags.passwordFile);
  const { variables } = source.facts;
  const isLogical = flags.logical === true;
  if (isLogical && source.kind === 'phxsql') {
    throw new PhxError('CONFIG_INVALID', '--logical works only with a MySQL source.', {
      hint: 'A PhxSQL cluster is cloned, so leave the flag out.',
    });
  }
  const needed = Object.entries(PART_OF_THE_DATA).flatMap(([name, usual]): [string, string][] =>
    (variables[name] ?? usual) === usual || (isLogical && name === 'innodb_data_file_path')
      ? []
      : [[name, variables[name] ?? usual]],
  );
  const inherited = [...needed, ...unusualSettings(variables)];
  // The source's GRANT and REVOKE statements must mean the same here.
  const partialRevokes = variables['partial_revokes'] === 'ON';
  if (source.logsCascades) say(LOGGED_CASCADES);
  if (variables['binlog_transaction_dependency_tracking'] === 'COMMIT_ORDER') say(COMMIT_ORDER);
  await initFirstNode(flags, {
    action: `follow ${source.name}`,
    settings: {
      ...(inherited.length === 0 ? {} : { mysqld: Object.fromEntries(inherited) }),
      ...(partialRevokes ? { server: { partial_revokes: true } } : {}),
    },
    provide: (node) => copy(source, { ...node, partialRevokes }, settingFaults(needed, node.settings), flags),
    summary: ({ gtidSet }) =>
      `copied ${source.name}; the cluster begins with ${gtidSet}, and follows the source until phxsql promote`,
  });
}

async function copy(
  source: GivenSource,
  node: FirstNode,
  ofSettings: readonly Fault[],
  { logical: isLogical, acceptDifferences }: FollowOptions,
): Promise<Adopted> {
  const ofCopy = (isLogical ? logicalCopyFaults : copyFaults)(source.facts, node.install.version);
  const faults = [...ofCopy, ...source.binlogFaults, ...ofSettings];
  if (faults.length > 0) throw cannotFollow(source.name, faults);
  requireChosenSettings(source.name, source.facts.variables, node.settings, say);
  // A server that has executed nothing is refused before it is copied.
  const before = await source.position();
  const ofPosition = positionFaults(before.executed, before.executed, before.purged);
  if (ofPosition.length > 0) throw cannotFollow(source.name, ofPosition);
  const ignoredTables = isLogical ? providerTables(source.facts) : undefined;
  // The copy lacks what the source has skipped by now.
  const sharedSkips = (await source.skipped()) || undefined;
  // A logical copy cannot notice an EXCHANGE PARTITION, so the proof before a promotion must not rely on it.
  const comparedAt = isLogical && (await source.hasPartitions()) ? undefined : systemClock.wall();
  return await copySource({
    ...node,
    donor: source.donor,
    beforeFirstChange: goOnToTheEnd,
    source: source.encode(node.clusterSecret, ignoredTables, { sharedSkips, comparedAt }),
    ...(isLogical ? { copyInto: (datadir) => provenCopy(source, node, datadir, acceptDifferences === true) } : {}),
    check: async (copied) => {
      const { executed, purged } = await source.position();
      return [...positionFaults(copied, executed, purged), ...gapFaults(copied, executed)];
    },
  });
}

/** A copy that fails its comparison is kept, and the next run takes it if that one accepts differences. */
async function provenCopy(source: GivenSource, node: FirstNode, datadir: string, accepts: boolean): Promise<void> {
  const kept = new KeptCopy(node.nodeDir, `${source.name}, copied with MySQL ${node.install.version}`);
  const earlier = accepts ? await kept.take(datadir) : null;
  await kept.remove();
  if (earlier !== null) say('using the copy that the last run has kept');
  const proof = earlier ?? (await copyWithSql(source, node, datadir));
  if (accepts || hasPassed(proof)) return say(proofLines(proof, THE_SOURCE).join('\n'));
  await kept.keep(datadir, proof);
  const hint = `The copy is kept in ${kept.folder}. To use it as it is, run the command again with --accept-differences. Without that flag, it copies again.`;
  throw failedProof(proof, THE_SOURCE, hint);
}

async function copyWithSql(source: GivenSource, node: FirstNode, datadir: string): Promise<Proof> {
  const ignored = providerTables(source.facts);
  if (ignored.length > 0) say(`ignoring the source's own tables in schema mysql: ${ignored.join(', ')}`);
  const { report, comparison } = await showingProgress((watched) =>
    copyLogically({
      ...node,
      ...watched,
      datadir,
      source: source.connection,
      partialRevokes: node.partialRevokes === true,
      refusal: (faults) => cannotFollow(source.name, faults),
    }),
  );
  for (const line of report.lines()) say([line]);
  return comparison;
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
