import { expect, it } from 'vitest';
import { writesOnlyTo } from '../../../../migrate/source/provider-writes.ts';

const UUID = '11e79a41-e5a4-11f1-b90f-02fc00000001';
const BEAT = ['Table_map', 'table_id: 90 (mysql.heartbeat)'];
const XID = ['Xid', 'COMMIT /* xid=7 */'];

it.each([
  ['a row of the heartbeat', [BEAT, XID], true],
  ['a statement on the heartbeat', [['Query', 'use `mysql`; INSERT INTO mysql.heartbeat VALUES (1)'], XID], true],
  [
    'a transaction that also writes to the application',
    [BEAT, ['Table_map', 'table_id: 91 (shop.heartbeat)'], XID],
    false,
  ],
  ['an account statement', [['Query', 'DROP USER a'], XID], false],
  ['a transaction whose end was not read', [BEAT], false],
])("the check for a hosted service's own writes judges %s", (_, body, isIgnored) => {
  const events = [['Gtid', `SET @@SESSION.GTID_NEXT= '${UUID}:5'`], ['Query', 'BEGIN'], ...body];
  const found = writesOnlyTo(
    ['heartbeat'],
    events.map(([Event_type, Info]) => ({ Event_type, Info })),
  );
  expect(`${found}`).toBe(isIgnored ? `${UUID}:5` : '');
});
