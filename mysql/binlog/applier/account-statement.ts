/**
 * Escapes the TLS requirements of CREATE USER and ALTER USER. MySQL logs these statements in its own words, and writes
 * the values of SUBJECT, ISSUER and CIPHER without escaping them. A quote in one of them stops every replica with error
 * 1064, and a backslash silently gives the replicas another value.
 */

/** Everything that MySQL quotes correctly, and everything outside quotes, up to the first requirement. */
const beforeValues = (string: string): RegExp =>
  new RegExp(`^(?:CREATE|ALTER) USER (?:[^'\`]|${string}|\`[^\`]*\`)*? REQUIRE(?= (?:SUBJECT|ISSUER|CIPHER) ')`, 's');

/** The options that MySQL writes after the requirements. Only the comment or the attribute has quotes. */
const OPTIONS = '(?: (?:WITH|PASSWORD|ACCOUNT|FAILED_LOGIN_ATTEMPTS|PASSWORD_LOCK_TIME) [\\w -]+?)?';
const values = (string: string): RegExp =>
  new RegExp(
    `^(?: SUBJECT '(.*?)')?(?: ISSUER '(.*?)')?(?: CIPHER '(.*?)')?(${OPTIONS}(?: (?:COMMENT|ATTRIBUTE) ${string})?)$`,
    's',
  );

const grammarOf = (string: string, special: RegExp) => ({ head: beforeValues(string), rest: values(string), special });
const WITH_BACKSLASHES = grammarOf("'(?:[^'\\\\]|\\\\.)*'", /['\\]/g);
const WITHOUT_BACKSLASHES = grammarOf("'(?:[^']|'')*'(?!')", /'/g);

const NAMES = ['SUBJECT', 'ISSUER', 'CIPHER'];
/** The patterns take more than linear time on text that does not match. Real statements are far shorter. */
const CHARS_MAX = 16 * 1024;

/** Returns `sql` itself unless it is such a statement. `hasBackslashEscapes` follows its sql_mode. */
export function withEscapedRequirements(sql: string, hasBackslashEscapes: boolean): string {
  const { head, rest, special } = hasBackslashEscapes ? WITH_BACKSLASHES : WITHOUT_BACKSLASHES;
  const [before] = (sql.length <= CHARS_MAX && head.exec(sql)) || [];
  const found = before === undefined ? null : rest.exec(sql.slice(before.length));
  if (found === null) return sql;
  const requirements = NAMES.map((name, i) => {
    const value = found[i + 1];
    return value === undefined ? '' : ` ${name} '${value.replace(special, '$&$&')}'`;
  });
  return `${before}${requirements.join('')}${found[NAMES.length + 1]}`;
}
