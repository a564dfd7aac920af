/**
 * The part of the replicated state that lists the disabled events of the event scheduler. A replica's MySQL does not
 * keep that state, so a new master needs this list to know which events to enable.
 */
import { PhxError } from '../../../base/errors.ts';
import {
  EVENT_CRC_BYTES,
  EVENT_HEADER_BYTES,
  EVENT_TYPE,
  isGtidEvent,
  parseEventHeader,
} from '../../../mysql/binlog/binlog-event.ts';
import {
  DISABLED_EVENTS_MAX,
  type EventChange,
  type EventName,
  eventChangesBeforeVersion3,
  eventChangesOf,
  eventKey,
  identityOf,
} from '../../../mysql/binlog/event-statement.ts';
import { type QueryWithStatus, readQueryWithStatus } from '../../../mysql/binlog/query-status.ts';
import { isIgnorable } from '../../../mysql/binlog/unknown-events.ts';
import { quotedName } from '../../../mysql/sql/quoted-name.ts';

/** MySQL's limit for an identifier. */
const NAME_CHARS_MAX = 64;
/** Intvar, Rand and User_var events come before a statement that uses LAST_INSERT_ID(), RAND() or a user variable. */
const CONTEXT_EVENTS: ReadonlySet<number> = new Set([5, 13, 14]);

/** Each entry is `schema`.`event`, with the backquotes. */
export type DisabledEvents = readonly string[];

/**
 * Returns the list after a transaction, which is the same object if no event is concerned. `events` are the
 * transaction's bytes, of which the end may be missing.
 */
export function afterDefinition(disabled: DisabledEvents, events: Uint8Array): DisabledEvents {
  const query = readable(() => definitionIn(events));
  if (query === null) return disabled;
  return eventChangesOf(query).reduce((list, change) => afterChange(list, change, eventKey, identityOf), disabled);
}

/** Does the same for a log before version 3, and must not change (event-statement.ts). `events` is complete. */
export function afterDefinitionBeforeVersion3(disabled: DisabledEvents, events: Uint8Array): DisabledEvents {
  const query = readable(() => definitionIn(events));
  if (query === null || !query.isAlone) return disabled;
  const keyOf = ({ schema, name }: EventName): string => eventKey({ schema, name: name.toLowerCase() });
  return eventChangesBeforeVersion3(query).reduce((list, change) => afterChange(list, change, keyOf, String), disabled);
}

/**
 * Returns the statement of a DDL transaction, which is its last event and has no BEGIN before it, or null for any other
 * transaction. `isAlone` says that the statement is complete and follows the GTID event directly.
 */
function definitionIn(events: Uint8Array): (QueryWithStatus & Readonly<{ isAlone: boolean }>) | null {
  if (events.length < EVENT_HEADER_BYTES) return null;
  const first = parseEventHeader(events);
  if (!isGtidEvent(first.type)) return null;
  for (let at = first.size; at + EVENT_HEADER_BYTES <= events.length;) {
    const { type, size, flags } = parseEventHeader(events, at);
    if (type === EVENT_TYPE.QUERY && at + size >= events.length) {
      const query = readQueryWithStatus(events.subarray(at, at + size - EVENT_CRC_BYTES));
      return { ...query, isAlone: at === first.size && at + size === events.length };
    }
    if (!(CONTEXT_EVENTS.has(type) || isIgnorable({ type, flags })) || size < EVENT_HEADER_BYTES) return null;
    at += size;
  }
  return null;
}

/** A transaction that cannot be parsed is ignored, because an error here would stop every node. */
function readable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}

/** Two entries name the same event if `identity` returns the same for both. */
function afterChange(
  disabled: DisabledEvents,
  change: EventChange,
  keyOf: (event: EventName) => string,
  identity: (key: string) => string,
): DisabledEvents {
  // A name this long means that the statement was misread. Every node would store it for ever.
  if (namesIn(change).some((name) => name.length > NAME_CHARS_MAX)) return disabled;
  const without = (list: DisabledEvents, event: EventName): DisabledEvents => {
    const wanted = identity(keyOf(event));
    return withoutAny(list, (key) => identity(key) === wanted);
  };
  switch (change.kind) {
    case 'set':
      if (change.enabled === null) return disabled;
      return change.enabled
        ? without(disabled, change)
        : [...without(disabled, change), keyOf(change)].slice(-DISABLED_EVENTS_MAX);
    case 'rename': {
      const others = without(disabled, change.from);
      const kept = without(others, change.to);
      return others === disabled ? kept : [...kept, keyOf(change.to)];
    }
    case 'drop':
      return without(disabled, change);
    case 'dropSchema':
      return withoutAny(disabled, (key) => key.startsWith(`${quotedName(change.schema)}.`));
    default:
      return change satisfies never;
  }
}

function namesIn(change: EventChange): readonly string[] {
  if (change.kind === 'dropSchema') return [change.schema];
  const events = change.kind === 'rename' ? [change.from, change.to] : [change];
  return events.flatMap(({ schema, name }) => [schema, name]);
}

/** Returns the same list if no entry matches. */
function withoutAny(disabled: DisabledEvents, matches: (key: string) => boolean): DisabledEvents {
  return disabled.some(matches) ? disabled.filter((key) => !matches(key)) : disabled;
}
