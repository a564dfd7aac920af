import { mkdtempDisposableSync, openSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createLogger } from '../../../node/logger.ts';
import { askForLevel, heedLevel, isLevelMessage, isMeant, startLevel } from '../../../observe/log-level.ts';

describe('log level', () => {
  it('changes what the running logger of the named process writes', () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-level-'));
    const file = join(dir.path, 'log');
    const log = createLogger('agent', 1, openSync(file, 'w'));
    const words = (): readonly string[] =>
      [...readFileSync(file, 'utf8').matchAll(/"msg":"(\w+)"/g)].map(([, w]) => w ?? '');
    log.debug('unsaid');
    heedLevel({ kind: 'logLevel', level: 'debug', process: 'proxy' });
    log.debug('unsaid');
    heedLevel({ kind: 'logLevel', level: 'debug', process: 'agent' });
    log.debug('said');
    heedLevel({ kind: 'logLevel', level: 'error', process: '' });
    log.warn('unsaid');
    log.error('loud');
    expect(words()).toEqual(['said', 'loud']);
  });

  it('can be set for one process, for all of a kind, or for all', () => {
    expect(isMeant('', 'agent')).toBe(true);
    expect(isMeant('proxy', 'proxy-2')).toBe(true);
    expect(isMeant('proxy-1', 'proxy-2')).toBe(false);
    expect(isMeant('agent', 'binlogsvr')).toBe(false);
  });

  it('is refused when there is no such level', () => {
    expect(() => askForLevel('loud', '')).toThrow(/'loud' is not one of debug, info, warn, error/);
    expect(() => startLevel({ PHXSQL_LOG_LEVEL: 'verbose' })).toThrow(/PHXSQL_LOG_LEVEL/);
    expect(isLevelMessage({ kind: 'logLevel', level: 'loud', process: '' })).toBe(false);
  });
});
