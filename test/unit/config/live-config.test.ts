import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { RELOADED, settingTables } from '../../../config/config-schema.ts';
import { applyConfig, LiveConfig } from '../../../config/live-config.ts';
import { ReloadedFile, reloadOf } from '../../../config/reloaded-file.ts';

const BASE = 'cluster = "c"\nnode = 1\ndata_dir = "d"\nsecret_file = "s"\n[[nodes]]\nid = 1\nhost = "127.0.0.1"\n';

function file() {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'phx-live-'));
  const path = join(dir.path, 'node.toml');
  writeFileSync(join(dir.path, 's'), 's'.repeat(40), { mode: 0o600 });
  const write = (text: string): void => writeFileSync(path, `${BASE}${text}`);
  write('');
  return { path, write, [Symbol.dispose]: () => dir.remove() };
}

describe('a configuration that is read again', () => {
  it('lists only settings that exist as reloadable', () => {
    const all = new Set(settingTables().flatMap(([table, keys]) => keys.map((key) => `${table}.${key}`)));
    expect([...RELOADED].filter((name) => !all.has(name))).toEqual([]);
  });

  it('is seen by code that reads a value again, while values read earlier stay unchanged', () => {
    using config = file();
    const live = new LiveConfig(readNodeConfig(config.path));
    const limits = live.part(({ proxy }) => ({ ...proxy.limits, greetingMs: 7 }));
    const { waitingMax } = limits;
    config.write('[proxy]\nmax_waiting = 12\n');
    expect(limits.waitingMax).toBe(waitingMax);
    applyConfig(readNodeConfig(config.path));
    expect(limits.waitingMax).toBe(12);
    expect({ ...limits }).toMatchObject({ waitingMax: 12, greetingMs: 7 });
    expect(() => Object.assign(limits, { waitingMax: 3 })).toThrow(TypeError);
  });

  it.each([
    ['', false],
    ['[mysqld]\nmax_connections = 900\n', false],
    ['[server]\nmemory = "1G"\ncomponents = ["validate_password"]\n', false],
    ['[proxy]\nmax_waiting = 12\n', false],
    ['[proxy]\nworkers = 7\n', true],
    ['mysql = 12345\n', true],
    ['[split]\nread_functions = ["f"]\n[mysqld]\nback_log = 90\n', true],
  ])('tells whether %j needs a restart of more than mysqld', (text, isMore) => {
    using config = file();
    const running = new ReloadedFile(config.path, silentLogger);
    config.write(text);
    expect(running.differsBeyondMysqld(new ReloadedFile(config.path, silentLogger))).toBe(isMore);
  });

  it('changes nothing if it is invalid', () => {
    using config = file();
    const told: [string, object][] = [];
    const log = {
      ...silentLogger,
      event: (_: string, what: string, facts: object = {}) => void told.push([what, facts]),
    };
    const reloaded = new ReloadedFile(config.path, log);
    config.write('[proxy]\nmax_waitings = 12\n');
    expect(reloaded.reload()).toBeNull();
    expect(JSON.stringify(told)).toContain('did you mean max_waiting?');
  });

  it('reports the settings that it applied, and at each reload those that still need a restart', () => {
    using config = file();
    const told: object[] = [];
    const log = { ...silentLogger, event: (_: string, __: string, facts: object = {}) => void told.push(facts) };
    const reloaded = new ReloadedFile(config.path, log);
    const started = readNodeConfig(config.path).lease;
    config.write('[proxy]\nmax_waiting = 12\n[lease]\nlease_ms = 4000\n');
    const running = reloaded.reload();
    expect(running?.proxy.limits.waitingMax).toBe(12);
    // A process that dies before the node is started anew goes on with what the others have.
    expect(running?.lease).toEqual(started);
    expect(reloaded.reload()?.lease).toEqual(started);
    expect(told).toEqual([
      { taken: ['proxy.max_waiting'], takenWithNextStart: ['lease.lease_ms'] },
      { taken: [], takenWithNextStart: ['lease.lease_ms'] },
    ]);
  });

  it('tells a removed setting from an unchanged one', () => {
    const setting = (name: string, value: unknown) => ({ name, value, from: 'file' });
    expect(reloadOf([setting('hooks.on_demote', '/x')], [])).toEqual({ taken: ['hooks.on_demote'], waiting: [] });
    expect(reloadOf([setting('nodes[1].host', ['a'])], [setting('nodes[1].host', ['a'])])).toEqual({
      taken: [],
      waiting: [],
    });
  });
});
