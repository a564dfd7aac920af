/** Prints each row that is inserted into shop.orders from now on, with @vlasky/zongji. It resumes by GTID. */
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import ZongJi, { type WriteRowsEvent } from '@vlasky/zongji';

const { DB_PORT, DB_USER: user = '', DB_PASSWORD: password = '' } = process.env;
/** The test cluster's certificate is not checked. */
const ssl = { rejectUnauthorized: false };
let gtidSet: string | undefined;

for (;;) {
  const zongji = new ZongJi({ host: '127.0.0.1', port: Number(DB_PORT), user, password, ssl });
  zongji.on('error', (error) => console.error(error.message));
  zongji.on('binlog', (event) => {
    if (event.getEventName() === 'xid') gtidSet = zongji.gtidSet;
    if (event.getEventName() !== 'writerows') return;
    for (const row of (event as WriteRowsEvent).rows) console.log(JSON.stringify(row));
  });
  const failed = once(zongji, 'error');
  const position = gtidSet === undefined ? { startAtEnd: true } : { gtidSet };
  zongji.start({ serverId: 101, includeSchema: { shop: ['orders'] }, ...position });
  await failed;
  zongji.stop();
  await pause(200);
}
