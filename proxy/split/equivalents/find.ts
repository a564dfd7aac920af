/**
 * Finds the equivalent of a statement that the master has refused because of the cluster's restrictions. It runs in
 * the client's own session, so nobody gains a privilege. A statement that succeeds never comes here.
 */

import { REMEDY_MARK } from '../../../mysql/restrictions/privileges.ts';
import { tokensOf } from '../../../mysql/sql/tokenizer.ts';
import { allPrivileges, flush, kill, show } from './administration.ts';
import { ENGINE_ERRORS, withInnodb } from './engines.ts';
import type { Refused, Verdict } from './equivalent.ts';
import { set } from './variables.ts';
import { withoutVersionComments } from './version-comments.ts';

type Rule = Readonly<{ errors: readonly number[]; find: (refused: Refused) => Verdict | Promise<Verdict> }>;

export const NOT_OWNER = 1095;
const LACKS_PRIVILEGE = 1227;
const GRANT_RULE: Rule = { errors: [1045, LACKS_PRIVILEGE], find: allPrivileges };

/** The rules by the first word of the statement. */
const RULES = new Map<string, Rule>([
  ['CREATE', { errors: ENGINE_ERRORS, find: withInnodb }],
  ['ALTER', { errors: ENGINE_ERRORS, find: withInnodb }],
  ['SET', { errors: [LACKS_PRIVILEGE], find: set }],
  ['KILL', { errors: [NOT_OWNER], find: kill }],
  ['FLUSH', { errors: [LACKS_PRIVILEGE], find: flush }],
  ['SHOW', { errors: [LACKS_PRIVILEGE], find: show }],
  ['GRANT', GRANT_RULE],
  ['REVOKE', GRANT_RULE],
]);
const ERRORS: ReadonlySet<number> = new Set([...RULES.values()].flatMap(({ errors }) => errors));

export const mayHaveEquivalent = (err: Buffer): boolean => ERRORS.has(err.readUInt16LE(1));

/** These errors say that the session cannot call one of our procedures. The client then gets its first error. */
export const isRefusedByProcedure = (err: Buffer): boolean => [1100, 1305, 1370, 1644].includes(err.readUInt16LE(1));

export async function findEquivalent(refused: Omit<Refused, 'tokens'>, serverVersion: string): Promise<Verdict> {
  const { mode, errno } = refused;
  // In such a character set, the port cannot tell where a string ends.
  if (mode.charset === 'other' && refused.sql.some((byte) => byte >= 0x80)) return null;
  const sql = withoutVersionComments(refused.sql, mode, serverVersion);
  if (sql === null) return null;
  const tokens = [...tokensOf(sql, mode)];
  while (tokens.at(-1)?.key === ';') tokens.pop();
  const rule = RULES.get(tokens[0]?.key ?? '');
  if (!rule?.errors.includes(errno) || tokens.some(({ key }) => key === ';')) return null;
  return rule.find({ ...refused, sql, tokens });
}

/** Clients keep 511 bytes of a message, which begins at offset 9. */
const ERR_BYTES_MAX = 9 + 511;

/** Puts an exact remedy in the place of the general one. A command that was cut off would be worse than that. */
export function withRemedy(err: Buffer, remedy: string): Buffer {
  const own = err.includes(REMEDY_MARK) ? err.subarray(0, err.indexOf(REMEDY_MARK)) : err;
  const exact = Buffer.concat([own, Buffer.from(`${REMEDY_MARK}${remedy}`, 'latin1')]);
  return exact.length > ERR_BYTES_MAX ? err : exact;
}
