/** `phxsql config set`, `unset` and `list`: the settings that the replicated log holds for all nodes. */

import { dirname } from 'node:path';
import { requireWritable } from '../../../backup/target/directory-target.ts';
import { parseTargetUrl } from '../../../backup/target/target-url.ts';
import {
  afterChange,
  type ClusterSetting,
  type ClusterSettings,
  NO_CLUSTER_SETTINGS,
  type SettingsChange,
  type SettingsReport,
} from '../../../base/cluster-settings.ts';
import { type ErrorCode, PhxError } from '../../../base/errors.ts';
import { nodeList } from '../../../base/text/wording.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { isMysqldSetting, mysqldOptionsOf, withOwnSettings } from '../../../config/cluster-wide.ts';
import { nodeConfigOf, readNodeConfig } from '../../../config/config.ts';
import { byVariable, mergeOptions, plainName, variableName } from '../../../config/input/option-names.ts';
import { readSettingsFile } from '../../../config/input/settings-file.ts';
import { mysqlOfNode } from '../../../config/install/config-check.ts';
import { withoutUnsafe } from '../../../config/mysqld/unsafe-settings.ts';
import { requireNoFaults, validateWithMysqld } from '../../../config/mysqld/validate.ts';
import { checkUserSettings } from '../../../mysqld/settings/my-cnf.ts';
import { changesValues } from '../../../mysqld/settings/statement-settings.ts';
import { wayBackIn } from '../../../mysqld/standby-source.ts';
import { isLeftBehind } from '../../../observe/status/left-behind.ts';
import type { NodeStatus, View } from '../../../proto/binlogsvr-types.ts';
import { ACCEPTED, type ClusterClient, notYet } from '../../cluster-client.ts';
import { print, printJson, say } from '../../output.ts';
import { chooseProposer } from '../../proposer.ts';
import { requireKnown } from '../../status-source.ts';
import { columns } from '../../status-text.ts';
import { type ConfigOptions, filesOf } from './config.ts';
import { parseAssignments, storedName } from './setting-names.ts';
import { sharingFaults } from './shared-target.ts';

export type SetOptions = ConfigOptions & Readonly<{ timeout: number; force?: true }>;

const ASK_MS = 3_000;
const CALL_MS = 10_000;
const LAG_MS_MAX = 1_000;
/** An election takes less time than this, so a majority that is missing for this long is not about to come back. */
const NO_MAJORITY_MS = 5_000;

type Member = Readonly<{ address: NodeAddress; status: NodeStatus | null }>;
type Cluster = Readonly<{ members: readonly Member[]; settings: ClusterSettings }>;

/** `waiting`: the node has not dealt with the newest version yet. */
type NodeOutcome = Omit<SettingsReport, 'version' | 'rollback'> &
  Readonly<{ node: number; state: 'applied' | 'waiting' | 'down' }>;

class SettingsClient {
  readonly #cluster: ClusterClient;
  readonly #timeoutMs: number;

  constructor(cluster: ClusterClient, timeoutSeconds: number) {
    this.#cluster = cluster;
    this.#timeoutMs = timeoutSeconds * 1000;
  }

  /** The newest settings that any node knows. @throws PhxError UNAVAILABLE if no node answers */
  async poll(): Promise<Cluster> {
    const { nodes, replies } = await this.#cluster.ask(ASK_MS);
    const members = nodes.map((address) => {
      const reply = replies.get(address.id);
      return { address, status: reply !== undefined && 'status' in reply ? reply.status : null };
    });
    if (members.every(({ status }) => status === null)) {
      requireKnown(replies);
      throw new PhxError(
        'UNAVAILABLE',
        'No node answers. The cluster-wide settings are stored in the running cluster.',
        {
          hint: 'Start the cluster first. `phxsql config show` shows what each node last knew.',
        },
      );
    }
    const known = members.map(({ status }) => status?.settings ?? NO_CLUSTER_SETTINGS);
    return { members, settings: known.reduce((a, b) => (b.version > a.version ? b : a)) };
  }

  /** Stores the change, unless the settings are as it wants them already. Returns the version that has it. */
  async store(changeOf: (settings: ClusterSettings) => SettingsChange): Promise<number> {
    let version = 0;
    const { accepted, isRefused, mayBeStored, code, reason } = await this.#cluster.propose(async (failed) => {
      const { members, settings } = await this.poll();
      const change = changeOf(settings);
      version = settings.version;
      if (JSON.stringify(afterChange(settings, change).values) === JSON.stringify(settings.values)) return ACCEPTED;
      const views = members.flatMap(({ status }) => status?.view ?? []);
      const proposer = chooseProposer(views, failed);
      const target = members.find(({ address }) => address.id === proposer?.node);
      if (target === undefined)
        return { ...notYet('a majority of the voters is not reachable'), limitMs: NO_MAJORITY_MS };
      version = change.version + 1;
      return { node: target.address, call: (client) => client.changeSettings(change, CALL_MS) };
    }, this.#timeoutMs);
    if (accepted) return version;
    if (isRefused) throw new PhxError(code as ErrorCode, `Nothing was changed: ${reason}`);
    const what = mayBeStored ? 'The change may or may not be stored' : 'Nothing was changed';
    throw new PhxError('TIMEOUT', `${what}: ${reason}.`, {
      hint: '`phxsql status` shows what is wrong, and `phxsql config list` what is stored.',
    });
  }

  /** Waits until every node whose MySQL serves has dealt with `version`. */
  outcomes(version: number): Promise<readonly NodeOutcome[]> {
    const look = async (): Promise<readonly NodeOutcome[]> => {
      const { members } = await this.poll();
      const views = members.flatMap(({ status }) => status?.view ?? []);
      return members.map((member) => outcomeOf(member, version, views));
    };
    return this.#cluster.until(look, (nodes) => nodes.every(({ state }) => state !== 'waiting'), this.#timeoutMs);
  }
}

function outcomeOf(
  { address: { id: node }, status }: Member,
  version: number,
  views: readonly View[] = [],
): NodeOutcome {
  const bare = (state: NodeOutcome['state']): NodeOutcome => ({ node, state, pendingRestart: [], failures: [] });
  const isCutOff = status?.view.quorum === false && views.some(({ quorum }) => quorum);
  if (isCutOff || (status !== null && isLeftBehind(status.view, views))) return bare('down');
  if (status?.view.membership?.kind === 'witness') {
    return bare((status.settings?.version ?? 0) >= version ? 'applied' : 'waiting');
  }
  const agent = status?.view.agentAlive ? status.view.agent : null;
  if (agent?.role !== 'master' && agent?.role !== 'replica') return bare('down');
  if (!agent.settings || agent.settings.version < version) return bare('waiting');
  const { pendingRestart, failures, overridden = [] } = agent.settings;
  return { node, state: 'applied', pendingRestart, failures, ...(overridden.length === 0 ? {} : { overridden }) };
}

function outcomeText({ node, state, pendingRestart, failures, overridden = [] }: NodeOutcome): string {
  if (state === 'down') return `node ${node}: not serving; it gets the settings when it is back`;
  if (state === 'waiting') return `node ${node}: has not applied the settings yet`;
  const notes = [
    ...[...failures, ...overridden].map(({ name, reason }) => `${name} is not in effect: ${reason}`),
    ...(pendingRestart.length === 0 ? [] : [`needs a restart for ${pendingRestart.join(', ')}`]),
  ];
  return `node ${node}: ${notes.length === 0 ? 'in effect' : notes.join('; ')}`;
}

/** Replaces every stored spelling of `names` by `set`. */
function replacing(names: readonly string[], set: readonly ClusterSetting[]): (now: ClusterSettings) => SettingsChange {
  return ({ version, values }) => {
    const old = values.map(({ name }) => name).filter((name) => names.includes(plainName(name)));
    return { version, set, unset: old.filter((name) => !set.some((setting) => setting.name === name)) };
  };
}

const targetIn = (settings: readonly ClusterSetting[]): string =>
  settings.find(({ name }) => name === 'backup.target')?.value ?? '';

/** The file is valid by itself, so the error does not name it. */
function requireValidWith(file: string, values: readonly ClusterSetting[]): void {
  try {
    nodeConfigOf(withOwnSettings(readSettingsFile(file).settings, values), file);
  } catch (error) {
    if (!(error instanceof PhxError) || !error.message.startsWith(`${file}:`)) throw error;
    throw new PhxError(error.code, `Nothing was changed${error.message.slice(file.length)}`);
  }
}

/** Checks the settings that the nodes of this machine would run with. */
async function validate(
  flags: ConfigOptions,
  { values }: ClusterSettings,
  set: readonly ClusterSetting[],
): Promise<void> {
  checkUserSettings(mysqldOptionsOf(set));
  const configs = filesOf(flags).map((file) => readNodeConfig(file));
  for (const { file } of configs) requireValidWith(file, values);
  const config = configs.find(({ join }) => join?.kind !== 'witness');
  const target = targetIn(set);
  const location = target === '' || config === undefined ? null : parseTargetUrl(target, dirname(config.file));
  if (location?.kind === 'directory') await requireWritable(location.path);
  if (!set.some(isMysqldSetting)) return;
  if (config === undefined) {
    throw new PhxError('CONFIG_INVALID', 'A witness has no MySQL to validate the settings with.', {
      hint: 'Run the command on another node.',
    });
  }
  // The nodes ignore unsafe values that an earlier release has stored, so only those in this change count.
  const layers = [withoutUnsafe(config.mysqld), withoutUnsafe(mysqldOptionsOf(values)), mysqldOptionsOf(set)];
  const options = mergeOptions(layers.flatMap((layer) => Object.entries(layer)));
  const { faults, warnings } = await validateWithMysqld(
    await mysqlOfNode(config, say),
    options,
    config.server.components,
  );
  const isAboutChange = (text: string): boolean =>
    Object.keys(mysqldOptionsOf(set)).some((option) => text.split(':')[0]?.endsWith(variableName(option)));
  requireNoFaults({ faults, warnings: warnings.filter(isAboutChange) }, say);
}

/** Returns the changed settings that decide values or definitions, and that the binlog does not record. */
function changingValues(before: ClusterSettings, after: ClusterSettings): readonly string[] {
  const [old, wanted] = [byVariable(mysqldOptionsOf(before.values)), byVariable(mysqldOptionsOf(after.values))];
  return [...new Set([...old.keys(), ...wanted.keys()])].filter(
    (name) => changesValues(name) && old.get(name) !== wanted.get(name),
  );
}

const wronglyApplied = (changed: readonly string[]): string =>
  `apply some transactions with the wrong ${changed.join(' and ')}`;

/** Every applier must get such settings at about the position of the server whose log it applies. */
function requireAllCurrent({ members }: Cluster, changed: readonly string[]): void {
  const listed = members.flatMap(({ status }) => status?.members ?? []);
  const views = members.flatMap(({ status }) => status?.view ?? []);
  const behind = members
    .filter(({ address }) => !listed.some(({ node, kind }) => node === address.id && kind === 'witness'))
    .filter((member) => outcomeOf(member, 0, views).state === 'down' || (member.status?.view.lagMs ?? 0) > LAG_MS_MAX)
    .map(({ address }) => address.id);
  if (behind.length > 0) {
    const why = `${nodeList(behind)} ${behind.length === 1 ? 'is' : 'are'} down or behind, and would ${wronglyApplied(changed)}`;
    throw new PhxError('MEMBER_REFUSED', `Nothing was changed: ${why}.`, {
      hint: 'Wait until `phxsql status` shows all nodes in service. Or give --force, and run `phxsql verify` when they are back.',
    });
  }
  if (views.some((view) => wayBackIn(view) !== null)) {
    throw new PhxError('MEMBER_REFUSED', `Nothing was changed: the old server would ${wronglyApplied(changed)}.`, {
      hint: 'Stop the writes to the tables that depend on it, and give --force. Make the same change on the old server, and run `phxsql verify --source` before those writes go on. Or give up that server with `phxsql way-back end`.',
    });
  }
  const following = views.flatMap(({ agent }) => agent?.following ?? []);
  if (following.some(({ state, behindMs = 0 }) => state !== 'following' || behindMs > LAG_MS_MAX)) {
    const why = `the standby may be behind its source, and would then ${wronglyApplied(changed)}`;
    throw new PhxError('MEMBER_REFUSED', `Nothing was changed: ${why}.`, {
      hint: 'Wait until `phxsql status` shows that it follows without a lag. If the source already had the new value for the transactions that the standby lacks, give --force.',
    });
  }
}

/** A node can fail or hang after requireAllCurrent has looked at it. */
function warnOfLateNodes(nodes: readonly NodeOutcome[], changed: readonly string[]): void {
  const late = nodes.filter(({ state }) => state !== 'applied').map(({ node }) => node);
  if (changed.length === 0 || late.length === 0) return;
  say(
    `warning: ${nodeList(late)} may ${wronglyApplied(changed)}. Run \`phxsql verify\` when all nodes are in service.`,
  );
}

async function change(
  cluster: ClusterClient,
  names: readonly string[],
  set: readonly ClusterSetting[],
  flags: SetOptions,
): Promise<number> {
  const client = new SettingsClient(cluster, flags.timeout);
  const found = await client.poll();
  const { settings: before } = found;
  const changeOf = replacing(names, set);
  if (set.length > 0) await validate(flags, afterChange(before, changeOf(before)), set);
  const changed = changingValues(before, afterChange(before, changeOf(before)));
  if (changed.length > 0 && !flags.force) requireAllCurrent(found, changed);
  for (const name of set.length > 0 ? [] : names) {
    if (!before.values.some((each) => plainName(each.name) === name)) say(`${name} is not set for the whole cluster.`);
  }
  const version = await client.store(changeOf);
  const nodes = await client.outcomes(version);
  const refusals = nodes.flatMap(({ node, failures }) =>
    failures
      .filter(({ name }) => names.includes(name))
      .map(({ name, reason }) => `Node ${node} refuses ${name}: ${reason}`),
  );
  if (refusals.length === 0 && targetIn(set) !== '') {
    const statuses = async (): Promise<NodeStatus[]> =>
      (await client.poll()).members.flatMap(({ status }) => status ?? []);
    refusals.push(...(await sharingFaults(targetIn(set), filesOf(flags), statuses)).map((fault) => `${fault}.`));
  }
  if (refusals.length > 0 && set.length > 0) {
    const previous = before.values.filter(({ name }) => names.includes(plainName(name)));
    await client.outcomes(await client.store(replacing(names, previous)));
    throw new PhxError('CONFIG_INVALID', `${refusals.join('\n')}\nThe change was undone on all nodes.`);
  }
  await show(flags, (await client.poll()).settings, nodes);
  warnOfLateNodes(nodes, changed);
  return nodes.some(({ state }) => state === 'waiting') ? 1 : 0;
}

async function show(flags: ConfigOptions, settings: ClusterSettings, nodes: readonly NodeOutcome[]): Promise<void> {
  if (flags.json) return await printJson({ version: settings.version, settings: settings.values, nodes });
  const rows = settings.values.map(({ name, value }) => [name, value]);
  const table =
    rows.length === 0 ? ['No setting is set for the whole cluster.'] : columns([['setting', 'value'], ...rows]);
  const restart = nodes.some(({ pendingRestart }) => pendingRestart.length > 0)
    ? ['', 'Run `phxsql config apply` to restart MySQL on one node after the other. On several hosts, run it on each.']
    : [];
  await print([...table, '', ...nodes.map(outcomeText), ...restart].join('\n'));
}

export async function setSettings(
  cluster: ClusterClient,
  assignments: readonly string[],
  flags: SetOptions,
): Promise<number> {
  const set = parseAssignments(assignments);
  return await change(
    cluster,
    set.map(({ name }) => plainName(name)),
    set,
    flags,
  );
}

export async function unsetSettings(
  cluster: ClusterClient,
  keys: readonly string[],
  flags: SetOptions,
): Promise<number> {
  return await change(
    cluster,
    keys.map((key) => plainName(storedName(key))),
    [],
    flags,
  );
}

export async function listSettings(cluster: ClusterClient, flags: ConfigOptions): Promise<number> {
  const { members, settings } = await new SettingsClient(cluster, 0).poll();
  await show(
    flags,
    settings,
    members.map((member) => outcomeOf(member, settings.version)),
  );
  return 0;
}
