import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { watchCertificates } from '../../../../node/main/certificate-watch.ts';
import { mergeStatus } from '../../../../observe/status/status.ts';
import type { CertificateStatus, NodeStatus } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const DAY_MS = 86_400_000;
const certificate = (days: number, problem = ''): CertificateStatus => ({
  use: 'node',
  serial: '1',
  endsInMs: days * DAY_MS,
  trusts: ['2'],
  problem,
});

test('the log warns daily of a certificate that expires within a month or is not in use', async () => {
  const clock = new HandClock();
  const said: string[] = [];
  let shown = [certificate(31)];
  watchCertificates(() => shown, clock, { ...silentLogger, warn: (_, fields) => said.push(JSON.stringify(fields)) });
  await clock.pass(5_000);
  expect(said).toEqual([]);
  shown = [certificate(29.5), certificate(400, 'no key')];
  await clock.pass(DAY_MS);
  expect(said).toEqual(['{"use":"node","endsInDays":29}', '{"use":"node","reason":"no key"}']);
  await clock.pass(DAY_MS);
  expect(said).toHaveLength(4);
});

test('one event says that a certificate has expired, and one that it was replaced', async () => {
  const clock = new HandClock();
  const events: string[] = [];
  let shown = [certificate(1)];
  watchCertificates(() => shown, clock, { ...silentLogger, event: (_, text) => events.push(text) });
  for (const days of [1, -1, 730]) {
    shown = [certificate(days)];
    for (let i = 0; i < 3; i += 1) await clock.pass(30_000);
  }
  expect(events).toEqual([
    expect.stringContaining('the node certificate has expired'),
    'the node certificate is valid again',
  ]);
});

test('status warns of a certificate that expires within a month or is not in use', () => {
  const id = nodeId(1);
  const warningsOf = (...certificates: CertificateStatus[]): readonly string[] => {
    const status = { view: { node: 1, agent: null }, peers: [], pidsJson: '', certificates } as unknown as NodeStatus;
    const nodes = [{ id, host: 'h', rw: 1, ro: 2, dump: 3, rpc: 4, mysql: 5, http: 6 }];
    return mergeStatus({ cluster: 'c', nodes }, new Map([[id, { status }]]), new Map()).warnings;
  };
  expect(warningsOf(certificate(31))).toEqual([]);
  expect(warningsOf(certificate(3))).toEqual([
    expect.stringContaining('its node certificate ends in 3 days: phxsql ca rotate'),
  ]);
  expect(warningsOf({ ...certificate(3), renewal: 'authority' })).toEqual([
    expect.stringContaining('phxsql ca rotate --authority'),
  ]);
  expect(warningsOf({ ...certificate(3), renewal: 'user' })).toEqual([expect.not.stringContaining('ca rotate')]);
  expect(warningsOf(certificate(-1))).toEqual([expect.stringContaining('has ended')]);
  expect(warningsOf(certificate(400, 'no key'))).toEqual([expect.stringContaining('is not used: no key')]);
});
