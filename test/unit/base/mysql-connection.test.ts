import { createHash } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import mysql from 'mysql2';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { agentLogin, internalPassword } from '../../../base/accounts.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';

type Attempt = Readonly<{ authToken: Buffer; authPluginData1: Buffer; authPluginData2: Buffer }>;

const sha1 = (...parts: readonly Buffer[]): Buffer => createHash('sha1').update(Buffer.concat(parts)).digest();
const HASH = sha1(Buffer.from(internalPassword('valid', 'agent')));

/** Checks a login as mysql_native_password does. */
function authCallback(attempt: Attempt, done: (error: null, refusal?: object) => void): void {
  const mask = sha1(attempt.authPluginData1, attempt.authPluginData2, sha1(HASH));
  const isRight = attempt.authToken.equals(HASH.map((byte, i) => byte ^ (mask[i] ?? 0)));
  done(null, isRight ? undefined : { code: 1045, message: 'Access denied' });
}

const server = (mysql.createServer as () => ReturnType<typeof mysql.createServer>)();
const listener = (server as unknown as { _server: Server })._server;

beforeAll(async () => {
  server.on('connection', (connection: mysql.Connection & { serverHandshake(args: object): void }) => {
    connection.on('error', () => {});
    const handshake = { protocolVersion: 10, serverVersion: '9.7.0', connectionId: 1, capabilityFlags: 0xff_f7ff };
    connection.serverHandshake({ ...handshake, statusFlags: 2, characterSet: 8, authCallback });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
});
afterAll(() => void listener.close());

it.each([
  ['valid', ['other'], 'logged in'],
  ['next', ['other', 'valid'], 'logged in'],
  ['next', ['other'], 1045],
  ['next', [], 1045],
])("tries the agent's passwords under the secret %s and then %j", async (clusterSecret, otherSecrets, expected) => {
  const { port } = listener.address() as AddressInfo;
  const result = await connectToMysql({ host: '127.0.0.1', port, ...agentLogin({ clusterSecret, otherSecrets }) }).then(
    (connection) => {
      connection.destroy();
      return 'logged in';
    },
    (error: { errno: number }) => error.errno,
  );
  expect(result).toBe(expected);
});
