// Runs `phxsql shards config` and `phxsql shards status`.

import { mkdirSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { fileErrorText } from '../../../base/system/text-file.ts';
import { addressText, countOf } from '../../../base/text/wording.ts';
import { readPasswords } from '../../../config/secret-file.ts';
import { type ClusterStatus, takesWrites } from '../../../observe/status/status.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import { clientOf } from '../../cluster-client.ts';
import { exitWith } from '../../exit.ts';
import { print, printJson, report, say } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { sourceOf } from '../../status-source.ts';
import { engineFiles, type ShardPorts } from './shardingsphere.ts';
import { readShardsFile, type Shard, type ShardsFile } from './shards-file.ts';
import { type ShardStatus, shardsText } from './shards-text.ts';

export type ShardsStatusOptions = Readonly<{ timeout: number; json?: true }>;
export type ShardsConfigOptions = ShardsStatusOptions & Readonly<{ out: string; engineName?: string }>;

/** The name and a counter must fit into the 64 bytes of an XID's part. */
const ENGINE_NAME = /^[\w.-]{1,40}$/;

type Polled = Readonly<{ shard: Shard; status: ClusterStatus }>;

/** Exits with 0 if every shard accepts writes, and with 1 otherwise. */
export async function showShards(path: string, flags: ShardsStatusOptions): Promise<void> {
  const polled = await pollShards(readShardsFile(path), flags.timeout);
  const shards = polled.map(
    ({ shard: { where, ...shard }, status }): ShardStatus => ({
      ...shard,
      verdict: verdictOf(status, whereFlag(where)),
      status,
    }),
  );
  if (flags.json) await printJson({ shards });
  else await print(shardsText(shards));
  return await exitWith(shards.every(({ status }) => takesWrites(status)) ? 0 : 1);
}

export async function writeEngineConfig(path: string, flags: ShardsConfigOptions): Promise<void> {
  const file = readShardsFile(path);
  const engineName = flags.engineName ?? hostname();
  if (!ENGINE_NAME.test(engineName)) {
    throw new PhxError('CONFIG_INVALID', `"${engineName}" cannot be the engine's name.`, {
      hint: 'Give --engine-name with at most 40 letters, digits, dots, hyphens and underscores.',
    });
  }
  const [password = ''] = atSetting(file, 'password_file', () => readPasswords(file.passwordFile));
  const ports = (await pollShards(file, flags.timeout)).map(portsOf);
  const files = Object.entries(engineFiles({ file, ports, password, engineName }));
  try {
    mkdirSync(flags.out, { recursive: true, mode: 0o700 });
    for (const [name, text] of files) writeAtomically(join(flags.out, name), text, 'durable');
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `Cannot write to ${flags.out}: ${fileErrorText(error)}.`, { cause: error });
  }
  const names = files.map(([name]) => name);
  const text = `Wrote ${names.join(', ')} for ${countOf(ports.length, 'shard')} to ${flags.out}.`;
  await report(flags.json, { out: flags.out, files: names, engineName, shards: ports }, text);
  return await exitWith(0);
}

function portsOf({ shard: { name }, status }: Polled): ShardPorts {
  if (!status.nodes.some(({ reachable }) => reachable)) {
    say(`warning: No node of shard ${name} answers, so its nodes are taken from its configuration.`);
  }
  const nodes = status.nodes.filter(({ kind, state }) => kind !== 'witness' && state !== 'removed');
  return { name, rw: nodes.map(({ rw }) => rw), ro: nodes.map(({ ro }) => ro) };
}

/** Asks all clusters at once for their members and their state. */
async function pollShards(file: ShardsFile, timeoutSeconds: number): Promise<readonly Polled[]> {
  const settingOf = (i: number, { where }: Shard): string =>
    `shards[${i + 1}].${where.config === undefined ? 'dir' : 'config'}`;
  const ownerOfAddress = new Map<string, string>();
  const sources = file.shards.map((shard, i) => {
    const source = atSetting(file, settingOf(i, shard), () => sourceOf(shard.where));
    for (const address of source.nodes.map(({ host, rw }) => addressText({ host, port: rw }))) {
      const owner = ownerOfAddress.get(address);
      if (owner !== undefined) throw file.errorAt(`${settingOf(i, shard)}: ${address} is a node of shard ${owner}`);
      ownerOfAddress.set(address, shard.name);
    }
    return { shard, source };
  });
  return await Promise.all(
    sources.map(async ({ shard, source }) => ({
      shard,
      status: await clientOf(source).status(timeoutSeconds * 1000),
    })),
  );
}

/** Reports a failure to read what a setting points to with the line of that setting. */
function atSetting<T>(file: ShardsFile, setting: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof PhxError ? file.errorAt(`${setting}: ${error.message}`) : error;
  }
}
