// A fake MySQL server for tests of clients.

import type { AddressInfo } from 'node:net';
import mysql, { type Connection } from 'mysql2';

/** The server-side members that mysql2's types leave out. */
type ServerSide = Connection & {
  sequenceId: number;
  serverHandshake(args: Readonly<Record<string, unknown>>): void;
  writeTextResult(rows: readonly object[], columns: readonly object[]): void;
};

const HANDSHAKE = {
  protocolVersion: 10,
  serverVersion: '9.7.0',
  connectionId: 1,
  statusFlags: 2,
  characterSet: 8,
  capabilityFlags: 0xff_f7ff, // no TLS
};
const TEXT = { columnType: 253, characterSet: 33, columnLength: 1000, flags: 0, decimals: 0, catalog: 'def' };

/** Speaks the MySQL protocol, accepts every login, and answers each statement with the rows from `answer`. */
export class FakeMysql implements AsyncDisposable {
  readonly host = '127.0.0.1';
  readonly port: number;
  readonly #server: ReturnType<typeof mysql.createServer>;
  readonly #connections = new Set<Connection>();

  private constructor(server: ReturnType<typeof mysql.createServer>, port: number) {
    this.#server = server;
    this.port = port;
  }

  static async listen(answer: (sql: string) => readonly object[]): Promise<FakeMysql> {
    const server = (mysql.createServer as () => ReturnType<typeof mysql.createServer>)();
    const listener = (server as unknown as { _server: import('node:net').Server })._server;
    listener.listen(0, '127.0.0.1');
    await new Promise<void>((resolve, reject) => listener.once('listening', resolve).once('error', reject));
    const fake = new FakeMysql(server, (listener.address() as AddressInfo).port);
    server.on('connection', (connection: ServerSide) => {
      fake.#connections.add(connection);
      connection.on('error', () => {});
      const heard = (sql: string): void => {
        const rows = answer(sql);
        const names = Object.keys(rows[0] ?? { nothing: 0 });
        const columns = names.map((name) => ({ ...TEXT, name, orgName: name, table: '', orgTable: '', schema: '' }));
        connection.sequenceId = 1;
        connection.writeTextResult(rows, columns);
        connection.sequenceId = 0;
      };
      connection.on('query', heard);
      // mysql2 reports a SET statement as this event.
      connection.on('stmt_prepare', heard);
      const authCallback = (_: unknown, done: (error: null) => void): void => {
        done(null);
        connection.sequenceId = 0;
      };
      connection.serverHandshake({ ...HANDSHAKE, authCallback });
    });
    return fake;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.#connections) connection.destroy();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }
}
