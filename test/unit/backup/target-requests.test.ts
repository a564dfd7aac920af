// Counts the requests that reach an S3 server, whose backups are of any size because their pieces are only names.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { listBackups } from '../../../backup/catalog.ts';
import { BACKUP_FORMAT, folderOf, MANIFEST, manifestText, parseManifest } from '../../../backup/manifest.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { S3Target } from '../../../backup/target/s3-target.ts';
import { fixtureOf, SAMPLE_FACTS } from '../../support/fixtures/sample-backup.ts';

const PAGE = 1000;
/** A smaller backup is listed with one request, and so has its size checked. */
const SMALL = PAGE + 1;
const LARGE = 20 * PAGE;

const sampleFile = join(fixtureOf(BACKUP_FORMAT), 'plain', folderOf(SAMPLE_FACTS.id), MANIFEST);
const sample = parseManifest(readFileSync(sampleFile, 'utf8'), SAMPLE_FACTS.id, sampleFile);
const idOf = (day: number): string => `202602${10 + day}T140000Z-0000`;

let objects = new Map<string, string>();
let requests = 0;
let target: S3Target;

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
        : `<Contents><Key>${key}</Key><Size>${objects.get(key)?.length}</Size></Contents>`,
    );
  const more = `<IsTruncated>${all.length > from + PAGE}</IsTruncated><NextContinuationToken>${from + PAGE}</NextContinuationToken>`;
  return `<ListBucketResult>${more}${items.join('')}</ListBucketResult>`;
}

const server = createServer(({ method, url = '' }, response) => {
  const { pathname, searchParams } = new URL(url, 'http://127.0.0.1');
  const key = pathname.replace(/^\/bucket\/?/, '');
  // S3 needs one of these for each piece that goes, so they are not counted.
  if (method === 'DELETE') return void response.writeHead(objects.delete(key) ? 204 : 200).end();
  requests += 1;
  if (searchParams.has('uploads')) response.end('<ListMultipartUploadsResult></ListMultipartUploadsResult>');
  else if (key === '') response.end(listing(searchParams));
  else if (objects.has(key)) response.end(objects.get(key));
  else response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
});

beforeAll(async () => {
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  target = new S3Target({ kind: 's3', bucket: 'bucket', prefix: '', endpoint, region: 'us-east-1' });
});

afterAll(async () => {
  target.close();
  await server[Symbol.asyncDispose]();
  vi.unstubAllEnvs();
});

/** Fills the bucket with backups of that many pieces, the oldest first, and counts the requests of `work`. */
async function costOf(sizes: readonly number[], work: () => Promise<void>): Promise<number> {
  objects = new Map();
  for (const [day, pieces] of sizes.entries()) {
    const id = idOf(day);
    for (let piece = 0; piece < pieces; piece += 1) objects.set(`${folderOf(id)}data-${piece}.zst`, 'x');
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

test('pruning that removes nothing takes no more requests for larger backups', async () => {
  const prune = async () => expect(await pruneBackups(target, null, { keep: 6 })).toMatchObject({ removed: [] });
  const few = await costOf(backups(3, SMALL), prune);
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
