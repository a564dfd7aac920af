import { StepFailed } from '../target/link.ts';
import { type Asked, askEveryNode, Client, type Stage, transaction, type Workload } from './workload.ts';

const ACCOUNTS = 10;
const BALANCE = 100;

/**
 * Moves money between ten accounts, and reads all of them through every kind of port, in one statement or in two of one
 * snapshot.
 */
export class BankWorkload implements Workload {
  readonly name = 'bank';
  readonly ports = ['rw', 'ro', 'node'] as const;
  readonly tables = [
    'CREATE TABLE bank (id INT PRIMARY KEY, balance INT NOT NULL)',
    `INSERT INTO bank VALUES ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, ${BALANCE})`).join(', ')}`,
  ];
  readonly #count: number;

  constructor(clients: number) {
    this.#count = clients;
  }

  clients(stage: Stage): readonly Promise<void>[] {
    const opener = new Client(stage, this.name, 'rw', 0);
    const open: Asked = { f: 'open', value: [ACCOUNTS, BALANCE], work: async () => [ACCOUNTS, BALANCE] };
    const opened = opener.insist(open).then(() => opener.link.drop());
    const movers = Array.from({ length: this.#count }, (_, i) => {
      const client = new Client(stage, this.name, 'rw', i);
      return client.run(() => this.#transfer(client));
    });
    const readers = (['rw', 'ro'] as const).map((kind, i) => {
      const client = new Client(stage, this.name, kind, i + 1);
      return client.run(() => this.#read(client), 3);
    });
    return [opened, ...movers, ...readers];
  }

  finish(stage: Stage): Promise<void> {
    return askEveryNode(stage, this.name, (client) => [this.#read(client)]);
  }

  #transfer({ random }: Client): Asked {
    const from = random.below(ACCOUNTS);
    const to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
    const amount = 1 + random.below(20);
    // Rows are locked in a fixed order, so that transfers cannot deadlock.
    const moves = [
      { id: from, by: -amount },
      { id: to, by: amount },
    ].sort((a, b) => a.id - b.id);
    const value = [from, to, amount];
    return {
      f: 'transfer',
      value,
      work: (link) =>
        transaction(link, async () => {
          for (const { id, by } of moves) {
            const sql = 'UPDATE bank SET balance = balance + ? WHERE id = ? AND balance + ? >= 0';
            const { affectedRows } = await link.query<{ affectedRows: number }>(sql, [by, id, by], 'none');
            if (affectedRows === 0) throw new StepFailed('fail', 'the balance is too low');
          }
          return value;
        }),
    };
  }

  #read({ random }: Client): Asked {
    const balances = (rows: readonly { balance: number }[]): number[] => rows.map(({ balance }) => balance);
    if (random.chance(1, 2)) {
      const sql = 'SELECT balance FROM bank ORDER BY id';
      return { f: 'read', value: null, work: async (link) => balances(await link.query(sql, [], 'none')) };
    }
    const part = (link: Client['link'], where: string): Promise<{ balance: number }[]> =>
      link.query<{ balance: number }[]>(`SELECT balance FROM bank WHERE ${where} ORDER BY id`, [], 'none');
    return {
      f: 'read',
      value: null,
      work: (link) =>
        transaction(link, async () => [
          ...balances(await part(link, 'id < 5')),
          ...balances(await part(link, 'id >= 5')),
        ]),
    };
  }
}
