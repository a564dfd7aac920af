// Gives the files of ON_DISK a temporary folder on a real disk. .ci/run names that folder when TMPDIR is a tmpfs.

import { relative } from 'node:path';
import { expect } from 'vitest';
import { filesOf, ON_DISK } from './test-files.ts';

const disk = process.env['PHXSQL_TEST_DISK'];
const file = relative('.', expect.getState().testPath ?? '');
if (disk !== undefined && filesOf(ON_DISK).has(file)) process.env['TMPDIR'] = disk;
