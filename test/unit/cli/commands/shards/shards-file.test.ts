import { expect, test } from 'vitest';
import { parseShardsFile } from '../../../../../cli/commands/shards/shards-file.ts';

const GOOD = `database = "shop"
user = "shop"
password_file = "shop.password"
copied = ["countries"]

[tables]
orders = "account_id"

[[shards]]
name = "a"
dir = "a"
modulus = 2
remainder = 0

[[shards]]
name = "b"
config = "/etc/b/node.toml"
modulus = 2
remainder = 1
`;

const parse = (text: string) => parseShardsFile(text, '/srv/shards.toml');

test('paths are relative to the file, and reads go to the master by default', () => {
  const file = parse(GOOD);
  expect(file).toMatchObject({ passwordFile: '/srv/shop.password', reads: 'master', owners: ['a', 'b'] });
  expect(file.shards.map(({ where }) => where.config ?? where.dir)).toEqual(['/srv/a', '/etc/b/node.toml']);
});

test('splitting one shard moves no key of another', () => {
  const halves = 'modulus = 4\nremainder = 1\n[[shards]]\nname = "c"\ndir = "c"\nmodulus = 4\nremainder = 3';
  expect(parse(GOOD.replace('modulus = 2\nremainder = 1', halves)).owners).toEqual(['a', 'b', 'a', 'c']);
});

test.each([
  ['copied =', 'copyed =', 'copyed: no such setting (did you mean copied?) [line 4: '],
  ['copied = ["countries"]', 'reads = "all"', 'reads: must be "master" or "replicas" [line 4: '],
  ['["countries"]', '["Orders"]', 'copied: Orders is listed twice, but a table is either sharded or copied [line 4: '],
  ['["countries"]', '["a b"]', 'copied: must be a name of letters, digits and _, with no digit first [line 4: '],
  ['["countries"]', '[countries]', '/srv/shards.toml:4:'],
  ['user = "shop"', 'user = "shop@%"', 'user: must be a user name without a host, such as "shop" [line 2: '],
  ['user = "shop"', '', 'user: is required, but missing'],
  ['orders = "account_id"', '', 'such as orders = "customer_id" [line 6: [tables]]'],
  ['orders = "account_id"', 'my-orders = "id"', 'may have only letters, digits and _ [line 7: '],
  ['"account_id"', '"a\'b"', 'tables.orders: must be a name of letters, digits and _, with no digit first [line 7: '],
  ['dir = "a"', 'dir = "a"\nreads = "master"', 'no such setting (it belongs above the first table) [line 12: '],
  ['dir = "a"', '', "or config (a node's configuration file) [line 9: [[shards]]]"],
  ['name = "b"', 'name = "A"', 'shards[2].name: another shard is already called A [line 16: '],
  ['remainder = 1', '', 'shards[2].remainder: is required, but missing [line 15: [[shards]]]'],
  ['remainder = 1', 'remainder = 2', 'must be less than the modulus 2 [line 19: '],
  ['remainder = 1', 'remainder = 0', 'key 0 already belongs to a [line 19: '],
  ['2\nremainder = 1', '3\nremainder = 1', 'shards[1].modulus: must divide the largest modulus, 3 [line 12: '],
  ['2\nremainder = 1', '4\nremainder = 1', 'no shard holds the keys with modulus 4 and remainder 3 [line 18: '],
])('%j changed to %j is refused', (right, wrong, message) => {
  expect(() => parse(GOOD.replace(right, wrong))).toThrow(message);
});
