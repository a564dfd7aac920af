// Finds the table in the name of a tablespace, such as `shop/orders#p#p0`.

import type { Subject } from '../../base/check/check-state.ts';
import type { Query } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

/** Returns null for a shared tablespace, and for one of a FULLTEXT index. */
export async function tableIn(tablespace: string, query: Query): Promise<Subject | null> {
  const parts = tablespace.replace(/#p#.*/is, '').split('/');
  if (parts.length < 2 || /^fts_[0-9a-f]{16}_/i.test(parts.at(-1) ?? '')) return null;
  // Either name may contain slashes. Only the path of the file tells which, because it has them as @002f.
  const sql = `SELECT PATH AS path FROM information_schema.INNODB_TABLESPACES_BRIEF WHERE NAME = ${sqlText(tablespace)}`;
  const [file] = parts.length > 2 ? await query(sql) : [];
  const folder = String(file?.['path']).split('/').at(-2) ?? '';
  const ofSchema = folder.split('@002f').length;
  return { schema: parts.slice(0, ofSchema).join('/'), name: parts.slice(ofSchema).join('/') };
}
