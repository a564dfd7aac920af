/** The S3 target against a real S3 server. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { openTarget } from '../../../backup/target/open-target.ts';
import { readIfThere, type Target } from '../../../backup/target/target.ts';
import { inParallel } from '../../../base/parallel.ts';
import { type S3Server, startS3Server } from '../../support/s3-server.ts';
import { FULL } from '../../support/tier.ts';

const MIB = 1024 * 1024;

describe.runIf(FULL)('an S3 target', () => {
  let server: S3Server;
  beforeAll(async () => {
    server = await startS3Server();
  });
  afterAll(() => server[Symbol.asyncDispose]());

  async function open(url: string): Promise<Target> {
    const target = await openTarget(url);
    onTestFinished(() => target.close());
    return target;
  }

  it('stores, replaces, lists and removes objects under its own prefix only', async () => {
    const [target, neighbour] = [await open(server.url('a b/prod')), await open(server.url('a b/prod2'))];
    await neighbour.put('x/1', Buffer.from('other'));
    for (const name of ['x/2', 'x/1', 'y', 'x/1']) await target.put(name, Buffer.from(name));
    await target.put('x/empty', Buffer.alloc(0));
    expect((await target.list('x/')).map(({ name, bytes }) => `${name}=${bytes}`)).toEqual([
      'x/1=3',
      'x/2=3',
      'x/empty=0',
    ]);
    expect(String(await readIfThere(target, 'x/1'))).toBe('x/1');
    await target.remove(['x/1', 'never there']);
    expect(await readIfThere(target, 'x/1')).toBeNull();
    expect(String(await readIfThere(neighbour, 'x/1'))).toBe('other');
  });

  it('lists and removes more than one page', async () => {
    const target = await open(server.url('many'));
    const names = Array.from({ length: 1010 }, (_, i) => `f/${String(i).padStart(4, '0')}`);
    await inParallel(names, 16, (name) => target.put(name, Buffer.alloc(0)));
    expect((await target.list('')).map(({ name }) => name)).toEqual(names);
    expect([await target.listFew('f/'), (await target.listFew('f/100'))?.length]).toEqual([null, 10]);
    expect([await target.folders(''), await target.folders('f/')]).toEqual([['f'], []]);
    const send = vi.spyOn(S3Client.prototype, 'send');
    onTestFinished(() => send.mockRestore());
    await target.remove(names.slice(1));
    expect(send).toHaveBeenCalledTimes(2);
    expect((await target.list('')).map(({ name }) => name)).toEqual([names[0]]);
  });

  it('uploads a large object in parts, and shows nothing of an upload that fails', async () => {
    const target = await open(server.url('large'));
    const content = randomBytes(45 * MIB);
    await target.put('whole', content);
    expect((await readIfThere(target, 'whole'))?.equals(content)).toBe(true);
    async function* failing(): AsyncGenerator<Buffer> {
      yield content;
      throw new Error('the source broke');
    }
    await expect(target.put('broken', failing())).rejects.toThrow('the source broke');
    await target.removeUnfinished('', Date.now());
    expect((await target.list('')).map(({ name }) => name)).toEqual(['whole']);
  });

  it('repeats an upload and continues a download whose connection breaks', async () => {
    let cuts = 0;
    const relay = createServer((client) => {
      const upstream = connect(server.port, '127.0.0.1');
      let bytes = 0;
      for (const [from, to] of [[client, upstream] as const, [upstream, client] as const]) {
        from.pipe(to);
        from.on('error', () => {}).on('close', () => to.destroy());
        from.on('data', (chunk: Buffer) => {
          bytes += chunk.length;
          if (cuts === 0 || bytes < MIB || client.destroyed) return;
          cuts -= 1;
          client.resetAndDestroy();
        });
      }
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void relay.close());
    const url = `s3://backups/cut?endpoint=http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
    const content = randomBytes(8 * MIB);
    cuts = 2;
    await (await open(url)).put('file', content);
    expect(cuts).toBe(0);
    cuts = 2;
    expect((await readIfThere(await open(url), 'file'))?.equals(content)).toBe(true);
    expect(cuts).toBe(0);
  });

  it('says what to do about a missing bucket and wrong credentials', async () => {
    await expect((await open(server.url('p', 'nowhere'))).list('')).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      hint: 'Create the bucket nowhere first.',
    });
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong');
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect((await open(server.url('p'))).list('')).rejects.toMatchObject({
      hint: expect.stringContaining('AWS_SECRET_ACCESS_KEY'),
    });
  });
});
