// This file refuses the commands that a read-only connection must not run on the master.

import { ruleHolds } from '../../../base/rules.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { queryTextAt } from '../../../mysql/protocol/statement.ts';
import type { Command } from '../connections/client-channel.ts';
import { ServerRefused } from '../connections/server-connection.ts';
import type { Servers } from '../servers/servers.ts';
import { SessionOver } from '../servers/session-opener.ts';
import type { TextMode } from '../sql/lexer.ts';
import { readPendingState } from '../state/master-reports.ts';
import type { OwnAnswers } from '../statement/own-answers.ts';
import { type Permission, permissionOfCommand, permissionOfText } from './allowed-commands.ts';

/** ER_OPTION_PREVENTS_STATEMENT, which is also what a replica answers to a write. */
const READ_ONLY_ERRNO = 1290;
const MULTI_STATEMENTS_OFF = Buffer.from([1, 0]);

/**
 * Checks each command of a read-only connection that the master serves. Returns true if the command may run, and the
 * master's session is then read-only. Otherwise the client has been sent an error. Rejects with SessionOver.
 */
export async function passesReadOnlyGate(
  command: Command,
  hasAttributes: boolean,
  servers: Servers,
  answers: OwnAnswers,
): Promise<boolean> {
  const permission = permissionOf(command, hasAttributes, servers.state.textMode);
  if (permission.kind === 'refused' && ruleHolds('read-only-commands-are-listed')) {
    const why = `this connection to the read-only port was opened without a healthy replica, and cannot run ${permission.what}`;
    await answers.error(command, READ_ONLY_ERRNO, 'HY000', why);
    return false;
  }
  // Some drivers switch multiple statements on as a matter of course. They get their OK, but the option stays off.
  if (command.payload[0] === COMMAND.SET_OPTION) command.payload.fill(MULTI_STATEMENTS_OFF, 1);
  if (permission.kind === 'inert') return true;
  try {
    await keepReadOnly(servers);
    return true;
  } catch (error) {
    if (!(error instanceof ServerRefused)) throw error;
    await answers.error(command, READ_ONLY_ERRNO, 'HY000', `the session cannot be made read-only: ${error.message}`);
    return false;
  }
}

/** Makes sure that the next command cannot write on the master. Rejects with SessionOver or ServerRefused. */
async function keepReadOnly({ state, master: link }: Servers): Promise<void> {
  const master = link.session;
  if (master === null) return;
  try {
    // The OK of our own SET would swallow what the master has yet to report about a failed statement.
    if (state.unreported) await readPendingState(state, master);
    if ((await link.readOnly?.prepare(master)) === false) {
      throw new SessionOver('a connection to the read-only port began a transaction that could write');
    }
  } catch (error) {
    if (master.lost === null) throw error;
    link.lostWhileAsked(master);
  }
}

function permissionOf({ payload, long }: Command, hasAttributes: boolean, mode: TextMode): Permission {
  const type = payload[0];
  if (type !== COMMAND.QUERY && type !== COMMAND.STMT_PREPARE) return permissionOfCommand(payload);
  if (long !== null) return { kind: 'refused', what: 'a statement of more than 1 MiB' };
  let textAt = 1;
  try {
    if (type === COMMAND.QUERY) textAt = queryTextAt(payload, hasAttributes);
  } catch {
    return { kind: 'refused', what: 'a query with attributes of an unknown type' };
  }
  return permissionOfText(payload.subarray(textAt), mode);
}
