import { expect, it, vi } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { othersServe, releaseClients } from '../../../../node/process/release-clients.ts';
import { CLIENTS_MS } from '../../../../node/process/stop-times.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

function stopWith(clients: number) {
  const clock = new HandClock();
  const [alone, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const close = vi.fn(() => closed.promise);
  const done = vi.fn();
  const port = { clients: () => clients, closeBetweenTransactions: close, alone: alone.promise };
  void releaseClients({ ...port, clock, log: silentLogger }).then(done);
  return { clock, alone, closed, close, done };
}

it('A worker without clients does not wait.', async () => {
  const { clock, done } = stopWith(0);
  await clock.pass(0);
  expect(done).toHaveBeenCalled();
});

it('A worker keeps its ports open during the notice, and then waits for the transactions.', async () => {
  const { clock, close, closed, done } = stopWith(1);
  await clock.pass(CLIENTS_MS.notice - 1);
  expect(close).not.toHaveBeenCalled();
  await clock.pass(1);
  expect(close).toHaveBeenCalledWith(CLIENTS_MS.total - CLIENTS_MS.notice);
  expect(done).not.toHaveBeenCalled();
  closed.resolve();
  await clock.pass(0);
  expect(done).toHaveBeenCalled();
});

it.each([0, CLIENTS_MS.notice])('A worker stops waiting when the last other node stops after %i ms.', async (ms) => {
  const { clock, alone, done } = stopWith(1);
  await clock.pass(ms);
  alone.resolve();
  await clock.pass(0);
  expect(done).toHaveBeenCalled();
});

it('Only a master or a replica on another node counts as serving.', () => {
  const server = (node: number) => ({ node, host: 'h', port: 1, lagMs: 0, local: false });
  expect(othersServe({ master: server(1), replicas: [] }, 1)).toBe(false);
  expect(othersServe({ master: null, replicas: [server(1)] }, 1)).toBe(false);
  expect(othersServe({ master: server(2), replicas: [] }, 1)).toBe(true);
  expect(othersServe({ master: server(1), replicas: [server(2)] }, 1)).toBe(true);
});
