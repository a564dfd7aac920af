// The commands of docs/BACKUP.md, of the help texts for backups, and the check of an upgrade, on one machine.

import { aside, type Step } from './scripts.ts';

const typed = (...commands: readonly string[]): readonly Step[] => commands.map((command) => ({ command }));
const sql = (text: string): Step => aside(`phxsql sql -e "${text}"`);
const SEARCH = 'phxsql log search --since 2h --table shop.orders --kind ddl';

export const BACKUPS: readonly Step[] = [
  aside('npm ci && npm link'),
  aside('phxsql cluster start --detach'),
  sql('CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)'),
  ...typed('phxsql backup create --to ./backups'),
  sql('INSERT INTO shop.orders VALUES (2); DROP TABLE shop.orders'),
  ...typed(
    'phxsql backup archive --to ./backups',
    'phxsql backup list --from ./backups',
    'phxsql backup verify --from ./backups',
    'phxsql backup prune --from ./backups --keep 3',
    'phxsql restore --from ./backups --dir ./restored --port-offset 100',
    'phxsql cluster start --detach --dir ./restored',
    'phxsql member add --dir ./restored',
  ),
  aside('phxsql cluster destroy --yes --dir ./restored'),
  ...typed(SEARCH, "phxsql log search --from ./backups --since 'yesterday 14:00' --kind delete --min-rows 1000"),
  aside(`${SEARCH} --match DROP | grep -oE '[0-9a-f-]{36}:[0-9]+' | tail -1 > gtid`),
  aside('export gtid=$(cat gtid)'),
  ...typed(
    'phxsql restore --from ./backups --dir ./before-drop --port-offset 200 --before-gtid "$gtid"',
    'phxsql cluster start --detach --dir ./before-drop',
    'phxsql scheduler resume --dir ./before-drop',
    'phxsql restore --from ./backups --table shop.orders --before-gtid "$gtid" --into shop.orders_restored',
  ),
  aside("phxsql sql -e 'SELECT SUM(id) FROM shop.orders_restored' | grep -x 3"),
  aside('export new_mysqld=$(ls -d /var/cache/phxsql/mysql-* || command -v mysqld)'),
  ...typed('phxsql upgrade check --mysqld "$new_mysqld"'),
  ...typed('(umask 077; openssl rand -hex 32 > backup.key)', 'phxsql config set backup.target=/var/lib/backups'),
  aside('until phxsql backup list --from /var/lib/backups | grep complete; do sleep 1; done'),
  ...typed('phxsql events --kind backup'),
];
