/**
 * The rules the cluster's promises rest on, by name. Each is written down at every line of production code that holds
 * it, as `ruleHolds('its-name')`, so that a reader finds the line from the rule and the rule from the line. All hold, always:
 * only a test may switch one off, to see that the checkers and scripts notice (test/script/README.md).
 */
export const RULES = {
  // Paxos.
  majority: 'a value is chosen, a ballot won, by more than half of the voters',
  'nobody-waits-for-all': 'what more than half of the voters agreed to waits for none of the others',
  'accept-needs-promise': 'an acceptor accepts nothing below the ballot it promised',
  'highest-ballot-is-taken': 'of the values a new leader finds at an instance it proposes that of the highest ballot',
  'ack-after-fsync': 'a promise or an accepted leaves only when the record it rests on is on disk',
  'found-is-on-disk':
    'what a store finds when it is opened is on disk before anybody hears of it: the process before may have died between write and fsync',
  'torn-write-is-erased':
    'a store erases what a torn write left before it appends, or those bytes could join later records',
  'apply-in-order': 'a value is applied, and so acknowledged, only when every lower instance is chosen',
  'own-above-found': 'a new leader puts its own values only above the highest accepted one it found',
  'change-travels-alone': 'a change of the voters is proposed with nothing under way before, beside or behind it',
  'phase1-after-membership':
    'a ballot holds only for the voters it was won with: after a change of them phase 1 runs again',
  'change-held-by-new-majority':
    'nothing is proposed under new voters before a majority of them holds the change itself',
  'change-known-to-majority':
    'a change of the voters is answered only when a majority of the new ones has on disk that it was chosen',
  'lease-forbids-strangers': 'while a lease runs an acceptor promises nothing to anyone but its holder',
  'announced-at-once':
    'with nothing left under way the leader tells what is chosen without waiting for its next message',
  'renewal-never-waits': 'lease values have a window of their own beside bulk',
  'bulk-leaves-the-disk-free': 'bulk under way is no more than the disk syncs in a tenth of a second',
  // Who is an acceptor.
  'forgetful-store-does-not-vote': 'a store that is not the acceptor bound for its node learns but does not vote',
  'hole-is-amnesia': 'a store whose records are not numbered without a gap has forgotten, and says so',
  'store-that-went-back-is-refused': 'a store that has less on disk than it once confirmed is not talked to',
  'records-have-their-life':
    'of a store with as many records as it once confirmed, those have to be of the process that confirmed them',
  'change-counts-once-applied':
    'a change of the voters counts on every node, for all that follows, once it is applied there',
  'change-names-configuration': 'of two changes of one configuration of the members one is refused',
  'bad-value-needs-majority':
    'a bad value is replaced by an accepted one only if a majority of its voters said what they accepted',
  'barrier-asks-present-voters':
    'a barrier is passed once those it asked are still the voters by the log it waited for: newer ones may have chosen more',
  // The apply rule.
  'append-needs-epoch': 'an append counts only in the open epoch it was made under',
  'elect-needs-closed-epoch': 'an election follows the current epoch, and only once that is closed',
  'successor-executed-all': 'whoever becomes master names an index at or beyond the last completed transaction',
  'newer-mysql-waits': 'no node is elected whose MySQL is of a newer series than that of a voter that is alive',
  'chunks-do-not-count': 'an unfinished transaction makes nobody ineligible',
  'fence-names-epoch': 'a fence closes the epoch it names and no other',
  'closed-epoch-takes-nothing': 'a closed epoch takes no append, no chunk and no renewal',
  // What is kept of the log.
  'purge-keeps-what-is-needed':
    "nothing is purged that a member's MySQL does not hold durably, as long as the log is within its cap",
  'purge-leaves-a-majority-of-copies':
    "nothing is purged, cap or no cap, that fewer than a majority of the voters' MySQLs hold durably",
  'purge-keeps-unresolved-xa': 'nothing is purged from the oldest XA transaction on that is prepared and unresolved',
  // The lease.
  'lease-names-proposer': 'two processes that propose the same renewal propose two leases, each with its own clock',
  'lease-by-both-clocks': 'the holder counts its lease by whichever of its two clocks says that more time has passed',
  'lease-from-proposal': 'the holder counts its lease from before it proposed, and only what it proposed itself',
  'only-the-holder-states-its-lease':
    'reads rest on what the holder says of its own lease, never on what others learned',
  'quorum-read-is-asked-after':
    'what was read is confirmed by a barrier that began after it was read, never by one that was under way',
  'first-sighting-counts': 'a lease value seen again makes nobody wait anew',
  'takeover-from-accepting': 'a takeover waits from the first accepting of a renewal, not only from learning it',
  'lease-age-is-told': 'promises and catch-up say how old a renewal is, so that a newcomer does not wait for it again',
  // Reads through the proxy.
  'log-position-is-asked-after': 'a read uses only a position of the log that was requested after the read arrived',
  'write-is-shared-before-its-ok': 'a proxy worker tells the other workers of a write before it tells the client',
  'missed-writes-are-looked-up': 'a proxy worker that may have missed a write asks the log before a replica reads',
  'read-only-commands-are-listed': 'a read-only connection sends the master only commands that are known not to write',
  'read-only-is-set-before-each-statement':
    "the master's session of a read-only connection is made read-only again before each statement",
  // Session state on the statement-aware port.
  'hidden-change-keeps-reads-on-master':
    'once a trigger or function may have changed a session, its reads stay on the master and it ends with that master',
  'views-are-judged-by-definition': 'a read goes to a replica only if no view in it can reach the state of the session',
  // Batched apply.
  'batches-need-every-member': "no batch is sent before the log says that every member's build supports them",
  'batch-waits-for-its-dependencies':
    'a batch runs only after every batch that holds a transaction on which one of its members depends',
  'batch-members-are-not-sent-again':
    'a client of the dump port does not get the rows of transactions that it holds as members of a batch',
  'marker-comes-before-empty-transactions':
    'an outside replica is told that it holds a batch before the hole of that batch loses its shape',
  'only-new-holes-are-batches':
    'a hole that a mysqld had when it was attached is never taken for a batch because of its shape alone',
  'holes-are-closed-before-promotion': 'a mysqld is opened for writes only with the holes of its batches closed',
  'batch-error-is-retried-unbatched':
    'an applier error counts against the data of a node only if it happened in a stream without batches',
  // Agent and MySQL.
  'stand-needs-all-executed': 'a node stands only with all the log holds executed by its MySQL',
  'promote-needs-all-executed': 'whoever was elected opens for writes only with exactly what the log holds executed',
  'stand-logs-xa':
    'while XA transactions are prepared only a mysqld stands, or takes over, that will log what becomes of them',
  'promote-logs-xa': 'whoever was elected opens for writes only if it will log what becomes of XA transactions',
  'xa-prepared-as-logged': 'a replica whose MySQL holds other XA transactions prepared than the log is out of service',
  'holes-are-closed-before-attach':
    'before a mysqld is attached, every transaction before its last executed one is added to its gtid_executed',
  'only-resolved-xa-is-filled-in':
    'no XA PREPARE is counted as executed for a MySQL that has not executed its commit or rollback',
  'logged-is-flushed': 'a replica that logs what it replicates flushes its redo at each commit',
  'only-who-stood-promotes': 'an election that this mysqld did not stand for, or that was chosen late, is given back',
  'founder-is-empty':
    'the first value of a log is proposed only by a node whose MySQL holds nothing, or just what it was adopted with',
  'extra-behind-barrier': 'what MySQL has executed is called extra only by a store that knows all that was chosen',
  'never-the-last-copy': "a node's data is replaced only while somebody else is known to have all of it",
  'one-copy-at-a-time': "a node's data is not replaced while another's is, unless two others have all of it",
  'refused-setting-is-not-damage': 'a node whose mysqld refuses a setting keeps its data',
  'skip-needs-no-master': 'a transaction is skipped only while no epoch is open',
  'skipped-changes-are-removed': 'a node whose data has the changes of a skipped transaction is re-cloned',
  'delete-repair-ends-at-ddl': 'deletes are repaired only while the keys of their tables are known',
  'former-master-stays-offline':
    'a former master takes readers only once every bound of its lease has run out, at every proxy',
  'release-after-closing': 'the epoch of a live mysqld is given back only with every session on it closed',
  'transfer-after-closing':
    'an epoch is handed over only with every session on its mysqld closed, none to be opened, and nothing under way',
  'no-way-back-from-a-transfer':
    'a master that may have handed over, whatever it heard of that, does not open its mysqld again',
  'release-after-reap': 'a lease is given back only once mysqld is dead and reaped',
  'cut-waits-for-the-lock': 'nothing is cut while any process holds the lock of the data directory',
  'cut-behind-fence': 'a tail is cut only behind a barrier, with every epoch of its own closed',
  'cut-by-the-settled-log':
    'what a tail is cut by has applied at least what the barrier brought and what closed the epoch',
  'numbers-are-never-reused': 'a server that lost transactions to a cut gets a new name, and so new GTIDs',
  'number-is-not-content': 'a transaction is held by the log only if its checksum is that of the log as well',
  'cut-is-rolled-back': 'a server that has executed what was cut from its binlog does not serve',
  'unsynced-master-is-marked': 'a master stops syncing its commits only after a marker on its disk says so',
  'marker-outlasts-unsynced-writes':
    'the marker of a mysqld that lives on is removed only after its binlog and its redo log are on disk',
  'unsynced-binlog-is-discarded': 'mysqld never starts with a binlog that is marked as unsynced',
  'lost-numbers-are-not-reused': 'a server whose binlog is discarded gets a new server_uuid',
  'copied-uuid-is-replaced': 'a node that finds the auto.cnf of another node gets a new server_uuid',
  'master-saves-its-gtids':
    'the agent of an unsynced master notes the GTIDs of statements that change nothing in InnoDB before the log purges them',
  'crash-at-rotation-is-doubted':
    'a former master that may have crashed while it rotated its binlog is cloned, and not sent the end of that file again',
  'dead-master-reports-less': 'the log is not purged by the last commits of an unsynced master whose mysqld has died',
  'service-accounts-are-repaired': "the master repairs the cluster's accounts after a write to the grant tables",
  'bad-settings-roll-back':
    'a mysqld that does not start with new settings is started with its last good ones before its data is doubted',
  'cut-no-less': 'the cut of a binlog leaves no transaction the log does not hold',
  'cut-no-more': 'the cut of a binlog takes no transaction the log holds',
  // Logins on the statement-aware port.
  'tls-is-required-of-the-client':
    "REQUIRE SSL and require_secure_transport apply to the client's connection, not to the port's connection to a server",
  'saved-password-is-checked': 'the port does not log in for a client with a password that the server would refuse',
} as const satisfies Readonly<Record<string, string>>;

export type Rule = keyof typeof RULES;

const off = new Set<Rule>();
let allHold = true;

/** True, unless a test switched the rule off. */
export function ruleHolds(rule: Rule): boolean {
  return allHold || !off.has(rule);
}

/** Tests only. Returns what switches exactly these on again; the whole process is concerned until then. */
export function switchOff(...rules: readonly Rule[]): () => void {
  const fresh = rules.filter((rule) => !off.has(rule));
  for (const rule of fresh) off.add(rule);
  allHold = off.size === 0;
  return () => {
    for (const rule of fresh) off.delete(rule);
    allHold = off.size === 0;
  };
}
