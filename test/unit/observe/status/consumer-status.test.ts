import { describe, expect, it } from 'vitest';
import { statusText } from '../../../../cli/status-text.ts';
import { readerTable } from '../../../../observe/status/consumer-status.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { problemsOf } from '../../../../observe/status/verdict.ts';
import type { ConsumerStatus, LogHoldStatus, NodeStatus } from '../../../../proto/binlogsvr-types.ts';
import { DOWN, master, merge, retention, up } from '../../../support/fakes/status-replies.ts';

const GIB = 1024 ** 3;
const CONSUMER: ConsumerStatus = {
  user: 'tool',
  address: '10.0.0.9',
  serverId: 7,
  connectedMs: 1,
  gtidSet: '',
  file: '2-binlog.000003',
  position: 412,
  lagTransactions: 12,
  lagBytes: 1,
  lagMs: 2500,
};

function saying(reply: Reply, more: Partial<NodeStatus>): Reply {
  if ('error' in reply) throw new Error('The node is down.');
  return { ...reply, status: { ...reply.status, ...more } };
}

const holding = (capGib: number, ...holds: readonly LogHoldStatus[]): Partial<NodeStatus> => ({
  ...retention({ capBytes: capGib * GIB }),
  holds,
});
const behind = (gib: number, name = 'cdc:tool'): LogHoldStatus => ({ name, behindBytes: gib * GIB, cutOff: false });
const warnings = (...replies: readonly Reply[]): readonly string[] =>
  problemsOf(merge(...replies)).flatMap(({ check, what }) => (check === 'log' ? [what] : []));

describe('consumers and holds in the status', () => {
  it('are left out if there are none, as in the replies of an older release', () => {
    const status = merge(master(), up(2), DOWN);
    expect(status).toMatchObject({ consumers: [], holds: [] });
    expect(statusText(status)).not.toContain('consumer');
  });

  it('have a row for each connection, and one for each hold without a connection', () => {
    const holds = holding(16, behind(1, 'archive'), behind(2, 'cdc:away'), behind(0.5));
    const status = merge(saying(master(), holds), saying(up(2), { ...holds, consumers: [CONSUMER] }), DOWN);
    expect(readerTable(status).slice(1)).toEqual([
      ['tool', '2', '10.0.0.9', '2-binlog.000003:412', '2.5 s (12 transactions)', '512.0 MiB of 16.0 GiB'],
      ['archive', '-', '-', '-', '-', '1.0 GiB of 16.0 GiB'],
      ['away', '-', 'not connected', '-', '-', '2.0 GiB of 16.0 GiB'],
    ]);
    expect(statusText(status)).toMatch(/tool +2 +10\.0\.0\.9/);
  });

  it('warn from half of the smallest cap on, and name the nodes that have purged too much', () => {
    const first = saying(master(), holding(16, behind(3)));
    expect(warnings(first, saying(up(2), holding(7, behind(3))), up(3))).toEqual([]);
    expect(warnings(first, saying(up(2), holding(6, behind(3))), up(3))).toEqual([
      'the consumer tool is 3.0 GiB behind, and will be cut off at 6.0 GiB',
    ]);
    expect(warnings(first, saying(up(2), holding(2, { ...behind(2), cutOff: true })), up(3))).toEqual([
      'the consumer tool was cut off: log that it has not read was purged on node 2',
    ]);
  });
});
