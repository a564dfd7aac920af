import { describe, expect, test } from 'vitest';
import { SOCKET_PATH_BYTES_MAX, socketPathFor } from '../../../../mysqld/host/files/socket-path.ts';

describe('socketPathFor', () => {
  test('puts the socket into the run directory if the path is short enough', () => {
    expect(socketPathFor('/d/run')).toBe('/d/run/mysqld.sock');
    const longest = `/${'x'.repeat(SOCKET_PATH_BYTES_MAX - 1 - '/mysqld.sock'.length)}`;
    expect(socketPathFor(longest)).toBe(`${longest}/mysqld.sock`);
  });

  test('uses a short, stable name in a private folder if the path has too many bytes', () => {
    const long = `/${'ä'.repeat(60)}`;
    const path = socketPathFor(long, { tmp: '/tmp', uid: 7 });
    expect(path).toMatch(/^\/tmp\/phxsql-7\/[0-9a-f]{16}\.sock$/);
    expect(socketPathFor(long, { tmp: '/tmp', uid: 7 })).toBe(path);
    expect(socketPathFor(`${long}b`, { tmp: '/tmp', uid: 7 })).not.toBe(path);
  });

  test('fails before anything is started if no path is short enough', () => {
    expect(() => socketPathFor(`/${'x'.repeat(200)}`, { tmp: `/${'t'.repeat(100)}`, uid: 7 })).toThrow(
      /longer than 107 bytes/,
    );
  });
});
