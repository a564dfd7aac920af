import { once } from 'node:events';
import { mkdirSync, mkdtempDisposableSync, rmdirSync, symlinkSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { disksUnder } from '../../../../../base/system/disk-space.ts';
import { type Answer, judgeCluster } from '../../../../../cli/commands/doctor/judge-cluster.ts';
import { judgeBufferPool, judgeDisk, judgeSpace } from '../../../../../cli/commands/doctor/local.ts';
import { judgePorts } from '../../../../../cli/commands/doctor/ports.ts';
import type { MemberStatus, NodeStatus } from '../../../../../proto/binlogsvr-types.ts';

const member = (node: number, more: Partial<MemberStatus> = {}) => ({ node, kind: 'voter', ...more }) as MemberStatus;
const three = [1, 2, 3].map((node) => member(node));

function up(node: number, more: object = {}, view: object = {}): Answer {
  const agent = { servingWrites: node === 1, warnings: [], pinned: '', mysqlVersion: '9.7.4' };
  const status = {
    view: { node, epoch: 4, open: true, master: 1, voting: true, votingReason: '', needsClone: '', agent, ...view },
    peers: [],
    version: '1.0.0',
    wallMs: 1000,
    ...more,
  } as unknown as NodeStatus;
  return { node, reply: { status }, askedAt: 990, answeredAt: 1010 };
}
const down = (node: number): Answer => ({ node, reply: { error: 'refused' }, askedAt: 0, answeredAt: 0 });

const bad = (answers: readonly Answer[], members = three) =>
  judgeCluster(answers, members)
    .filter(({ level }) => level !== 'ok')
    .map(({ level, check, node, remedy }) => {
      expect(remedy).not.toBe('');
      return `${level} ${check} ${node}`;
    });

describe('the disk', () => {
  const GIB = 1024 ** 3;
  it.each([
    ['ok', 10, 100],
    ['warning', 9.9, 100],
    ['warning', 1, 100],
    ['error', 0.24, 100],
    ['ok', 0.8, 2], // The log leaves this much of a small disk.
    ['warning', 0.3, 2],
    ['error', 0.1, 2],
  ])('%s: %d of %d GiB are free', (level, free, size) => {
    const finding = judgeSpace(2, '/d', free * GIB, size * GIB);
    expect(finding).toMatchObject({ level, check: 'disk', node: 2 });
    expect(finding.remedy === '').toBe(level === 'ok');
    expect(finding.what).toContain(`${free.toFixed(1)} GiB (${Math.round((100 * free) / size)} %) free under /d`);
  });

  it('is checked separately for a log store that has its own mount', async () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-disks-'));
    const store = join(dir.path, 'store');
    expect(await disksUnder(dir.path)).toEqual([dir.path]);
    mkdirSync(store);
    expect(await disksUnder(dir.path)).toEqual([dir.path]);
    rmdirSync(store);
    symlinkSync('/proc', store); // another file system
    expect(await disksUnder(dir.path)).toEqual([dir.path, store]);
  });

  it('gives an error if it cannot be examined', async () => {
    expect(await judgeDisk(2, '/none')).toMatchObject({ level: 'error', what: expect.stringContaining('ENOENT') });
  });
});

describe('ports', () => {
  it('at which nothing listens are named, with the clients that need them', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const free = createServer().listen(0, '127.0.0.1');
    await once(free, 'listening');
    const closed = (free.address() as AddressInfo).port;
    free.close();
    await once(free, 'close');
    const at = { id: 2, host: '127.0.0.1', rw: port, ro: port, dump: port, mysql: closed, http: port };
    expect(await judgePorts(at, 'voter', true, true)).toMatchObject([
      {
        level: 'warning',
        check: 'ports',
        node: 2,
        what: `its mysqld port 127.0.0.1:${closed} cannot be reached: ECONNREFUSED`,
      },
    ]);
    const split = await judgePorts({ ...at, mysql: port, split: closed }, 'voter', true, true);
    expect(split).toMatchObject([
      { level: 'error', what: `its statement-aware port 127.0.0.1:${closed} cannot be reached: ECONNREFUSED` },
    ]);
    expect(await judgePorts({ ...at, dump: closed }, 'witness', true, true)).toMatchObject([{ level: 'ok' }]);
    // From another host: for clients it may well be closed.
    expect(await judgePorts({ ...at, mysql: port, ro: closed }, 'voter', false, true)).toMatchObject([
      { level: 'ok', what: expect.stringContaining(`; not open to this host: read-only ${closed}`) },
    ]);
    expect(await judgePorts(at, 'voter', false, true)).toMatchObject([{ level: 'warning' }]);
    // The firewall is not to blame for a mysqld that is down.
    expect(await judgePorts(at, 'voter', true, false)).toMatchObject([{ level: 'ok' }]);
    server.close();
  });
});

describe('doctor', () => {
  it('reports no problem for a healthy cluster', () => expect(bad([up(1), up(2), up(3)])).toEqual([]));

  it('says how many more voters may fail', () => {
    expect(bad([up(1), up(2), down(3)])).toEqual(['warning voters 0']);
    expect(bad([up(1), down(2), down(3)])).toContain('error voters 0');
    expect(bad([up(1), up(2)], three.slice(0, 2))).toEqual(['warning voters 0', 'warning voters 0']);
  });

  it('does not count learners towards a majority', () => {
    const members = [...three, member(4, { kind: 'learner' }), member(5, { kind: 'learner' })];
    expect(bad([up(1), up(2), up(3), down(4), down(5)], members)).toEqual([]);
  });

  it('compares clocks, and allows for the time that the request took', () => {
    expect(bad([up(1), up(2, { wallMs: 3000 }), up(3, { wallMs: -2000 })])).toEqual(['warning time 2']);
    expect(bad([up(1), up(2, { wallMs: 1 }), up(3, { wallMs: 2010 })])).toEqual([]);
  });

  it('finds versions that differ, and links that are cut between nodes that are up', () => {
    expect(bad([up(1), up(2, { version: '1.1.0' }), up(3)])).toEqual(['warning versions 0']);
    expect(bad([up(1, { peers: [{ node: 3, connected: false, reason: '' }] }), up(2), up(3)])).toEqual([
      'warning peers 1',
    ]);
    const peers = [{ node: 3, connected: false, reason: '' }];
    expect(bad([up(1, { peers }), up(2), down(3)])).toEqual(['warning voters 0']);
  });
});

it.each([
  [128, 32, 'warning'],
  [128, 3.8, 'warning'],
  [128, 2, 'ok'],
  [1024, 32, 'ok'],
])('a buffer pool of %d MiB on a host with %d GiB is judged as %s', (poolMib, memoryGib, level) => {
  const finding = judgeBufferPool(1, poolMib * 2 ** 20, memoryGib * 2 ** 30);
  expect(finding).toMatchObject({ level, what: expect.stringContaining(`${poolMib} MiB`) });
  expect(finding.remedy.includes('memory = "auto"')).toBe(level === 'warning');
});
