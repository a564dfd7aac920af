// Tests proxy/routing/master-view.ts.

import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { monoMs } from '../../../../base/brands.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import {
  type ClusterEvent,
  initialKnown,
  learn,
  leaseHolderOf,
  proxyViewOf,
} from '../../../../proxy/routing/master-view.ts';
import { suspectsOf } from '../../../support/fakes/check-states.ts';
import { nodes, view } from '../fakes.ts';

/** A file in proxy/testdata: the reports at each time, and the view that they must give. A `reason` is a substring. */
type Story = Readonly<{ story: string; self: number; phases: readonly Phase[] }>;
type Phase = Readonly<{
  at: number;
  /** Wall clock, when it does not run with the monotonic one. */
  wallAt?: number;
  note?: string;
  events?: readonly Readonly<{
    view?: Partial<View> & { node: number };
    lost?: number;
    lease?: Readonly<{ node: number; epoch: number; remainingMs: number; askedAt: number; mark?: number }>;
  }>[];
  expect: Readonly<Record<string, unknown>>;
}>;

const WALL_OFFSET = 1_000_000;
const directory = new URL('../../../../proxy/testdata/', import.meta.url);

function toEvent(raw: NonNullable<Phase['events']>[number], at: number): ClusterEvent {
  if (raw.view !== undefined) return { kind: 'view', at: monoMs(at), view: view(raw.view) };
  if (raw.lost !== undefined) return { kind: 'lost', at: monoMs(at), node: raw.lost };
  if (raw.lease === undefined) throw new Error(`unknown event ${JSON.stringify(raw)}`);
  const { askedAt, ...reply } = raw.lease;
  return { kind: 'lease', askedAt: monoMs(askedAt), askedWall: askedAt + WALL_OFFSET, reply };
}

describe('master view', () => {
  for (const file of readdirSync(directory).filter((name) => name.endsWith('.json'))) {
    const { story, self, phases } = JSON.parse(readFileSync(new URL(file, directory), 'utf8')) as Story;
    it(`${file}: ${story}`, () => {
      let known = initialKnown(nodes(3), self);
      for (const phase of phases) {
        for (const raw of phase.events ?? []) known = learn(known, toEvent(raw, phase.at));
        const seen = proxyViewOf(known, monoMs(phase.at), phase.wallAt ?? phase.at + WALL_OFFSET);
        const facts: Record<string, unknown> = {
          ...seen,
          master: seen.master?.node ?? null,
          replicas: seen.replicas.map((replica) => replica.node),
          local: seen.replicas.find((replica) => replica.local)?.node ?? null,
          ask: leaseHolderOf(known),
        };
        const where = `at ${phase.at}${phase.note === undefined ? '' : ` (${phase.note})`}`;
        for (const [name, wanted] of Object.entries(phase.expect)) {
          if (name === 'reason' && wanted !== '') expect(seen.reason, where).toContain(wanted);
          else if (name === 'lag') {
            for (const [node, lagMs] of Object.entries(wanted as Record<string, number>)) {
              const replica = seen.replicas.find((candidate) => candidate.node === Number(node));
              expect(replica?.lagMs, `${where}: lag of node ${node}`).toBe(lagMs);
            }
          } else expect(facts[name], `${where}: ${name}`).toEqual(wanted);
        }
      }
    });
  }
});

it.each([
  [[2], [3]],
  [[2, 3], []],
])('with the suspects %j, readers go to %j', (suspects, readable) => {
  const trust = { suspects: suspectsOf(...suspects), unlike: [], unproved: [] };
  const agent = { role: 'replica', servingReads: true } as View['agent'];
  const events = [2, 3].map((node) => toEvent({ view: { node, agent, agentAlive: true, trust } }, 0));
  const known = events.reduce(learn, initialKnown(nodes(3), 1));
  const { replicas, lostReplicas } = proxyViewOf(known, monoMs(0), WALL_OFFSET);
  expect(replicas.map(({ node }) => node)).toEqual(readable);
  expect(lostReplicas.map(({ node }) => node)).toEqual([2, 3].filter((node) => !(readable as number[]).includes(node)));
});

it.each([false, true])(
  'the time that a replica is cut off is lag, with readsWithoutMajority %s',
  (readsWithoutMajority) => {
    const agent = { role: 'replica', servingReads: true } as View['agent'];
    const staleness = { cutOff: true, ms: 20_000, unbounded: false };
    const own = view({ node: 2, appendSeq: 7, quorum: false, agent, agentAlive: true, staleness });
    const master = view({ node: 1, appendSeq: 8, quorum: true });
    let known = { ...initialKnown(nodes(3), 2), readsWithoutMajority };
    const lagAfter = (at: number, ...views: View[]): number | undefined => {
      for (const each of views) known = learn(known, { kind: 'view', at: monoMs(at), view: each });
      return proxyViewOf(known, monoMs(at), at).replicas.find(({ node }) => node === 2)?.lagMs;
    };
    expect(lagAfter(1000, master, own)).toBe(20_000);
    expect(lagAfter(30_000, own)).toBe(readsWithoutMajority ? 0 : 20_000);
  },
);

it('a replica whose lag has no bound after a restart keeps its last known lag, which goes on growing', () => {
  const agent = { role: 'replica', servingReads: true } as View['agent'];
  const report = { node: 2, agent, agentAlive: true };
  const staleness = { cutOff: false, ms: 0, unbounded: true };
  const events = [toEvent({ view: { ...report, lagMs: 70 } }, 1000), toEvent({ view: { ...report, staleness } }, 9000)];
  const { replicas, lags } = proxyViewOf(events.reduce(learn, initialKnown(nodes(3), 1)), monoMs(9000), 0);
  expect({ replicas, lags }).toEqual({ replicas: [], lags: [{ node: 2, ms: 70, at: 1000 }] });
});
