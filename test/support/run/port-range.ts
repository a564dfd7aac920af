// Gives each end-to-end file that runs beside others its own range of ports. vitest.config.ts loads it first.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterAll } from 'vitest';

/**
 * TestCluster adds 100 for each cluster of a file. The ranges lie further apart than that needs, because the HTTP ports
 * of one offset are the RPC ports of an offset that is 1,100 higher.
 */
const FIRST_OFFSETS = [7000, 9600];

/** A socket in the abstract namespace serves as the lock, because the kernel frees it however the process ends. */
async function claimOffset(): Promise<number> {
  for (const offset of FIRST_OFFSETS) {
    const lock = createServer().listen(`\0phxsql-test-ports-${offset}`).unref();
    const isOurs = await once(lock, 'listening').then(
      () => true,
      () => false,
    );
    if (!isOurs) continue;
    afterAll(() => void lock.close());
    return offset;
  }
  throw new Error('Every range of ports is taken. Are other end-to-end tests running? Set PHXSQL_TEST_PORT_OFFSET.');
}

process.env['PHXSQL_TEST_PORT_OFFSET'] ??= String(await claimOffset());
