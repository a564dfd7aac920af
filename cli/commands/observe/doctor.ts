import { oneLine } from '../../../base/one-line.ts';
import { disksUnder } from '../../../base/system/disk-space.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { NodeClients } from '../../../node/status/node-clients.ts';
import type { Reply } from '../../../node/status/reply.ts';
import { membersIn } from '../../../node/status/status.ts';
import type { Finding } from '../../doctor/finding.ts';
import { judgeHttpAccess } from '../../doctor/http-access.ts';
import { type Answer, judgeCluster } from '../../doctor/judge-cluster.ts';
import { judgeDisk, judgeMysql, judgePrograms } from '../../doctor/local.ts';
import { judgeMysqlSeries } from '../../doctor/mysql-series.ts';
import { judgePorts } from '../../doctor/ports.ts';
import { type Paint, paintFor, print, printJson } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';

export type DoctorOptions = Where & Readonly<{ json?: true; all?: true }>;

const ASK_MS = 3_000;

/** `phxsql doctor`: exits 0 without faults, 1 with some. */
export async function doctor(flags: DoctorOptions): Promise<void> {
  const source = sourceOf(flags);
  await using clients = await NodeClients.open(source, systemClock, ASK_MS);
  const answers = await Promise.all(
    clients.nodes.map(async (node): Promise<Answer> => {
      const askedAt = systemClock.wall();
      const reply: Reply = await (clients.get(node.id)?.status(ASK_MS) ?? Promise.reject(new Error('not known'))).then(
        (status) => ({ status }),
        (error: unknown) => ({ error: error instanceof Error ? error.message : String(error) }),
      );
      return { node: node.id, reply, askedAt, answeredAt: systemClock.wall() };
    }),
  );
  const replies = new Map(clients.nodes.map(({ id }, i) => [id, answers[i]?.reply as Reply]));
  const members = membersIn(replies);
  const findings: Finding[] = [...judgeCluster(answers, members), ...judgePrograms()];
  // One that does not even answer its rpc port is down: that is said already.
  const up = clients.nodes.filter(({ id }) => 'status' in (replies.get(id) as Reply));
  const kindOf = (id: number) => members.find(({ node }) => node === id)?.kind ?? 'voter';
  findings.push(
    ...(await Promise.all(up.map((node) => judgePorts(node, kindOf(node.id), source.nodeDirs.has(node.id))))).flat(),
  );
  findings.push(...(await judgeHttpAccess(up, flags)), ...judgeMysqlSeries(replies));
  for (const [id, dir] of source.nodeDirs) {
    for (const disk of await disksUnder(dir)) findings.push(await judgeDisk(id, disk));
    const reply = replies.get(id);
    const socket = reply !== undefined && 'status' in reply ? (reply.status.view.agent?.mysqlSocket ?? '') : '';
    if (socket !== '') findings.push(...(await judgeMysql(id, socket, source.security.clusterSecret)));
  }
  if (flags.json) await printJson(findings);
  else await print(findingsText(findings, flags.all === true, paintFor(process.stdout)));
  process.exit(findings.some(({ level }) => level === 'error') ? 1 : 0);
}

export function findingsText(findings: readonly Finding[], all: boolean, paint: Paint): string {
  const colours = { ok: 'green', warning: 'yellow', error: 'red' } as const;
  const shown = findings.filter(({ level }) => all || level !== 'ok');
  const lines = shown.map(({ level, check, node, what, remedy }) => {
    const of = node === 0 ? '' : `node ${node} `;
    return `${paint(colours[level], level.padEnd(8))} ${check}: ${of}${oneLine(what)}${remedy === '' ? '' : `\n         -> ${oneLine(remedy)}`}`;
  });
  const count = (level: Finding['level']): number => findings.filter((each) => each.level === level).length;
  const sum = `${count('ok')} checks are well, ${count('warning')} warnings, ${count('error')} errors`;
  return [...lines, sum].join('\n');
}
