/** A target in an S3 bucket, on AWS or on a compatible server. Only open-target.ts imports this, and only when needed. */
import { hash } from 'node:crypto';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  type ListObjectsV2Output,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } from '@smithy/core/config';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { inParallel } from '../../base/parallel.ts';
import { blocksOf } from './blocks.ts';
import { type Bytes, byName, chunksOf, MissingObjectError, type StoredObject, type Target } from './target.ts';
import type { S3Location } from './target-url.ts';

/** A larger object is uploaded in parts. Each part is held in memory, so that the SDK can send it again. */
const PART_BYTES = 20 * 1024 * 1024;
const ATTEMPTS = 5;
const CONNECT_MS_MAX = 5_000;
const SILENT_MS_MAX = 60_000;
const REMOVALS_AT_ONCE = 8;
/** DeleteObjects takes no more. */
const BATCH_NAMES = 1000;

export class S3Target implements Target {
  readonly url: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor({ bucket, prefix, endpoint, region }: S3Location) {
    const { env } = process;
    const server = endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || null);
    this.url = `s3://${bucket}/${prefix}`.slice(0, -1);
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#client = new S3Client({
      region: region ?? configuredRegion(),
      followRegionRedirects: true,
      ...(server === null ? {} : { endpoint: server, forcePathStyle: true }),
      maxAttempts: ATTEMPTS,
      requestHandler: { connectionTimeout: CONNECT_MS_MAX, socketTimeout: SILENT_MS_MAX },
      // Many compatible servers refuse the SDK's checksums. Content-MD5 is older, and Object Lock accepts it too.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    });
  }

  async put(name: string, body: Bytes, signal?: AbortSignal): Promise<void> {
    const client = this.#client;
    const object = this.#object(name);
    const options = abortedBy(signal);
    const step = <T>(work: Promise<T>): Promise<T> => this.#step('write', name, work, signal);
    const Parts: CompletedPart[] = [];
    let UploadId: string | undefined;
    try {
      for await (const { bytes: Body, isLast } of blocksOf(chunksOf(body), PART_BYTES)) {
        const ContentMD5 = hash('md5', Body, 'base64');
        if (isLast && UploadId === undefined) {
          await step(client.send(new PutObjectCommand({ ...object, Body, ContentMD5 }), options));
          return;
        }
        UploadId ??= (await step(client.send(new CreateMultipartUploadCommand(object), options))).UploadId;
        const part = { ...object, UploadId, PartNumber: Parts.length + 1, Body, ContentMD5 };
        const { ETag } = await step(client.send(new UploadPartCommand(part), options));
        Parts.push({ ETag, PartNumber: part.PartNumber });
      }
      const upload = { ...object, UploadId, MultipartUpload: { Parts } };
      await step(client.send(new CompleteMultipartUploadCommand(upload), options));
    } catch (error) {
      if (UploadId !== undefined) {
        const abort = new AbortMultipartUploadCommand({ ...object, UploadId });
        await client.send(abort, abortedBy(AbortSignal.timeout(CONNECT_MS_MAX))).catch(() => {});
      }
      throw error;
    }
  }

  /** A download that breaks off is continued where it stopped, unless the object has been replaced meanwhile. */
  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Buffer> {
    let offset = 0;
    let IfMatch: string | undefined;
    for (let attempt = 1; ; attempt++) {
      const rest = offset === 0 ? {} : { Range: `bytes=${offset}-`, IfMatch };
      const request = this.#client.send(new GetObjectCommand({ ...this.#object(name), ...rest }), abortedBy(signal));
      const { Body, ETag } = await this.#step('read', name, request, signal);
      IfMatch = ETag;
      try {
        for await (const chunk of Body as AsyncIterable<Buffer>) {
          offset += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        signal?.throwIfAborted();
        if (attempt === ATTEMPTS) throw this.#failure('read', name, error);
      }
    }
  }

  async list(prefix: string, signal?: AbortSignal): Promise<readonly StoredObject[]> {
    return (await Array.fromAsync(this.#pages(prefix, signal))).flatMap((page) => this.#objectsIn(page)).sort(byName);
  }

  async listFew(prefix: string, signal?: AbortSignal): Promise<readonly StoredObject[] | null> {
    const { value: page } = await this.#pages(prefix, signal).next();
    return page === undefined || page.IsTruncated ? null : this.#objectsIn(page).sort(byName);
  }

  async folders(folder: string, signal?: AbortSignal): Promise<readonly string[]> {
    const pages = await Array.fromAsync(this.#pages(folder, signal, '/'));
    const prefixes = pages.flatMap(({ CommonPrefixes = [] }) => CommonPrefixes);
    return prefixes.map(({ Prefix = '' }) => Prefix.slice(this.#prefix.length + folder.length, -1)).sort();
  }

  async *#pages(prefix: string, signal?: AbortSignal, Delimiter?: '/'): AsyncGenerator<ListObjectsV2Output, undefined> {
    const request = { Bucket: this.#bucket, Prefix: this.#prefix + prefix, Delimiter };
    let ContinuationToken: string | undefined;
    do {
      const list = new ListObjectsV2Command({ ...request, ContinuationToken });
      const page = await this.#step('list', prefix, this.#client.send(list, abortedBy(signal)), signal);
      yield page;
      ContinuationToken = page.IsTruncated ? page.NextContinuationToken : undefined;
    } while (ContinuationToken !== undefined);
  }

  #objectsIn({ Contents = [] }: ListObjectsV2Output): StoredObject[] {
    return Contents.flatMap(({ Key = '', Size = 0, LastModified }) => {
      const name = Key.slice(this.#prefix.length);
      return Key.endsWith('/') ? [] : { name, bytes: Size, modifiedMs: LastModified?.getTime() ?? 0 };
    });
  }

  /** Not every server has DeleteObjects. So what it does not confirm is removed singly, which also names any error. */
  async remove(names: readonly string[]): Promise<void> {
    const left = new Set(names);
    for (let from = 0; from < names.length - 1; from += BATCH_NAMES) {
      const removed = await this.#removeBatch(names.slice(from, from + BATCH_NAMES)).catch(() => []);
      if (removed.length === 0) break;
      for (const name of removed) left.delete(name);
    }
    await inParallel([...left], REMOVALS_AT_ONCE, async (name) => {
      await this.#step('remove', name, this.#client.send(new DeleteObjectCommand(this.#object(name))));
    });
  }

  /** Returns the names whose removal the server has confirmed. */
  async #removeBatch(names: readonly string[]): Promise<readonly string[]> {
    const Objects = names.map((name) => ({ Key: this.#prefix + name }));
    const command = new DeleteObjectsCommand({ Bucket: this.#bucket, Delete: { Objects } });
    // The SDK has no option to send Content-MD5 in place of its own checksum here.
    command.middlewareStack.add(
      (next) => (args) => {
        const { headers, body } = args.request as Readonly<{ headers: Record<string, string>; body: string }>;
        for (const name of Object.keys(headers)) if (/^x-amz-(sdk-)?checksum-/.test(name)) delete headers[name];
        headers['content-md5'] = hash('md5', body, 'base64');
        return next(args);
      },
      { step: 'build', priority: 'low' },
    );
    const { Deleted = [] } = await this.#client.send(command);
    return Deleted.map(({ Key = '' }) => Key.slice(this.#prefix.length));
  }

  async removeUnfinished(prefix: string, beforeMs: number): Promise<void> {
    const Bucket = this.#bucket;
    let markers = {};
    for (;;) {
      const list = new ListMultipartUploadsCommand({ Bucket, Prefix: this.#prefix + prefix, ...markers });
      const page = await this.#step('list the uploads in', prefix, this.#client.send(list));
      for (const { Key, UploadId, Initiated } of page.Uploads ?? []) {
        if (Initiated === undefined || Initiated.getTime() >= beforeMs) continue;
        const abort = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        await this.#step('end an upload in', prefix, this.#client.send(abort));
      }
      if (!page.IsTruncated) return;
      markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }

  close(): void {
    this.#client.destroy();
  }

  #object(name: string): Readonly<{ Bucket: string; Key: string }> {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  async #step<T>(action: string, name: string, work: Promise<T>, signal?: AbortSignal): Promise<T> {
    try {
      return await work;
    } catch (error) {
      signal?.throwIfAborted();
      throw this.#failure(action, name, error);
    }
  }

  #failure(action: string, name: string, cause: unknown): PhxError {
    const kind = cause instanceof Error ? cause.name : '';
    if (kind === 'NoSuchKey') return new MissingObjectError(this, name);
    const reason = cause instanceof AggregateError ? reasonOf(cause.errors[0]) : reasonOf(cause);
    return new PhxError('UNAVAILABLE', `Cannot ${action} ${this.url}/${name}: ${reason}`, {
      cause,
      hint: hintFor(kind, this.#bucket),
    });
  }
}

/**
 * Reads the region from the variables or the AWS profile. The SDK's own default would ask the instance metadata service
 * and then fail. Ours is enough, because AWS redirects a request to the bucket's region and most other servers ignore it.
 */
const configuredRegion = (): (() => Promise<string>) =>
  loadConfig(
    {
      ...NODE_REGION_CONFIG_OPTIONS,
      environmentVariableSelector: (env) => env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || undefined,
      default: 'us-east-1',
    },
    NODE_REGION_CONFIG_FILE_OPTIONS,
  );

const abortedBy = (signal: AbortSignal | undefined): { abortSignal?: AbortSignal } =>
  signal === undefined ? {} : { abortSignal: signal };

function hintFor(kind: string, bucket: string): string {
  switch (kind) {
    case 'NoSuchBucket':
      return `Create the bucket ${bucket} first.`;
    case 'CredentialsProviderError':
    case 'InvalidAccessKeyId':
    case 'SignatureDoesNotMatch':
      return 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the AWS profile of this user.';
    case 'AccessDenied':
      return `The credentials must allow listing the bucket ${bucket}, and reading, writing and deleting its objects.`;
    default:
      return 'Check that the S3 server is reachable. For a server other than AWS, add ?endpoint=URL to the target.';
  }
}
