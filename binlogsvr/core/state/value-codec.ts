/** Encodes and decodes log values (proto/log-value.proto). */
import { epochOf, instanceId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { unreachable } from '../../../base/invariant.ts';
import { type XaStep, XID_CHARS_MAX } from '../../../mysql/binlog/xa.ts';
import type * as Wire from '../../../proto/log-value.generated.ts';
import { loadMessages, type Outgoing } from '../../../proto/messages.ts';
import { memberFromPlain, memberToPlain, RULES, ruleFromPlain } from './member-codec.ts';
import { holdsFromPlain } from './named-holds.ts';
import type { AppendItem, LogValue } from './values.ts';

const ValueMessage = loadMessages('log-value.proto').lookupType('phxsql.log.Value');

/** Field number of Value, length-delimited: the first byte of every value. */
const tagOf = (field: number): number => (field << 3) | 2;
const APPEND_TAG = tagOf(3);
/** replace_store, add_member, remove_member, replace_member. */
const VOTER_TAGS: ReadonlySet<number | undefined> = new Set([8, 9, 11, 12].map(tagOf));
/** The values that affect members: those above, baseline, add_learner, set_election and set_maintenance. */
const MEMBER_TAGS: ReadonlySet<number | undefined> = new Set([2, 8, 9, 10, 11, 12, 13, 15].map(tagOf));

/** Part.xa in log-value.proto, from 1. */
const XA_STEPS: readonly XaStep['kind'][] = ['prepare', 'commit', 'rollback', 'unclear'];

/** The value as it is in the log, on disk and on the wire (proto/log-value.proto). */
export function encodeValue(value: LogValue): Uint8Array {
  return ValueMessage.encode(toPlain(value)).finish();
}

/** Bytes of events are views into `bytes`, not copies. Throws STORE_CORRUPT on what encodeValue cannot have written. */
export function decodeValue(bytes: Uint8Array): LogValue {
  let plain: Wire.Value;
  try {
    plain = ValueMessage.decode(bytes) as unknown as Wire.Value;
  } catch (error) {
    throw new PhxError('STORE_CORRUPT', `decode log value: ${bytes.length} bytes are not a value`, { cause: error });
  }
  return fromPlain(plain, bytes.length);
}

/** Whether the voters may differ once this value is applied (see PaxosOptions.changesVoters); looks at one byte. */
export function changesVoters(bytes: Uint8Array): boolean {
  return VOTER_TAGS.has(bytes[0]);
}

/** Whether anything about the members may differ once this value is applied; looks at one byte. */
export function changesMembers(bytes: Uint8Array): boolean {
  return MEMBER_TAGS.has(bytes[0]);
}

/** Whether the value is a piece of binlog; looks at one byte. */
export function isAppend(bytes: Uint8Array): boolean {
  return bytes[0] === APPEND_TAG;
}

function toPlain(value: LogValue): Outgoing<Wire.Value> {
  switch (value.kind) {
    case 'noop':
      return { noop: {} };
    case 'skip':
      return { skip: value };
    case 'allowBatches':
      return { allowBatches: {} };
    case 'beginVersion5':
      return { beginVersion5: {} };
    case 'baseline':
      return { baseline: { ...value, members: value.members.map(memberToPlain) } };
    case 'append':
      return { append: { epoch: value.epoch, follows: value.follows, items: value.items.map(itemToPlain) } };
    case 'elect':
      return { elect: value };
    case 'renew':
      return { renew: value };
    case 'fence':
      return { fence: value };
    case 'transfer':
      return { transfer: value };
    case 'replaceStore':
      return { replaceStore: value };
    case 'addMember':
      return { addMember: { member: memberToPlain(value.member), configVersion: value.configVersion } };
    case 'addLearner':
      return { addLearner: { member: memberToPlain(value.member), configVersion: value.configVersion } };
    case 'removeMember':
      return { removeMember: value };
    case 'replaceMember': {
      const { node, member, configVersion } = value;
      return { replaceMember: { node, member: memberToPlain(member), configVersion } };
    }
    case 'setElection': {
      const { node, election, configVersion } = value;
      return { setElection: { node, election: RULES.indexOf(election), configVersion } };
    }
    case 'setMaintenance':
      return { setMaintenance: value };
    case 'changeSettings':
      return { changeSettings: value };
    case 'setHolds':
      return { setHolds: value };
    case 'setCheck':
      return { setCheck: value };
    case 'setPause':
      return { setPause: value };
    case 'setOperation':
      return { setOperation: value };
    case 'setWantedVoters':
      return { setWantedVoters: value };
    case 'markHistory':
      return { markHistory: value };
    case 'demote':
      return { demote: value };
    case 'setSiteRecord':
      return { setSiteRecord: value };
    case 'changeSource':
      return { changeSource: value };
    case 'finalizeUpgrade':
      return { finalizeUpgrade: value };
    default:
      return unreachable(value);
  }
}

function itemToPlain(item: AppendItem): Outgoing<Wire.Item> {
  if (item.kind === 'file') return { file: item };
  const { gtid, first, last, crc, events, xa, isOwnXa, defines } = item;
  const part = { gtid, first, last, crc, events };
  if (xa === undefined) return { part: defines ? { ...part, defines } : part };
  return { part: { ...part, xa: XA_STEPS.indexOf(xa.kind) + 1, xid: xa.xid, ...(isOwnXa ? { isOwnXa } : {}) } };
}

function fromPlain(plain: Wire.Value, length: number): LogValue {
  if (plain.append) {
    const { epoch, follows, items } = plain.append;
    return { kind: 'append', epoch: epochOf(count(epoch)), follows: count(follows), items: items.map(itemFromPlain) };
  }
  if (plain.renew) {
    const { epoch, renewal, incarnation } = plain.renew;
    return { kind: 'renew', epoch: epochOf(count(epoch)), renewal: count(renewal), ...proposer(incarnation) };
  }
  if (plain.elect) {
    const { node, basedOnEpoch, executedUpTo, incarnation } = plain.elect;
    return {
      kind: 'elect',
      node: nodeId(node),
      basedOnEpoch: epochOf(count(basedOnEpoch)),
      executedUpTo: instanceId(count(executedUpTo)),
      ...proposer(incarnation),
    };
  }
  if (plain.fence) {
    const { epoch, basedOnRenewal, by, release } = plain.fence;
    return {
      kind: 'fence',
      epoch: epochOf(count(epoch)),
      basedOnRenewal: count(basedOnRenewal),
      by: nodeId(by),
      release,
    };
  }
  if (plain.transfer) {
    const { epoch, to, executedUpTo } = plain.transfer;
    return {
      kind: 'transfer',
      epoch: epochOf(count(epoch)),
      to: nodeId(to),
      executedUpTo: instanceId(count(executedUpTo)),
    };
  }
  if (plain.baseline) {
    const { node, gtidSet, members, logVersion = 0, source = '' } = plain.baseline;
    return {
      kind: 'baseline',
      node: nodeId(node),
      gtidSet,
      members: members.map(memberFromPlain),
      ...(logVersion === 0 ? {} : { logVersion }),
      ...(source === '' ? {} : { source }),
    };
  }
  if (plain.replaceStore) {
    const { node, oldStoreId, newStoreId, configVersion } = plain.replaceStore;
    return { kind: 'replaceStore', node: nodeId(node), oldStoreId, newStoreId, configVersion: count(configVersion) };
  }
  if (plain.changeSettings) {
    const { version, set, unset } = plain.changeSettings;
    const settings = set.map(({ name, value }) => ({ name, value }));
    return { kind: 'changeSettings', version: count(version), set: settings, unset: [...unset] };
  }
  if (plain.setHolds) {
    const list = holdsFromPlain(plain.setHolds.list, (n) => instanceId(count(n)));
    return { kind: 'setHolds', version: count(plain.setHolds.version), list };
  }
  if (plain.setCheck) return { kind: 'setCheck', version: count(plain.setCheck.version), json: plain.setCheck.json };
  if (plain.setWantedVoters) {
    const { voters, configVersion } = plain.setWantedVoters;
    return { kind: 'setWantedVoters', voters, configVersion: count(configVersion) };
  }
  if (plain.setPause) {
    const { version, since, until, by } = plain.setPause;
    return { kind: 'setPause', version: count(version), since: count(since), until: count(until), by };
  }
  if (plain.setOperation) {
    const { version, id, what, by, since } = plain.setOperation;
    return { kind: 'setOperation', version: count(version), id, what, by, since: count(since) };
  }
  if (plain.demote) {
    const { operation, demotions, to, epoch, lastDefinition } = plain.demote;
    const seen = { ...decidedIn(epoch), ...(lastDefinition ? { lastDefinition } : {}) };
    return { kind: 'demote', operation, demotions: count(demotions), to, ...seen };
  }
  if (plain.setSiteRecord) {
    const { name, from, to } = plain.setSiteRecord;
    return { kind: 'setSiteRecord', name, from, to };
  }
  if (plain.changeSource) {
    const { from, to, epoch } = plain.changeSource;
    return { kind: 'changeSource', from, to, ...decidedIn(epoch) };
  }
  if (plain.markHistory) return { kind: 'markHistory', nonce: count(plain.markHistory.nonce) };
  if (plain.noop) return { kind: 'noop' };
  if (plain.skip) return { kind: 'skip', epoch: epochOf(count(plain.skip.epoch)), gtids: plain.skip.gtids };
  if (plain.allowBatches) return { kind: 'allowBatches' };
  if (plain.beginVersion5) return { kind: 'beginVersion5' };
  if (plain.finalizeUpgrade) return { kind: 'finalizeUpgrade', mysqlSeries: plain.finalizeUpgrade.mysqlSeries };
  return membershipFromPlain(plain, length);
}

function membershipFromPlain(plain: Wire.Value, length: number): LogValue {
  for (const kind of ['addMember', 'addLearner'] as const) {
    const add = plain[kind];
    if (add) return { kind, member: memberFromPlain(add.member), configVersion: count(add.configVersion) };
  }
  if (plain.removeMember) {
    const { node, configVersion } = plain.removeMember;
    return { kind: 'removeMember', node: nodeId(node), configVersion: count(configVersion) };
  }
  if (plain.replaceMember) {
    const { node, member, configVersion } = plain.replaceMember;
    const change = { node: nodeId(node), configVersion: count(configVersion) };
    return { kind: 'replaceMember', ...change, member: memberFromPlain(member) };
  }
  if (plain.setElection) {
    const { node, election, configVersion } = plain.setElection;
    return {
      kind: 'setElection',
      node: nodeId(node),
      election: ruleFromPlain(election),
      configVersion: count(configVersion),
    };
  }
  if (plain.setMaintenance) {
    const { node, on, configVersion } = plain.setMaintenance;
    return { kind: 'setMaintenance', node: nodeId(node), on, configVersion: count(configVersion) };
  }
  throw new PhxError('STORE_CORRUPT', `decode log value: ${length} bytes hold no known value`, {
    hint: 'If this node was downgraded, a newer build wrote this value. Reinstall the newer build.',
  });
}

function itemFromPlain(item: Wire.Item): AppendItem {
  if (item.part) {
    const { gtid, first, last, crc, events } = item.part;
    const part = { kind: 'part', gtid, first, last, crc, events: plainBytes(events) } as const;
    if (!item.part.xa) return item.part.defines ? { ...part, defines: true } : part;
    return { ...part, xa: xaFromPlain(item.part), ...(item.part.isOwnXa ? { isOwnXa: true } : {}) };
  }
  if (item.file) {
    const { name, formatDescription, tellsXa = false } = item.file;
    return { kind: 'file', name, formatDescription: plainBytes(formatDescription), ...(tellsXa ? { tellsXa } : {}) };
  }
  throw new PhxError('STORE_CORRUPT', 'decode log value: an append item is neither a file nor a part');
}

function xaFromPlain({ xa = 0, xid = '' }: Wire.Part): XaStep {
  const kind = XA_STEPS[xa - 1];
  if (kind === undefined) throw new PhxError('STORE_CORRUPT', `decode log value: ${xa} is no XA step`);
  // Older builds accepted such an XID (mysql/binlog/xa.ts), and their logs must stay readable.
  return xid.length > XID_CHARS_MAX ? { kind: 'unclear', xid: '' } : { kind, xid };
}

/** protobufjs returns a Buffer when it reads from one, and a shared empty array for an absent field. */
function plainBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Older logs do not record the incarnation. */
function proposer(incarnation: number | undefined): { incarnation?: number } {
  return incarnation === undefined || incarnation === 0 ? {} : { incarnation };
}

const decidedIn = (epoch: number): { epoch?: number } => (epoch === 0 ? {} : { epoch: count(epoch) });

/** Counters are encoded as doubles, so damaged bytes may decode to NaN, a negative number or a fraction. */
function count(n: number): number {
  if (Number.isSafeInteger(n) && n >= 0) return n;
  throw new PhxError('STORE_CORRUPT', `decode log value: ${n} is not a count`);
}
