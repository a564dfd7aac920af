// Tests proxy/routing/router.ts.

import { describe, expect, it } from 'vitest';
import { monoMs } from '../../../../base/brands.ts';
import { routeRead, routeWrite, whyTooOld } from '../../../../proxy/routing/router.ts';
import { NO_VIEW, type ProxyView } from '../../../../proxy/routing/view.ts';

const replica = (node: number, lagMs = 0, local = false) => ({ node, host: 'h', port: 3306 + node, lagMs, local });
const nobody: ReadonlySet<number> = new Set();

describe('routeWrite', () => {
  const master = { node: 2, host: 'h', port: 3306 };
  const view: ProxyView = { ...NO_VIEW, epoch: 5, master, reason: '', readUntil: monoMs(1000), readUntilWall: 9000 };

  it('goes to the master while its lease runs by both clocks', () => {
    expect(routeWrite(view, monoMs(1000), 9000)).toEqual({ kind: 'target', target: master, epoch: 5, guarded: true });
    expect(routeWrite(view, monoMs(1000.1), 8000)).toMatchObject({
      kind: 'wait',
      reason: expect.stringContaining('lease of node 2'),
    });
    expect(routeWrite(view, monoMs(10), 9001)).toMatchObject({
      kind: 'wait',
      reason: expect.stringContaining('lease of node 2'),
    });
  });

  it("waits while there is no master, and gives the view's reason", () => {
    expect(routeWrite({ ...view, master: null, reason: 'because' }, monoMs(0), 0)).toEqual({
      kind: 'wait',
      reason: 'because',
    });
  });
});

describe('routeRead', () => {
  const pick = (replicas: ProxyView['replicas'], counts: Record<number, number> = {}, avoid = nobody) => {
    const route = routeRead({ ...NO_VIEW, replicas }, 10_000, (node) => counts[node] ?? 0, avoid, monoMs(0));
    return route.kind === 'target' ? route.target.node : route.reason;
  };

  it('takes the local replica, however many connections it has', () => {
    expect(pick([replica(1), replica(2, 1000, true)], { 2: 500 })).toBe(2);
  });

  it('leaves out a replica that is more than a second further behind than the least-lagged one, the local replica too', () => {
    expect(pick([replica(1), replica(2, 1001, true)])).toBe(1);
    expect(pick([replica(1, 3000), replica(2, 9999, true), replica(3, 2500)], { 1: 0, 3: 1 })).toBe(1);
    expect(pick([replica(1, 3501), replica(3, 2500)], { 1: 0, 3: 100 })).toBe(3);
    expect(pick([replica(1, 9999), replica(3, 0)], {}, new Set([3]))).toBe(1);
  });

  it('takes the one with the fewest connections when the local one lags, is avoided or missing', () => {
    const remote = [replica(1), replica(3)];
    expect(pick([...remote, replica(2, 10_001, true)], { 1: 4, 3: 3 })).toBe(3);
    expect(pick([...remote, replica(2, 0, true)], { 1: 2, 3: 3 }, new Set([2]))).toBe(1);
    expect(pick(remote, { 1: 1, 3: 1 })).toBe(1);
  });

  it('gives the reason if the node routes no client', () => {
    const view: ProxyView = { ...NO_VIEW, closed: 'this node was removed from the cluster' };
    expect(routeRead(view, 10_000, () => 0, nobody, monoMs(0))).toEqual({ kind: 'wait', reason: view.closed });
  });

  it('gives the reason if there is no replica', () => {
    expect(pick([])).toBe('no node reports a healthy replica');
    expect(pick([replica(1, 15_000), replica(3)], {}, new Set([3]))).toBe(
      'node 1 is 15.0 s behind (bound 10 s); mysqld of node 3 does not answer',
    );
  });
});

describe('whyTooOld', () => {
  const view: ProxyView = { ...NO_VIEW, replicas: [replica(2, 400)], lags: [{ node: 2, ms: 400, at: monoMs(1000) }] };

  it('counts the time since the last report as lag', () => {
    expect(whyTooOld(view, 2, 10_000, monoMs(10_600))).toBeNull();
    expect(whyTooOld(view, 2, 10_000, monoMs(10_700))).toBe('node 2 is 10.1 s behind (bound 10 s)');
    expect(routeRead(view, 10_000, () => 0, nobody, monoMs(10_700)).kind).toBe('wait');
  });

  it('does not let the usual time between reports break a small limit', () => {
    expect(whyTooOld(view, 2, 500, monoMs(3000))).toBeNull();
    expect(whyTooOld(view, 2, 300, monoMs(1000))).toContain('0.4 s behind');
  });
});
