// Draws binlogs of several files, with damage and a log that ends anywhere, and compares the tail with a model (I1, I6).

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { findTail } from '../../../../agent/recovery/tail-scan.ts';
import { PhxError } from '../../../../base/errors.ts';
import { Prng } from '../../../../base/prng.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { T, TRANSACTIONS, type Transaction } from '../../../script/scripted-mysqld.ts';

const REAL = readFileSync(new URL('../../../../mysql/testdata/binlog.000001', import.meta.url));
const HEADER = REAL.subarray(0, T(1).startOffset);
const SMALL = TRANSACTIONS.filter(({ bytes }) => bytes.length < 2000);

/** What follows the complete transactions of a file. A stub has nothing else, not even a format description. */
type Ending = 'nothing' | 'half a transaction' | 'damage' | 'stub';
type File = Readonly<{ transactions: readonly Transaction[]; ending: Ending }>;

function bytesOf({ transactions, ending }: File): Buffer {
  if (ending === 'stub') return HEADER.subarray(0, 30);
  const last = Buffer.from(T(1).bytes);
  last.writeUInt8(last.readUInt8(last.length - 6) ^ 0xff, last.length - 6);
  const end = { nothing: [], 'half a transaction': [last.subarray(0, -20)], damage: [last] }[ending];
  return Buffer.concat([HEADER, ...transactions.map(({ bytes }) => bytes), ...end]);
}

const offsetAfter = (transactions: readonly Transaction[]): number =>
  transactions.reduce((offset, { bytes }) => offset + bytes.length, HEADER.length);

/** Scans in pieces of `pieceBytes`. `holds` is asked about each transaction in turn, and `batches` gets each call's size. */
function scan(files: readonly File[], holds: (gtid: string) => boolean, pieceBytes: number, batches: number[] = []) {
  const read = async function* (_: unknown, line: string): AsyncGenerator<Buffer> {
    const bytes = bytesOf(files[Number(line)] as File);
    for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
  };
  return findTail(
    { path: 'index', lines: files.map((_, line) => String(line)) },
    { read },
    {
      compareTail: async (transactions) => {
        const all = [...transactions];
        batches.push(all.length);
        const missing = all.findIndex(({ gtid }) => !holds(gtid));
        return { matching: missing < 0 ? all.length : missing, reason: '' };
      },
    },
  );
}

test('the tail begins at the first transaction that the log lacks, or at damage, and has all that follows', async () => {
  const kinds = new Set<string>();
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    const unused = [...SMALL];
    const files = Array.from({ length: 1 + random.below(4) }, (): File => {
      const ending = random.pick<Ending>(['nothing', 'nothing', 'half a transaction', 'damage', 'stub']);
      return { ending, transactions: unused.splice(0, ending === 'stub' ? 0 : random.below(3)) };
    });
    const all = files.flatMap(({ transactions }) => transactions);
    const lost = all.slice(random.below(all.length + 1));
    const keptOf = ({ transactions }: File) => transactions.filter((each) => !lost.includes(each));
    // Nothing before the last transaction that the log holds may go, whatever else is wrong there.
    const from = files.findLastIndex((file) => keptOf(file).length > 0);
    const line = files.findIndex(
      (file, i) => i >= from && (/damage|stub/.test(file.ending) || keptOf(file).length < file.transactions.length),
    );
    const first = files[line];
    const tail = await scan(files, (gtid) => !lost.some((each) => each.gtid === gtid), random.pick([64, 100_000]));
    kinds.add(first?.ending ?? 'held');
    expect(
      tail.held ? null : [tail.line, tail.offset, tail.transactions, tail.firstGtid, `${tail.gtids}`],
      `seed ${seed}`,
    ).toEqual(
      first === undefined
        ? null
        : [
            line,
            first.ending === 'stub' ? 0 : offsetAfter(keptOf(first)),
            lost.length,
            lost[0]?.gtid ?? '',
            `${GtidSet.of(...lost.map(({ gtid }) => gtid))}`,
          ],
    );
  }
  expect(kinds.size).toBe(5);
});

test('a long file is compared in batches of a limited size, and only up to the first transaction that is missing', async () => {
  const [filler, last] = SMALL.toSorted((a, b) => a.bytes.length - b.bytes.length) as [Transaction, Transaction];
  const transactions = [...Array<Transaction>(13_000).fill(filler), last];
  const batches: number[] = [];
  let asked = 0;
  // The log would say that it holds the transactions after the missing one.
  const tail = await scan([{ transactions, ending: 'nothing' }], () => ++asked !== 5_001, 4096, batches);
  expect(Math.max(...batches)).toBeLessThan(4200);
  expect(tail).toMatchObject({ offset: offsetAfter(transactions.slice(0, 5_000)), transactions: 8_001 });
  expect(tail.held || `${tail.gtids}`).toBe(`${GtidSet.of(filler.gtid, last.gtid)}`);
});

test.each([new PhxError('STORE_IO', 'a bad sector'), new Error('a bad sector')])(
  'a file that cannot be read to its end is not judged: %#',
  async (error) => {
    const read = async function* (): AsyncGenerator<Buffer> {
      yield HEADER;
      throw error;
    };
    const found = findTail({ path: 'index', lines: ['0'] }, { read }, { compareTail: () => expect.unreachable() });
    await expect(found).rejects.toThrow('a bad sector');
  },
);
