import { chownSync, mkdtempDisposableSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { canRun } from '../../support/tier.ts';

const SERVICE = 12_345;

it.runIf(canRun(process.getuid?.() === 0 ? null : 'it needs root'))(
  'a file that root writes for a service belongs to that service',
  () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-files-'));
    chownSync(dir.path, SERVICE, SERVICE);
    const file = join(dir.path, 'node.pem');
    writeAtomically(file, 'new', 'durable');
    expect(statSync(file)).toMatchObject({ uid: SERVICE, gid: SERVICE });
    chownSync(file, SERVICE + 1, SERVICE);
    writeAtomically(file, 'rotated', 'durable');
    expect(statSync(file)).toMatchObject({ uid: SERVICE + 1, gid: SERVICE });
    expect(statSync(file).mode & 0o777).toBe(0o600);
  },
);
