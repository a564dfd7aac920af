import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RULES, type Rule, ruleHolds, switchOff } from '../base/rules.ts';
import { projectFiles } from './support/project-files.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const names = Object.keys(RULES) as Rule[];

/** TypeScript sources by path. */
function sources(): Map<string, string> {
  const paths = projectFiles().filter((path) => path.endsWith('.ts'));
  const found = new Map<string, string>();
  for (const path of paths) {
    if (path === 'base/rules.ts' || path === 'test/rules.test.ts') continue;
    try {
      found.set(path, readFileSync(join(ROOT, path), 'utf8'));
    } catch {
      // deleted, not yet committed
    }
  }
  return found;
}

describe('the rules that can be switched off', () => {
  const files = [...sources()];
  const production = files.filter(([path]) => !path.startsWith('test/'));

  it('are switched off in tests only', () => {
    expect(production.filter(([, text]) => text.includes('switchOff')).map(([path]) => path)).toEqual([]);
  });

  it.each(names)('%s is held by production code', (rule) => {
    expect(production.some(([, text]) => text.includes(`ruleHolds('${rule}')`))).toBe(true);
  });

  it.each(names)('%s is switched off by a script or a canary, which shows that it is needed', (rule) => {
    const shown = files.filter(([path, text]) => {
      if (path === 'test/sim/canaries.ts') return text.includes(`rule: '${rule}'`);
      if (!path.startsWith('test/') || !/\b(switchOff|without)\(/.test(text)) return false;
      return text.includes(`'${rule}'`);
    });
    expect(shown.map(([path]) => path)).not.toEqual([]);
  });

  it('hold until switched off, and again when restored', () => {
    expect(names.every(ruleHolds)).toBe(true);
    const restore = switchOff('majority', 'truncation-no-less');
    onTestFinished(restore);
    const inner = switchOff('majority', 'truncation-no-more');
    expect(names.filter((rule) => !ruleHolds(rule))).toEqual(['majority', 'truncation-no-less', 'truncation-no-more']);
    inner();
    expect(names.filter((rule) => !ruleHolds(rule))).toEqual(['majority', 'truncation-no-less']);
    restore();
    expect(names.every(ruleHolds)).toBe(true);
  });
});
