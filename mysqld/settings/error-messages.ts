/**
 * Adds the remedy to the messages with which MySQL refuses what the cluster restricts. mysqld reads them from
 * errmsg.sys, so this works on every port and under TLS. Programs match MySQL's words, so those stay as they are.
 * Error 1045 gets no remedy, because every wrong password gets that error.
 *
 * The file has a header, a 32-bit offset for each text, and then the texts, each of which ends in NUL.
 */
import { REMEDY_MARK } from '../../mysql/restrictions/privileges.ts';

const MAGIC = Buffer.from([254, 254, 3, 1, 1]);
const [HEADER_BYTES, TEXT_BYTES_AT, COUNT_AT] = [32, 6, 10];

/** A whole message has at most 511 bytes, and a remedy must not contain a percent sign. */
const REMEDIES: ReadonlyMap<string, string> = new Map([
  [
    'Access denied; you need (at least one of) the %-.128s privilege(s) for this operation',
    'If root gets this error too, the privilege could bypass replication. Root can load dumps and run FLUSH LOGS on ' +
      'the statement-aware port (54323 by default). For SET GLOBAL run phxsql config set, and for PURGE run phxsql disk ' +
      'free. See "Restricted statements" in MYSQL.md.',
  ],
  [
    'You are not owner of thread %lu',
    'As root, use CALL mysql.phxsql_kill(ID) or CALL mysql.phxsql_kill_query(ID) on the server that showed you the ID.',
  ],
  [
    'Storage engine %s is disabled (Table creation is disallowed).',
    'Only InnoDB survives a failover, so write ENGINE=InnoDB. The statement-aware port (54323 by default) does that for ' +
      'MyISAM and MEMORY, if the statement is alone in its query. See "MyISAM and MEMORY tables" in MYSQL.md.',
  ],
  [
    'Statement violates GTID consistency: CREATE TABLE ... SELECT.',
    'Use ENGINE=InnoDB, or the statement-aware port (54323 by default).',
  ],
  [
    'The MySQL server is running with the %s option so it cannot execute this statement',
    'Send writes to a read-write port. If that refuses them, the cluster is a standby or its disks are nearly full: run phxsql status. ' +
      'In place of files on the server, use LOAD DATA LOCAL or the output of your client.',
  ],
]);

/** Returns null if the file is not in the known format. The longer texts are appended, so all others stay in place. */
export function withRemedies(file: Buffer): Buffer | null {
  if (file.length < HEADER_BYTES || !file.subarray(0, MAGIC.length).equals(MAGIC) || file.at(-1) !== 0) return null;
  const textsAt = HEADER_BYTES + 4 * file.readUInt32LE(COUNT_AT);
  let textBytes = file.readUInt32LE(TEXT_BYTES_AT);
  if (textsAt + textBytes !== file.length) return null;
  const copy = Buffer.from(file);
  const added: Buffer[] = [];
  for (let slot = HEADER_BYTES; slot < textsAt; slot += 4) {
    const from = textsAt + file.readUInt32LE(slot);
    if (from >= file.length) return null;
    const text = file.toString('latin1', from, file.indexOf(0, from));
    const remedy = REMEDIES.get(text);
    if (remedy === undefined) continue;
    const longer = Buffer.from(`${text}${REMEDY_MARK}${remedy}\0`, 'latin1');
    copy.writeUInt32LE(textBytes, slot);
    textBytes += longer.length;
    added.push(longer);
  }
  copy.writeUInt32LE(textBytes, TEXT_BYTES_AT);
  return Buffer.concat([copy, ...added]);
}
