/** The settings that `--settings FILE` gives to every node of a cluster: tables such as [log] and [mysqld]. */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { stringify } from 'smol-toml';
import { PhxError } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { nodeConfigOf } from '../../config/config.ts';
import { parseLenientToml, type Settings } from '../../config/input/lenient-toml.ts';
import { parseSettingsFile, readSettingsFile, type SettingsFile } from '../../config/input/settings-file.ts';
import { SECRET_LENGTH_MIN } from '../../config/secret-file.ts';
import type { ServerSettings } from '../../mysqld/objects/server-objects.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { withoutDistinctIds } from './new-node-settings.ts';

/** What phxsql writes into each node's file itself. */
const NOT_SHARED: ReadonlySet<string> = new Set([
  ...['cluster', 'node', 'nodes', 'join', 'tls', 'listen', 'data_dir', 'secret_file', 'found_until'],
  ...['root_password_file', 'mysql_install_file', 'mysql_template_dir'],
]);

/** A one-machine cluster keeps them in its directory, for nodes that are added later. */
export const SETTINGS_FILE = 'settings.toml';

export type SharedSettings = SettingsFile & Readonly<{ path: string; mysqld: UserSettings; server: ServerSettings }>;

/** A file whose name ends in .cnf is read as a my.cnf. @throws PhxError CONFIG_INVALID with every fault found */
export function readGivenSettings(path: string): SharedSettings {
  const file = path.toLowerCase().endsWith('.cnf')
    ? { ...parseSettingsFile(stringify({ mysqld: { include: resolve(path) } }), path), text: '' }
    : readSettingsFile(path);
  const foreign = Object.keys(file.settings).filter((key) => NOT_SHARED.has(key));
  if (foreign.length > 0) {
    throw new PhxError('CONFIG_INVALID', `${path}: ${foreign.join(', ')}: cannot be set with --settings`, {
      hint: 'This file takes only tables that are the same on all nodes, such as [log], [recovery] or [mysqld].',
    });
  }
  const anyNode = { cluster: 'any', node: 1, nodes: [{ id: 1, host: 'localhost' }], data_dir: '.', secret_file: 's' };
  const files = { secret: () => 's'.repeat(SECRET_LENGTH_MIN), readFile: () => '' };
  const { mysqld, server } = nodeConfigOf({ ...anyNode, ...file.settings }, path, files, file.text);
  return { ...file, path, mysqld, server };
}

/** Empty if the cluster in `dir` was created without any. */
export function readSharedSettings(dir: string): Settings {
  const path = join(dir, SETTINGS_FILE);
  return existsSync(path) ? readGivenSettings(path).settings : {};
}

/** Included files are written out, so the cluster does not depend on where they were. */
export function writeSettings(dir: string, settings: Settings): void {
  writeAtomically(join(dir, SETTINGS_FILE), stringify(settings), 'durable');
}

/**
 * The text of a node's file with `settings` in place of the cluster's present shared settings.
 *
 * @throws PhxError CONFIG_INVALID if somebody has edited the file: the edit would be lost
 */
export function withOtherSettings(dir: string, configFile: string, settings: Settings): string {
  const text = readFileSync(configFile, 'utf8');
  const header = text.slice(0, text.indexOf('\n') + 1);
  const own = Object.entries(parseLenientToml(text, configFile)).filter(([key]) => NOT_SHARED.has(key));
  const render = (shared: Settings): string => `${header}${stringify({ ...Object.fromEntries(own), ...shared })}`;
  const before = readSharedSettings(dir);
  if (text === render(withoutDistinctIds(before))) return render(withoutDistinctIds(settings));
  // Earlier releases did not write that setting.
  if (text === render(before)) return render(settings);
  throw new PhxError('CONFIG_INVALID', `--settings would overwrite your edits in ${configFile}.`, {
    hint: `Make the change in ${join(dir, 'node-*', 'node.toml')}, and start the cluster without --settings.`,
  });
}
