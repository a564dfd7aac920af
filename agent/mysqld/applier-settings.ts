/** The global variables that have to be right at the moment when the applier starts. */
import { SET_PARTIAL_REVOKES } from './partial-revokes.ts';

/**
 * Wraps the statements that start replication.
 *
 * The binlog does not say that a session had innodb_strict_mode off, so a strict applier would refuse a table that the
 * master has created. The applier's threads copy the global value when they start, and clients keep the configured one.
 */
export function withApplierSettings(start: readonly string[]): readonly string[] {
  return [
    SET_PARTIAL_REVOKES,
    'SET @strict_mode = @@GLOBAL.innodb_strict_mode, GLOBAL innodb_strict_mode = OFF',
    ...start,
    'SET GLOBAL innodb_strict_mode = @strict_mode',
  ];
}
