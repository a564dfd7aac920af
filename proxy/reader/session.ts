// Runs one client's session on the read-only port: the login at its one server, its commands, and its end.

import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { clientText, type ProxySession } from '../../base/messages/proxy-session.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { parseChangeUser } from '../../mysql/protocol/change-user.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeSessionOver } from '../net/client-error.ts';
import type { HeaderSource } from '../net/proxy-header.ts';
import type { Departure } from '../routing/idle-sweep.ts';
import { LOGIN_ERROR, LoginRefused, portError } from '../split/accounts/login-errors.ts';
import type { ClientChannel, Command } from '../split/connections/client-channel.ts';
import { type Greeted, greet, greetAgain, serverCapabilities } from '../split/login/greet.ts';
import { inLoginSlot } from '../split/login/session-login.ts';
import { SessionOver } from '../split/servers/session-opener.ts';
import { ReaderCommands } from './commands.ts';
import type { ReaderHost } from './host.ts';
import { dialServer, logInReader, type Placed } from './login.ts';

/** mysqld still shows a statement for a moment after its answer, so it is asked again after this time. */
const ASK_AGAIN_MS = 5;
/** mysql2 decompresses in the background, and drops an answer if the connection closes before it has finished. */
const DECOMPRESS_MS = 250;
/** A command that an overdue drain holds looks at the view at least this often. */
const HELD_MS = 1000;

/** What a login brings. COM_CHANGE_USER replaces it. */
type Account = Readonly<{ placed: Placed; greeted: Greeted; commands: ReaderCommands }>;

export class ReaderSession {
  /** The node whose server caused the session to end, or null. */
  cutFrom: number | null = null;
  wasRefused = false;
  readonly #channel: ClientChannel;
  readonly #host: ReaderHost;
  readonly #client: HeaderSource;
  #account: Account | null = null;
  /** The server that was dialled for a login which is still in progress. */
  #dialled: Placed | null = null;
  /** A command is 'held' while the port decides whether the session may go on. */
  #stage: 'logging in' | 'idle' | 'held' | 'in a command' | 'over' = 'logging in';
  #usedAt = 0;
  #served = 0;
  #isCompressed = false;
  /** The question about open work that has been asked since the last command. */
  #closing: Promise<void> | null = null;
  /** Called when a command has ended, and when the session has. */
  readonly #watchers = new Set<() => void>();

  constructor(channel: ClientChannel, host: ReaderHost, client: HeaderSource) {
    this.#channel = channel;
    this.#host = host;
    this.#client = client;
    channel.onClosed = () => this.#end();
  }

  /** The server that it uses or is logging in at. */
  get placed(): Placed | null {
    return this.#stage === 'over' ? null : (this.#account?.placed ?? this.#dialled);
  }

  get loggedIn(): boolean {
    return this.#account !== null;
  }

  get listed(): ProxySession | null {
    const { placed } = this;
    if (placed === null) return null;
    const { connectionId } = placed.server.connection.greeting;
    return { port: 'ro', client: clientText(this.#client), server: placed.target.node, connectionId };
  }

  /** Never rejects. */
  async run(loggedIn: () => void): Promise<void> {
    const { shared } = this.#host;
    try {
      if (await inLoginSlot(this.#channel, shared, this.#client.address, () => this.#greetAndLogIn())) {
        loggedIn();
        this.#channel.readDirectly(shared.backend.readBuffer);
        await this.#serveAll();
      }
      this.#channel.end(null);
    } catch (error) {
      this.#endWith(error);
    } finally {
      this.#end();
      this.#dialled?.server.connection.close();
      this.#account?.greeted.identity.credentials.password.fill(0);
    }
  }

  async #serveAll(): Promise<void> {
    const channel = this.#channel;
    const host = this.#host;
    while (this.#enter('idle') && this.#account !== null) {
      const account = this.#account;
      const { placed, commands } = account;
      const { connection } = placed.server;
      if (connection.lost !== null) return this.#serverLost(connection.lost, null);
      this.#usedAt = host.shared.clock.now();
      this.#served += 1;
      this.#closing = null;
      this.onView();
      // A client that sends commands without reading has only one answer buffered here.
      const drained = channel.drained();
      if (drained !== null) await drained;
      const command = await channel.command();
      if (command === null || command.payload[0] === COMMAND.QUIT || !this.#enter('held')) return;
      commands.exchange.begin();
      if (host.whyClosing(placed) !== null) await this.#hold(placed);
      if (!this.#enter('in a command')) return;
      if (command.payload[0] === COMMAND.CHANGE_USER) await this.#changeUser(command, account);
      else {
        const tooOld = host.whyTooOld(placed);
        if (tooOld !== null) throw new SessionOver(tooOld);
        await commands.serve(command);
      }
    }
  }

  /** Returns false if the session is over. */
  #enter(stage: 'idle' | 'held' | 'in a command'): boolean {
    if (this.#stage === 'over') return false;
    this.#stage = stage;
    if (this.#watchers.size > 0) for (const watcher of this.#watchers) watcher();
    return true;
  }

  // --- login

  async #greetAndLogIn(): Promise<boolean> {
    const { shared } = this.#host;
    const acceptedAt = shared.clock.now();
    const placed = await dialServer(this.#channel, this.#host, this.#client, 0).catch((error: unknown) => {
      this.wasRefused = true;
      throw error;
    });
    if (placed === null) return false;
    this.#dialled = placed;
    this.#host.opened(acceptedAt);
    const cancel = shared.clock.after(shared.limits.handshakeMs, () => this.#channel.destroy());
    try {
      const greeted = await greet(this.#channel, placed.server, shared, this.#client);
      return greeted !== null && (await this.#logIn(greeted, placed));
    } finally {
      cancel();
    }
  }

  async #logIn(greeted: Greeted, first: Placed): Promise<boolean> {
    const channel = this.#channel;
    const accepted = await logInReader(channel, this.#host, greeted, first).catch((error: unknown) => {
      greeted.identity.credentials.password.fill(0);
      throw error;
    });
    if (accepted === null) return false;
    const { placed, welcome } = accepted;
    this.#dialled = placed;
    this.#account = { placed, greeted, commands: new ReaderCommands(channel, this.#host, placed, greeted) };
    placed.server.connection.onLost = (reason, farewell) => this.#serverLost(reason, farewell);
    channel.write(welcome);
    this.#isCompressed ||= greeted.compression !== null;
    if (greeted.compression !== null) channel.compress(greeted.compression);
    return !channel.closed;
  }

  async #changeUser(command: Command, { placed, greeted: before, commands }: Account): Promise<void> {
    const channel = this.#channel;
    const others = before.capabilities & ~CAPABILITY.MULTI_STATEMENTS;
    const capabilities = (commands.several ? others | CAPABILITY.MULTI_STATEMENTS : others) >>> 0;
    const identity = { ...before.identity, capabilities: serverCapabilities(capabilities) };
    const change = parseChangeUser(command.payload, capabilities);
    const greeted = await greetAgain(channel, this.#host.shared, this.#client, change, { identity, capabilities });
    if (greeted === null) return channel.destroy();
    this.#account = null;
    this.#dialled = null;
    identity.credentials.password.fill(0);
    placed.server.connection.close();
    await placed.server.connection.whenClosed();
    this.#dialled = await dialServer(channel, this.#host, this.#client, greeted.sequence);
    if (this.#dialled === null || !(await this.#logIn(greeted, this.#dialled))) channel.destroy();
  }

  // --- the end

  /** Ends the session if the port's view forbids it, or asks it to close and it has no open work. */
  onView(): void {
    const placed = this.#account?.placed;
    if (placed === undefined || this.#stage === 'over') return;
    const forbidden = this.#host.whyForbidden(placed);
    if (forbidden !== null) this.cut(forbidden);
    else if (this.#host.whyClosing(placed) === null) this.#closing = null;
    else if (this.#stage === 'idle') this.#closing ??= this.#closeIfIdle(() => this.#host.whyClosing(placed));
  }

  /** No command is sent while this waits for mysqld, so the answer stays true. */
  async #closeIfIdle(whyClosing: () => string | null): Promise<void> {
    if (this.#account === null || this.#account.commands.showsOpenWork) return;
    const { clock, sessionStates } = this.#host.shared;
    const { target, server } = this.#account.placed;
    const served = this.#served;
    const quietMs = this.#usedAt + DECOMPRESS_MS - clock.now();
    if (this.#isCompressed && quietMs > 0) await delay(clock, quietMs);
    const mayClose = (): boolean => (this.#stage === 'idle' || this.#stage === 'held') && this.#served === served;
    while (mayClose() && whyClosing() !== null) {
      const state = await sessionStates.of(target.node, server.connection.greeting.connectionId);
      const reason = whyClosing();
      if (state === 'open' || reason === null || !mayClose()) return;
      if (state !== 'running') return this.cut(reason);
      await delay(clock, ASK_AGAIN_MS);
    }
  }

  /** Lets a command pass only if it belongs to open work, and the time for that is not over. */
  async #hold(placed: Placed): Promise<void> {
    const host = this.#host;
    this.#closing ??= this.#closeIfIdle(() => host.whyClosing(placed));
    await this.#closing;
    while (this.#stage === 'held' && host.isOverdue(placed)) await host.shared.nextView(HELD_MS);
  }

  /** Returns a step that closes the session before a drain, if it has been idle since `idleSince`. */
  departure(idleSince: number, why: () => string | null): Departure | null {
    const isIdle = (): boolean => this.#stage === 'idle' && this.#usedAt <= idleSince;
    return isIdle() ? () => this.#closeIfIdle(() => (isIdle() ? why() : null)) : null;
  }

  /** Resolves when the session is over or, in an overdue drain, when it waits for no answer. */
  left(): Promise<void> {
    return new Promise((resolve) => {
      const look = (): void => {
        const { placed } = this;
        const isQuiet = this.#stage !== 'in a command' && placed !== null && this.#host.isOverdue(placed);
        if (this.#stage !== 'over' && !isQuiet) return;
        this.#watchers.delete(look);
        resolve();
      };
      this.#watchers.add(look);
      look();
    });
  }

  /** Ends the session at once. The client hears the reason unless it has a part of an answer, or may have written. */
  cut(reason: string): void {
    const { placed } = this;
    const stage = this.#stage;
    if (stage === 'over') return;
    this.cutFrom = placed?.target.node ?? null;
    const isSilent = placed?.role === 'master as itself' || this.#account?.commands.exchange.hasAnswered !== false;
    const farewell = encodeSessionOver(reason);
    // An idle client gets the error with sequence 0, like mysqld's idle timeout.
    if (stage !== 'idle') farewell[3] = 1;
    this.#channel.end(stage === 'logging in' || (stage === 'in a command' && isSilent) ? null : farewell);
    this.#end();
  }

  close(): void {
    this.#channel.destroy();
  }

  /** `farewell` is the server's own last error. A session that is killed in a command is just closed, as in MySQL. */
  #serverLost(reason: string, farewell: Buffer | null): void {
    const isByServer = this.placed?.server.connection.wasClosedByServer === true;
    if (this.#stage === 'idle' && farewell !== null) this.#channel.end(encodePacket(farewell, 0));
    else if (this.#stage === 'in a command' && isByServer) this.#channel.end(null);
    else this.cut(reason);
    this.#end();
  }

  #endWith(error: unknown): void {
    if (this.#stage === 'over') return;
    const lost = this.#account?.placed.server.lost ?? null;
    if (error instanceof LoginRefused) this.#channel.end(error.packet);
    else if (error instanceof SessionOver) this.cut(error.message);
    else if (lost !== null) this.#serverLost(lost, null);
    else if (error instanceof PhxError) {
      this.#channel.end(encodePacket(portError(LOGIN_ERROR.MALFORMED_PACKET, 'HY000', error.message), 1));
    } else {
      const stack = error instanceof Error ? error.stack : undefined;
      this.#host.shared.log.error('a session of the read-only port failed', { reason: reasonOf(error), stack });
      this.#channel.destroy();
    }
  }

  /** A login in progress is left to finish, because MySQL counts one that is broken off as a wrong password. */
  #end(): void {
    this.#stage = 'over';
    this.#account?.placed.server.connection.close();
    for (const watcher of this.#watchers) watcher();
  }
}
