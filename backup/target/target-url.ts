/** Parses a target as people write it: a directory, or s3://bucket/prefix with optional settings. */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PhxError } from '../../base/errors.ts';

/** `prefix` is empty or ends with a slash. A null setting is left to the AWS variables and configuration files. */
export type S3Location = Readonly<{
  kind: 's3';
  bucket: string;
  prefix: string;
  endpoint: string | null;
  region: string | null;
}>;

export type TargetLocation = Readonly<{ kind: 'directory'; path: string }> | S3Location;

const FORMS = 'Write a directory, s3://BUCKET/PREFIX, or s3://BUCKET/PREFIX?endpoint=https://HOST:PORT&region=REGION.';

/** A relative directory is resolved against `baseDir`. The messages never repeat the text, which may hold a secret. */
export function parseTargetUrl(text: string, baseDir = '.'): TargetLocation {
  const refuse = (why: string, hint = FORMS): PhxError =>
    new PhxError('CONFIG_INVALID', `The backup target is not valid: ${why}.`, { hint });
  if (text.trim() === '') throw refuse('it is empty');
  const scheme = /^(s3(?=:)|[a-z][a-z0-9+.-]*(?=:\/))/i.exec(text)?.[1]?.toLowerCase();
  if (scheme === undefined) return { kind: 'directory', path: resolve(baseDir, text) };
  if (scheme === 'file') {
    try {
      return { kind: 'directory', path: resolve(fileURLToPath(text)) };
    } catch {
      throw refuse('it names no path');
    }
  }
  if (scheme !== 's3') throw refuse(`${scheme}:// is not supported`);
  const [, bucket = '', path = '', query = ''] = /^s3:\/\/([^/?]*)([^?]*)\??(.*)$/is.exec(text) ?? [];
  if (/[:@]/.test(bucket)) {
    throw refuse(
      'it has a port or credentials in place of a bucket',
      `${FORMS} Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from the AWS configuration files.`,
    );
  }
  if (!/^[\w][\w.-]{1,254}$/.test(bucket)) throw refuse('it names no bucket');
  const folders = path.split('/').filter((folder) => folder !== '');
  if (folders.some((folder) => folder === '.' || folder === '..')) throw refuse('its prefix contains . or ..');
  const settings = new URLSearchParams(query);
  const unknown = [...settings.keys()].find((name) => name !== 'endpoint' && name !== 'region');
  if (unknown !== undefined) throw refuse(`it has the unknown setting "${unknown}"`);
  const endpoint = settings.get('endpoint');
  if (endpoint !== null && !(/^https?:\/\/[^@]+$/.test(endpoint) && URL.canParse(endpoint))) {
    throw refuse('its endpoint is not of the form https://HOST:PORT');
  }
  const prefix = folders.map((folder) => `${folder}/`).join('');
  return { kind: 's3', bucket, prefix, endpoint, region: settings.get('region') || null };
}
