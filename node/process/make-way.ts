// Lets a master switch over before its node stops. The supervisor asks, and binlogsvr does it.

import { delay } from '../../base/async.ts';
import { mayBeElected } from '../../base/electable.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { PeerHello } from '../../binlogsvr/core/peers/peer-transport.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import type { SwitchoverOutcome, View } from '../../proto/binlogsvr-types.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import { STOP_MS } from './stop-times.ts';

/** The supervisor sends this to binlogsvr, which sends it back when the node may stop. */
export const MAKE_WAY = { kind: 'makeWay' } as const;

export const isMakeWay = (message: unknown): boolean => (message as { kind?: unknown } | null)?.kind === MAKE_WAY.kind;

/** When all nodes are stopped at once, the others have this long to get their signal too. */
const TOGETHER_MS = 100;
/** After the transfer, the successor gets this long to open for writes. */
const OPENING_MS = 2000;
const POLL_MS = 20;

export type WayFacts = Readonly<{
  view: Pick<View, 'node' | 'open' | 'master' | 'pause' | 'members' | 'drain' | 'drainNotice'>;
  /** What this node's proxies know. A replica leaves this view as soon as it begins to stop. */
  routing: Pick<ProxyView, 'master' | 'replicas'>;
  connected: readonly Pick<PeerHello, 'node' | 'runs'>[];
  mysqlVersion: string;
}>;

export type WayPort = Readonly<{
  facts: () => WayFacts;
  switchover: (to: number, timeoutMs: number) => Promise<SwitchoverOutcome>;
  clock: Clock;
  log: Logger;
}>;

const isMaster = ({ view }: WayFacts): boolean => view.open && view.master === view.node;

/**
 * Returns true if another node could take over, and could go on without this one. A pause keeps the master's role
 * where it is. A replica with a newer MySQL series takes over only after this node has gone.
 */
export function hasSuccessor({ view, routing, connected, mysqlVersion }: WayFacts): boolean {
  const helloOf = (node: number) => connected.find((hello) => hello.node === node);
  const voters = (view.members ?? []).filter(({ kind }) => kind !== 'learner');
  const others = voters.filter(({ node }) => node !== view.node && helloOf(node) !== undefined);
  if (view.pause || others.length * 2 <= voters.length) return false;
  return others
    .filter(mayBeElected)
    .some(
      ({ node }) =>
        routing.replicas.some((replica) => replica.node === node) &&
        compareSeries(seriesOf(helloOf(node)?.runs?.mysql || mysqlVersion), seriesOf(mysqlVersion)) <= 0,
    );
}

/**
 * Switches over if this node is the master and has a successor, and waits until that one accepts writes. It gives up as
 * soon as no successor is left. The node then stops as a master, which is just as safe but needs an election.
 */
export async function makeWay({ facts, switchover, clock, log }: WayPort): Promise<void> {
  const canSwitch = (): boolean => isMaster(facts()) && hasSuccessor(facts());
  let deadline = clock.now() + STOP_MS.switchover;
  if (!canSwitch()) return;
  await delay(clock, TOGETHER_MS);
  if (!canSwitch()) return;
  log.info('switching over before this node stops');
  let refusal: string | null = null;
  switchover(0, deadline - clock.now()).then(
    ({ accepted, reason }) => {
      if (!accepted) refusal = reason;
    },
    (error: unknown) => {
      refusal = reasonOf(error);
    },
  );
  const latest = deadline + STOP_MS.sessions;
  while (refusal === null && clock.now() < deadline) {
    const { view, routing } = facts();
    // Stopping the agent now would turn a switchover that is under way into a failover.
    if (view.drain || view.drainNotice) deadline = Math.min(latest, Math.max(deadline, clock.now() + OPENING_MS));
    if (routing.master !== null && routing.master.node !== view.node) return;
    if (routing.replicas.length === 0 && isMaster(facts())) refusal = 'no replica is left';
    else await delay(clock, POLL_MS);
  }
  log.warn('this node stops without a switchover', { reason: refusal ?? 'it did not finish in time' });
}
