// Tests how a session's state is learned from OK packets.

import { describe, expect, it } from 'vitest';
import type { SessionChange, TrackedOk } from '../../../../mysql/protocol/session-track.ts';
import { classify } from '../../../../proxy/split/sql/classify.ts';
import { DEFAULT_TEXT_MODE } from '../../../../proxy/split/sql/lexer.ts';
import { SessionState } from '../../../../proxy/split/state/session-state.ts';

type Change = SessionChange extends infer T ? (T extends unknown ? Omit<T, 'raw'> : never) : never;

function ok(changes: readonly Change[] = [], status = 2): TrackedOk {
  const raw = Buffer.alloc(0);
  return {
    marker: 0,
    counts: Buffer.from([0, 0]),
    status,
    warnings: 0,
    info: raw,
    changes: changes.map((change) => ({ ...change, raw }) as SessionChange),
  };
}
const set = (name: string, value: string): Change[] => [{ kind: 'variable', name, value }, { kind: 'state' }];
const statement = (sql: string) => classify(Buffer.from(sql), DEFAULT_TEXT_MODE);

describe('the state of a session', () => {
  it('known variables are restored on other servers, and any other keeps the session on the master', () => {
    const state = new SessionState('shop');
    state.learn(statement('SET NAMES latin1'), ok(set('character_set_connection', 'latin1')));
    state.learn(null, ok([...set('character_set_results', ''), ...set('collation_connection', 'latin1_bin')]));
    state.learn(statement('SET max_execution_time=5'), ok(set('max_execution_time', '5')));
    state.learn(statement("SET sql_mode=''"), ok(set('sql_mode', '')));
    state.learn(null, ok([{ kind: 'schema', name: 'other' }, { kind: 'state' }]));
    expect(state.restoreStatement(true)).toBe(
      "SET SESSION character_set_connection=_utf8mb4'latin1', character_set_results=NULL, max_execution_time=5, sql_mode=_utf8mb4'', " +
        "collation_connection=_utf8mb4'latin1_bin'",
    );
    expect(state).toMatchObject({ database: 'other', readsAtMaster: '', lostWithMaster: '' });
    state.learn(statement('SET timestamp=1'), ok(set('timestamp', '1.000000')));
    expect(state.readsAtMaster).toBe('the variable timestamp');
    expect(state.lostWithMaster).toBe('the session cannot move to another server (the variable timestamp)');
    state.reset();
    expect(state).toMatchObject({ database: 'other', readsAtMaster: '', lostWithMaster: '' });
    expect(state.restoreStatement(true)).toBeNull();
  });

  it('an unexplained change keeps the session on the master', () => {
    const state = new SessionState('');
    state.learn(statement('SET @a=1'), ok([{ kind: 'state' }]));
    expect(state.readsAtMaster).toBe('');
    state.learn(statement('SELECT 1; SELECT 2'), ok([{ kind: 'state' }]));
    expect(state.readsAtMaster).toContain('does not know');
  });

  it('a reported variable or schema does not explain a change after a statement that can run a trigger', () => {
    for (const reported of [
      set('statement_id', '7'),
      set('time_zone', 'UTC'),
      [{ kind: 'schema', name: 'd' }],
    ] as Change[][]) {
      const state = new SessionState('d');
      state.learn(statement('INSERT INTO t VALUES (@a)'), ok([...reported, { kind: 'state' }]));
      expect(state.readsAtMaster).toContain('does not know');
    }
  });

  it('judges each of several statements by itself', () => {
    const state = new SessionState('');
    const both = statement("SET time_zone = 'UTC'; INSERT INTO t VALUES (1)");
    state.learn(both, ok(set('time_zone', 'UTC')), 0);
    expect(state.readsAtMaster).toBe('');
    state.learn(both, ok([{ kind: 'state' }]), 1);
    expect(state.readsAtMaster).toContain('does not know');
  });

  it('takes the collation from the text of SET NAMES until the server reports it', () => {
    const state = new SessionState('');
    const reported = ok(set('character_set_connection', 'utf8mb3'));
    state.learn(statement("SET NAMES 'utf8' COLLATE 'utf8_bin'"), reported);
    expect(state.restoreStatement(true)).toContain("collation_connection=_utf8mb4'utf8_bin'");
    state.learn(statement('/*!40101 SET NAMES utf8 */'), reported);
    expect(state.restoreStatement(true)).toBe("SET SESSION character_set_connection=_utf8mb4'utf8mb3'");
    expect(state.lostWithMaster).toBe('');
    state.learn(statement('SET CHARACTER SET utf8'), reported);
    expect(state.lostWithMaster).toContain('collation');
  });

  it('transactions, autocommit and locks last as long as the server says', () => {
    const state = new SessionState('');
    state.learn(statement('BEGIN'), ok([{ kind: 'characteristics', statements: 'START TRANSACTION;' }], 3));
    expect(state.readsAtMaster).toBe('a transaction is open');
    state.learn(statement('COMMIT'), ok([{ kind: 'characteristics', statements: '' }], 2));
    expect(state.readsAtMaster).toBe('');
    state.learn(statement('SET autocommit=0'), ok(set('autocommit', 'OFF'), 0));
    expect(state).toMatchObject({ readsAtMaster: 'autocommit is off', lostWithMaster: '' });
    expect(state.restoreStatement(true)).toBe('SET SESSION autocommit=0');
    expect(state.restoreStatement(false)).toBeNull();
    state.learn(statement('SET autocommit=1'), ok(set('autocommit', 'ON'), 2));
    expect(state.restoreStatement(true)).toBeNull();
    expect(state.restoreStatement(false)).toBe('SET SESSION autocommit=1');
    state.learn(statement('LOCK TABLES t READ'), ok([{ kind: 'transaction', state: '_______L' }]));
    expect(state.lostWithMaster).toBe('tables were locked');
    state.learn(statement('UNLOCK TABLES'), ok([{ kind: 'transaction', state: '________' }]));
    state.learn(statement('SET TRANSACTION READ ONLY'), ok([{ kind: 'characteristics', statements: 'SET ...;' }]));
    expect(state.readsAtMaster).toBe('SET TRANSACTION was in effect');
    state.learn(statement('SELECT 1'), ok([{ kind: 'characteristics', statements: '' }]));
    expect(state.readsAtMaster).toBe('');
  });

  it('how text is read follows sql_mode and the character set', () => {
    const state = new SessionState('');
    expect(state.textMode.charset).toBe('other');
    state.begin(
      ok([...set('sql_mode', 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'), ...set('character_set_client', 'utf8mb4')]),
    );
    expect(state.textMode).toEqual({ backslashEscapes: false, ansiQuotes: true, charset: 'utf8' });
    state.learn(null, ok(set('character_set_client', 'gbk')));
    expect(state.textMode.charset).toBe('other');
    expect(state.restoreStatement(true)).toBe("SET SESSION character_set_client=_utf8mb4'gbk'");
  });

  it('the settings that decide what SQL text means keep their order, and return to their first values after a reset', () => {
    const state = new SessionState('shop');
    const told = {
      collation_connection: 'a',
      sql_mode: 'ANSI',
      character_set_connection: 'b',
      character_set_client: 'c',
    };
    state.begin(
      ok(
        Object.entries(told).flatMap(([name, value]) => set(name, value)),
        0,
      ),
    );
    const first = state.textContext;
    expect(JSON.stringify(first)).toBe(
      '{"database":"shop","variables":{"sql_mode":"ANSI","character_set_client":"c","character_set_connection":"b","collation_connection":"a"}}',
    );
    state.learn(null, ok([{ kind: 'schema', name: 'other' }, ...set('sql_mode', '')]));
    expect(state.textContext).toMatchObject({ database: 'other', variables: { sql_mode: '' } });
    expect(first).toMatchObject({ database: 'shop', variables: { sql_mode: 'ANSI' } });
    state.reset();
    expect(state.textContext.variables).toEqual(first.variables);
    expect(state.textMode.ansiQuotes).toBe(true);
    expect(state.autocommit).toBe(false);
  });

  it('returns the GTIDs in an OK packet', () => {
    const state = new SessionState('');
    expect(state.learn(null, ok([{ kind: 'gtids', text: 'g' }]))).toBe('g');
    expect(state.learn(null, ok())).toBeNull();
  });
});
