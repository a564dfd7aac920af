import type { SessionChange, TrackedOk } from '../../mysql/protocol/session-track.ts';

/**
 * Decides which session changes a client with CLIENT_SESSION_TRACK sees. The port asks the servers to report everything,
 * and the client gets what MySQL reports by default. Once the client has set one of the session_track_* variables, that
 * variable is the client's, and the changes that it governs pass unfiltered.
 */
export class ClientTracking {
  readonly #taken = new Set<string>();
  /** MySQL keeps a change until it sends an OK packet: an EOF or ERR packet has no room for it. */
  #unsent: readonly SessionChange[] = [];

  /** Gives variables to the client. Returns those that the port had set until now. */
  take(names: readonly string[]): readonly string[] {
    const fresh = names.filter((name) => !this.#taken.has(name));
    for (const name of fresh) this.#taken.add(name);
    return fresh;
  }

  /** Notes the changes that a server has reported. */
  note({ changes }: TrackedOk): void {
    if (!changes.some(this.#isShown)) return;
    const shown = changes.filter(this.#isShown);
    const older = this.#unsent.filter((old) => !shown.some((change) => orderOf(change) === orderOf(old)));
    this.#unsent = older.length === 0 ? shown : [...older, ...shown].sort(inServerOrder);
  }

  /** The OK packet for the client, with the changes noted since the last one. */
  shown(ok: TrackedOk): TrackedOk {
    const changes = this.#unsent;
    if (changes.length > 0) this.#unsent = [];
    return { ...ok, changes };
  }

  reset(): void {
    this.#taken.clear();
    this.#unsent = [];
  }

  readonly #isShown = (change: SessionChange): boolean => {
    if (change.kind === 'schema' || this.#taken.has(GOVERNED_BY[change.kind])) return true;
    return change.kind === 'variable' && TRACKED_BY_DEFAULT.has(change.name);
  };
}

/** In the order in which MySQL writes the changes. */
const GOVERNED_BY: Readonly<Record<SessionChange['kind'], string>> = {
  variable: 'session_track_system_variables',
  schema: 'session_track_schema',
  state: 'session_track_state_change',
  gtids: 'session_track_gtids',
  transaction: 'session_track_transaction_info',
  characteristics: 'session_track_transaction_info',
  other: '',
};
const KINDS = Object.keys(GOVERNED_BY);

/** The default of session_track_system_variables. */
const TRACKED_BY_DEFAULT: ReadonlySet<string> = new Set([
  ...['time_zone', 'autocommit', 'character_set_client', 'character_set_results', 'character_set_connection'],
]);

const orderOf = (change: SessionChange): string =>
  `${KINDS.indexOf(change.kind)}${change.kind === 'variable' ? change.name : ''}`;

const inServerOrder = (a: SessionChange, b: SessionChange): number => (orderOf(a) < orderOf(b) ? -1 : 1);
