// Runs one scenario on the cluster's ports and on the stock server, up to the first answer that differs.

import { setTimeout as pause } from 'node:timers/promises';
import type { RowDataPacket } from 'mysql2/promise';
import { CLOSED, Client } from './client.ts';
import { cancelInCrowd } from './crowd.ts';
import { SETTINGS } from './generator.ts';
import { CLOSING, HARMLESS, type History, LASTING, OPENS_WORK, STAYS_REFUSED } from './known-differences.ts';
import { ADDRESSES, NODES, parseSeat, type Seat } from './seat.ts';
import type { Answers, ComparedServers } from './servers.ts';
import { READER, type Scenario, SESSIONS, type Step } from './step.ts';
import { visit } from './visit.ts';
import { ADMIN_PRIVILEGES, ALL_ROWS, TO_SET_VARIABLES, type Workspace } from './workspace.ts';

/** `at` counts the steps that had begun. */
export type Difference = Readonly<{ at: number; step: Step; port: string; stock: string }>;

type Pair = Readonly<{ port: Client; stock: Client; history: History }>;

const ACCOUNTS = ['$admin', '$app', '$app', '$reader', '$admin'];
/** These attempts of a reader change nothing by themselves, so they need not be refused. */
const MAY_PASS = /^(PREPARE|SET @q|\\prepare|\\execute|EXECUTE)|LOCAL/;
/** This is the default of `ro_max_lag_ms`, and a second for the reports of the lag. */
const OLDEST_ROWS_MS = 11_000;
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
  readonly #seats = new Map<number, Seat>();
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
    for (const session of SESSIONS.filter((each) => this.#pairs.has(each)))
      for (const text of LAST_STEPS) await this.#take([session, text]);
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

  /** A prepared transaction would keep its locks from the next scenario. */
  async tidyUp(): Promise<void> {
    if (this.#scenario.steps.some(([, text]) => text.includes('XA PREPARE')))
      await this.#runAsRoot("XA ROLLBACK '$xid'");
  }

  async #take(step: Step): Promise<void> {
    if (this.#isOver) return;
    const [session] = step;
    const text = step[1].replace('\\during ', '');
    const [, command, rest = ''] = /^\\(\w+) ?(.*)$/s.exec(text) ?? [];
    // The read-only port may give old rows, so its answers can be compared only if its replica has everything.
    if (session >= READER) await this.#servers.untilApplied();
    switch (command) {
      case 'lag':
        return await this.#servers.lag();
      case 'elsewhere':
        return await this.#runAsRoot(rest);
      case 'login':
        await this.#logOut(session);
        if (rest !== '') this.#seats.set(session, parseSeat(rest));
        return void (await this.#pairOf(session));
      case 'locked':
        return await this.#changeUnderLock(session, Number(rest));
      case 'visit':
        return this.#expectEqual(step, await visit(this.#servers, this.#names, rest));
      case 'try':
        return this.#expectEqual(step, await this.#try(session, rest));
      case 'outlast':
        return await this.#readBeyondLimit(step);
      case 'cancel': {
        const { port } = await this.#pairOf(session);
        const kill = (id: number): Promise<string> => port.run(`${rest.slice(rest.indexOf('KILL'))} ${id}`);
        return this.#expectEqual(step, await cancelInCrowd(this.#servers, this.#names, parseSeat(rest), kill));
      }
      default:
        return await this.#ask(step, text);
    }
  }

  #expectEqual(step: Step, answers: Answers | null): void {
    this.answers += 1;
    if (answers !== null && answers.port !== answers.stock) this.#end({ at: this.#at, step, ...answers });
  }

  async #try(session: number, text: string): Promise<Answers> {
    const answer = await (await this.#pairOf(session)).port.run(this.#names.fill(text));
    const damage = await this.#servers.damage(this.#names.fill(ALL_ROWS));
    const isRefused = /error \d|, Error, /i.test(answer) || MAY_PASS.test(text);
    const stock = 'a refusal that changes nothing';
    this.#servers.isDamaged = damage !== null;
    if (damage !== null) return { port: `${damage}, after ${answer}`, stock };
    return { port: isRefused && !answer.includes(CLOSED) ? stock : answer, stock };
  }

  /** The session may be closed instead of getting the new row. A new session must get it, from the master. */
  async #readBeyondLimit(step: Step): Promise<void> {
    const [session] = step;
    const read = 'SELECT v FROM t WHERE id = 40';
    await this.#ask(step, 'COMMIT');
    await this.#servers.lag();
    await this.#runAsRoot('UPDATE $db.t SET v = v + 1 WHERE id = 40');
    await pause(OLDEST_ROWS_MS);
    for (const isNew of [false, true]) {
      if (this.#isOver) return;
      const pair = await this.#pairOf(session);
      const [port, stock] = await Promise.all([pair.port.run(read), pair.stock.run(read)]);
      if (isNew || !port.startsWith(CLOSED)) this.#expectEqual(step, { port, stock });
      await this.#logOut(session);
    }
    await this.#servers.untilReplicasServeReaders();
  }

  /** With autocommit, each UPDATE commits by itself, and only the lock keeps the reader from the half of the change. */
  async #changeUnderLock(locker: number, reader: number): Promise<void> {
    const run = async (...texts: string[]): Promise<void> => {
      for (const text of texts) await this.#take([locker, text]);
    };
    await run('LOCK TABLES $db.pair WRITE', 'UPDATE $db.pair SET v = v + 1 WHERE id = 1');
    if (this.#isOver) return;
    const read = 'SELECT * FROM $db.pair';
    await this.#ask([reader, read], read, () =>
      run('UPDATE $db.pair SET v = v + 1 WHERE id = 2', 'UNLOCK TABLES', 'COMMIT'),
    );
    await this.#take([reader, 'COMMIT']);
  }

  /** `meanwhile` runs once both servers have answered the text or made it wait for a lock. */
  async #ask(step: Step, text: string, meanwhile?: () => Promise<void>): Promise<void> {
    const [session] = step;
    const pair = await this.#pairOf(session);
    using stack = new DisposableStack();
    const victim = await this.#victimOf(text, stack);
    // The ids that the statement-aware port gives out mean nothing on another port.
    if (victim?.history.seat.port === 'split' && pair.history.seat.port !== 'split') return;
    const textFor = (side: 'port' | 'stock'): string =>
      this.#names.fill(text).replace(/\$(id\d|outsider)/, String(victim?.[side].id));
    const { history } = pair;
    const onPort = this.#servers.withBriefLag(pair.port.run(textFor('port')));
    const onStock = meanwhile && pair.stock.run(textFor('stock'));
    if (onStock !== undefined) {
      await this.#servers.untilWaiting('cluster', textFor('port'), onPort);
      await this.#servers.untilWaiting('stock', textFor('stock'), onStock);
      await meanwhile?.();
    }
    const port = await onPort;
    if (this.#isOver) return;
    if (CLOSING.some(({ applies }) => applies({ text, port, stock: '', history }))) return await this.#logOut(session);
    const isRefused = session === 0 && STAYS_REFUSED.applies({ text, port, stock: '', history });
    const stock = await (onStock ?? this.#onStock(pair.stock, textFor('stock'), isRefused));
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
    // Both refuse to revoke what was not granted, or to create what exists.
    for (const root of [this.#servers.root, this.#servers.stockRoot])
      await root.query(this.#names.fill(text)).catch(() => {});
    if (text.includes('$app')) this.#notePrivileges(text);
  }

  /** MySQL applies a table's privileges at once, a database's at USE, and all others at the login. */
  #notePrivileges(text: string): void {
    if (text.includes('ON $other.t')) return;
    for (const [session, { history }] of this.#pairs)
      if (session !== 0 && history.awaits !== 'login') history.awaits = text.includes('ON $') ? 'USE' : 'login';
  }

  // --- connections

  /** Until a step gives it a seat, each session is at a node of its own. */
  #seatOf(session: number): Seat {
    const port = session < READER ? 'split' : 'ro';
    return this.#seats.get(session) ?? { port, node: NODES[session % NODES.length]!, from: ADDRESSES[0], tls: false };
  }

  async #pairOf(session: number): Promise<Pair> {
    const pair = this.#pairs.get(session) ?? (await this.#open(this.#seatOf(session), ACCOUNTS[session]!));
    this.#pairs.set(session, pair);
    return pair;
  }

  async #open(seat: Seat, user: string): Promise<Pair> {
    const open = (at: number): Promise<Client> =>
      Client.open(at, seat, this.#names.fill(user), this.#names.fill('$db'), this.#scenario.eofPackets);
    const [port, stock] = await Promise.all([open(this.#servers.portOf(seat)), open(this.#servers.stock.port)]);
    const history: History = { seat, texts: [], awaits: 'nothing', sawSwitchover: false };
    const pair = { port, stock, history };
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
    const outsider = await this.#open({ ...this.#seatOf(0), port: 'rw' }, '$app');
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
    const [port = '', stock = ''] = await Promise.all(
      [this.#servers.root, this.#servers.stockRoot].map(async (root) =>
        JSON.stringify((await root.query<RowDataPacket[]>(this.#names.fill(ALL_ROWS)))[0].map(Object.values)),
      ),
    );
    this.#end(port === stock ? null : { at: this.#at, step: [0, ALL_ROWS], port, stock });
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
