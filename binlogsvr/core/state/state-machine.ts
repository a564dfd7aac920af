import { crc32 } from '@node-rs/crc32';
import * as z from 'zod';
import {
  type Epoch,
  epochOf,
  type InstanceId,
  instanceId,
  NO_EPOCH,
  NO_INSTANCE,
  nodeId,
} from '../../../base/brands.ts';
import { NO_CLUSTER_SETTINGS } from '../../../base/cluster-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import { NO_HISTORY } from '../../../base/history/lineage.ts';
import { invariant, unreachable } from '../../../base/invariant.ts';
import { keepsLatestCommit } from '../../../base/latest-commit.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { GtidSetBuilder } from '../../../mysql/gtid/gtid-set-builder.ts';
import { compareSeries, seriesOf } from '../../../mysql/series.ts';
import { judgeCheck } from './check-rule.ts';
import { latestCommitTime, timeOfFirstEvent } from './commit-time.ts';
import { afterDefinition, afterDefinitionBeforeVersion3 } from './disabled-events.ts';
import { historyAfter } from './history-rule.ts';
import { guardsHandOvers, LOG_VERSION, LOG_VERSION_OF } from './log-version.ts';
import { judgeMembership, unelectable } from './membership.ts';
import { NamedHoldsJson, NO_NAMED_HOLDS } from './named-holds.ts';
import { NO_OPERATION } from './operation.ts';
import { NO_PAUSE } from './pause.ts';
import { judgeSettings } from './settings-rule.ts';
import {
  afterDefining,
  afterStandbyCommit,
  atNewEpoch,
  atNewTurn,
  judgeDemote,
  judgeSiteRecord,
  NO_SITES,
  SitesJson,
} from './sites-rule.ts';
import { judgeSkip } from './skip.ts';
import { judgeOwnXa, judgeSource, judgeSourceGtid } from './source-rule.ts';
import {
  type Accepted,
  type Applied,
  type Refusal,
  type ReplicatedState,
  refuse,
  type Verdict,
} from './state-types.ts';
import { afterXaStep, inXaFile, NO_XA, UnresolvedXaJson, xaFromSaved, xaToSave } from './unresolved-xa.ts';
import type { AppendItem, AppendValue, LogValue, Member } from './values.ts';
import { judgeWantedVoters } from './wanted-voters.ts';

/**
 * Applies log values to the replicated state, with the same result on every node. Fencing is done here and not by a
 * clock: an append of another epoch, or one that does not follow the last append, is refused whenever it is chosen.
 * Every value is conditional, so a duplicate (a retry, or a new leader proposing it again) changes only `appliedIndex`
 * (docs/SCHEDULES.md 8).
 *
 *               elect (executed everything, no epoch open)
 *   closed ──────────────────────────────────────────────► open ──┐ append, renew
 *     ▲                                                    │ ▲ └──┘
 *     └───────────────────── fence, release ───────────────┘ └─── transfer: the next epoch, another master
 */

type Transaction = Applied['transactions'][number];

const UNCHANGED: Accepted = { change: {} };

export function initialState(): ReplicatedState {
  return {
    appliedIndex: NO_INSTANCE,
    epoch: NO_EPOCH,
    master: 0,
    open: false,
    renewal: 0,
    leaseIncarnation: 0,
    appendSeq: 0,
    lastTransactionIndex: NO_INSTANCE,
    gtidSet: GtidSet.EMPTY,
    file: null,
    chunk: null,
    baseline: null,
    members: [],
    configVersion: 0,
    membersSince: NO_INSTANCE,
    removed: [],
    logVersion: 0,
    mysqlSeries: '',
    disabledEvents: [],
    skipped: '',
    xa: NO_XA,
    settings: NO_CLUSTER_SETTINGS,
    holds: NO_NAMED_HOLDS,
    source: '',
    check: { version: 0, json: '' },
    definedAt: 0,
    pause: NO_PAUSE,
    wantedVoters: 0,
    history: NO_HISTORY,
    digest: 0,
    lastCommitAt: 0,
    operation: NO_OPERATION,
    sites: NO_SITES,
  };
}

/** Pure: `state` is not changed. Throws InvariantError unless `instance` is the one after `appliedIndex`. */
export function apply(
  state: ReplicatedState,
  instance: InstanceId,
  value: LogValue,
): { state: ReplicatedState; applied: Applied } {
  invariant(instance === state.appliedIndex + 1, () => `apply: instance ${instance} after ${state.appliedIndex}`);
  const verdict = judge(state, instance, value);
  const logVersion = Math.max(state.logVersion, LOG_VERSION_OF[value.kind]);
  const next = { ...state, appliedIndex: instance, logVersion };
  const applied: Applied =
    'code' in verdict
      ? { instance, value, accepted: false, code: verdict.code, reason: verdict.reason, transactions: [] }
      : { instance, value, accepted: true, code: null, reason: '', transactions: verdict.transactions ?? [] };
  if ('change' in verdict) Object.assign(next, verdict.change);
  return { state: Object.assign(next, historyAfter(state, next, applied)), applied };
}

function judge(state: ReplicatedState, instance: InstanceId, value: LogValue): Verdict {
  switch (value.kind) {
    case 'noop':
    case 'allowBatches':
    case 'beginVersion5':
    case 'markHistory':
      return UNCHANGED;
    case 'baseline':
      return judgeBaseline(state, value);
    case 'append':
      return judgeAppend(state, instance, value);
    case 'elect':
      return judgeElect(state, value);
    case 'renew':
      return judgeRenew(state, value);
    case 'fence':
      return judgeFence(state, value);
    case 'transfer':
      return judgeTransfer(state, value);
    case 'replaceStore':
    case 'addMember':
    case 'addLearner':
    case 'removeMember':
    case 'replaceMember':
    case 'setElection':
    case 'setMaintenance':
      return judgeMembership(state, instance, value);
    case 'skip':
      return judgeSkip(state, value);
    case 'changeSettings':
      return judgeSettings(state, value);
    case 'setHolds':
      return value.version === state.holds.version
        ? { change: { holds: { version: value.version + 1, list: value.list } } }
        : refuse('NOT_SUCCESSOR', `the holds are at version ${state.holds.version}, not ${value.version}`);
    case 'setCheck':
      return judgeCheck(state, value);
    case 'setPause': {
      const { version, since, until, by } = value;
      return version === state.pause.version
        ? { change: { pause: { version: version + 1, since, until, by } } }
        : refuse('NOT_SUCCESSOR', 'somebody else has paused or resumed automatic failover at the same time');
    }
    case 'setOperation': {
      const { version, id, what, by, since } = value;
      return version === state.operation.version
        ? { change: { operation: { version: version + 1, id, what, by, since }, sites: atNewTurn(state, value) } }
        : refuse('NOT_SUCCESSOR', `the turn is at version ${state.operation.version}, not ${version}`);
    }
    case 'setWantedVoters':
      return judgeWantedVoters(state, value);
    case 'changeSource':
      return judgeSource(state, value);
    case 'demote':
      return judgeDemote(state, value);
    case 'setSiteRecord':
      return judgeSiteRecord(state, value);
    case 'finalizeUpgrade':
      return judgeFinalize(state, value.mysqlSeries);
    default:
      return unreachable(value);
  }
}

function judgeBaseline(state: ReplicatedState, value: Extract<LogValue, { kind: 'baseline' }>): Verdict {
  if (state.baseline !== null) {
    return refuse('NOT_SUCCESSOR', `the log already has a baseline, by node ${state.baseline.node}`);
  }
  const gtidSet = gtidsOf(() => GtidSet.parse(value.gtidSet));
  if ('code' in gtidSet) return gtidSet;
  const baseline = { node: value.node, gtidSet: value.gtidSet };
  const { source = '' } = value;
  // An older build would not see the source, and would accept writes.
  const logVersion = Math.max(state.logVersion, value.logVersion ?? 0, source === '' ? 0 : LOG_VERSION_OF.changeSource);
  return { change: { baseline, gtidSet, members: value.members, configVersion: 1, logVersion, source } };
}

function judgeAppend(state: ReplicatedState, instance: InstanceId, value: AppendValue): Verdict {
  const wrong = requireEpoch(state, value.epoch);
  if (wrong !== null && ruleHolds('append-needs-epoch')) return wrong;
  if (value.follows !== state.appendSeq && ruleHolds('append-follows-by-count')) {
    return refuse('NOT_SUCCESSOR', `the append follows append ${value.follows}, the log is at ${state.appendSeq}`);
  }
  const draft = new AppendDraft(state, instance, value.epoch);
  for (const item of value.items) {
    const refusal = draft.add(item);
    if (refusal !== null) return refusal;
  }
  return draft.accept();
}

/** The state that an append leads to, built item by item. It is dropped as a whole if any item is refused. */
class AppendDraft {
  readonly #instance: InstanceId;
  readonly #epoch: Epoch;
  readonly #appendSeq: number;
  readonly #isStandby: boolean;
  readonly #readsEventsExactly: boolean;
  readonly #keepsTime: boolean;
  readonly #keepsLatestCommit: boolean;
  readonly #listsUpkeep: boolean;
  readonly #guardsHandOvers: boolean;
  readonly #transactions: Transaction[] = [];
  readonly #gtids: GtidSetBuilder;
  #file: ReplicatedState['file'];
  #chunk: ReplicatedState['chunk'];
  #lastTransactionIndex: InstanceId;
  readonly #lastCommitAt: number;
  /** The first chunk of the last transaction that begins in this append. */
  #lastEvents: Uint8Array | null = null;
  #xa: ReplicatedState['xa'];
  #disabledEvents: ReplicatedState['disabledEvents'];
  #sites: ReplicatedState['sites'];
  #definedAt: number;

  constructor(state: ReplicatedState, instance: InstanceId, epoch: Epoch) {
    this.#instance = instance;
    this.#epoch = epoch;
    this.#appendSeq = state.appendSeq + 1;
    this.#isStandby = state.source !== '';
    this.#readsEventsExactly = state.logVersion >= 3;
    this.#keepsTime = state.history.id !== '';
    this.#keepsLatestCommit = keepsLatestCommit(state);
    this.#listsUpkeep = this.#isStandby && state.logVersion >= LOG_VERSION_OF.demote;
    this.#guardsHandOvers = guardsHandOvers(state);
    this.#lastCommitAt = state.lastCommitAt;
    this.#gtids = new GtidSetBuilder(state.gtidSet);
    this.#file = state.file;
    this.#chunk = state.chunk;
    this.#lastTransactionIndex = state.lastTransactionIndex;
    this.#xa = state.xa;
    this.#disabledEvents = state.disabledEvents;
    this.#sites = state.sites;
    this.#definedAt = state.definedAt;
  }

  add(item: AppendItem): Refusal | null {
    if (item.kind === 'part') return this.#addPart(item);
    // No transaction spans files. An unfinished one was interrupted, and will be sent again from its first chunk.
    this.#chunk = null;
    this.#file = { epoch: this.#epoch, name: item.name, instance: this.#instance };
    this.#xa = inXaFile(this.#xa, item.tellsXa === true);
    return null;
  }

  accept(): Accepted {
    return {
      change: {
        appendSeq: this.#appendSeq,
        gtidSet: this.#gtids.set,
        file: this.#file,
        chunk: this.#chunk,
        lastTransactionIndex: this.#lastTransactionIndex,
        lastCommitAt: this.#commitTime(),
        xa: this.#xa,
        disabledEvents: this.#disabledEvents,
        sites: this.#sites,
        definedAt: this.#definedAt,
      },
      transactions: this.#transactions,
    };
  }

  #commitTime(): number {
    const events = this.#lastEvents;
    if (events === null || !this.#keepsTime) return this.#lastCommitAt;
    return this.#keepsLatestCommit ? latestCommitTime(this.#lastCommitAt, events) : timeOfFirstEvent(events);
  }

  #addPart(part: Extract<AppendItem, { kind: 'part' }>): Refusal | null {
    const { gtid } = part;
    const isKnown = gtidsOf(() => this.#gtids.contains(gtid));
    if (typeof isKnown !== 'boolean') return isKnown;
    if (isKnown) return refuse('NOT_SUCCESSOR', `the log already holds transaction ${gtid}`);
    // A first chunk while a transaction is unfinished begins anew: the reader of the master's binlog was restarted and
    // asked for everything after the completed transactions. Refusing it would leave this epoch stuck.
    if (!part.first && this.#chunk?.gtid !== gtid) {
      const open = this.#chunk === null ? 'none is unfinished' : `${this.#chunk.gtid} is unfinished`;
      return refuse('NOT_SUCCESSOR', `a later chunk of transaction ${gtid}, but ${open}`);
    }
    const before = part.first ? this.#begin(part) : this.#chunk;
    invariant(before !== null, 'apply: a later chunk continues nothing');
    if (part.first) this.#lastEvents = part.events;
    const crc = crc32(part.events, before.crc);
    if (!part.last) {
      this.#chunk = { ...before, crc };
      if (!ruleHolds('chunks-do-not-count')) this.#lastTransactionIndex = this.#instance;
      return null;
    }
    if (crc !== part.crc) {
      return refuse('NOT_SUCCESSOR', `transaction ${gtid} has checksum ${crc}, its last chunk says ${part.crc}`);
    }
    const outOfOrder = this.#isStandby ? judgeSourceGtid(this.#gtids.set, this.#gtids.set.add(gtid), gtid) : null;
    if (outOfOrder !== null) return outOfOrder;
    const ofClient = part.isOwnXa && this.#isStandby && this.#guardsHandOvers ? judgeOwnXa() : null;
    if (ofClient !== null) return ofClient;
    if (part.defines && this.#guardsHandOvers) {
      this.#sites = afterDefining(this.#sites, gtid);
      this.#definedAt = this.#gtids.set.count() + 1;
    }
    if (this.#listsUpkeep && part.first) this.#sites = afterStandbyCommit(this.#sites, gtid, part.events);
    this.#gtids.add(gtid);
    this.#chunk = null;
    this.#lastTransactionIndex = this.#instance;
    this.#xa = afterXaStep(this.#xa, part.xa, gtid, before.firstInstance);
    this.#disabledEvents = before.disabledEvents ?? this.#disabledEvents;
    this.#transactions.push(part.xa ? { gtid, crc, xa: part.xa } : { gtid, crc });
    return null;
  }

  /** What a statement does to an event is in its first chunk, and takes effect with its last. */
  #begin({ gtid, events, last }: Extract<AppendItem, { kind: 'part' }>): NonNullable<ReplicatedState['chunk']> {
    const begun = { gtid, firstInstance: this.#instance, crc: 0 };
    if (!this.#readsEventsExactly && !last) return begun;
    const read = this.#readsEventsExactly ? afterDefinition : afterDefinitionBeforeVersion3;
    const disabledEvents = read(this.#disabledEvents, events);
    return disabledEvents === this.#disabledEvents ? begun : { ...begun, disabledEvents };
  }
}

function judgeElect(state: ReplicatedState, value: Extract<LogValue, { kind: 'elect' }>): Verdict {
  if (state.baseline === null) return refuse('NOT_SUCCESSOR', 'the log has no baseline yet');
  const current = value.basedOnEpoch === state.epoch;
  if ((!current || state.open) && ruleHolds('elect-needs-closed-epoch')) {
    return current ? refuse('WRONG_EPOCH', `node ${state.master} is still the master`) : wrongEpoch();
  }
  return judgeSuccessor(state, value.node, value.executedUpTo, value.incarnation ?? 0);
}

function judgeTransfer(state: ReplicatedState, value: Extract<LogValue, { kind: 'transfer' }>): Verdict {
  return requireEpoch(state, value.epoch) ?? judgeSuccessor(state, value.to, value.executedUpTo, 0);
}

/** A new master must have executed every completed transaction. Unfinished chunks do not count. */
function judgeSuccessor(
  state: ReplicatedState,
  node: number,
  executedUpTo: InstanceId,
  leaseIncarnation: number,
): Verdict {
  const member = state.members.find((each) => each.node === node);
  if (member === undefined) return refuse('PEER_REFUSED', `node ${node} is not a member`);
  const fault = unelectable(member);
  if (fault !== '') return refuse('MEMBER_REFUSED', `node ${node} is ${fault}`);
  if (executedUpTo < state.lastTransactionIndex && ruleHolds('successor-executed-all')) {
    const last = state.lastTransactionIndex;
    return refuse(
      'NOT_EXECUTED',
      `node ${node} has executed up to ${executedUpTo}, the last transaction is at ${last}`,
    );
  }
  const epoch = epochOf(state.epoch + 1);
  const begun = { epoch, master: member.node, open: true, renewal: 0, leaseIncarnation, chunk: null };
  return { change: { ...begun, ...atNewEpoch(state) } };
}

function judgeRenew(state: ReplicatedState, value: Extract<LogValue, { kind: 'renew' }>): Verdict {
  const wrong = requireEpoch(state, value.epoch);
  if (wrong !== null) return wrong;
  if (value.renewal !== state.renewal + 1) {
    return refuse('NOT_SUCCESSOR', `renewal ${value.renewal} of the lease came after renewal ${state.renewal}`);
  }
  return { change: { renewal: value.renewal, leaseIncarnation: value.incarnation ?? 0 } };
}

function judgeFence(state: ReplicatedState, value: Extract<LogValue, { kind: 'fence' }>): Verdict {
  const wrong = requireEpoch(state, value.epoch);
  if (wrong !== null && ruleHolds('fence-names-epoch')) return wrong;
  if (value.release && value.by !== state.master) {
    return refuse('WRONG_EPOCH', `node ${value.by} cannot step down as master for node ${state.master}`);
  }
  if (!value.release && value.basedOnRenewal !== state.renewal) {
    return refuse('LEASE_RUNS', `the lease was renewed: renewal ${state.renewal}, not ${value.basedOnRenewal}`);
  }
  return { change: { open: false, chunk: null } };
}

function judgeFinalize(state: ReplicatedState, mysqlSeries: string): Verdict {
  if (seriesOf(mysqlSeries) !== mysqlSeries || mysqlSeries === '')
    return refuse('NOT_SUCCESSOR', `${mysqlSeries} is no MySQL series`);
  if (state.mysqlSeries !== '' && compareSeries(mysqlSeries, state.mysqlSeries) <= 0)
    return refuse('NOT_SUCCESSOR', `the upgrade was finalized with MySQL ${state.mysqlSeries} already`);
  return { change: { mysqlSeries } };
}

function requireEpoch(state: ReplicatedState, epoch: Epoch): Refusal | null {
  if (epoch !== state.epoch) return wrongEpoch();
  if (state.open || !ruleHolds('closed-epoch-takes-nothing')) return null;
  return refuse('WRONG_EPOCH', `node ${state.master} is no longer the master`);
}

function wrongEpoch(): Refusal {
  return refuse('WRONG_EPOCH', 'another master has been elected since');
}

/** Every node refuses a malformed GTID in the same way. It must not stop any of them. */
function gtidsOf<T>(work: () => T): T | Refusal {
  try {
    return work();
  } catch (error) {
    if (error instanceof PhxError) return refuse(error.code, error.message);
    throw error;
  }
}

const count = z.number().int().nonnegative();

const StateJson = z.object({
  appliedIndex: count.transform(instanceId),
  epoch: count.transform(epochOf),
  master: count,
  open: z.boolean(),
  renewal: count,
  leaseIncarnation: count.default(0),
  appendSeq: count,
  lastTransactionIndex: count.transform(instanceId),
  gtidSet: z.string(),
  file: z
    .object({ epoch: count.transform(epochOf), name: z.string(), instance: count.transform(instanceId) })
    .nullable(),
  chunk: z
    .object({
      gtid: z.string(),
      firstInstance: count.transform(instanceId),
      crc: count,
      disabledEvents: z.array(z.string()).optional(),
    })
    .nullable(),
  baseline: z.object({ node: count.transform(nodeId), gtidSet: z.string() }).nullable(),
  members: z.array(
    z
      .object({
        node: count.transform(nodeId),
        storeId: z.string(),
        kind: z.enum(['learner', 'witness']).optional(),
        election: z.enum(['prefer', 'never']).optional(),
        maintenance: z.literal(true).optional(),
        address: z
          .object({
            host: z.string(),
            rpc: count,
            ports: z.object({ rw: count, ro: count, dump: count, mysql: count, http: count }).optional(),
          })
          .optional(),
      })
      .transform((member) => member as Member),
  ),
  configVersion: count,
  // Older states lack these fields. They are also left out when they have their defaults.
  membersSince: count.default(0).transform(instanceId),
  removed: z.array(z.object({ node: count.transform(nodeId), storeId: z.string() })).default([]),
  logVersion: count.default(0),
  mysqlSeries: z.string().default(''),
  disabledEvents: z.array(z.string()).default([]),
  skipped: z.string().default(''),
  source: z.string().default(''),
  xa: UnresolvedXaJson.optional(),
  settings: z
    .object({ version: count, values: z.array(z.object({ name: z.string(), value: z.string() })) })
    .default({ version: 0, values: [] }),
  holds: NamedHoldsJson.default({ version: 0, list: [] }),
  check: z.object({ version: count, json: z.string() }).default({ version: 0, json: '' }),
  definedAt: count.default(0),
  pause: z.object({ version: count, since: count, until: count, by: z.string() }).default(NO_PAUSE),
  wantedVoters: count.default(0),
  history: z
    .object({ id: z.string(), since: count, marks: z.array(z.object({ instance: count, digest: count })) })
    .optional(),
  digest: count.default(0),
  lastCommitAt: count.default(0),
  operation: z
    .object({ version: count, id: z.string(), what: z.string(), by: z.string(), since: count })
    .default(NO_OPERATION),
  sites: SitesJson.default(NO_SITES),
});

/** A fixed order of keys makes equal states give equal bytes. */
const KEYS = Object.keys(initialState()) as readonly (keyof ReplicatedState)[];
/** Caches the JSON of the parts that most states share with their predecessor. */
const texts = new WeakMap<object, string>();

export function stateToJson(state: ReplicatedState): string {
  let json = '';
  for (const key of KEYS) {
    const saved = toSave(state, key);
    if (saved !== undefined) json += `${json === '' ? '{' : ','}"${key}":${jsonOf(saved)}`;
  }
  return `${json}}`;
}

/** Returns undefined for a default value, which the saved form leaves out. */
function toSave(
  state: ReplicatedState,
  key: keyof ReplicatedState,
): string | number | boolean | object | null | undefined {
  switch (key) {
    case 'gtidSet':
      return state.gtidSet.toString();
    case 'membersSince':
      return state.membersSince === NO_INSTANCE ? undefined : state.membersSince;
    case 'removed':
      return state.removed.length === 0 ? undefined : state.removed;
    case 'logVersion':
      return state.logVersion === 0 ? undefined : state.logVersion;
    case 'mysqlSeries':
      return state.mysqlSeries === '' ? undefined : state.mysqlSeries;
    case 'skipped':
      return state.skipped === '' ? undefined : state.skipped;
    case 'source':
      return state.source === '' ? undefined : state.source;
    case 'disabledEvents':
      return state.disabledEvents.length === 0 ? undefined : state.disabledEvents;
    case 'settings':
    case 'holds':
    case 'check':
    case 'pause':
    case 'operation':
      return state[key].version === 0 ? undefined : state[key];
    case 'definedAt':
    case 'wantedVoters':
    case 'digest':
    case 'lastCommitAt':
      return state[key] === 0 ? undefined : state[key];
    case 'sites':
      return Object.values(state.sites).some(Boolean) ? state.sites : undefined;
    case 'history':
      return state.history.id === '' ? undefined : state.history;
    case 'xa':
      return xaToSave(state.xa, state.lastTransactionIndex);
    default:
      return state[key];
  }
}

function jsonOf(value: string | number | boolean | object | null): string {
  if (typeof value === 'number' || typeof value === 'boolean') return `${value}`;
  if (typeof value === 'string' || value === null) return JSON.stringify(value);
  let text = texts.get(value);
  if (text === undefined) {
    text = JSON.stringify(value);
    texts.set(value, text);
  }
  return text;
}

/** Throws STORE_CORRUPT on anything stateToJson cannot have written, STORE_FORMAT on what a newer build wrote. */
export function stateFromJson(json: string): ReplicatedState {
  let state: ReplicatedState;
  try {
    const saved = StateJson.parse(JSON.parse(json));
    const xa = xaFromSaved(saved.xa, saved.lastTransactionIndex);
    const master = saved.master === 0 ? 0 : nodeId(saved.master);
    state = { ...saved, master, gtidSet: GtidSet.parse(saved.gtidSet), xa, history: saved.history ?? NO_HISTORY };
  } catch (error) {
    throw new PhxError('STORE_CORRUPT', `read saved state: not a state (${json.slice(0, 80)})`, { cause: error });
  }
  // Parsing has dropped the fields that this build does not know, so a newer state cannot be used.
  if (state.logVersion <= LOG_VERSION) return state;
  throw new PhxError(
    'STORE_FORMAT',
    `read saved state: the log has reached version ${state.logVersion}, this build knows ${LOG_VERSION}`,
    { hint: 'Reinstall the newer build that the other nodes run.' },
  );
}
