// Runs one scenario on the statement-aware port and on the stock server, up to the first answer that differs.

import type { RowDataPacket } from 'mysql2/promise';
import { CLOSED, Client } from './client.ts';
import { type Scenario, SESSIONS, SETTINGS, type Step } from './generator.ts';
import { CLOSING, HARMLESS, type History, LASTING, OPENS_WORK, STAYS_REFUSED } from './known-differences.ts';
import type { ComparedServers } from './servers.ts';
import { ADMIN_PRIVILEGES, TO_SET_VARIABLES, type Workspace } from './workspace.ts';

/** `at` counts the steps that had begun. */
export type Difference = Readonly<{ at: number; step: Step; port: string; stock: string }>;

type Pair = Readonly<{ port: Client; stock: Client; history: History }>;

/** A step that takes this long is probably waiting for a replica, so the lag ends. */
const LAG_MS = 150;
const ENDS_WORK = ['RELEASE SAVEPOINT s', 'COMMIT', 'UNLOCK TABLES', 'SELECT RELEASE_ALL_LOCKS()'];
/** These show what a scenario has left in a session. */
const LAST_STEPS = [SETTINGS, 'SELECT * FROM t', ...ENDS_WORK, 'SELECT @a, @b'];

export class Comparison implements Disposable {
  difference: Difference | null = null;
  /** How many answers were compared. */
  answers = 0;
  readonly #servers: ComparedServers;
  readonly #names: Workspace;
  readonly #scenario: Scenario;
  readonly #pairs = new Map<number, Pair>();
  #at = 0;
  #isOver = false;

  constructor(servers: ComparedServers, names: Workspace, scenario: Scenario) {
    this.#servers = servers;
    this.#names = names;
    this.#scenario = scenario;
  }

  get awaitsSwitchover(): boolean {
    return !this.#isOver && this.#scenario.steps[this.#at]?.[1] === '\\switchover';
  }

  /** Runs the steps up to the switchover, or to the end. */
  async proceed(): Promise<void> {
    const { steps } = this.#scenario;
    while (!this.#isOver && !this.awaitsSwitchover && this.#at < steps.length) await this.#take(steps[this.#at++]!);
    await this.#servers.endLag();
    if (this.awaitsSwitchover) return;
    for (const session of [...this.#pairs.keys()]) for (const text of LAST_STEPS) await this.#take([session, text]);
    if (!this.#isOver) await this.#compareRows();
    this[Symbol.dispose]();
  }

  /** Lets each session run its steps of the drain and end its work. A session without open work waits meanwhile. */
  async drain(): Promise<void> {
    const { steps } = this.#scenario;
    const during: Step[] = [];
    for (this.#at += 1; steps[this.#at]?.[1].startsWith('\\during'); this.#at += 1) during.push(steps[this.#at]!);
    for (const { history } of this.#pairs.values()) history.sawSwitchover = true;
    const finish = async (session: number): Promise<void> => {
      for (const step of during) if (step[0] === session) await this.#take(step);
      if (!this.#pairs.get(session)?.history.texts.some((text) => OPENS_WORK.test(text))) return;
      for (const text of ENDS_WORK) await this.#take([session, text]);
    };
    await Promise.all(SESSIONS.map(finish));
  }

  async #take(step: Step): Promise<void> {
    if (this.#isOver) return;
    const [session] = step;
    const text = step[1].replace('\\during ', '');
    if (text === '\\lag') return await this.#servers.lag();
    if (text.startsWith('\\elsewhere ')) return await this.#runAsRoot(text.slice('\\elsewhere '.length));
    if (text === '\\login') await this.#logOut(session);
    const pair = await this.#pairOf(session);
    if (text === '\\login') return;
    using stack = new DisposableStack();
    const victim = await this.#victimOf(text, stack);
    const textFor = (side: 'port' | 'stock'): string =>
      this.#names.fill(text).replace(/\$(id\d|outsider)/, String(victim?.[side].id));
    const { history } = pair;
    const timer = setTimeout(() => void this.#servers.endLag(), LAG_MS);
    const port = await pair.port.run(textFor('port')).finally(() => clearTimeout(timer));
    if (this.#isOver) return;
    if (CLOSING.some(({ applies }) => applies({ text, port, stock: '', history }))) return await this.#logOut(session);
    const isRefused = session === 0 && STAYS_REFUSED.applies({ text, port, stock: '', history });
    const stock = await this.#onStock(pair.stock, textFor('stock'), isRefused);
    history.texts.push(text);
    this.answers += 1;
    const observed = { text, port, stock, history };
    if (port !== stock && !HARMLESS.some(({ applies }) => applies(observed)))
      return this.#end(LASTING.some(({ applies }) => applies(observed)) ? null : { at: this.#at, step, port, stock });
    if (!port.startsWith('ok')) return;
    if (text.includes('$app')) this.#notePrivileges(text);
    if (/(USE|\\use) \$/.test(text) && history.awaits === 'USE') history.awaits = 'nothing';
    if (victim !== null && !text.includes('KILL QUERY')) await this.#expectKilled(step, victim);
  }

  async #onStock(client: Client, text: string, withoutPrivilege: boolean): Promise<string> {
    const sql = text.replace('GRANT ALL', `GRANT ${ADMIN_PRIVILEGES}`);
    if (!withoutPrivilege) return await client.run(sql);
    const { stockRoot } = this.#servers;
    await stockRoot.query(this.#names.fill(`REVOKE ${TO_SET_VARIABLES} ON *.* FROM $admin`));
    const answer = await client.run(sql);
    await stockRoot.query(this.#names.fill(`GRANT ${TO_SET_VARIABLES} ON *.* TO $admin`));
    return answer;
  }

  async #runAsRoot(text: string): Promise<void> {
    // Both refuse to revoke what was not granted.
    for (const root of [this.#servers.root, this.#servers.stockRoot])
      await root.query(this.#names.fill(text)).catch(() => {});
    this.#notePrivileges(text);
  }

  /** MySQL applies a table's privileges at once, a database's at USE, and all others at the login. */
  #notePrivileges(text: string): void {
    if (text.includes('ON $other.t')) return;
    for (const [session, { history }] of this.#pairs)
      if (session !== 0 && history.awaits !== 'login') history.awaits = text.includes('ON $') ? 'USE' : 'login';
  }

  // --- connections

  async #pairOf(session: number): Promise<Pair> {
    const { nodes } = this.#servers;
    // A table that is locked for writing keeps all reads of its node on the master, so such scenarios share a node.
    const locksTables = this.#scenario.steps.some(([, text]) => text.includes('$db.w WRITE'));
    const { split } = nodes[locksTables ? 2 : Number(this.#scenario.eofPackets)]!;
    const pair = this.#pairs.get(session) ?? (await this.#open(split!.port, session === 0 ? '$admin' : '$app'));
    this.#pairs.set(session, pair);
    return pair;
  }

  async #open(port: number, user: string): Promise<Pair> {
    const open = (at: number): Promise<Client> =>
      Client.open(at, this.#names.fill(user), this.#names.fill('$db'), this.#scenario.eofPackets);
    const history: History = { texts: [], awaits: 'nothing', sawSwitchover: false };
    const pair = { port: await open(port), stock: await open(this.#servers.stock.port), history };
    if (user === '$admin') for (const client of [pair.port, pair.stock]) await client.run('SET lock_wait_timeout = 2');
    return pair;
  }

  /** A reset releases the session's locks before it answers, which closing the connection does not. */
  async #logOut(session: number): Promise<void> {
    const pair = this.#pairs.get(session);
    this.#pairs.delete(session);
    for (using client of pair === undefined ? [] : [pair.port, pair.stock]) await client.run('\\reset');
  }

  /** The outsider is a session of the application on the read-write port. */
  async #victimOf(text: string, stack: DisposableStack): Promise<Pair | null> {
    const [, session] = /\$id(\d)/.exec(text) ?? [];
    if (session !== undefined) {
      // It may have ended with its master, which only its next command shows.
      if (this.#pairs.get(Number(session))?.history.sawSwitchover) await this.#take([Number(session), 'DO 0']);
      return await this.#pairOf(Number(session));
    }
    if (!text.includes('$outsider')) return null;
    const outsider = await this.#open(this.#servers.master.rw.port, '$app');
    stack.use(outsider.port);
    stack.use(outsider.stock);
    return outsider;
  }

  async #expectKilled(step: Step, victim: Pair): Promise<void> {
    await this.#servers.untilKilledAreGone();
    const port = await victim.port.run('SELECT 1');
    if (!port.startsWith(CLOSED))
      return this.#end({ at: this.#at, step, port: `the victim gets ${port}`, stock: CLOSED });
    for (const [session, pair] of this.#pairs) if (pair === victim) await this.#logOut(session);
  }

  // --- the end

  async #compareRows(): Promise<void> {
    const sql = 'TABLE $db.t UNION ALL TABLE $other.t';
    const [port = '', stock = ''] = await Promise.all(
      [this.#servers.root, this.#servers.stockRoot].map(async (root) =>
        JSON.stringify((await root.query<RowDataPacket[]>(this.#names.fill(sql)))[0].map(Object.values)),
      ),
    );
    this.#end(port === stock ? null : { at: this.#at, step: [0, sql], port, stock });
  }

  #end(difference: Difference | null): void {
    this.difference ??= difference;
    this[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    for (const { port, stock } of this.#pairs.values()) for (const client of [port, stock]) client[Symbol.dispose]();
  }
}
