// A reporter that ends a long run with its slowest files, so that we know which ones to shorten.

import type { Reporter, TestModule } from 'vitest/node';

const SHOWN = 20;

export class SlowestFiles implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    if (modules.length <= SHOWN) return;
    const lines = modules
      .map((module) => ({ file: module.relativeModuleId, seconds: module.diagnostic().duration / 1000 }))
      .sort((a, b) => b.seconds - a.seconds)
      .slice(0, SHOWN)
      .map(({ file, seconds }) => `${seconds.toFixed(0).padStart(6)} s  ${file}`);
    console.log(`The ${SHOWN} slowest files:\n${lines.join('\n')}`);
  }
}
