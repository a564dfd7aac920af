// Tests mysql/sha-crypt.ts.

import { expect, it } from 'vitest';
import { shaCrypt } from '../../../mysql/sha-crypt.ts';
import { matchesHash } from '../../../proxy/split/accounts/saved-logins.ts';

it('gives the digest that MySQL 9.7.4 stored for a password', async () => {
  const salt = Buffer.from('314d3f441136255e122e504c0810227835060c5b', 'hex');
  const digest = 'RMcVLE4WXWjNcPG2pm88huMggpP0Kbtt6s/E8mUvZu/';
  expect(shaCrypt(Buffer.from('secret'), salt, 10_000)).toBe(digest);
  const matches = (password: string, format = 'A'): Promise<boolean | null> =>
    matchesHash('caching_sha2_password', `$${format}$00A$${salt.toString('latin1')}${digest}`, {
      user: 'app',
      password: Buffer.from(password),
    });
  expect([await matches('secret'), await matches('other'), await matches('secret', 'Z')]).toEqual([true, false, null]);
});
