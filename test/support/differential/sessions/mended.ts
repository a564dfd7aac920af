// Holds a fixed scenario for each fault that the ports have had.

import type { Scenario, Step } from './step.ts';

const AT_EACH_PORT = ['split', 'rw', 'ro'].flatMap((port) =>
  ['plain', 'tls'].map((security) => `0 \\visit ${port} 2 127.0.0.2 ${security} right`),
);

/** A step begins with the number of its session. */
const STEPS: Readonly<Record<string, readonly string[]>> = {
  'USE reloads the privileges on the replica too': [
    '1 SELECT * FROM t',
    '0 REVOKE SELECT ON $db.* FROM $app',
    '1 USE $db',
    '1 SELECT * FROM t',
    '0 \\elsewhere GRANT SELECT ON $db.* TO $app',
    '1 \\use $db',
    '1 SELECT * FROM t',
  ],
  'a login lacks what was revoked while the replicas lag': [
    '0 \\lag',
    '0 \\elsewhere REVOKE SELECT ON $db.* FROM $app',
    '1 SELECT * FROM t',
  ],
  'a login has what was granted while the replicas lag': [
    '0 \\lag',
    '0 GRANT SELECT ON *.* TO $app',
    '1 SELECT * FROM $other.t',
  ],
  'a login has its default role while the replicas lag': [
    '0 \\lag',
    '0 SET DEFAULT ROLE ALL TO $app',
    '1 SELECT * FROM $other.t',
  ],
  'a role outlasts a reset': ['1 SET ROLE $role', '1 \\reset', '1 SELECT * FROM $other.t'],
  'equivalents open no transaction': [
    '0 SET autocommit = 0',
    '0 KILL QUERY $id1',
    '0 KILL $outsider',
    '0 FLUSH RELAY LOGS',
    '0 SET innodb_strict_mode = 0',
    '1 UPDATE t SET v = 1 WHERE id = 20',
    '0 SELECT * FROM t',
  ],
  'a procedure that refuses the caller opens no transaction': [
    '0 GRANT EXECUTE ON *.* TO $app',
    '1 SET autocommit = 0',
    '1 KILL QUERY $id0',
    '1 SET innodb_strict_mode = 0',
    '1 \\ping',
  ],
  'equivalents take no snapshot': [
    '0 BEGIN',
    '0 KILL QUERY $id1',
    '0 KILL $outsider',
    '0 SET innodb_strict_mode = 0',
    '1 UPDATE t SET v = 1 WHERE id = 20',
    '0 SELECT * FROM t',
  ],
  'equivalents do not use up SET TRANSACTION': [
    '0 SET TRANSACTION READ ONLY',
    '0 KILL QUERY $id1',
    '0 KILL $outsider',
    '0 SET innodb_strict_mode = 0',
    '0 UPDATE t SET v = 1 WHERE id = 10',
  ],
  'KILL replaces the warnings and the row count': [
    '1 SELECT v / 0 FROM t WHERE id = 10',
    '1 KILL QUERY $id2',
    '1 SHOW WARNINGS',
    '1 KILL $id2',
    '1 SELECT ROW_COUNT()',
  ],
  'a refusal of the port replaces the row count': ['1 BEGIN', '1 KILL $id0', '1 SELECT ROW_COUNT()'],
  'a warning of the port keeps the row count': ['0 SHOW REPLICAS', '0 SELECT ROW_COUNT()'],
  'a SET list is computed once': [
    "0 SET @a = GET_LOCK('$lock', 0), innodb_strict_mode = 0",
    '0 SET @a = (@b := IFNULL(@b, 0) + 1), sql_log_bin = 1',
  ],
  'a SET list that fails changes nothing': [
    "0 SET @a = @@innodb_strict_mode, innodb_strict_mode = 0, time_zone = 'nowhere'",
    '0 SHOW WARNINGS',
    "0 SET innodb_strict_mode = 0, sql_require_primary_key = 'perhaps'",
  ],
  'a SET list sees the values from before it': ['0 SET innodb_strict_mode = 0, @a = @@innodb_strict_mode'],
  'only the comments for this version are run': [
    '0 SET innodb_strict_mode = 0 /*!99999 , wait_timeout = 777 */ /*!50700 , div_precision_increment = 2 */',
    '0 FLUSH ERROR LOGS /*!99999 , NOTHING */',
  ],
  'a read sees a write through another node': [
    '1 SELECT * FROM t',
    '0 \\lag',
    '2 INSERT INTO t VALUES (31, 1)',
    '1 SELECT * FROM t',
  ],
  'an account for the address of the nodes admits nobody else': [
    "0 \\elsewhere CREATE USER $guest@'127.0.0.1' IDENTIFIED BY 'right'",
    ...AT_EACH_PORT,
  ],
  'a locked account is not passed over': [
    "0 \\elsewhere CREATE USER $guest@'%' IDENTIFIED BY 'right'",
    "0 \\elsewhere CREATE USER $guest@'127.0.0.2' IDENTIFIED BY 'right' ACCOUNT LOCK",
    ...AT_EACH_PORT,
  ],
  'a blocked account is blocked on every port': [
    "0 \\elsewhere CREATE USER $guest@'%' IDENTIFIED BY 'right' FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1",
    '0 \\visit rw 1 127.0.0.2 plain wrong',
    ...AT_EACH_PORT,
  ],
  "a reader's KILL through another node hits no bystander": [
    '3 \\cancel ro 2 127.0.0.1 plain KILL QUERY',
    '3 \\cancel ro 3 127.0.0.1 plain KILL QUERY',
  ],
  'a reader cannot commit an XA transaction': [
    "0 \\elsewhere XA START '$xid'; INSERT INTO $other.t VALUES (50, 0); XA END '$xid'; XA PREPARE '$xid'",
    "3 \\try XA COMMIT '$xid'",
  ],
  'a savepoint before the first table survives a switchover': [
    '1 SET autocommit = 0',
    '1 SAVEPOINT s',
    '0 \\switchover',
    '1 \\during INSERT INTO t VALUES (21, 1)',
    '1 \\during ROLLBACK TO s',
  ],
};

export const MENDED: readonly Scenario[] = Object.entries(STEPS).map(([name, steps], i) => ({
  name,
  eofPackets: i % 2 === 1,
  steps: steps.map((step): Step => [Number(step[0]), step.slice(2)]),
}));
