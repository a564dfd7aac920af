// What the wide scenarios leave out. Each entry names its row of mysql/REPLICATION-FAULTS.md.

export type KnownDifference = Readonly<{
  /** Some words of that row. */
  limit: string;
  /** It matches the statements that are left out. */
  statement: RegExp;
  /** With this, a scenario leaves out either those statements or the settings that match. */
  setting?: RegExp;
  /** The settings are only left out inside transactions. */
  inTransaction?: true;
  /** Every scenario has both, but a session with such a statement has no such setting. */
  besideStatement?: true;
}>;

const OF_ROWS = 'An expression in a stored generated column or a check depends on a session';
/** The generator puts these marks around every expression that a table keeps. */
const inExpression = (source: string): RegExp => new RegExp(`/\\*\\(\\*/.*(${source}).*/\\*\\)\\*/`);

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  { limit: OF_ROWS, setting: / time_zone /, statement: inExpression('\\bts\\b|FROM_UNIXTIME') },
  { limit: OF_ROWS, setting: / div_precision_increment /, statement: inExpression(' / ') },
  { limit: OF_ROWS, setting: / default_week_format /, statement: inExpression('WEEK') },
  { limit: OF_ROWS, setting: / block_encryption_mode /, statement: inExpression('AES_') },
  {
    limit: 'A transaction changes `sql_mode` or `lc_time_names`',
    setting: / (sql_mode|lc_time_names) /,
    inTransaction: true,
    statement: inExpression('.'),
  },
  {
    limit: 'A session with its own `explicit_defaults_for_timestamp`',
    setting: / explicit_defaults_for_timestamp /,
    besideStatement: true,
    statement: /^(ALTER|OPTIMIZE|(CREATE|DROP) INDEX)/,
  },
  { limit: 'DDL depends on a session value of', setting: / innodb_ft_/, statement: /FULLTEXT/ },
  { limit: 'An AUTO_INCREMENT column is added', statement: /ADD .* AUTO_INCREMENT / },
  { limit: '`ALTER TABLE … IMPORT TABLESPACE`', statement: /(DISCARD|IMPORT) .*TABLESPACE/ },
];
