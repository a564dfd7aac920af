// The configuration with which tree.ts runs a list of test files in its order.

import { relative } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { keepCompiledCode } from '../../cli/compile-cache.ts';
import { FileRecorder } from '../support/run/file-recorder.ts';
import { TAGS } from '../support/tier.ts';

keepCompiledCode();

const files = process.env['PHXSQL_MUTATION_FILES']?.split(' ') ?? [];

class AsListed extends BaseSequencer {
  override async sort(all: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => files.indexOf(relative(process.cwd(), moduleId));
    return all.toSorted((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    include: files,
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['test/support/run/own-time.ts', 'test/support/run/property-seed.ts', 'test/mutation/note-reach.ts'],
    reporters: ['dot', new FileRecorder('results.jsonl', 'mutation')],
    sequence: { sequencer: AsListed },
    tags: TAGS,
    maxWorkers: 1,
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 60_000 } },
  },
});
