// Runs the node of a container: a member of a cluster if it has a configuration, and otherwise a single node.

import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { readText } from '../../base/system/text-file.ts';
import { readNodeConfig } from '../../config/config.ts';
import { includedFiles } from '../../config/input/settings-file.ts';
import { watchRollbacks } from '../../config/mysqld/last-good.ts';
import { hostMemoryBytes } from '../../config/server-schema.ts';
import { FoundingRecord } from '../../node/main/founding-record.ts';
import { runNode } from '../commands/node/node.ts';
import { say } from '../output.ts';
import { warnOfUnusedFiles } from './mounted-options.ts';
import {
  CLEAN_STOP_MARK,
  CONFIG_FILE,
  DATA_DIR,
  FIRST_DATA_MARK,
  hasInDataDir,
  SCRIPTS_DIR,
  SINGLE_DIR,
  stepFileIn,
} from './places.ts';
import { announceWhenReady } from './readiness.ts';
import { timeZoneIn } from './time-zone.ts';
import { givenVariables } from './variables.ts';
import { checkVolumes } from './volumes.ts';

/** A machine that is sold with 1 GiB reports a little less. */
const MEMORY_BYTES_MIN = 900 * 2 ** 20;

export async function runContainerNode(args: readonly string[]): Promise<void> {
  const file = process.env['PHXSQL_CONFIG'] || CONFIG_FILE;
  const underCompose = process.env['PHXSQL_COMPOSE'] === 'node';
  // A single node's own file remains in its container after return-volume.
  const isOwnFile = (): boolean => existsSync(SINGLE_DIR) || readText(file).includes(`${SINGLE_DIR}/`);
  const isSingle = !underCompose && file === CONFIG_FILE && (!existsSync(file) || isOwnFile());
  if (hostMemoryBytes() < MEMORY_BYTES_MIN)
    say('warning: a node needs 1 GiB of memory, and may be killed with less. Raise the limit of this container.');
  if (isSingle) await (await import('./single-node.ts')).prepareSingleNode(args);
  else checkMember(file, args);
  // The node's processes and hooks need not inherit the passwords.
  for (const name of givenVariables(process.env)) delete process.env[name];
  const zone = timeZoneIn(dirname(file));
  if (zone !== '') process.env['TZ'] ||= zone;
  const config = readNodeConfig(file);
  if (
    config.join === null &&
    config.dataDir === DATA_DIR &&
    !hasInDataDir('store') &&
    new FoundingRecord(config).exists
  ) {
    say(
      `Node ${config.node} has been in a cluster, but its volume has no log, so it waits for the other nodes. If they have none either, read "Disks that are not mounted" in docs/RECOVERY.md.`,
    );
  }
  if (underCompose && config.join?.kind === 'voter') {
    if (!hasInDataDir('mysql')) {
      say(
        `Node ${config.node} has no data yet, so it waits to copy another node's. If the data of all nodes is lost, restore a backup into a new project.`,
      );
    }
    void (await import('./vote.ts')).obtainVote(config, config.join.election);
  }
  // The agent logs to a file, which `docker logs` does not show.
  watchRollbacks(config.dataDir, (reason) =>
    say(`warning: MySQL did not start with its new settings, so none of them is used. Correct them: ${reason}`),
  );
  void announceWhenReady(config).then(() => {
    if (isSingle) process.once('exit', (code) => code === 0 && writeFileSync(CLEAN_STOP_MARK, ''));
  });
  await runNode(file);
}

function checkMember(file: string, args: readonly string[]): void {
  if (existsSync(stepFileIn(dirname(file)))) {
    throw new PhxError('CONFIG_INVALID', 'The service `setup` has not finished preparing this cluster.', {
      hint: 'See `docker compose logs setup`, and run `docker compose up` again.',
    });
  }
  const { node, dataDir } = readNodeConfig(file);
  if (dataDir === DATA_DIR) checkVolumes('member');
  if (node === 1 && existsSync(FIRST_DATA_MARK)) {
    if (!hasInDataDir('mysql')) {
      throw new PhxError(
        'CONFIG_INVALID',
        'The service `setup` has prepared the first data in a volume that node 1 lacks.',
        {
          hint: "Mount node 1's data in `setup` too, as PHXSQL_NODE1_DATA does. Then run `docker compose down` and `up`.",
        },
      );
    }
    rmSync(FIRST_DATA_MARK);
  }
  if (args.length > 0) {
    throw new PhxError('CONFIG_INVALID', "Only a single node takes mysqld's options as arguments.", {
      hint: 'Use `phxsql config set`, which changes all nodes.',
    });
  }
  warnOfUnusedFiles(includedFiles(file), 'Change the settings of a cluster with `phxsql config set`.');
  const ignored = [...givenVariables(process.env), ...(readdirSync(SCRIPTS_DIR).length > 0 ? [SCRIPTS_DIR] : [])];
  for (const name of ignored) {
    say(`warning: a member of a cluster ignores ${name}. Under Compose, give it to the service \`setup\`.`);
  }
}
