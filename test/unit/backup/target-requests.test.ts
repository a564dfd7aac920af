// Counts the requests that reach an S3 server, whose backups are of any size because their pieces are only names.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { listBackups } from '../../../backup/catalog.ts';
import { BACKUP_FORMAT, folderOf, MANIFEST, manifestText, parseManifest, pieceName } from '../../../backup/manifest.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { DAY_MS } from '../../../backup/retention.ts';
import { S3Target } from '../../../backup/target/s3-target.ts';
import { fixtureOf, SAMPLE_FACTS } from '../../support/fixtures/sample-backup.ts';
import { S3_ENV } from '../../support/s3-server.ts';

const PAGE = 1000;
/** A smaller backup is listed with one request, and so has its size checked. */
const SMALL = 2 * PAGE;
const LARGE = 10 * SMALL;

const sampleFile = join(fixtureOf(BACKUP_FORMAT), 'plain', folderOf(SAMPLE_FACTS.id), MANIFEST);
const sample = parseManifest(readFileSync(sampleFile, 'utf8'), SAMPLE_FACTS.id, sampleFile);
const idOf = (day: number): string => `202602${10 + day}T140000Z-0000`;

let objects = new Map<string, string>();
/** The keys that were written within the last day. */
let recent = new Set<string>();
let requests = 0;
let target: S3Target;

const dateOf = (key: string): string => new Date(Date.now() - (recent.has(key) ? 0 : 2 * DAY_MS)).toISOString();

function listing(query: URLSearchParams): string {
  const prefix = query.get('prefix') ?? '';
  const keys = [...objects.keys().filter((key) => key.startsWith(prefix))];
  const folders = new Set(keys.map((key) => key.slice(0, key.indexOf('/', prefix.length) + 1)));
  const from = Number(query.get('continuation-token') ?? 0);
  const all = query.has('delimiter') ? [...folders] : keys;
  const items = all
    .slice(from, from + PAGE)
    .map((key) =>
      query.has('delimiter')
        ? `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${key}</Key><Size>${objects.get(key)?.length}</Size><LastModified>${dateOf(key)}</LastModified></Contents>`,
    );
  const more = `<IsTruncated>${all.length > from + PAGE}</IsTruncated><NextContinuationToken>${from + PAGE}</NextContinuationToken>`;
  return `<ListBucketResult>${more}${items.join('')}</ListBucketResult>`;
}

function removal(xml: string): string {
  const keys = [...xml.matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key = '']) => key);
  for (const key of keys) objects.delete(key);
  return `<DeleteResult>${keys.map((key) => `<Deleted><Key>${key}</Key></Deleted>`).join('')}</DeleteResult>`;
}

const server = createServer(async (request, response) => {
  const { method, url = '' } = request;
  const { pathname, searchParams } = new URL(url, 'http://127.0.0.1');
  const key = pathname.replace(/^\/bucket\/?/, '');
  requests += 1;
  if (method === 'DELETE') response.writeHead(objects.delete(key) ? 204 : 200).end();
  else if (searchParams.has('delete')) response.end(removal(await text(request)));
  else if (searchParams.has('uploads')) response.end('<ListMultipartUploadsResult></ListMultipartUploadsResult>');
  else if (key === '') response.end(listing(searchParams));
  else if (objects.has(key)) response.end(objects.get(key));
  else response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
});

beforeAll(async () => {
  for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  target = new S3Target({ kind: 's3', bucket: 'bucket', prefix: '', endpoint, region: 'us-east-1' });
});

afterAll(async () => {
  target.close();
  await server[Symbol.asyncDispose]();
  vi.unstubAllEnvs();
});

const pieceOf = (day: number, piece: number): string => `${folderOf(idOf(day))}${pieceName(piece)}.zst`;
const filesOf = (day: number): number => [...objects.keys()].filter((key) => key.includes(idOf(day))).length;

/** Fills the bucket with backups of that many pieces, the oldest first, and counts the requests of `work`. */
async function costOf(sizes: readonly number[], work: () => Promise<void>): Promise<number> {
  objects = new Map();
  recent = new Set();
  for (const [day, pieces] of sizes.entries()) {
    const id = idOf(day);
    for (let piece = 0; piece < pieces; piece += 1) objects.set(pieceOf(day, piece), 'x');
    objects.set(folderOf(id) + MANIFEST, manifestText({ ...sample, id, storedBytes: pieces }));
  }
  requests = 0;
  await work();
  return requests;
}

const backups = (count: number, pieces: number): readonly number[] => Array(count).fill(pieces);

test('listing the backups, which is also how the newest is found, takes two requests for each', async () => {
  const list = (count: number) => async () => {
    const { complete } = await listBackups(target);
    expect([complete.length, complete.at(-1)?.id]).toEqual([count, idOf(count - 1)]);
  };
  expect(await costOf(backups(3, SMALL), list(3))).toBe(1 + 2 * 3);
  expect(await costOf(backups(3, LARGE), list(3))).toBe(1 + 2 * 3);
  expect(await costOf(backups(6, SMALL), list(6))).toBe(1 + 2 * 6);
});

/** One request each for the folders, the faults, the head and the archive, and two for unfinished uploads. */
const FIXED = 6;

test('pruning that removes nothing takes no more requests for larger backups', async () => {
  const prune = async () => expect(await pruneBackups(target, null, { keep: 6 })).toMatchObject({ removed: [] });
  const few = await costOf(backups(3, SMALL), prune);
  expect(few).toBe(FIXED + 2 * 3);
  expect(await costOf(backups(3, LARGE), prune)).toBe(few);
  expect(await costOf(backups(6, SMALL), prune)).toBe(few + 2 * 3);
});

test('pruning lists the pieces only of a backup that goes, and of the newest, which must be whole', async () => {
  const prune = async () =>
    expect(await pruneBackups(target, null, { keep: 3, dryRun: true })).toMatchObject({ removed: [idOf(0)] });
  const few = await costOf(backups(4, SMALL), prune);
  expect(await costOf([SMALL, LARGE, LARGE, SMALL], prune)).toBe(few);
  expect(await costOf([SMALL + 3 * PAGE, SMALL, SMALL, SMALL + 2 * PAGE], prune)).toBe(few + 3 + 2);
});

describe.each([SMALL, LARGE])('with backups of %i pieces, pruning', (pieces) => {
  const base = FIXED + 2 * 4;
  const pages = pieces / PAGE;
  /** The manifest is on a page of its own, and is read again. */
  const listed = pages + 2;
  /** The manifest goes first, and is named again with the pieces. */
  const removed = pages + 2;
  const BISECTION_MAX = 10;

  /** Prunes four backups after `change`, and expects those of the days `gone` to go without a trace. */
  const costOfPruning = (keep: number, gone: readonly number[], change = (): unknown => null): Promise<number> =>
    costOf(backups(4, pieces), async () => {
      change();
      const expected = [0, 1, 2, 3].map((day) => (gone.includes(day) ? 0 : filesOf(day)));
      expect(await pruneBackups(target, null, { keep })).toMatchObject({ removed: gone.map(idOf) });
      expect([0, 1, 2, 3].map(filesOf)).toEqual(expected);
    });
  const interrupt = (day: number): boolean => objects.delete(folderOf(idOf(day)) + MANIFEST);

  test('lists the newest once, however many go', async () => {
    expect(await costOfPruning(3, [0])).toBe(base + listed + (listed + removed));
    expect(await costOfPruning(1, [0, 1, 2])).toBe(base + listed + 3 * (listed + removed));
  });

  test('removes files that the backup does not name', async () => {
    const stray = () => objects.set(`${folderOf(idOf(0))}stray`, '');
    expect(await costOfPruning(3, [0], stray)).toBe(base + listed + (listed + removed));
  });

  test('does not count a newest one that lacks a piece, and lists none twice', async () => {
    const damage = () => objects.delete(pieceOf(3, pieces - 1));
    expect(await costOfPruning(3, [], damage)).toBe(base + (listed - 1));
    expect(await costOfPruning(2, [0], damage)).toBe(base + (listed - 1) + listed + (listed + removed));
  });

  test('does not list an unfinished one whose last piece is recent', async () => {
    const cost = await costOfPruning(3, [], () => interrupt(3) && recent.add(pieceOf(3, pieces - 1)));
    expect(cost).toBeLessThanOrEqual(base + BISECTION_MAX);
  });

  test('keeps an unfinished one whose only recent file is not a piece', async () => {
    const contents = `${folderOf(idOf(3))}contents.json.zst`;
    const cost = await costOfPruning(3, [], () => interrupt(3) && objects.set(contents, 'x') && recent.add(contents));
    expect(cost).toBeLessThanOrEqual(base + BISECTION_MAX + pages + 1);
  });

  test('removes an abandoned one, and lists no other for that', async () => {
    const cost = await costOfPruning(3, [0], () => interrupt(0));
    expect(cost).toBeLessThanOrEqual(base + BISECTION_MAX + pages + (1 + pages));
  });

  test('lists none if it refuses', async () => {
    const cost = await costOf(backups(4, pieces), async () => {
      const stranger = { ...sample, id: idOf(0), storedBytes: pieces, gtidSet: `4${sample.gtidSet.slice(1)}` };
      objects.set(folderOf(idOf(0)) + MANIFEST, manifestText(stranger));
      await expect(pruneBackups(target, null, { keep: 1 })).rejects.toThrow('two histories');
    });
    expect(cost).toBe(base - 2);
  });
});
