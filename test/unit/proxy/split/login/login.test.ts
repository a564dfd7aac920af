// Tests both sides of a login on the statement-aware port.

import { createHash } from 'node:crypto';
import { beforeAll, describe, expect, it } from 'vitest';
import {
  AUTH_PLUGIN,
  clearPassword,
  FAST_AUTH_OK,
  FULL_AUTH,
  maskPassword,
  scrambleCachingSha2,
  scrambleNative,
} from '../../../../../mysql/protocol/auth.ts';
import { ClientLogin } from '../../../../../mysql/protocol/client-login.ts';
import {
  encodeAuthMoreData,
  encodeAuthSwitch,
  type Handshake,
  parseAuthSwitch,
  parseHandshakeResponse,
} from '../../../../../mysql/protocol/handshake.ts';
import { encodeErr, encodeOk } from '../../../../../mysql/protocol/result.ts';
import { encryptForServer } from '../../../../../proxy/split/connections/server-connection.ts';
import { CredentialCache } from '../../../../../proxy/split/login/credential-cache.ts';
import { PasswordRequest } from '../../../../../proxy/split/login/password-request.ts';
import { PortKeys } from '../../../../../proxy/split/login/port-keys.ts';

const NONCE = Buffer.from('abcdefghijklmnopqrst');
const PASSWORD = Buffer.from('a long password of more than twenty bytes');
const keys = new PortKeys(null, () => 0);

/** A login as a client of ours does it, up to what it would send to a server of its own. */
function backend(secure: boolean, plugin: string = AUTH_PLUGIN.CACHING_SHA2, password = PASSWORD): ClientLogin {
  const greeting: Handshake = {
    serverVersion: '9.7.4',
    connectionId: 1,
    scramble: NONCE,
    authPlugin: plugin,
    capabilities: 0xffff_ffff,
    charset: 255,
    status: 2,
  };
  const credentials = { user: 'app', password };
  return new ClientLogin({
    encrypt: encryptForServer,
    greeting,
    credentials,
    database: 'shop',
    capabilities: 0,
    charset: 45,
    attributes: {},
    secure,
  });
}

const login = (cache: CredentialCache, secure: boolean): PasswordRequest =>
  new PasswordRequest({
    nonce: NONCE,
    secure,
    recall: (nonce, response) => cache.recall('app', nonce, response),
    rsa: keys,
  });

/** Both sides, until the password is there. */
async function converse(cache: CredentialCache, secure: boolean, password = PASSWORD, plugin?: string) {
  const client = backend(secure, plugin, password);
  const server = login(cache, secure);
  const first = parseHandshakeResponse(client.first());
  let step = server.begin(plugin ?? first.plugin, first.authResponse);
  let turns = 0;
  while (step.kind === 'send' && turns < 10) {
    turns += 1;
    const answer = client.next(step.payload);
    if (answer.kind !== 'send') throw new Error(`client: ${JSON.stringify(answer)}`);
    step = await server.next(answer.payload);
  }
  return { step, turns };
}

describe('a client that sends its password to the port', () => {
  beforeAll(() => keys.publicKeyPem());

  it.each([
    ['over TLS', true, 1],
    ['under our RSA key', false, 2],
  ])('%s', async (_, secure, turns) => {
    const result = await converse(new CredentialCache(), secure);
    expect(result).toEqual({ step: { kind: 'password', password: PASSWORD, last: null }, turns });
  });

  it('may have an empty password, or begin with another plugin', async () => {
    const none = await converse(new CredentialCache(), false, Buffer.alloc(0));
    expect(none).toEqual({ step: { kind: 'password', password: Buffer.alloc(0), last: null }, turns: 0 });
    const switched = login(new CredentialCache(), true).begin('mysql_native_password', Buffer.alloc(20));
    if (switched.kind !== 'send') throw new Error('no switch');
    expect(parseAuthSwitch(switched.payload)).toEqual({ plugin: 'caching_sha2_password', scramble: NONCE });
    expect(await converse(new CredentialCache(), true, PASSWORD, 'mysql_native_password')).toMatchObject({ turns: 2 });
  });

  it('is not asked again while its password is cached, unless it has another one', async () => {
    const cache = new CredentialCache();
    cache.remember({ user: 'app', password: PASSWORD });
    const fast = login(cache, false).begin('', scrambleCachingSha2(PASSWORD, NONCE));
    expect(fast).toEqual({ kind: 'password', password: PASSWORD, last: encodeAuthMoreData(FAST_AUTH_OK) });
    expect((await converse(cache, false, Buffer.from('other'))).turns).toBe(2);
    cache.forget({ user: 'app', password: Buffer.from('a typo') });
    expect((await converse(cache, false)).turns).toBe(0);
    cache.forget({ user: 'app', password: PASSWORD });
    expect((await converse(cache, false)).turns).toBe(2);
  });

  it('cannot log in with the contents of the cache', () => {
    const cache = new CredentialCache();
    cache.remember({ user: 'app', password: PASSWORD });
    const stage2 = createHash('sha256').update(createHash('sha256').update(PASSWORD).digest()).digest();
    for (const guess of [Buffer.alloc(32), stage2, NONCE]) expect(cache.recall('app', NONCE, guess)).toBeNull();
    expect(cache.recall('other', NONCE, scrambleCachingSha2(PASSWORD, NONCE))).toBeNull();
  });

  it('is refused if it sends garbage', async () => {
    for (const bytes of [Buffer.alloc(0), Buffer.from('clear\0'), Buffer.alloc(256, 1), Buffer.alloc(70_000)]) {
      const server = login(new CredentialCache(), false);
      server.begin('', Buffer.alloc(32, 1));
      expect(await server.next(bytes)).toMatchObject({ kind: 'refused' });
    }
    const secure = login(new CredentialCache(), true);
    secure.begin('', Buffer.alloc(32, 1));
    expect(await secure.next(Buffer.from('no end'))).toMatchObject({ kind: 'refused' });
  });
});

describe('a login on a server', () => {
  it('answers fast and full authentication', async () => {
    const fast = backend(false);
    expect(parseHandshakeResponse(fast.first())).toMatchObject({
      user: 'app',
      database: 'shop',
      authResponse: scrambleCachingSha2(PASSWORD, NONCE),
    });
    expect(fast.next(encodeAuthMoreData(FAST_AUTH_OK))).toEqual({ kind: 'wait' });
    expect(fast.next(encodeOk())).toEqual({ kind: 'ok', ok: encodeOk() });
    const secure = backend(true);
    secure.first();
    expect(secure.next(encodeAuthMoreData(FULL_AUTH))).toEqual({ kind: 'send', payload: clearPassword(PASSWORD) });
    const plain = backend(false);
    plain.first();
    expect(plain.next(encodeAuthMoreData(FULL_AUTH))).toEqual({ kind: 'send', payload: Buffer.from([2]) });
    const sent = plain.next(encodeAuthMoreData(Buffer.from(await keys.publicKeyPem())));
    if (sent.kind !== 'send') throw new Error('nothing sent');
    expect(maskPassword((await keys.decrypt(sent.payload))!, NONCE)).toEqual(clearPassword(PASSWORD));
  });

  it("switches to the account's plugin if that uses a password", () => {
    const nonce = Buffer.from('ABCDEFGHIJKLMNOPQRST');
    const native = backend(false);
    native.first();
    expect(native.next(encodeAuthSwitch({ plugin: AUTH_PLUGIN.NATIVE, scramble: nonce }))).toEqual({
      kind: 'send',
      payload: scrambleNative(PASSWORD, nonce),
    });
    expect(parseHandshakeResponse(backend(false, AUTH_PLUGIN.NATIVE).first())).toMatchObject({
      plugin: AUTH_PLUGIN.NATIVE,
      authResponse: scrambleNative(PASSWORD, NONCE),
    });
    const sha256 = (secure: boolean) =>
      backend(secure).next(encodeAuthSwitch({ plugin: 'sha256_password', scramble: nonce }));
    expect(sha256(true)).toEqual({ kind: 'send', payload: clearPassword(PASSWORD) });
    expect(sha256(false)).toEqual({ kind: 'send', payload: Buffer.from([1]) });
    const clear = (secure: boolean) =>
      backend(secure).next(encodeAuthSwitch({ plugin: 'mysql_clear_password', scramble: nonce }));
    expect(clear(true)).toMatchObject({ kind: 'send' });
    expect(clear(false)).toMatchObject({ kind: 'unable' });
    expect(backend(true).next(encodeAuthSwitch({ plugin: 'auth_socket', scramble: nonce }))).toMatchObject({
      kind: 'unable',
    });
  });

  it('reports a refusal, and a request for something other than a password', () => {
    const err = encodeErr({ errno: 1045, sqlState: '28000', message: 'Access denied' });
    expect(backend(false).next(err)).toEqual({ kind: 'refused', err });
    expect(backend(false).next(Buffer.from([0x02, 1]))).toMatchObject({ kind: 'unable' });
    expect(backend(false).next(encodeAuthMoreData(Buffer.from('no key')))).toMatchObject({ kind: 'unable' });
  });
});
