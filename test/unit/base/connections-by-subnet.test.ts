import { expect, it } from 'vitest';
import { ConnectionsBySubnet, networkOf, plainAddress } from '../../../base/connections-by-subnet.ts';

it('an IPv4 client of an IPv6 listener is an IPv4 client', () => {
  expect(['::ffff:10.0.0.1', '10.0.0.1', '::1', '::ffff:0:1'].map(plainAddress)).toEqual([
    '10.0.0.1',
    '10.0.0.1',
    '::1',
    '::ffff:0:1',
  ]);
});

it.each([
  ['10.0.0.1', '10.0.0.1'],
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
  ['2001:DB8:01:2::9', '2001:db8:1:2::/64'],
  ['2001:db8::9', '2001:db8:0:0::/64'],
  ['2001:db8:1:2:3::', '2001:db8:1:2::/64'],
  ['::1', '0:0:0:0::/64'],
  ['64:ff9b::192.0.2.1', '64:ff9b:0:0::/64'],
  ['fe80::1%eth0', 'fe80:0:0:0::/64'],
  ['', ''],
])('%s is counted with %s', (address, network) => {
  expect(networkOf(address)).toBe(network);
});

it('tells the largest crowd, in the order they came', () => {
  const crowds = new ConnectionsBySubnet<{ address: string }>();
  const [a, b, c] = ['2001:db8::1', '192.0.2.1', '2001:db8::2'].map((address) => ({ address }));
  for (const guest of [a, b, c, c]) crowds.add(guest!);
  expect([crowds.size, ...crowds.largest]).toEqual([3, a, c]);
  for (const guest of [a, a, c]) crowds.delete(guest!);
  expect([crowds.size, ...crowds.largest, ...crowds]).toEqual([1, b, b]);
  expect(crowds.of('2001:db8::1').size).toBe(0);
});
