import { describe, expect, test } from 'vitest';
import { complaintIn, mysqldComplaint } from '../../../../agent/host/mysqld-complaint.ts';

const line = (level: string, code: string, text: string): string =>
  `2026-12-19T18:28:00.123456Z 0 [${level}] [MY-${code}] [Server] ${text}`;
const BEGINS = line('System', '010116', '/usr/sbin/mysqld (mysqld 9.7.4) starting as process 7');

describe('what mysqld says when it does not start', () => {
  test('its first error, not what follows from it', () => {
    const log = [
      BEGINS,
      line('ERROR', '010262', "Can't start server: Bind on TCP/IP port: Address already in use"),
      line('ERROR', '010257', 'Do you already have another mysqld server running on port: 3306 ?'),
      line('ERROR', '010119', 'Aborting'),
    ].join('\n');
    expect(complaintIn(log)).toBe("Can't start server: Bind on TCP/IP port: Address already in use");
  });

  test('not that of an earlier one', () => {
    expect(complaintIn([BEGINS, line('ERROR', '010119', 'Aborting'), BEGINS].join('\n'))).toBe('');
  });

  test('nothing where there is no log', async () => {
    expect(complaintIn('')).toBe('');
    expect(await mysqldComplaint('/does/not/exist')).toBe('');
  });
});
