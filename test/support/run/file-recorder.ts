// A reporter that adds each file's result and times to the record, as soon as the file has ended.

import { stripVTControlCharacters } from 'node:util';
import type { Reporter, TestModule } from 'vitest/node';
import { addResult, type FileResult } from './record.ts';

const FAILURE_CHARACTERS_MAX = 400;

const oneLine = (text: string): string => stripVTControlCharacters(text).replace(/\s+/g, ' ');

function failuresOf(module: TestModule): readonly string[] {
  const parts = [
    { name: 'the file', errors: module.errors() },
    ...module.children.allSuites().map((suite) => ({ name: suite.fullName, errors: suite.errors() })),
    ...module.children.allTests().map((test) => ({ name: test.fullName, errors: test.result().errors ?? [] })),
  ];
  return parts.flatMap(({ name, errors }) =>
    errors.map(({ message }) => `${name}: ${oneLine(message).slice(0, FAILURE_CHARACTERS_MAX)}`),
  );
}

export class FileRecorder implements Reporter {
  readonly #record: string;
  readonly #stage: string;
  readonly #tag: string | undefined;
  readonly #results: FileResult[] = [];
  #isCancelled = false;

  /** If the stage is only for the tests that have `tag`, the others do not count as skipped. */
  constructor(record: string, stage: string, tag?: string) {
    this.#tag = tag;
    this.#record = record;
    this.#stage = stage;
  }

  /** Vitest skips the remaining tests of a cancelled run, and calls their files passed. */
  onInit(vitest: Parameters<NonNullable<Reporter['onInit']>>[0]): void {
    vitest.onCancel(() => {
      this.#isCancelled = true;
    });
  }

  onTestModuleEnd(module: TestModule): void {
    if (this.#isCancelled) return;
    const { duration, collectDuration, setupDuration } = module.diagnostic();
    const tests = [...module.children.allTests()];
    const wanted = tests.filter(({ tags }) => this.#tag === undefined || tags.includes(this.#tag));
    const testsMs = tests.reduce((sum, test) => sum + (test.diagnostic()?.duration ?? 0), 0);
    const result = {
      stage: this.#stage,
      file: module.relativeModuleId,
      passed: module.state() === 'passed' || module.state() === 'skipped',
      skipped: wanted.filter((test) => test.result().state === 'skipped').length,
      wallMs: Math.round(setupDuration + collectDuration + duration),
      processorMs: Math.round(module.meta().processorMs ?? 0),
      hooksMs: Math.round(Math.max(0, duration - testsMs)),
      failures: failuresOf(module),
    };
    this.#results.push(result);
    addResult(this.#record, result);
  }

  /** An unhandled error fails the run but not its file. That file must run again, or all of them if it is unknown. */
  onTestRunEnd(_: readonly TestModule[], errors: readonly Readonly<Record<string, unknown>>[]): void {
    const paths = errors.map((error) => error['VITEST_TEST_PATH']);
    for (const result of this.#results) {
      const isSuspect = paths.some((path) => typeof path !== 'string' || path.endsWith(`/${result.file}`));
      if (isSuspect) addResult(this.#record, { ...result, passed: false });
    }
  }
}
