// Lists the addresses through which a client can do a job.

import type { HostPort } from '../../support/cluster.ts';
import { LOOPBACK } from '../hosts/host.ts';
import type { Forwarder } from '../rigs/forwarder.ts';
import { startHaproxy } from '../rigs/haproxy.ts';
import { startRouter } from '../rigs/mysql-router.ts';
import type { Endpoint } from '../rigs/rig.ts';
import { type Row, type Side, side } from './job.ts';
import type { Cost } from './results.ts';
import { LAST_RELEASE, OURS, SEMI_SYNC } from './set-ups.ts';
import { type SetUp, type Site, withAccount } from './site.ts';

/** What a client does at an address. */
export type Work = (site: Site, at: Endpoint, size: number) => Promise<Cost>;
export type Way = (work: Work) => Side;

export const way =
  <S extends Site>(name: string, setUp: SetUp<S>, addressOf: (site: S) => Endpoint): Way =>
  (work) =>
    side(name, setUp, (site, size) => work(site, addressOf(site), size));

export const READ_WRITE = way('read-write port', OURS, ({ rig }) => withAccount(rig.master.rw));
export const STATEMENT_AWARE = way('statement-aware port', OURS, ({ rig }) => withAccount(rig.master.split!));
/** The master's node would pass the reads on to another host, which no other way does. */
export const READ_ONLY = way('read-only port', OURS, ({ rig }) => withAccount(rig.replica.ro));
export const AT_SEMI_SYNC = way(SEMI_SYNC.name, SEMI_SYNC, ({ rig }) => rig.endpoint);
export const AT_LAST_RELEASE = way(LAST_RELEASE.name, LAST_RELEASE, ({ rig }) => rig.endpoint);

/** Another proxy stands before the mysqld of our own master, so that only the proxy differs. */
const otherProxy =
  (name: string, start: (target: HostPort) => Promise<Forwarder>): Way =>
  (work) =>
    side(name, OURS, async (site, size) => {
      const { port, end } = await start(site.rig.master.mysql);
      return await work(site, withAccount({ host: LOOPBACK, port }), size).finally(end);
    });

export const HAPROXY = otherProxy('HAProxy', startHaproxy);
export const ROUTER = otherProxy('MySQL Router', startRouter);

/** Returns a row for each of the two ports that take writes, beside the same peer. */
export function onBothPorts(job: Omit<Row, 'ours' | 'peer'>, work: Work, peerWay: Way): readonly [Row, Row] {
  const peer = peerWay(work);
  return [
    { ...job, ours: READ_WRITE(work), peer },
    { ...job, ours: STATEMENT_AWARE(work), peer },
  ];
}
