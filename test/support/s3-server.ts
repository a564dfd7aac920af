// Starts SeaweedFS as a real S3 server that listens on loopback only and reports no telemetry.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { dyingWithUs } from '../../base/system/run-command.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { eventually } from './wait.ts';

const HOST = '127.0.0.1';
const BUCKET = 'backups';
const CREDENTIALS = { accessKeyId: 'phxsql-test', secretAccessKey: 'phxsql-test-secret' };

/** With these, and an endpoint in the target, the SDK asks no other host for credentials or settings. */
export const S3_ENV = {
  AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_PROFILE: '',
  AWS_SESSION_TOKEN: '',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
} as const;

export type S3Server = AsyncDisposable &
  Readonly<{ port: number; endpoint: string; url: (prefix: string, bucket?: string) => string }>;

/** PHXSQL_TEST_WEED names the program. Otherwise micromamba installs it from conda-forge into the cache, once. */
function findWeed(): string {
  const prefix = join(defaultCacheDir(process.env), 'seaweedfs');
  const weed = process.env['PHXSQL_TEST_WEED'] || join(prefix, 'bin', 'weed');
  if (!existsSync(weed)) {
    execFileSync('micromamba', ['create', '-y', '-p', prefix, '--override-channels', '-c', 'conda-forge', 'seaweedfs']);
  }
  return weed;
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, HOST));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()));
  return ports;
}

/** It also puts S3_ENV into this process's environment, which the commands of a test inherit. */
export async function startS3Server(): Promise<S3Server> {
  Object.assign(process.env, S3_ENV);
  const weed = findWeed();
  const dir = mkdtempSync(join(tmpdir(), 'phx-s3-'));
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = CREDENTIALS;
  const identity = {
    name: 'test',
    credentials: [{ accessKey, secretKey }],
    actions: ['Admin', 'Read', 'Write', 'List'],
  };
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities: [identity] }));
  const names = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const ports = await freePorts(names.length);
  const [program, ...args] = dyingWithUs([
    ...[weed, `-logdir=${dir}`, 'server', `-dir=${dir}`, `-ip=${HOST}`, `-ip.bind=${HOST}`, '-master.telemetry=false'],
    ...['-s3', `-s3.config=${join(dir, 's3.json')}`, '-s3.port.iceberg=0', '-master.volumeSizeLimitMB=256'],
    ...['-volume.max=100', `-s3.localSocket=${join(dir, 's3.sock')}`, `-filer.localSocket=${join(dir, 'filer.sock')}`],
    ...names.map((name, i) => `-${name}=${ports[i]}`),
  ]);
  const output = openSync(join(dir, 'output.log'), 'w');
  const child = spawn(program as string, args, { cwd: dir, stdio: ['ignore', output, output] });
  const ended = once(child, 'exit');
  const port = ports[0] as number;
  const endpoint = `http://${HOST}:${port}`;
  const client = new S3Client({ endpoint, region: 'us-east-1', credentials: CREDENTIALS, forcePathStyle: true });
  try {
    const takesWrites = async (): Promise<unknown> => {
      await client.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => {});
      return client.send(new PutObjectCommand({ Bucket: BUCKET, Key: 'ready', Body: 'x'.repeat(10_000) }));
    };
    await eventually(`SeaweedFS takes writes (its log is in ${dir})`, takesWrites, { everyMs: 250 });
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  } finally {
    client.destroy();
  }
  return {
    port,
    endpoint,
    url: (prefix, bucket = BUCKET) => `s3://${bucket}/${prefix}?endpoint=${endpoint}`,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
