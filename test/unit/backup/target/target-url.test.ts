import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseTargetUrl } from '../../../../backup/target/target-url.ts';
import { PhxError } from '../../../../base/errors.ts';

it.each([
  ['backups/', { kind: 'directory', path: '/base/backups' }],
  ['file:///mnt/a%20b', { kind: 'directory', path: '/mnt/a b' }],
  ['s3://bucket', { bucket: 'bucket', prefix: '', endpoint: null, region: null }],
  ['S3://bucket//a/b/', { bucket: 'bucket', prefix: 'a/b/' }],
  ['s3://bucket/a?endpoint=http://127.0.0.1:9&region=r', { prefix: 'a/', endpoint: 'http://127.0.0.1:9', region: 'r' }],
])('accepts %s', (text, location) => {
  expect(parseTargetUrl(text, '/base')).toMatchObject(location);
});

it.each([
  [' ', 'it is empty'],
  ['gs://bucket', 'gs:// is not supported'],
  ['s3:/bucket', 'it names no bucket'],
  ['s3:bucket', 'it names no bucket'],
  ['s3://id:secret@bucket/a', 'a port or credentials'],
  ['s3://bucket/../a', 'contains . or ..'],
  ['s3://bucket?endpont=x', 'unknown setting "endpont"'],
  ['s3://bucket?endpoint=127.0.0.1:9', 'its endpoint is not'],
  ['file:///a%2Fb%', 'it names no path'],
])('refuses %s', (text, why) => {
  expect(() => parseTargetUrl(text)).toThrow(why);
});

it('throws no other error than its own', async () => {
  const part = fc.constantFrom(
    's3://',
    'file:///',
    'bucket',
    '/',
    '?',
    '%',
    '%2F',
    '&',
    'endpoint=',
    'http://',
    '[',
    '\0',
  );
  const property = fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
    try {
      return parseTargetUrl(parts.join('')).kind.length > 0;
    } catch (error) {
      return error instanceof PhxError;
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
