// Tests the cache of host names.

import type { LookupAddress } from 'node:dns';
import { expect, it } from 'vitest';
import { remembering } from '../../../proxy/net/lookup.ts';

it('a known host is still reached while the resolver is down, and a moved host is found at the next attempt', async () => {
  const questions: ((error: Error | null, found: readonly LookupAddress[]) => void)[] = [];
  const lookup = remembering((_, done) => questions.push(done));
  const ask = () =>
    new Promise((told) => lookup('db1', {}, (error, address) => told(error === null ? address : error.message)));
  const found = (address: string): readonly LookupAddress[] => [{ address, family: 4 }];

  const first = ask();
  questions.shift()!(null, found('10.0.0.1'));
  expect(await first).toBe('10.0.0.1');
  // No answer comes, and only one is waited for.
  for (let i = 0; i < 3; i += 1) expect(await ask()).toBe('10.0.0.1');
  expect(questions).toHaveLength(1);
  questions.shift()!(new Error('SERVFAIL'), []);
  expect(await ask()).toBe('10.0.0.1');
  questions.shift()!(null, found('10.0.0.2'));
  expect(await ask()).toBe('10.0.0.2');
  questions.shift()!(null, found('10.0.0.2'));
  const all = await new Promise((told) => lookup('db1', { all: true }, (_, addresses) => told(addresses)));
  expect(all).toEqual(found('10.0.0.2'));
});

it('a host that was never resolved gives an error', async () => {
  const lookup = remembering((_, done) => done(new Error('ENOTFOUND'), []));
  expect(await new Promise((told) => lookup('nowhere', {}, (error) => told(error?.message)))).toBe('ENOTFOUND');
});
