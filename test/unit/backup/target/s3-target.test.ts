// Tests the requests of the S3 target against a mock that enforces what AWS documents.

import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openTarget } from '../../../../backup/target/open-target.ts';
import { S3_ENV } from '../../../support/s3-server.ts';

/** `answer` returns the body of the response, or null to refuse the request. */
async function targetAt(
  answer: (request: IncomingMessage, query: URLSearchParams, body: Buffer) => string | null,
  env: Readonly<Record<string, string | undefined>> = {},
) {
  for (const [name, value] of Object.entries({ ...S3_ENV, ...env })) vi.stubEnv(name, value);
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

const NAMES = Array.from({ length: 1002 }, (_, i) => `a&b/${i}`);
const keysIn = (body: Buffer): readonly string[] => String(body).match(/<Key>.*?<\/Key>/g) ?? [];
const confirming = (keys: readonly string[]): string => keys.map((key) => `<Deleted>${key}</Deleted>`).join('');

test('Objects are removed 1,000 at a time, with Content-MD5 as the only checksum.', async () => {
  const batches: number[] = [];
  const target = await targetAt(({ headers }, _, body) => {
    batches.push(keysIn(body).length);
    if (Object.keys(headers).some((name) => name.includes('checksum'))) return null;
    if (headers['content-md5'] !== hash('md5', body, 'base64')) return null;
    return `<DeleteResult>${confirming(keysIn(body))}</DeleteResult>`;
  });
  await target.remove(NAMES);
  expect(batches).toEqual([1000, 2]);
});

test.each([null, '<DeleteResult></DeleteResult>'])(
  'If a server answers DeleteObjects with %s, each object is removed singly.',
  async (answer) => {
    const requests: string[] = [];
    const target = await targetAt(({ method, url = '' }) => {
      requests.push(method === 'POST' ? method : decodeURIComponent(url).replace(/^\/bucket\/prod\/|\?.*/g, ''));
      return method === 'POST' ? answer : '';
    });
    await target.remove(NAMES);
    expect(requests.sort()).toEqual(['POST', ...NAMES].sort());
  },
);

test('An object that DeleteObjects could not remove is named in the error.', async () => {
  const target = await targetAt(({ method }, _, body) => {
    const [first, ...others] = keysIn(body);
    const failed = `<Error>${first}<Code>AccessDenied</Code></Error>`;
    return method === 'POST' ? `<DeleteResult>${failed}${confirming(others)}</DeleteResult>` : null;
  });
  await expect(target.remove(['a', 'b', 'c'])).rejects.toThrow('Cannot remove s3://bucket/prod/a:');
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

test.each([
  [{}, 'eu-west-1'],
  [{ AWS_PROFILE: 'other', AWS_ACCESS_KEY_ID: '' }, 'ap-south-1'],
  [{ AWS_DEFAULT_REGION: 'us-west-2' }, 'us-west-2'],
  [{ AWS_CONFIG_FILE: '/dev/null' }, 'us-east-1'],
])('With the variables %j, a request is signed for %s.', async (env, region) => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phxsql-aws-'));
  const file = join(home.path, 'config');
  const keys = 'aws_access_key_id = id\naws_secret_access_key = key';
  writeFileSync(file, `[default]\nregion = eu-west-1\n[profile other]\nregion = ap-south-1\n${keys}\n`);
  let signature = '';
  const answer = ({ headers }: IncomingMessage): string => {
    signature = headers.authorization ?? '';
    return '';
  };
  const target = await targetAt(answer, { AWS_CONFIG_FILE: file, AWS_REGION: '', AWS_DEFAULT_REGION: '', ...env });
  await target.put('file', Buffer.from('x'));
  expect(signature).toContain(`/${region}/s3/aws4_request`);
});
