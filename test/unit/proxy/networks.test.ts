// Tests lists of networks, and the count of connections by address.

import { describe, expect, it } from 'vitest';
import { AddressCount } from '../../../proxy/net/address-count.ts';
import { Networks, networkFault } from '../../../proxy/net/networks.ts';

describe('networks', () => {
  it.each([
    ['10.0.0.0/8', '10.255.0.1', true],
    ['10.0.0.0/8', '11.0.0.1', false],
    ['192.0.2.7', '192.0.2.7', true],
    ['192.0.2.7', '192.0.2.8', false],
    ['0.0.0.0/0', '203.0.113.9', true],
    ['2001:db8::/32', '2001:db8:1::5', true],
    ['2001:db8::/32', '2001:db9::5', false],
    ['::1', '::1', true],
    ['0.0.0.0/0', 'not an address', false],
  ])('%s has %s: %s', (network, address, has) => {
    expect(new Networks([network]).has(address)).toBe(has);
  });

  it('matches any of several networks, and nothing if the list is empty', () => {
    expect(new Networks(['192.0.2.0/24', '::1/128']).has('::1')).toBe(true);
    expect(new Networks([]).has('::1')).toBe(false);
    expect(new Networks([]).empty).toBe(true);
  });

  it.each([
    '',
    '10.0.0.0/33',
    '::1/129',
    '10.0.0/8',
    '10.0.0.0/8/8',
    '10.0.0.0/',
    '10.0.0.0/-1',
    'localhost',
    'fe80::1%eth0',
  ])('refuses %j', (text) => {
    expect(networkFault(text)).toContain('is not an address or a network');
    expect(() => new Networks([text])).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  });

  it('counts by address and forgets what is gone', () => {
    const count = new AddressCount();
    for (const address of ['a', 'a', 'b']) count.add(address);
    expect([count.of('a'), count.of('b'), count.of('c')]).toEqual([2, 1, 0]);
    for (const address of ['a', 'a', 'b']) count.remove(address);
    expect([count.of('a'), count.addresses]).toEqual([0, 0]);
  });
});
