import { describe, expect, it } from 'vitest';
import { Histogram, SECONDS } from '../../../../base/histogram.ts';
import { METRIC_NAMES, metricOf } from '../../../../observe/metrics/catalogue.ts';
import { registryOf } from '../../../../observe/metrics/exposition.ts';
import type { Sample } from '../../../../observe/metrics/measures.ts';
import { binlogsvrSamples } from '../../../../observe/metrics/of-binlogsvr.ts';
import { consumerSamples } from '../../../../observe/metrics/of-consumers.ts';
import { proxySamples } from '../../../../observe/metrics/of-proxy.ts';

const text = async (samples: readonly Sample[]): Promise<string> => registryOf(samples).metrics();

describe('a histogram', () => {
  it('counts each value in its bucket, including the upper bound', () => {
    const histogram = new Histogram([1, 2, 4]);
    for (const value of [0, 1, 1.5, 2, 4, 5, 100]) histogram.observe(value);
    expect(histogram.counted).toEqual({ bounds: [1, 2, 4], counts: [2, 2, 1, 2], sum: 113.5 });
  });

  it('is exported with cumulative buckets, a sum and a count', async () => {
    const histogram = new Histogram([0.1, 1]);
    for (const value of [0.05, 0.5, 7]) histogram.observe(value);
    const name = 'phxsql_sync_ack_duration_seconds';
    const lines = (await text([{ name, histogram: histogram.counted }])).split('\n').filter((line) => line[0] !== '#');
    expect(lines.filter((line) => line !== '')).toEqual([
      `${name}_bucket{le="0.1"} 1`,
      `${name}_bucket{le="1"} 2`,
      `${name}_bucket{le="+Inf"} 3`,
      `${name}_sum 7.55`,
      `${name}_count 3`,
    ]);
  });
});

it('names no account of a CDC tool, and shows the worst of their holds', async () => {
  const consumers = [{ user: 'tool', serverId: 7, lagMs: 0, lagTransactions: 0, lagBytes: 5, gtidSet: '' }];
  const holds = [30, 20].map((behindBytes) => ({ name: `cdc:tool${behindBytes}`, behindBytes, cutOff: true }));
  const out = await text(consumerSamples({ consumers, holds } as never));
  expect(out).not.toContain('tool');
  for (const line of ['lag_bytes{server_id="7"} 5', 'behind_bytes{hold="cdc"} 30', 'cut_off{hold="cdc"} 1']) {
    expect(out).toContain(line);
  }
});

describe('samples of several processes', () => {
  it('with the same labels are added up, except delays', async () => {
    const labels = { port: 'rw' };
    const process = { process: 'proxy' };
    const out = await text([
      { name: 'phxsql_proxy_connections', labels, value: 3 },
      { name: 'phxsql_proxy_connections', labels, value: 4 },
      { name: 'phxsql_process_event_loop_delay_max_seconds', labels: process, value: 0.2 },
      { name: 'phxsql_process_event_loop_delay_max_seconds', labels: process, value: 0.1 },
    ]);
    expect(out).toContain('phxsql_proxy_connections{port="rw"} 7\n');
    expect(out).toContain('phxsql_process_event_loop_delay_max_seconds{process="proxy"} 0.2\n');
  });

  it('with a name from another release are left out', async () => {
    const alien = { name: 'phxsql_of_tomorrow', value: 1 } as unknown as Sample;
    expect(await text([alien, { name: 'phxsql_epoch', value: 1 }])).not.toContain('tomorrow');
  });

  it('with special characters in their labels are escaped', async () => {
    const labels = { version: 'a"b\\c\nd', mysql: '', cluster: '', node: '1' };
    expect(await text([{ name: 'phxsql_build_info', labels, value: 1 }])).toContain('version="a\\"b\\\\c\\nd"');
  });
});

describe('a proxy worker', () => {
  it('reports each of its ports, including the statement-aware port', () => {
    const common = {
      connections: 3,
      waiting: 1,
      accepted: 5,
      refused: 0,
      cut: { 1: 2 },
      bytes: { fromClients: 7, toClients: 8 },
    };
    const port = { ...common, sessions: { 1: 3 }, opened: new Histogram(SECONDS).counted };
    const split = { ...common, addresses: 1, masterSessions: { 1: 2 }, replicaSessions: { 1: 1, 2: 3 } };
    const of = (worker: unknown) => proxySamples({ stats: worker } as Parameters<typeof proxySamples>[0]);
    const ports = (samples: readonly Sample[]) => [...new Set(samples.map(({ labels }) => labels?.['port']))];
    expect(ports(of({ rw: port, ro: port, split: null }))).toEqual(['rw', 'ro']);
    const samples = of({ rw: port, ro: port, split: { ...split, sessions: 2, tied: { variable: 2 } } });
    expect(ports(samples)).toEqual(['rw', 'ro', 'split']);
    const sessions = samples.filter(
      ({ name, labels }) => name === 'phxsql_proxy_sessions' && labels?.['port'] === 'split',
    );
    expect(sessions).toMatchObject([
      { labels: { backend: '1' }, value: 3 },
      { labels: { backend: '2' }, value: 3 },
    ]);
    const tied = samples.filter(({ name }) => name === 'phxsql_proxy_tied_sessions');
    expect(tied).toContainEqual(expect.objectContaining({ labels: { port: 'split', reason: 'variable' }, value: 2 }));
    expect(tied).toContainEqual(expect.objectContaining({ labels: { port: 'split', reason: 'routine' }, value: 0 }));
    expect(samples).toContainEqual({ name: 'phxsql_proxy_cut_total', labels: { port: 'rw', backend: '1' }, value: 2 });
  });
});

describe('the catalogue', () => {
  it.each(METRIC_NAMES)('%s follows the conventions', (name) => {
    const { type, help } = metricOf(name);
    expect(name).toMatch(/^phxsql_[a-z0-9]+(_[a-z0-9]+)*$/);
    expect(name.endsWith('_total')).toBe(type === 'counter');
    expect(name).not.toMatch(/_(ms|milliseconds|kb|mb|minutes|percent)(_|$)/);
    expect(name).not.toMatch(/_(bucket|count|sum)$/);
    expect(help).toMatch(/^[A-Z1-9].*[^.]$/);
  });
});

describe('binlogsvr', () => {
  it('reports the age of the lease only while an epoch is open, and whether the node is a learner', () => {
    const members = [{ node: 1, kind: 'learner' }];
    const view = { node: 0, members, gtidSet: '', agent: null, open: false, leaseRemainingMs: 0, needsClone: '' };
    const binlogsvr = {
      meters: {
        queue: { waiting: 2, placed: 5 },
        proposed: new Histogram(SECONDS),
        written: new Histogram(SECONDS),
      },
      status: () => ({ view, peers: [], purge: null, flow: null, lagMs: 0 }),
      replicatedLog: { takeoverInMs: 0, leaseAgeMs: 60_000 },
    };
    const of = (open: boolean, name: string) => {
      view.open = open;
      const samples = binlogsvrSamples(binlogsvr as never, null, 0);
      const found = samples.find((sample) => sample.name === name);
      return found !== undefined && 'value' in found ? found.value : null;
    };
    expect(of(true, 'phxsql_lease_age_seconds')).toBe(60);
    expect(of(false, 'phxsql_lease_age_seconds')).toBe(0);
    expect(of(true, 'phxsql_paxos_proposals_waiting')).toBe(2);
    expect(of(true, 'phxsql_paxos_proposals_in_flight')).toBe(5);
    expect(of(true, 'phxsql_paxos_learner')).toBe(0);
    view.node = 1;
    expect(of(true, 'phxsql_paxos_learner')).toBe(1);
  });
});
