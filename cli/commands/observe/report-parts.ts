// This file gathers the parts of a bug report. A part that fails does not keep the others out of it.

import { execFile } from 'node:child_process';
import { availableParallelism, release, totalmem } from 'node:os';
import { reasonOf } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import type { NodeConfig } from '../../../config/config.ts';
import type { ShownSetting } from '../../../config/config-shown.ts';
import { readMysqlInstall } from '../../../config/node-dir.ts';
import { programArgs, version } from '../../../node/entry.ts';
import { readConfigOfNode } from '../../../node/process/config-of-node.ts';
import { readLogs } from '../../../observe/log-reader.ts';
import { type MissingPart, type Part, REPORT_BYTES_MAX } from '../../../observe/report/archive.ts';
import { ReportFilter } from '../../../observe/report/report-filter.ts';
import { mysqlTexts, ownVocabulary } from '../../../observe/report/vocabulary.ts';
import { say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { filesOf } from '../cluster/config.ts';
import { judgeHungDisks } from '../doctor/hung-disks.ts';

/** Only these logs are read, because a user may have put the slow log or the general log into the same folder. */
const PROCESSES = ['mysqld', 'agent', 'binlogsvr', 'supervisor', 'proxy', 'monitor', 'archiver'];
const LOG_LINES = 2000;
/** A command may take this long in addition to its wait for slow nodes. */
const COMMAND_SECONDS = 60;

export async function gatherParts(where: Where): Promise<readonly (Part | MissingPart)[]> {
  const failures: MissingPart[] = [];
  const attempt = async <T>(name: string, work: () => T | Promise<T>): Promise<T | null> => {
    try {
      return await work();
    } catch (error) {
      failures.push({ name, reason: reasonOf(error) });
      say(oneLine(`warning: The report lacks ${name}: ${reasonOf(error)}`));
      return null;
    }
  };

  const nodes: NodeConfig[] = [];
  const mysql: { node: number; version: string }[] = [];
  const messages: (readonly string[])[] = [];
  for (const file of filesOf(where)) {
    const config = await attempt('the logs of a node', () => readableNode(file));
    if (config === null) continue;
    nodes.push(config);
    if (config.join?.kind === 'witness') continue;
    await attempt(`the wording of MySQL's messages on node ${config.node}`, () => {
      const install = readMysqlInstall(config);
      mysql.push({ node: config.node, version: install.version });
      if (install.messagesDir === undefined) throw new Error('The node has not recorded where MySQL keeps it.');
      messages.push(mysqlTexts(install.messagesDir));
    });
  }
  const { names, texts } = ownVocabulary();
  const filter = new ReportFilter({ names, texts: [texts, ...messages].flat() });

  const commandPart = (name: string, args: readonly string[]): Promise<Part | null> =>
    attempt(name, async () => jsonPart(name, filter.json(await outputOf(args, where))));
  const parts = await Promise.all([
    jsonPart('versions.json', { ...versionsOfHost(), mysql: filter.json(mysql) }),
    commandPart('status.json', ['status']),
    commandPart('doctor.json', ['doctor']),
    commandPart('events.json', ['events', '--since', '7d', '--max', '2000']),
    attempt('settings.json', async () => {
      const files = (await outputOf(['config', 'show'], where)) as readonly { settings: readonly ShownSetting[] }[];
      const kept = files.map(({ settings }) => ({ settings: settings.map((each) => filter.setting(each)) }));
      return jsonPart('settings.json', kept);
    }),
  ]);
  const logs: Part[] = [];
  for (const process of PROCESSES) {
    for (const { node, dataDir } of nodes) {
      const name = `node-${node}/${process}.log`;
      await attempt(name, async () => {
        const { lines } = await readLogs(dataDir, { process, lines: LOG_LINES, cursor: '' });
        if (lines.length > 0) logs.push({ name, text: lines.map((line) => `${filter.logLine(line)}\n`).join('') });
      });
    }
  }
  const missing = failures.map(({ name, reason }) => ({ name, reason: filter.text(reason) }));
  return [...parts.filter((part) => part !== null), ...logs, ...missing];
}

async function readableNode(file: string): Promise<NodeConfig> {
  const config = readConfigOfNode(file);
  const [hung] = await judgeHungDisks(new Map([[config.node, config.dataDir]]));
  if (hung !== undefined) throw new Error(`Node ${config.node} ${hung.what}.`);
  return config;
}

const jsonPart = (name: string, value: unknown): Part => ({ name, text: `${JSON.stringify(value, null, 2)}\n` });

function versionsOfHost(): Readonly<Record<string, unknown>> {
  return {
    createdAt: new Date().toISOString(),
    phxsql: version(),
    nodejs: process.versions.node,
    kernel: release(),
    architecture: process.arch,
    cores: availableParallelism(),
    memoryBytes: totalmem(),
    inContainer: process.env.PHXSQL_IN_CONTAINER === '1',
  };
}

/** Runs a command and returns its JSON. Its exit status is ignored, because that is 1 while the cluster is down. */
function outputOf(args: readonly string[], { dir, config, timeout = 15 }: Where): Promise<unknown> {
  const flags = [config === undefined ? `--dir=${dir}` : `--config=${config}`, `--timeout=${timeout}`, '--json'];
  const limits = { timeout: (timeout + COMMAND_SECONDS) * 1000, maxBuffer: REPORT_BYTES_MAX };
  return new Promise((resolve, reject) => {
    execFile(
      process.execPath,
      programArgs(...args, ...flags),
      { ...limits, killSignal: 'SIGKILL' },
      (error, stdout, stderr) => {
        try {
          resolve(JSON.parse(stdout));
        } catch {
          reject(
            new Error(error?.killed ? 'The command did not end in time.' : stderr.trim() || 'The command failed.'),
          );
        }
      },
    );
  });
}
