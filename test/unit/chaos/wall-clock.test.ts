import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, describe, expect, it } from 'vitest';
import { compileWallClock, WallClock } from '../../chaos/docker/wall-clock.ts';
import { requireInCi } from '../../support/tier.ts';

const dir = mkdtempSync(join(tmpdir(), 'phx-clock-'));
const library = compileWallClock(dir);
const HOUR_MS = 3_600_000;
/** The child and this process do not read their clocks at the same moment. */
const SLACK_MS = 60_000;

/**
 * This program prints its clocks for each input line. Atomics.wait exercises a wait with a deadline. The process may lose
 * its processor between two clocks, so it reads the monotonic one before and after the wall clock.
 */
const PROGRAM = `require('node:readline').createInterface({ input: process.stdin }).on('line', () => {
  const before = performance.now();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
  const [from, wall, to] = [performance.now(), Date.now(), performance.now()];
  console.log(JSON.stringify({ wall, waitedMs: from - before, from, to }));
});`;

describe.runIf(requireInCi(library === null ? 'there is no C compiler' : null))(
  'a wall clock that can be moved (needs a C compiler)',
  () => {
    afterAll(() => rmSync(dir, { recursive: true, force: true }));

    it.each([HOUR_MS, -HOUR_MS, 700])('by %i ms, while the process runs, and nothing else is', async (offsetMs) => {
      const clock = new WallClock(join(dir, 'clock'));
      const env = { ...process.env, ...WallClock.env(library ?? '', clock.dir) };
      const child = spawn(process.execPath, ['-e', PROGRAM], { env, stdio: ['pipe', 'pipe', 'inherit'] });
      const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
      const look = async (): Promise<{ wall: number; waitedMs: number; from: number; to: number }> => {
        child.stdin.write('look\n');
        return JSON.parse((await lines.next()).value as string);
      };
      try {
        const before = await look();
        expect(Math.abs(before.wall - Date.now())).toBeLessThan(SLACK_MS);
        clock.set(offsetMs);
        const moved = await look();
        const passedMs = moved.wall - before.wall - offsetMs;
        expect(passedMs).toBeGreaterThan(moved.from - before.to - 2);
        expect(passedMs).toBeLessThan(moved.to - before.from + 2);
        expect(moved.waitedMs).toBeGreaterThanOrEqual(29);
        expect(moved.waitedMs).toBeLessThan(SLACK_MS);
        clock.set(0);
        expect(Math.abs((await look()).wall - Date.now())).toBeLessThan(SLACK_MS);
      } finally {
        child.kill('SIGKILL');
      }
    });
  },
);
