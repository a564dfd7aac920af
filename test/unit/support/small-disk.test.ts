import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { canRun } from '../../support/tier.ts';

const MIB = 1024 * 1024;

it.runIf(canRun(SmallDisk.obstacle))('a disk is filled though others write to it meanwhile', async () => {
  const path = mkdtempSync(join(tmpdir(), 'phx-small-disk-'));
  try {
    using disk = SmallDisk.mount(path, 8);
    // As it was before somebody wrote.
    vi.spyOn(SmallDisk.prototype, 'freeBytes', 'get').mockReturnValueOnce(12 * MIB);
    await disk.fill();
    expect(disk.freeBytes).toBe(0);
    disk.free();
    expect(disk.freeBytes).toBe(8 * MIB);
  } finally {
    vi.restoreAllMocks();
    rmSync(path, { recursive: true, force: true });
  }
});
