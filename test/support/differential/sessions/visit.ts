// Tries one login of the guest on the cluster and on the single server, and compares the accounts that it gets.

import { connect } from 'node:net';
import type { QueryError, RowDataPacket } from 'mysql2/promise';
import { createConnection } from '../../mysql-client.ts';
import { parseSeat, type Seat } from './seat.ts';
import type { Answers, ComparedServers } from './servers.ts';
import type { Workspace } from './workspace.ts';

/** With `after`, the client logs in as that account first, and then sends COM_CHANGE_USER. */
type Login = Readonly<{ user: string; password?: string; after?: string | undefined }>;
/** `answer` is the account or the error's number. `address` is the one that mysqld sees. */
type Outcome = Readonly<{ answer: string; address?: string; hasReason?: boolean }>;

const REFUSAL_OF_MYSQL = /^Access denied for user \S+( \(using password: \w+\)|\. Account is (locked|blocked .*)\.)$/;

async function logIn(port: number, { from, tls }: Seat, { user, password = '', after }: Login): Promise<Outcome> {
  using stack = new DisposableStack();
  try {
    const opened = await createConnection({
      // mysql2 accepts the option localAddress, but ignores it.
      stream: connect({ host: '127.0.0.1', port, localAddress: from, noDelay: true }),
      connectTimeout: 60_000,
      ...(after === undefined ? { user, password } : { user: after }),
      ...(tls ? { ssl: { rejectUnauthorized: false } } : {}),
    });
    const connection = stack.adopt(opened, (each) => each.destroy()).on('error', () => {});
    if (after !== undefined) await connection.changeUser({ user, password });
    const [[row]] = await connection.query<RowDataPacket[]>('SELECT CURRENT_USER() AS account, USER() AS client');
    return { answer: row!['account'], address: row!['client'].split('@')[1] };
  } catch (error) {
    const { errno, sqlMessage, message } = error as QueryError & { sqlMessage?: string };
    if (sqlMessage === undefined) return { answer: message };
    return { answer: `error ${errno}`, hasReason: !REFUSAL_OF_MYSQL.test(sqlMessage) };
  }
}

/** The single server decides that, with a twin of the guest that has the same hosts and neither password nor lock. */
async function proxyGetsOtherAccount(servers: ComparedServers, names: Workspace, seat: Seat): Promise<boolean> {
  const { stock, stockRoot } = servers;
  const { address } = await logIn(servers.portOf(seat), seat, { user: names.fill('$app') });
  const sql = names.fill("SELECT host FROM mysql.user WHERE user = '$guest'");
  const twins = (await stockRoot.query<RowDataPacket[]>(sql))[0].map(({ host }) => `twin@'${host}'`);
  if (twins.length === 0 || address === undefined) return false;
  await stockRoot.query(`CREATE USER ${twins}`);
  const [client, proxy] = await Promise.all(
    [seat.from, address].map((from) => logIn(stock.port, { ...seat, from, tls: false }, { user: 'twin' })),
  );
  await stockRoot.query(`DROP USER ${twins}`);
  return client!.answer !== proxy!.answer;
}

/** `text` is a seat, a password, and `change` for COM_CHANGE_USER. Returns null for a refusal that is allowed. */
export async function visit(servers: ComparedServers, names: Workspace, text: string): Promise<Answers | null> {
  const seat = parseSeat(text);
  const [password = '', change] = text.split(' ').slice(4);
  const login = { user: names.fill('$guest'), password, after: change && names.fill('$app') };
  if (seat.port === 'ro') await servers.untilApplied();
  const { answer: port, hasReason } = await servers.withBriefLag(logIn(servers.portOf(seat), seat, login));
  if (hasReason && (await proxyGetsOtherAccount(servers, names, seat))) return null;
  return { port, stock: (await logIn(servers.stock.port, seat, login)).answer };
}
