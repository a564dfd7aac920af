/**
 * Rewrites the source's CREATE USER and ALTER USER for a mysqld that lacks their authentication plugin, as MySQL 9 lacks
 * mysql_native_password. The account then exists for later statements, and no password fits it.
 */
import { ddlIn, hasBackslashEscapes, withDdl } from '../../mysql/binlog/ddl-event.ts';
import { type Token, textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { WITHOUT_PASSWORD } from '../../mysqld/accounts/lost-passwords.ts';

export const ER_PLUGIN_IS_NOT_LOADED = 1524;
export const PLUGINS_SQL =
  "SELECT LOWER(PLUGIN_NAME) AS name FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'";

/** Returns `event` itself unless it names a plugin that is not `loaded`. Adds each account that it changes to `changed`. */
export function withLoadedPlugins(event: Buffer, loaded: readonly unknown[], changed: Set<string>): Buffer {
  const logged = ddlIn(event);
  if (logged === null || !/^(CREATE|ALTER) USER /.test(logged)) return event;
  const bytes = Buffer.from(logged, 'latin1');
  const mode = { charset: 'utf8mb4', backslashEscapes: hasBackslashEscapes(event), ansiQuotes: false };
  const tokens = [...tokensOf(bytes, mode)];
  let sql = logged;
  // MySQL logs each account as 'user'@'host' IDENTIFIED WITH 'plugin' [AS 'hash'].
  for (let i = tokens.length - 1; i >= 5; i -= 1) {
    const [user, at, host, identified, preposition, plugin, next, hash] = tokens.slice(i - 5, i + 3);
    if (at?.key !== '@' || identified?.key !== 'IDENTIFIED' || preposition?.key !== 'WITH') continue;
    if (loaded.includes(textOf(bytes, plugin, mode).toLowerCase())) continue;
    const last = (next?.key === 'AS' ? hash : plugin) as Token;
    sql = `${sql.slice(0, preposition.to)} ${WITHOUT_PASSWORD}${sql.slice(last.to)}`;
    changed.add(bytes.toString('utf8', user?.from, host?.to));
  }
  return sql === logged ? event : withDdl(event, sql);
}
