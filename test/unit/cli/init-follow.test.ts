import { expect, test } from 'vitest';
import { type FollowOptions, initFollow } from '../../../cli/commands/standby/init-follow.ts';

/** The files do not exist, so no case gets as far as a connection. */
const follow = (url: string, more: Partial<FollowOptions> = {}): Promise<void> =>
  initFollow({ follow: url, passwordFile: '/nonexistent/password', ...more } as FollowOptions);

test.each(['mysql://mover@127.0.0.1', 'phxsql://127.0.0.1'])(
  '%s is not cloned if its name must be checked',
  async (at) => {
    await expect(follow(`${at}?ssl-ca=/nonexistent/ca.pem&ssl-mode=VERIFY_IDENTITY`)).rejects.toThrow(
      'CLONE cannot check',
    );
    await expect(follow(`${at}?ssl-ca=/nonexistent/ca.pem`)).rejects.toThrow('/nonexistent/');
  },
);

test('a logical copy may check the name', async () => {
  const url = 'mysql://mover@127.0.0.1?ssl-ca=/nonexistent/ca.pem&ssl-mode=VERIFY_IDENTITY';
  await expect(follow(url, { logical: true })).rejects.toThrow('/nonexistent/');
});
