import { disksUnder } from '../../../base/system/disk-space.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import { isLoopback } from '../../../base/topology.ts';
import { hostMemoryBytes } from '../../../config/server-schema.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { FoundingRecord } from '../../../node/main/founding-record.ts';
import { readConfigOfNode } from '../../../node/process/config-of-node.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import { failedReply, type Reply } from '../../../observe/status/reply.ts';
import { membersIn, mergeStatus } from '../../../observe/status/status.ts';
import { problemText } from '../../../observe/status/verdict.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { logsOf } from '../../node-logs.ts';
import { type Paint, paintFor, print, printJson, worded } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';
import { judgeAccountHosts } from '../doctor/account-hosts.ts';
import { judgeAddresses } from '../doctor/addresses.ts';
import { withBlockerClients } from '../doctor/blocker-clients.ts';
import type { Finding } from '../doctor/finding.ts';
import { judgeHungDisks } from '../doctor/hung-disks.ts';
import { judgeLastDay } from '../doctor/incidents.ts';
import { askForJournals } from '../doctor/journals.ts';
import { type Answer, judgeCluster } from '../doctor/judge-cluster.ts';
import { judgeStatus, SEE_WARNING } from '../doctor/judge-status.ts';
import { judgeDisk, judgeFoundingRecord, judgeMysql, judgePrograms, judgeSetAside } from '../doctor/local.ts';
import { isCloning, judgeLogs } from '../doctor/log-causes.ts';
import { judgeMysqlSeries } from '../doctor/mysql-series.ts';
import { judgePorts } from '../doctor/ports.ts';
import { judgeSessionSettings } from '../doctor/session-settings.ts';
import { judgeSubstitutions } from '../doctor/substituted-engines.ts';

export type DoctorOptions = Where & Readonly<{ json?: true; all?: true }>;

const ASK_MS = 3_000;

/** `phxsql doctor`: exits with 1 if it finds an error, and with 0 otherwise. */
export async function doctor(cluster: ClusterClient, flags: DoctorOptions): Promise<number> {
  const given = cluster.source;
  const hung = await judgeHungDisks(given.nodeDirs);
  const nodeDirs = new Map([...given.nodeDirs].filter(([id]) => !hung.some(({ node }) => node === id)));
  cluster.reopen({ nodeDirs });
  const { source } = cluster;
  await using clients = await cluster.members(ASK_MS);
  const answers = await Promise.all(
    clients.nodes.map(async (node): Promise<Answer> => {
      const askedAt = cluster.clock.wall();
      const reply: Reply = await (
        clients.get(node.id)?.status(clients.timeoutMs) ?? Promise.reject(new Error('not known'))
      ).then((status) => ({ status }), failedReply);
      return { node: node.id, reply, askedAt, answeredAt: cluster.clock.wall() };
    }),
  );
  const replies = new Map(clients.nodes.map(({ id }, i) => [id, answers[i]?.reply as Reply]));
  const members = membersIn(replies);
  const pids = new Map([...source.nodeDirs].map(([id, dir]) => [id, readLivePids(dir)]));
  const status = mergeStatus({ cluster: source.cluster, nodes: clients.nodes }, replies, pids, source.nodes);
  const where = whereFlag(flags);
  const serves = (id: number): boolean => status.nodes.some((node) => node.id === id && node.serving);
  const findings: Finding[] = [...judgeStatus(await withBlockerClients(status, clients), replies, where), ...hung];
  for (const { id } of clients.nodes.filter((node) => !serves(node.id) && !isCloning(replies.get(node.id)))) {
    findings.push(
      ...(await judgeLogs(id, (request) => logsOf(source, clients, id, request), cluster.clock.wall(), where)),
    );
  }
  findings.push(...judgeCluster(answers, members), ...judgePrograms());
  // A node that does not answer on its rpc port has been reported as down.
  const up = clients.nodes.filter(({ id }) => 'status' in (replies.get(id) as Reply));
  findings.push(...judgeAddresses(up, source.nodes));
  const journals = await askForJournals(
    clients,
    up.map(({ id }) => id),
  );
  findings.push(...judgeLastDay(journals, cluster.clock.wall(), where));
  const kindOf = (id: number) => members.find(({ node }) => node === id)?.kind ?? 'voter';
  findings.push(
    ...(
      await Promise.all(
        up.map((node) => judgePorts(node, kindOf(node.id), source.nodeDirs.has(node.id), serves(node.id))),
      )
    ).flat(),
  );
  findings.push(...judgeMysqlSeries(replies));
  // All nodes have the same tables, so the first one that answers will do.
  const judgeTables = async (query: Query): Promise<readonly Finding[]> =>
    findings.some(({ check }) => check === 'substitutes')
      ? []
      : [await judgeSubstitutions(journals, query, cluster.clock.wall()), await judgeSessionSettings(query)];
  for (const [id, dir] of source.nodeDirs) {
    const isNamed = findings.some(({ check, node }) => check === 'disk' && node === id);
    for (const disk of isNamed ? [] : await disksUnder(dir)) findings.push(await judgeDisk(id, disk));
    findings.push(...(await judgeSetAside(id, dir)), ...(serves(id) ? judgeFounder(flags) : []));
    const reply = replies.get(id);
    const socket = reply !== undefined && 'status' in reply ? (reply.status.view.agent?.mysqlSocket ?? '') : '';
    if (socket !== '' && serves(id))
      findings.push(...(await judgeMysql(id, socket, source.security, memoryOf(flags), judgeTables)));
  }
  findings.push(...(await judgeAccountHosts(source, clients.nodes, replies, flags)));
  if (flags.json) await printJson(findings);
  else await print(findingsText(findings, flags.all === true, paintFor(process.stdout)));
  return findings.some(({ level }) => level === 'error') ? 1 : 0;
}

/** Only a host can be given a place for the record, and only a node without [join] ever bootstraps a cluster. */
function judgeFounder({ config: file }: Where): readonly Finding[] {
  if (file === undefined || process.env['PHXSQL_IN_CONTAINER'] === '1') return [];
  const config = readConfigOfNode(file);
  const record = new FoundingRecord(config);
  return config.join === null && record.folders.length > 0 ? [judgeFoundingRecord(config.node, record)] : [];
}

/** Returns the memory that the node on this host could use, or null if several nodes share the machine. */
function memoryOf({ config: file }: Where): number | null {
  if (file === undefined) return null;
  const config = readConfigOfNode(file);
  return config.memoryBytes ?? (isLoopback(config.self.host) ? null : hostMemoryBytes());
}

export function findingsText(findings: readonly Finding[], all: boolean, paint: Paint): string {
  const colours = { ok: 'green', warning: 'yellow', error: 'red' } as const;
  const withLevel = (level: Finding['level']): readonly Finding[] => findings.filter((each) => each.level === level);
  const passed = withLevel('ok').filter(({ check }) => all || check === 'last pass');
  const shown = [...withLevel('error'), ...withLevel('warning'), ...passed];
  const lines = shown.map((finding) => {
    const { level, check, remedy } = finding;
    const next = remedy === '' || remedy === SEE_WARNING ? '' : `\n         -> ${oneLine(remedy)}`;
    return `${paint(colours[level], level.padEnd(8))} ${check}: ${oneLine(worded(problemText(finding)))}${next}`;
  });
  const failed = (['warning', 'error'] as const).filter((level) => withLevel(level).length > 0);
  const counts = failed.map((level) => countOf(withLevel(level).length, level));
  const sum = [`${countOf(withLevel('ok').length, 'check')} passed`, ...counts].join(', ');
  return [...lines, sum].join('\n');
}
