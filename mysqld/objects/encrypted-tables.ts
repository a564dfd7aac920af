/** Finds what InnoDB has encrypted. The keys are in MySQL's keyring, which neither a CLONE nor a backup copies. */
import type { Query } from '../mysqld-admin.ts';
import { tableIn } from './tablespace-name.ts';

const NAMED_MAX = 20;

const ENCRYPTED_SQL =
  "SELECT NAME AS name FROM information_schema.INNODB_TABLESPACES WHERE ENCRYPTION = 'Y' ORDER BY 1";

export const KEYRING_ADVICE =
  "Keep a copy of the keyring of every node, or remove MySQL's encryption and encrypt the disks instead.";

/** Returns names such as `shop.orders`, and `tablespace NAME` for a general or an undo tablespace. */
export async function findEncrypted(query: Query): Promise<readonly string[]> {
  const names = new Set<string>();
  for (const { name } of await query(ENCRYPTED_SQL)) {
    const table = await tableIn(String(name), query);
    if (table !== null) names.add(`${table.schema}.${table.name}`);
    else if (!String(name).includes('/')) names.add(`tablespace ${name}`);
  }
  return [...names];
}

/** A phrase that follows "has". */
export function encryptedText(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : '';
  return `encrypted tables, whose keys no backup holds: ${names.slice(0, NAMED_MAX).join(', ')}${more}`;
}
