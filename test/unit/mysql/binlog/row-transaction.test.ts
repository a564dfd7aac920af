// Tests mysql/binlog/row-transaction.ts.

import { expect, test } from 'vitest';
import { checkEventCrc, EVENT_TYPE, isGtidEvent, parseGtidEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { asRowTransaction, clockOf, editGtidEvent, typeOfEvent } from '../../../../mysql/binlog/row-transaction.ts';
import { BINLOGS, eventsOfFile } from '../fixtures.ts';

/** The transactions of the binlog files that were recorded from a real server. */
const transactions: Buffer[][] = [];
for (const event of BINLOGS.flatMap(eventsOfFile).map(({ event }) => event)) {
  const type = typeOfEvent(event) ?? 0;
  if (isGtidEvent(type)) transactions.push([event]);
  else if (
    ![EVENT_TYPE.ROTATE, EVENT_TYPE.STOP, EVENT_TYPE.FORMAT_DESCRIPTION, EVENT_TYPE.PREVIOUS_GTIDS].includes(type as 3)
  )
    transactions.at(-1)?.push(event);
}
const rows = transactions.map(asRowTransaction).filter((each) => each !== null);

test("of a real server's transactions, only untagged ones with nothing but rows count as plain", () => {
  const kinds = (events: readonly Buffer[]): string => [...new Set(events.slice(2).map(typeOfEvent))].join();
  expect(rows.map(({ gno }) => gno)).toEqual(expect.arrayContaining([3, 4, 5]));
  expect(rows.filter(({ events }) => !/^(29,)?19(,3[012])+,16$/.test(kinds(events)))).toEqual([]);
  const others = transactions
    .filter((events) => asRowTransaction(events) === null)
    .flat()
    .map(typeOfEvent);
  expect(others).toEqual(
    expect.arrayContaining([EVENT_TYPE.GTID_TAGGED, EVENT_TYPE.XA_PREPARE, EVENT_TYPE.TRANSACTION_PAYLOAD]),
  );
});

test('the clock is that of the full parser, and the context has the session flags and sql_mode', () => {
  for (const { events, clock, context } of rows) {
    const { lastCommitted, sequenceNumber } = parseGtidEvent(events[0] as Buffer);
    expect(clock).toEqual({ lastCommitted, sequence: sequenceNumber });
    expect(context.modes).toHaveLength(1 + 4 + 1 + 8);
  }
});

test.each([10, 173, 174, 175, 176, 65_455, 65_456, 65_457, 65_458, 20_000_000])(
  'an edited GTID event before %i more bytes says the length of the whole transaction',
  (bodyBytes) => {
    const head = rows[0]?.events[0] as Buffer;
    const clock = { lastCommitted: 2 ** 33, sequence: 2 ** 33 + 1 };
    const edited = editGtidEvent(head, { clock, gno: 2 ** 40, bodyBytes });
    checkEventCrc(edited);
    expect(clockOf(edited)).toEqual(clock);
    const before = parseGtidEvent(head);
    expect(parseGtidEvent(edited)).toMatchObject({
      gtid: { uuid: before.gtid?.uuid, gno: 2 ** 40 },
      transactionLength: edited.length + bodyBytes,
      immediateCommitUs: before.immediateCommitUs,
    });
  },
);
