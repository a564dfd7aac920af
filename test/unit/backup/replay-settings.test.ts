import { expect, test } from 'vitest';
import { replaySettingsOf, valuesIn, withChanges } from '../../../backup/replay-settings.ts';
import { applierArgs } from '../../../mysqld/settings/statement-settings.ts';

const at = (position: number, value: string) => ({ position, values: { div_precision_increment: value } });

test('a change that several nodes have made is archived once', () => {
  const archived = withChanges([], [at(10, '9'), at(20, '4')]);
  for (const ofNode of [archived, [at(11, '9'), at(21, '4')], [at(8, '9')], []])
    expect(withChanges(archived, ofNode)).toEqual([at(10, '9'), at(20, '4')]);
  expect(withChanges(archived, [at(20, '6'), at(30, '7')])).toEqual([at(10, '9'), at(20, '6'), at(30, '7')]);
});

test('a backup that has noted nothing still disables the engines, and cannot make mysqld load code', () => {
  const args = applierArgs(valuesIn({ ddl: { plugin_load_add: 'other.so', init_file: 'x' } }));
  expect(args).toEqual(applierArgs({}));
  expect(args.join(' ')).toMatch(/--loose-disabled_storage_engines=MyISAM,\S*MEMORY/);
});

test('the values of a server become options again', () => {
  const noted = replaySettingsOf({ ngram_token_size: '3', innodb_ft_user_stopword_table: '', time_zone: '+05:00' });
  expect(noted).toEqual({ fullText: { ngram_token_size: '3' }, ddl: { time_zone: '+05:00' } });
  expect(applierArgs(valuesIn(noted)).slice(-2)).toEqual([
    '--loose-ngram_token_size=3',
    '--loose-default_time_zone=+05:00',
  ]);
});
