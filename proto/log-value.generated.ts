// `npm run proto` generates this file from log-value.proto. Do not edit it.

export interface AddLearner {
  'member': (Member | null);
  'configVersion': (number);
}

export interface AddMember {
  'member': (Member | null);
  'configVersion': (number);
}

export interface Append {
  'epoch': (number);
  'follows': (number);
  'items': (Item)[];
}

export interface Baseline {
  'node': (number);
  'gtidSet': (string);
  'members': (Member)[];
  'logVersion': (number);
  /**
   * What a standby cluster follows (mysqld/standby-source.ts). It needs log version 2.
   */
  'source': (string);
}

export interface ChangeSettings {
  'version': (number);
  'set': (Setting)[];
  'unset': (string)[];
}

export interface ChangeSource {
  'from': (string);
  'to': (string);
  'epoch': (number);
}

export interface Demote {
  'operation': (string);
  'demotions': (number);
  'to': (string);
  'epoch': (number);
  'lastDefinition': (string);
}

export interface Elect {
  'node': (number);
  'basedOnEpoch': (number);
  'executedUpTo': (number);
  'incarnation': (number);
}

export interface Fence {
  'epoch': (number);
  'basedOnRenewal': (number);
  'by': (number);
  'release': (boolean);
}

export interface FileStart {
  'name': (string);
  'formatDescription': (Uint8Array);
  'tellsXa': (boolean);
}

export interface FinalizeUpgrade {
  'mysqlSeries': (string);
}

export interface Item {
  'file'?: (FileStart | null);
  'part'?: (Part | null);
  'body'?: "file"|"part";
}

export interface MarkHistory {
  'nonce': (number);
}

export interface Member {
  'node': (number);
  'storeId': (string);
  /**
   * 0 voter, 1 learner, 2 witness
   */
  'kind': (number);
  /**
   * 0 neutral, 1 prefer, 2 never
   */
  'election': (number);
  /**
   * '' = as configured
   */
  'host': (string);
  'rpc': (number);
  /**
   * For this port and the following ones, 0 = as configured.
   */
  'rw': (number);
  'ro': (number);
  'dump': (number);
  'mysql': (number);
  'http': (number);
  /**
   * The node is not elected and serves no reads.
   */
  'maintenance': (boolean);
}

export interface NamedHold {
  'name': (string);
  'from': (number);
  'next': (number);
}

export interface Noop {
}

export interface Part {
  'gtid': (string);
  'first': (boolean);
  'last': (boolean);
  'crc': (number);
  'events': (Uint8Array);
  /**
   * The effect on the XA transaction `xid`: 0 none (and in old logs), 1 prepare, 2 commit, 3 rollback, 4 unclear.
   */
  'xa': (number);
  /**
   * X'gtrid in hex',X'bqual in hex',format id
   */
  'xid': (string);
  /**
   * These count from log version 5 on (mysql/binlog/transaction-stream.ts).
   */
  'isOwnXa': (boolean);
  'defines': (boolean);
}

export interface RemoveMember {
  'node': (number);
  'configVersion': (number);
}

export interface Renew {
  'epoch': (number);
  'renewal': (number);
  'incarnation': (number);
}

export interface ReplaceMember {
  'node': (number);
  'member': (Member | null);
  'configVersion': (number);
}

export interface ReplaceStore {
  'node': (number);
  'oldStoreId': (string);
  'newStoreId': (string);
  'configVersion': (number);
}

export interface SetCheck {
  'version': (number);
  'json': (string);
}

export interface SetElection {
  'node': (number);
  'election': (number);
  'configVersion': (number);
}

export interface SetHolds {
  'version': (number);
  'list': (NamedHold)[];
}

export interface SetMaintenance {
  'node': (number);
  'on': (boolean);
  'configVersion': (number);
}

export interface SetOperation {
  'version': (number);
  'id': (string);
  'what': (string);
  'by': (string);
  'since': (number);
}

export interface SetPause {
  'version': (number);
  'since': (number);
  'until': (number);
  'by': (string);
}

export interface SetSiteRecord {
  'name': (string);
  'from': (string);
  'to': (string);
}

export interface SetWantedVoters {
  'voters': (number);
  'configVersion': (number);
}

export interface Setting {
  'name': (string);
  'value': (string);
}

export interface Skip {
  'epoch': (number);
  'gtids': (string);
}

export interface Transfer {
  'epoch': (number);
  'to': (number);
  'executedUpTo': (number);
}

export interface Value {
  'noop'?: (Noop | null);
  'baseline'?: (Baseline | null);
  'append'?: (Append | null);
  'elect'?: (Elect | null);
  'renew'?: (Renew | null);
  'fence'?: (Fence | null);
  'transfer'?: (Transfer | null);
  'replaceStore'?: (ReplaceStore | null);
  'addMember'?: (AddMember | null);
  'addLearner'?: (AddLearner | null);
  'removeMember'?: (RemoveMember | null);
  'replaceMember'?: (ReplaceMember | null);
  'setElection'?: (SetElection | null);
  'finalizeUpgrade'?: (FinalizeUpgrade | null);
  'setMaintenance'?: (SetMaintenance | null);
  /**
   * Raises the log to version 2.
   */
  'allowBatches'?: (Noop | null);
  'changeSettings'?: (ChangeSettings | null);
  'skip'?: (Skip | null);
  'setHolds'?: (SetHolds | null);
  'changeSource'?: (ChangeSource | null);
  /**
   * It needs log version 3.
   */
  'setCheck'?: (SetCheck | null);
  /**
   * It needs log version 3.
   */
  'setPause'?: (SetPause | null);
  /**
   * It needs log version 3.
   */
  'setWantedVoters'?: (SetWantedVoters | null);
  /**
   * It needs log version 4.
   */
  'markHistory'?: (MarkHistory | null);
  /**
   * It needs log version 4.
   */
  'setOperation'?: (SetOperation | null);
  /**
   * It needs log version 4.
   */
  'demote'?: (Demote | null);
  /**
   * It needs log version 4.
   */
  'setSiteRecord'?: (SetSiteRecord | null);
  /**
   * Raises the log to version 5.
   */
  'beginVersion5'?: (Noop | null);
  'body'?: "noop"|"baseline"|"append"|"elect"|"renew"|"fence"|"transfer"|"replaceStore"|"addMember"|"addLearner"|"removeMember"|"replaceMember"|"setElection"|"finalizeUpgrade"|"setMaintenance"|"allowBatches"|"skip"|"changeSettings"|"setHolds"|"changeSource"|"setCheck"|"setPause"|"setWantedVoters"|"markHistory"|"setOperation"|"demote"|"setSiteRecord"|"beginVersion5";
}
