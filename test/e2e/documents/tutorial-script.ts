// The commands of docs/TUTORIAL.md, in the order of that page, and what they must print.

import { aside, type Step } from './scripts.ts';

const COUNT: Step = { command: 'phxsql sql -e "SELECT COUNT(*) FROM shop.orders"', prints: /COUNT\(\*\)\W+300\b/ };
const SEARCH = 'phxsql log search --table shop.orders --match DROP';

export const TUTORIAL: readonly Step[] = [
  { command: 'phxsql cluster start --detach', prints: /cluster is up/ },
  { command: 'phxsql sql -e "CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY, item TEXT)"' },
  { command: `phxsql sql -e "CREATE USER app IDENTIFIED BY 'tutorial'; GRANT ALL ON shop.* TO app"` },
  { command: 'node examples/orders.ts > orders.log &' },
  aside("until phxsql sql -e 'SELECT item FROM shop.orders LIMIT 1' | grep book; do sleep 1; done"),
  { command: `kill -9 $(phxsql status --json | jq '.nodes[] | select(.state == "master").pids.mysqld')` },
  aside('until grep Stored orders.log; do sleep 1; done'),
  { command: 'cat orders.log', prints: /Stored 300 orders/ },
  COUNT,
  { command: 'phxsql events --kind writes', prints: /writes resumed after/ },
  aside("until phxsql status | grep 'cluster is healthy'; do sleep 1; done"),
  { command: 'phxsql status', prints: /The cluster is healthy: node \d is the master, with 2 replicas/ },
  { command: 'phxsql backup create --to ./backups', prints: /Backup \S+ is complete/ },
  { command: `phxsql sql -e "INSERT INTO shop.orders VALUES (301, 'lamp'); DROP TABLE shop.orders"` },
  { command: 'phxsql backup archive --to ./backups', prints: /Archived \d+ transactions/ },
  { command: SEARCH, prints: /[\da-f-]{36}:\d+.*DROP TABLE/ },
  aside(`${SEARCH} | grep -oE '[0-9a-f-]{36}:[0-9]+' | tail -1 > gtid`),
  aside('export gtid=$(cat gtid)'),
  {
    command: 'phxsql restore --from ./backups --table shop.orders --before-gtid "$gtid" --into shop.orders',
    prints: /with 301 rows/,
  },
  { ...COUNT, prints: /COUNT\(\*\)\W+301\b/ },
  { command: 'phxsql cluster destroy --yes', prints: /was destroyed/ },
];
