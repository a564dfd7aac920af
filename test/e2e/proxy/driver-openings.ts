// Lists what popular drivers and frameworks send with their defaults, after a login and around a query.

const JDBC_TRACKED = 'autocommit,character_set_client,character_set_connection,character_set_results,time_zone';
const MARIADB_JDBC_3_5 =
  "set sql_mode=CONCAT(@@sql_mode,',STRICT_TRANS_TABLES')," +
  `session_track_system_variables=CONCAT('${JDBC_TRACKED},transaction_isolation',` +
  "IF(LOCATE('*',@@session_track_system_variables)>0 OR " +
  "FIND_IN_SET('last_gtid',LOWER(REPLACE(@@session_track_system_variables,' ','')))>0,',last_gtid',''))," +
  'session_track_schema=1,NAMES utf8mb4';

export const OPENINGS: Readonly<Record<string, readonly string[]>> = {
  'MySQL Connector/J': [
    '/* mysql-connector-j */SELECT @@session.auto_increment_increment AS auto_increment_increment, @@sql_mode AS sql_mode',
    'SET character_set_results = NULL',
    'SET autocommit=1',
    'SELECT @@session.transaction_read_only',
    'SET SQL_SELECT_LIMIT=10',
    'SET SQL_SELECT_LIMIT=DEFAULT',
  ],
  'MariaDB Connector/J': [MARIADB_JDBC_3_5, 'SELECT @@session.transaction_isolation'],
  // MySQL then warns about the strict mode, and the port has to leave that warning for the client.
  'MariaDB Connector/J, where sql_mode is empty': ["SET sql_mode = ''", MARIADB_JDBC_3_5],
  'MariaDB Connector/ODBC': [
    "SET session_track_schema= ON;SET session_track_system_variables='autocommit,transaction_isolation'",
    'SET SESSION SQL_AUTO_IS_NULL=0',
    'SET autocommit=1',
    'SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ',
  ],
  'MySQL Connector/ODBC': ['SET NAMES utf8', 'SET character_set_results = NULL', 'SET SQL_AUTO_IS_NULL = 0'],
  'MySQL Connector/NET': [
    'SELECT @@max_allowed_packet, @@character_set_client, @@license, @@sql_mode, @@lower_case_table_names;',
    'SELECT TIMEDIFF(NOW(), UTC_TIMESTAMP())',
    'SHOW COLLATION',
    'SET NAMES utf8mb4',
    'SET character_set_results=NULL',
  ],
  'MySqlConnector for .NET': ['SET NAMES utf8mb4;', 'SELECT CONNECTION_ID(), VERSION();'],
  'MySQL Connector/Python, with autocommit': [
    "SET NAMES 'utf8mb4' COLLATE 'utf8mb4_0900_ai_ci'",
    'SET @@session.autocommit = ON',
  ],
  Django: [
    'SET NAMES utf8mb4',
    'SET AUTOCOMMIT = 0',
    'SET AUTOCOMMIT = 1',
    "SELECT VERSION(), @@sql_mode, @@sql_auto_is_null, CONVERT_TZ('2001-01-01 01:00:00', 'UTC', 'UTC') IS NOT NULL",
    'SET SQL_AUTO_IS_NULL = 0; SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED',
    'SET default_storage_engine = INNODB',
  ],
  Rails: [
    "SET NAMES utf8mb4,  @@SESSION.sql_mode = CONCAT(CONCAT(@@sql_mode, ',STRICT_ALL_TABLES'), ',NO_AUTO_VALUE_ON_ZERO'), " +
      ' @@SESSION.sql_auto_is_null = 0, @@SESSION.wait_timeout = 2147483',
    'SHOW FULL FIELDS FROM `who`',
  ],
  Laravel: [
    'use `d`;',
    "set names 'utf8mb4' collate 'utf8mb4_unicode_ci'",
    'set time_zone="+00:00"',
    "set session sql_mode='NO_ENGINE_SUBSTITUTION'",
  ],
  'Go-MySQL-Driver': ['SELECT @@max_allowed_packet', 'SET NAMES utf8mb4 COLLATE utf8mb4_general_ci'],
  sqlx: [
    "SET sql_mode=(SELECT CONCAT(@@sql_mode, ',PIPES_AS_CONCAT,NO_ENGINE_SUBSTITUTION')),time_zone='+00:00',NAMES 'utf8mb4';",
  ],
  Diesel: [
    "SET time_zone = '+00:00';",
    ...['client', 'connection', 'results'].map((each) => `SET character_set_${each} = 'utf8mb4'`),
  ],
  'mysql and mysql_async for Rust': ['SELECT @@socket,@@max_allowed_packet,@@wait_timeout'],
  "Sequelize, and MariaDB's connector for Node.js": ['SET NAMES utf8mb4', "SET time_zone = '+00:00'"],
};
