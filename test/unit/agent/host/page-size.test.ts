import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { refusesSetting } from '../../../../agent/recovery/start-failure.ts';
import { fixedSettingFaults } from '../../../../config/mysqld/fixed-settings.ts';
import { correctPageSizeComplaint } from '../../../../mysqld/host/offline/mysqld-complaint.ts';

const COMPLAINT = "Data file './ibdata1' uses page size 32768, but the innodb_page_size start-up parameter is 16384";

function header(pageSize: number) {
  const page = Buffer.alloc(64);
  page.writeUInt32BE(Math.log2(pageSize / 512) << 6, 54);
  return page;
}

test.each([
  ['a wrong setting if both data files state it', 32_768, true],
  ['damage if only ibdata1 states it', 16_384, false],
])('an unexpected page size is %s', (_, dictionaryPageSize, isSetting) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-page-size-'));
  writeFileSync(join(dir.path, 'ibdata1'), header(32_768));
  writeFileSync(join(dir.path, 'mysql.ibd'), header(dictionaryPageSize));
  expect(refusesSetting(correctPageSizeComplaint(COMPLAINT, dir.path))).toBe(isSetting);
  expect(fixedSettingFaults({}, dir.path, null)).toHaveLength(isSetting ? 1 : 0);
});
