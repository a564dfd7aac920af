/** The fixed parts of the relay log files that we write for mysqld's applier. `description` is a format description event. */
import { GtidSet } from '../../gtid/gtid-set.ts';
import { encodePreviousGtids, encodeRotate, parseEventHeader } from '../binlog-event.ts';
import { BINLOG_MAGIC } from '../binlog-file.ts';

/**
 * Returns a relay log file without transactions, to come last. From 8.4 on, mysqld checks the newest relay log file
 * that has a Rotate event or a transaction, and silently truncates it at the second use of an XID. An application may
 * reuse the XID of an XA transaction, and two masters can use the same internal one. This file takes that check instead.
 */
export function closingFile(description: Buffer): Buffer {
  return Buffer.concat([BINLOG_MAGIC, ...openingEvents(description), rotateEvent(description)]);
}

export function openingEvents(description: Buffer): readonly Buffer[] {
  const { serverId } = parseEventHeader(description);
  return [description, encodePreviousGtids({ gtidSet: GtidSet.EMPTY, serverId })];
}

export function rotateEvent(description: Buffer): Buffer {
  const { serverId } = parseEventHeader(description);
  return encodeRotate({ file: 'archive.000001', position: 4, serverId, crc: true });
}
