import { expect, test } from 'vitest';
import { DataTrail } from '../../../../binlogsvr/proof/data-trail.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';

/** Node 2, whose binlogsvr restarts before each report. */
class Node {
  /** What the check has taken note of. */
  seen = { attachId: 0, cloneId: 0 };
  logEnd = 0;
  attachEpoch = 0;
  #json: string | null = null;

  reports(id: number, position: number, cloneId = 0) {
    const { attachId, cloneId: seenClone } = this.seen;
    const proof = { nodes: { 2: { upTo: 50, attachId, clonedAt: 0 } }, subjects: [], count: 0, authors: [] };
    const save = (json: string): void => {
      this.#json = json;
    };
    const trail = new DataTrail(
      { self: 2, check: () => ({ proof, clones: { 2: seenClone } }), logEnd: () => this.logEnd, save },
      this.#json,
    );
    const reclone = { orderId: 0, refusal: '', cloneId, donor: cloneId === 0 ? 0 : 3 };
    const report = trail.complete(
      replicaReport({ attached: id === 0 ? null : { id, position }, reclone, attachEpoch: this.attachEpoch }),
    );
    expect(trail.complete(report)).toBe(report);
    return { ...report, replays: trail.replays };
  }
}

test('a second start hides no replay from the check', () => {
  const node = new Node();
  node.reports(1, 0);
  const hidden = { id: 2, position: 0 };
  expect(node.reports(2, 70)).toMatchObject({ attached: hidden, replays: hidden });
  node.seen.attachId = 2;
  expect(node.reports(3, 80)).toMatchObject({ attached: { id: 3, position: 80 } });
});

test('a start tells from where its node has written as master, and not where its log was while it caught up', () => {
  const node = new Node();
  const ledFrom = (logEnd: number, attachEpoch: number) =>
    Object.assign(node, { logEnd, attachEpoch }).reports(1, 0).attached?.ledFrom;
  expect([ledFrom(5, 0), ledFrom(60, 3), ledFrom(70, 3)]).toEqual([undefined, 60, 60]);
});

test('a start before a clone does not count against the copy', () => {
  const node = new Node();
  node.reports(1, 0);
  node.reports(0, 0, 7);
  node.seen = { attachId: 0, cloneId: 7 };
  expect(node.reports(2, 70, 7)).toMatchObject({ attached: { position: 70 }, replays: { position: 70 } });
});

test('a new agent hides no clone from the check, and the node has no proof until the check knows of it', () => {
  const node = new Node();
  node.reports(1, 60, 7);
  expect(node.reports(2, 70)).toMatchObject({ reclone: { cloneId: 7, donor: 3 }, replays: { position: 0 } });
  node.seen = { attachId: 2, cloneId: 7 };
  expect(node.reports(3, 80)).toMatchObject({ reclone: { cloneId: 0 }, replays: { position: 80 } });
});
