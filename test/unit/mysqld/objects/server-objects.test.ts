import { expect, test } from 'vitest';
import { serverSchema } from '../../../../config/server-schema.ts';
import { NO_SERVER_SETTINGS, setupStatements } from '../../../../mysqld/objects/server-objects.ts';
import { masterSettings } from '../../../../mysqld/settings/applier-settings.ts';

const HASHING = 'file://component_classic_hashing';

test('the component for MD5() is installed from 9.6 on, once, unless it is unwanted', () => {
  const installed = [[{ name: HASHING }], []];
  expect(setupStatements(NO_SERVER_SETTINGS, '8.4.2', [[], []])).toEqual([]);
  expect(setupStatements(NO_SERVER_SETTINGS, '9.6.0', [[], []])).toEqual([`INSTALL COMPONENT '${HASHING}'`]);
  expect(setupStatements(NO_SERVER_SETTINGS, '9.6.0', installed)).toEqual([]);
  const unwanted = { ...NO_SERVER_SETTINGS, uninstallComponents: ['classic_hashing'] };
  expect(setupStatements(unwanted, '9.6.0', installed)).toEqual([`UNINSTALL COMPONENT '${HASHING}'`]);
  expect(setupStatements(unwanted, '9.6.0', [[], []])).toEqual([]);
});

test.each([
  { components: [HASHING] },
  { components: ['component_validate_password'] },
  { resource_groups: ['batch; DROP DATABASE d'] },
  { resource_groups: ['batch TYPE = SYSTEM'] },
])('[server] refuses %j', (settings) => {
  expect(serverSchema.safeParse(settings).error?.message).toContain('expected a name');
});

test.each([
  [{}, 'ON'],
  [{ innodb_strict_mode: 1 }, 'ON'],
  [{ innodb_strict_mode: false }, 'OFF'],
  [{ 'loose-innodb-strict-mode': 'off' }, 'OFF'],
  [{ skip_innodb_strict_mode: true }, 'OFF'],
])('a master with %j has innodb_strict_mode %s', (settings, value) => {
  expect(masterSettings(settings)).toEqual([`SET GLOBAL innodb_strict_mode = ${value}`]);
});
