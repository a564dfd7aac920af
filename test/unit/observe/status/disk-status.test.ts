import { expect, test } from 'vitest';
import { refusalAdvice } from '../../../../observe/status/disk-status.ts';

const MIB = 2 ** 20;

const node = (id: number, freeMib: number, otherMib: number) => ({
  id,
  disks: [
    {
      path: '/data',
      isTemporary: false,
      sizeBytes: 2048 * MIB,
      freeBytes: freeMib * MIB,
      uses: [
        { use: 'data', bytes: 1000 * MIB },
        { use: 'other', bytes: otherMib * MIB },
      ] as const,
    },
  ],
});

test('a refusal says what each full node lacks, and names other files only where they would be enough', () => {
  const nodes = [node(1, 100, 800), node(2, 84, 20), node(3, 300, 800)];
  const next = refusalAdvice({ writesRefused: { nodes: [1, 2] }, nodes }, '')?.next;
  expect(next).toMatch(/Node 1 lacks 284.0 MiB under \/data, so first .*\(other files 800.0 MiB\).*disk drop/);
  expect(next).toContain('Node 2 lacks 300.0 MiB under /data. ');
  expect(next).not.toContain('Node 3');
});
