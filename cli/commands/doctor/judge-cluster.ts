import { countOf, durationText } from '../../../base/text/wording.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { haveOtherHistories } from '../../../observe/status/data/history-groups.ts';
import { isRefusedForAge, tooOldWarnings } from '../../../observe/status/upgrade-status.ts';
import { LOST_VOTERS_ADVICE } from '../../../observe/status/verdict.ts';
import type { MemberStatus, NodeStatus, View } from '../../../proto/binlogsvr-types.ts';
import { type Finding, fault, ok, warning } from './finding.ts';

/**
 * The checks of the nodes' answers that go beyond `phxsql status`: clocks, links, versions and the number of voters.
 */

export type Answer = Readonly<{
  node: number;
  reply: Readonly<{ status: NodeStatus } | { error: string }>;
  /** This machine's wall clock when the node was asked, and when its answer came. */
  askedAt: number;
  answeredAt: number;
}>;

/** Leases run on monotonic clocks. This limit matters to people who compare the logs of several hosts. */
const SKEW_MS_MAX = 1_000;

export function judgeCluster(answers: readonly Answer[], members: readonly MemberStatus[]): readonly Finding[] {
  return [
    ...answers.flatMap((answer) => judgeNode(answer, answers)),
    ...judgeVersions(answers),
    ...judgeVoters(answers, members),
  ];
}

const statusOf = ({ reply }: Answer): NodeStatus | null => ('status' in reply ? reply.status : null);

const repliesOf = (answers: readonly Answer[]) => new Map(answers.map(({ node, reply }) => [node, reply]));

const isUp = (answers: readonly Answer[], node: number): boolean =>
  answers.some((answer) => answer.node === node && statusOf(answer) !== null);

function hasMoved(answers: readonly Answer[], member: MemberStatus | undefined): boolean {
  const answer = answers.find(({ node }) => node === member?.node);
  const address = answer && statusOf(answer)?.address;
  return !!address && !!member?.host && rpcAddress(address) !== rpcAddress(member);
}

function judgeNode(answer: Answer, answers: readonly Answer[]): readonly Finding[] {
  const { node, reply, askedAt, answeredAt } = answer;
  if ('error' in reply) return [];
  const { wallMs = 0, peers, members = [] } = reply.status;
  const findings = [ok('reachable', node, `answers within ${Math.max(0, answeredAt - askedAt)} ms`)];
  if (wallMs > 0) findings.push(judgeClock(node, wallMs, askedAt, answeredAt));
  for (const { node: peer, connected, reason } of peers) {
    // A peer that is down is reported as such. The link is to blame only if both ends are up.
    if (connected || !isUp(answers, peer) || isAboutHistory(reply.status.view, answers, peer)) continue;
    // A peer that is too old, or has moved, has a finding of its own.
    if (isRefusedForAge(repliesOf(answers), node, peer)) continue;
    if (
      hasMoved(
        answers,
        members.find((member) => member.node === peer),
      )
    )
      continue;
    const what = `is not connected to node ${peer}${reason === '' ? '' : `: ${reason}`}`;
    findings.push(
      warning('peers', node, what, `Open the rpc port between nodes ${node} and ${peer}, in both directions.`),
    );
  }
  return findings;
}

function judgeClock(node: number, wallMs: number, askedAt: number, answeredAt: number): Finding {
  const off = wallMs < askedAt ? wallMs - askedAt : Math.max(0, wallMs - answeredAt);
  if (Math.abs(off) <= SKEW_MS_MAX) return ok('time', node, 'its clock agrees with this machine');
  const what = `its clock is ${durationText(Math.abs(off))} ${off < 0 ? 'behind' : 'ahead of'} this machine`;
  const remedy = 'Run chrony or ntpd on every host. Failover does not depend on the time, but logs and TLS do.';
  return warning('time', node, what, remedy);
}

function judgeVersions(answers: readonly Answer[]): readonly Finding[] {
  const compare = (product: string, versionOf: (status: NodeStatus) => string, remedy: string): readonly Finding[] => {
    const known = answers.flatMap((answer) => {
      const status = statusOf(answer);
      const version = status === null ? '' : versionOf(status);
      return version === '' ? [] : [{ node: answer.node, version }];
    });
    const versions = [...new Set(known.map(({ version }) => version))];
    if (versions.length <= 1) return versions.map((version) => ok('versions', 0, `${product}: ${version}`));
    const list = known.map(({ node, version }) => `node ${node} runs ${version}`).join(', ');
    return [warning('versions', 0, `the versions of ${product} differ: ${list}`, remedy)];
  };
  const restart = 'Install the same version everywhere, then run `phxsql node restart` on one host after the other.';
  // That does not work for a node that is too old, whose own warning says what does.
  const isTooOld = tooOldWarnings(repliesOf(answers)).length > 0;
  return [
    ...(isTooOld ? [] : compare('phxsql', ({ version }) => version, restart)),
    ...compare(
      'MySQL',
      ({ view }) => view.agent?.mysqlVersion ?? '',
      'Finish the upgrade on every host, then run `phxsql upgrade finalize`.',
    ),
  ];
}

function judgeVoters(answers: readonly Answer[], members: readonly MemberStatus[]): readonly Finding[] {
  const voters = members.filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) {
    return [
      fault(
        'voters',
        0,
        'no reachable node knows the members of the cluster',
        'Follow the advice about each node first.',
      ),
    ];
  }
  const up = voters.filter(({ node }) => isUp(answers, node)).length;
  const needed = Math.floor(voters.length / 2) + 1;
  const count = `${up} of ${countOf(voters.length, 'voter')} ${up === 1 ? 'is' : 'are'} reachable`;
  const findings: Finding[] = [];
  if (up < needed) {
    const remedy = `Bring the others back. ${LOST_VOTERS_ADVICE}`;
    findings.push(fault('voters', 0, `${count}, and writes need ${needed}`, remedy));
  } else if (up === needed && voters.length > 1) {
    const remedy =
      up < voters.length
        ? 'Bring the others back. If a host is gone for good, prepare a new one and run `phxsql member replace NODE` there (docs/OPERATIONS.md, "Replace a host").'
        : 'Add a voter with `phxsql member add` (docs/OPERATIONS.md, "Members").';
    findings.push(warning('voters', 0, `${count}, so one more failure would stop writes`, remedy));
  } else findings.push(ok('voters', 0, `${count}; the cluster survives the loss of ${up - needed}`));
  if (voters.length % 2 === 0) {
    const what = `${voters.length} voters survive no more failures than ${voters.length - 1}`;
    findings.push(warning('voters', 0, what, 'Run `phxsql member add --kind witness`, or remove a voter.'));
  }
  return findings;
}

/** Such nodes refuse each other on purpose, which has a finding of its own. */
function isAboutHistory(own: View, answers: readonly Answer[], peer: number): boolean {
  const reply = answers.find(({ node }) => node === peer)?.reply;
  const views = [own, ...(reply !== undefined && 'status' in reply ? [reply.status.view] : [])];
  return views.some((view) => view.history?.trouble === 'copy' || haveOtherHistories(own, view));
}
