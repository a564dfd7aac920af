/**
 * The rule for events that a newer MySQL writes and this build does not know. Between transactions, a reader skips an
 * ignorable event and refuses any other. Inside a transaction both kinds are replicated unchanged, and mysqld judges them.
 */
import { PhxError } from '../../base/errors.ts';
import { EVENT_FLAG_IGNORABLE, EVENT_TYPE, type EventHeader } from './binlog-event.ts';

const NEWEST_TYPE = Math.max(...Object.values(EVENT_TYPE));

/** Whether this build cannot tell what an event of this type means. Type IGNORABLE has no meaning of its own. */
export const isUnknownType = (type: number): boolean => type > NEWEST_TYPE || type === EVENT_TYPE.IGNORABLE;

export const isIgnorable = ({ type, flags }: Pick<EventHeader, 'type' | 'flags'>): boolean =>
  type === EVENT_TYPE.IGNORABLE || (type > NEWEST_TYPE && (flags & EVENT_FLAG_IGNORABLE) !== 0);

/** @throws PhxError MYSQL_UNSUITABLE, and not BINLOG_CORRUPT, which would have the node's data replaced */
export function requireIgnorable(header: EventHeader): void {
  if (isIgnorable(header)) return;
  throw new PhxError(
    'MYSQL_UNSUITABLE',
    `the binlog has an event of the unknown type ${header.type}, which may not be ignored: upgrade PhxSQL to a version that supports this MySQL`,
  );
}
