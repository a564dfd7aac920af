// Tests the requests of the S3 target against a mock that enforces what AWS documents.

import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openTarget } from '../../../../backup/target/open-target.ts';
import { S3_ENV } from '../../../support/s3-server.ts';

/** `answer` returns the body of the response, or null to refuse the request. */
async function targetAt(answer: (request: IncomingMessage, query: URLSearchParams, body: Buffer) => string | null) {
  for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
  const server = createServer(async (request, response) => {
    const query = new URL(request.url ?? '', 'http://127.0.0.1').searchParams;
    const xml = answer(request, query, await buffer(request));
    response.writeHead(xml === null ? 400 : 200, { etag: '"1"' });
    response.end(xml ?? '<Error><Code>InvalidRequest</Code></Error>');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const target = await openTarget(
    `s3://bucket/prod?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  onTestFinished(() => {
    target.close();
    server.close();
    vi.unstubAllEnvs();
  });
  return target;
}

test('Every upload carries the checksum that a bucket with Object Lock requires.', async () => {
  const sizes: number[] = [];
  const target = await targetAt(({ method, headers }, _, body) => {
    if (method === 'POST') return '<Result><UploadId>1</UploadId></Result>';
    if (headers['content-md5'] !== hash('md5', body, 'base64')) return null;
    sizes.push(body.length);
    return '';
  });
  for (const bytes of [0, 100, 20 * 2 ** 20 + 7]) await target.put('file', randomBytes(bytes));
  expect(sizes).toEqual([0, 100, 20 * 2 ** 20, 7]);
});

test('Unfinished uploads are ended on every page of their list.', async () => {
  const ended: unknown[] = [];
  const target = await targetAt(({ method }, query) => {
    if (method === 'DELETE') {
      ended.push(query.get('uploadId'));
      return '';
    }
    const id = Number(query.get('upload-id-marker') ?? 0) + 1;
    const next = `<NextKeyMarker>prod/a</NextKeyMarker><NextUploadIdMarker>${id}</NextUploadIdMarker>`;
    const upload = `<Key>prod/a</Key><UploadId>${id}</UploadId><Initiated>2020-01-01T00:00:00Z</Initiated>`;
    return `<Result><IsTruncated>${id < 3}</IsTruncated>${next}<Upload>${upload}</Upload></Result>`;
  });
  await target.removeUnfinished('', Date.now());
  expect(ended).toEqual(['1', '2', '3']);
});
