import { keyRemedy } from '../../agent/tasks/slow-tables.ts';
import type { MemberStatus, NodeStatus } from '../../proto/binlogsvr-types.ts';
import { type Finding, fault, ok, warning } from './finding.ts';

/** What one node answered, and by which clocks. */
export type Answer = Readonly<{
  node: number;
  reply: Readonly<{ status: NodeStatus } | { error: string }>;
  /** Wall ms of this machine when it was asked and when the answer came. */
  askedAt: number;
  answeredAt: number;
}>;

/** Leases run on monotonic clocks: this is for those who read journals and logs of several hosts side by side. */
const SKEW_MS_MAX = 1_000;

/** Pure: what the answers of all nodes say together. */
export function judgeCluster(answers: readonly Answer[], members: readonly MemberStatus[]): readonly Finding[] {
  return [
    ...answers.flatMap(judgeNode),
    ...judgeVersions(answers),
    ...judgeVoters(answers, members),
    ...judgeMaster(answers),
  ];
}

const statusOf = ({ reply }: Answer): NodeStatus | null => ('status' in reply ? reply.status : null);

function judgeNode(answer: Answer): readonly Finding[] {
  const { node, reply, askedAt, answeredAt } = answer;
  if ('error' in reply) {
    const remedy =
      'is its supervisor running (phxsql node start), is the port open between the hosts, are secret and certificates those of the cluster?';
    return [fault('reachable', node, `does not answer: ${reply.error}`, remedy)];
  }
  const { view, wallMs = 0, badValues = '' } = reply.status;
  const findings = [ok('reachable', node, `answers within ${Math.max(0, answeredAt - askedAt)} ms`)];
  if (wallMs > 0) findings.push(judgeClock(node, wallMs, askedAt, answeredAt));
  if (!view.voting && view.membership?.kind !== 'learner') {
    findings.push(
      warning(
        'vote',
        node,
        `does not vote: ${view.votingReason}`,
        'it learns by itself; if it stays so, phxsql events tells why',
      ),
    );
  }
  for (const { node: peer, connected, reason } of reply.status.peers) {
    if (connected) continue;
    const remedy = `open the rpc port between node ${node} and node ${peer}, both ways`;
    findings.push(
      warning('peers', node, `is not connected with node ${peer}${reason === '' ? '' : `: ${reason}`}`, remedy),
    );
  }
  if (badValues !== '')
    findings.push(
      warning('store', node, badValues, 'it asks the others by itself; look at the disk (smartctl, dmesg)'),
    );
  if (view.needsClone !== '')
    findings.push(
      warning(
        'data',
        node,
        view.needsClone,
        'it copies the data of another node by itself, unless [recovery] reprovision = "off"',
      ),
    );
  for (const said of view.agent?.warnings ?? [])
    findings.push(warning('mysql', node, said, keyRemedy(said) ?? 'do what the warning says'));
  if (view.agent !== null && view.agent.pinned !== '') {
    findings.push(
      fault(
        'settings',
        node,
        view.agent.pinned,
        'RESET PERSIST for what is named; settings belong to [mysqld] of the configuration',
      ),
    );
  }
  return findings;
}

function judgeClock(node: number, wallMs: number, askedAt: number, answeredAt: number): Finding {
  const off = wallMs < askedAt ? wallMs - askedAt : Math.max(0, wallMs - answeredAt);
  if (Math.abs(off) <= SKEW_MS_MAX) return ok('time', node, 'its wall clock agrees with this machine');
  const how = `${Math.abs(Math.round(off))} ms ${off < 0 ? 'behind' : 'ahead of'} this machine`;
  return warning(
    'time',
    node,
    `its wall clock is ${how}`,
    'run chrony or ntpd on every host; leases do not depend on it, journals and TLS do',
  );
}

function judgeVersions(answers: readonly Answer[]): readonly Finding[] {
  const of = (what: string, tell: (status: NodeStatus) => string, remedy: string): Finding => {
    const told = answers.flatMap((answer) => {
      const status = statusOf(answer);
      const said = status === null ? '' : tell(status);
      return said === '' ? [] : [[answer.node, said] as const];
    });
    const kinds = new Set(told.map(([, said]) => said));
    if (kinds.size <= 1) return ok('versions', 0, `${what}: ${[...kinds][0] ?? 'nobody tells'}`);
    const list = told.map(([node, said]) => `node ${node} ${said}`).join(', ');
    return warning('versions', 0, `${what} differ: ${list}`, remedy);
  };
  return [
    of(
      'phxsql',
      ({ version }) => version,
      'install the same version everywhere, then phxsql node restart, one host after the other',
    ),
    of(
      'MySQL',
      ({ view }) => view.agent?.mysqlVersion ?? '',
      'finish the upgrade on every host, then phxsql upgrade finalize',
    ),
  ];
}

function judgeVoters(answers: readonly Answer[], members: readonly MemberStatus[]): readonly Finding[] {
  const voters = members.filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) return [fault('voters', 0, 'no node tells who belongs to the cluster', 'phxsql status')];
  const up = voters.filter(({ node }) => answers.some((each) => each.node === node && statusOf(each) !== null)).length;
  const needed = Math.floor(voters.length / 2) + 1;
  const findings: Finding[] = [];
  if (up < needed) {
    const remedy = 'bring one of them back; only if they are lost for ever: phxsql force-quorum';
    findings.push(fault('voters', 0, `${up} of ${voters.length} voters answer, ${needed} are a majority`, remedy));
  } else if (up === needed && voters.length > 1) {
    findings.push(
      warning(
        'voters',
        0,
        `${up} of ${voters.length} voters answer: one more failure ends writing`,
        'bring the others back, or phxsql member replace',
      ),
    );
  } else findings.push(ok('voters', 0, `${up} of ${voters.length} voters answer, ${up - needed} more may fail`));
  if (voters.length % 2 === 0) {
    findings.push(
      warning(
        'voters',
        0,
        `${voters.length} voters survive no more failures than ${voters.length - 1}`,
        'phxsql member add --kind witness, or remove one',
      ),
    );
  }
  for (const { node, maintenance } of members) {
    if (maintenance)
      findings.push(warning('maintenance', node, 'is in maintenance: not elected', `phxsql maintenance off ${node}`));
  }
  return findings;
}

function judgeMaster(answers: readonly Answer[]): readonly Finding[] {
  const views = answers.flatMap((answer) => statusOf(answer)?.view ?? []);
  const newest = views.reduce((epoch, view) => Math.max(epoch, view.epoch), 0);
  const master = views.find((view) => view.epoch === newest && view.open && view.master === view.node);
  if (master?.agent?.servingWrites) return [ok('master', master.node, `is master of epoch ${newest} and takes writes`)];
  return [fault('master', 0, `nobody takes writes (epoch ${newest})`, 'phxsql status says what each node waits for')];
}
