import { expect, test } from 'vitest';
import { withSubstitutedEngines } from '../../../../../mysql/binlog/applier/substituted-engines.ts';
import { EVENT_TYPE } from '../../../../../mysql/binlog/binlog-event.ts';
import { ddlIn, withDdl } from '../../../../../mysql/binlog/ddl-event.ts';
import { eventsOf } from '../../fixtures.ts';

const recorded = eventsOf('dump-plain.bin')
  .map((event) => Buffer.from(event))
  .find((event) => event[4] === EVENT_TYPE.QUERY && ddlIn(event) !== null) as Buffer;
const sent = (sql: string) => ddlIn(withSubstitutedEngines(withDdl(recorded, sql)));

test.each([
  ['CREATE TABLE t (a INT) ENGINE=MEMORY', 'CREATE TABLE t (a INT) ENGINE= InnoDB '],
  ["ALTER TABLE s.t ADD b INT, engine 'myisam'", 'ALTER TABLE s.t ADD b INT, engine  InnoDB '],
  ['CREATE TABLE t (a INT) /*!50100 ENGINE = `HEAP` */', 'CREATE TABLE t (a INT) /*!50100 ENGINE =  InnoDB  */'],
  ['CREATE TABLE t (a INT) ENGINE=BLACKHOLE', 'CREATE TABLE t (a INT) ENGINE= InnoDB '],
])('%s names InnoDB', (logged, expected) => expect(sent(logged)).toBe(expected));

test.each([
  "CREATE TABLE t (engine INT, memory INT) COMMENT 'ENGINE=MEMORY'",
  'ALTER TABLE t CHANGE engine memory INT',
  'ALTER TABLE t RENAME COLUMN engine TO memory',
  'ALTER TABLE t ADD a INT AFTER engine, ADD memory INT',
  'CREATE TABLE engine (a INT) ENGINE=InnoDB',
  'CREATE PROCEDURE p () CREATE TEMPORARY TABLE t (a INT) ENGINE=MEMORY',
])('%s stays as it is', (sql) => expect(sent(sql)).toBe(sql));
