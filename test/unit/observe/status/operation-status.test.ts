import { expect, it } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { statusText } from '../../../../cli/status-text.ts';
import { switchoverAnswer } from '../../../../observe/monitor/switchover-action.ts';
import { master, merge, up } from '../../../support/fakes/status-replies.ts';

const operation = { what: 'restart of node 2', by: 'ann@db2', since: 0 };

it('shows the operation that the most advanced node knows of', () => {
  const status = merge(master(), up(2), up(3, { appliedIndex: 101 }, {}, { operation }));
  expect(status.operation).toEqual({ ...operation, since: '1970-01-01T00:00:00.000Z' });
  expect(statusText(status)).toContain('Under way: the restart of node 2, begun by ann@db2 at 1970-01-01 00:00:00Z.');
  expect(merge(master(), up(2), up(3, { appliedIndex: 99 }, {}, { operation }))).not.toHaveProperty('operation');
});

it('answers a switchover over HTTP with 409 while another operation has the turn', async () => {
  const query = new URLSearchParams();
  const request = { method: 'POST', path: '/switchover', query, authorization: 'Bearer t', body: '{"to":2}' };
  const switchOver = () => Promise.reject(new PhxError('BUSY', 'another operation is under way'));
  expect((await switchoverAnswer(request, { token: 't', switchOver })).code).toBe(409);
});
