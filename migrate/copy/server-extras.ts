/** Deals with what a server has outside its users' schemas. The source's later statements may name any of it. */

import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { ByteSession } from '../shared/byte-session.ts';
import { qualified } from '../shared/definitions.ts';
import type { Report } from '../shared/report.ts';

const SYSTEM_SCHEMAS = "('mysql', 'sys')";
const STAND_IN = "'This only stands in for a routine of the server that the cluster was copied from.'";
/** The account is locked, and every MySQL has it. */
const STAND_IN_DEFINER = "DEFINER = 'mysql.sys'@localhost";

/** Each query lists the names of one kind of thing that is not copied. */
const NOT_COPIED: Readonly<Record<string, string>> = {
  components: 'SELECT component_urn FROM mysql.component',
  plugins: "SELECT name FROM mysql.plugin WHERE name <> 'clone' AND name NOT LIKE 'rpl_semi_sync%'",
  'loadable functions': 'SELECT name FROM mysql.func',
  'FEDERATED servers': 'SELECT Server_name FROM mysql.servers',
  'resource groups': 'SELECT RESOURCE_GROUP_NAME FROM information_schema.RESOURCE_GROUPS',
  'tables in schema sys':
    "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'sys' AND TABLE_TYPE = 'BASE TABLE'",
};

export async function copyServerExtras(source: ByteSession, copy: ByteSession, report: Report): Promise<void> {
  await copySpatialSystems(source, copy);
  const standIns = [...(await standInForRoutines(source, copy)), ...(await standInForViews(source, copy))];
  if (standIns.length > 0)
    report.warn(`These have become empty stand-ins, so that grants can name them: ${utf8Of(standIns.join(', '))}.`);
  for (const [kind, list] of Object.entries(NOT_COPIED)) {
    const names = await lacking(source, copy, list);
    if (names.length > 0) report.warn(`These ${kind} of the source were not copied: ${utf8Of(names.join(', '))}.`);
  }
}

/** Returns the rows that the query gives only on the source. */
async function lacking(source: ByteSession, copy: ByteSession, sql: string): ReturnType<ByteSession['rows']> {
  const present = new Set((await copy.rows(sql)).map((row) => row.join('\0')));
  return (await source.rows(sql)).filter((row) => !present.has(row.join('\0')));
}

async function copySpatialSystems(source: ByteSession, copy: ByteSession): Promise<void> {
  const systems = 'information_schema.ST_SPATIAL_REFERENCE_SYSTEMS';
  for (const [id] of await lacking(source, copy, `SELECT SRS_ID FROM ${systems}`)) {
    const [[name = '', definition = '', organization, theirId, description] = []] = await source.rows(
      `SELECT SRS_NAME, DEFINITION, ORGANIZATION, ORGANIZATION_COORDSYS_ID, DESCRIPTION FROM ${systems} WHERE SRS_ID = ${id}`,
    );
    await copy.run(`CREATE SPATIAL REFERENCE SYSTEM ${id} NAME ${sqlText(name)} DEFINITION ${sqlText(definition)}
      ${organization ? `ORGANIZATION ${sqlText(organization)} IDENTIFIED BY ${theirId}` : ''}
      ${description ? `DESCRIPTION ${sqlText(description)}` : ''}`);
  }
}

/** The routines of a hosted service administer its server, so their code must not run on the cluster. */
async function standInForRoutines(source: ByteSession, copy: ByteSession): Promise<readonly string[]> {
  const routines = await lacking(
    source,
    copy,
    `SELECT ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_TYPE FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA IN ${SYSTEM_SCHEMAS}`,
  );
  for (const [schema = '', name = '', type] of routines) {
    const [returns, end] = type === 'FUNCTION' ? ['RETURNS INT', 'RETURN NULL; END'] : ['', 'END'];
    await copy.run(`CREATE ${STAND_IN_DEFINER} ${type} ${qualified({ schema, name })} () ${returns}
      NO SQL SQL SECURITY INVOKER COMMENT ${STAND_IN} BEGIN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = ${STAND_IN}; ${end}`);
  }
  return routines.map(([schema, name]) => `${schema}.${name}`);
}

async function standInForViews(source: ByteSession, copy: ByteSession): Promise<readonly string[]> {
  const views = await lacking(
    source,
    copy,
    `SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.VIEWS WHERE TABLE_SCHEMA IN ${SYSTEM_SCHEMAS}`,
  );
  for (const [schema = '', name = ''] of views) {
    const columns = await source.rows(`SELECT COLUMN_NAME FROM information_schema.COLUMNS
      WHERE TABLE_SCHEMA = ${sqlText(schema)} AND TABLE_NAME = ${sqlText(name)} ORDER BY ORDINAL_POSITION`);
    await copy.run(`CREATE ${STAND_IN_DEFINER} SQL SECURITY INVOKER VIEW ${qualified({ schema, name })}
      AS SELECT ${columns.map(([column = '']) => `NULL AS ${quotedName(column)}`).join(', ') || 'NULL'} LIMIT 0`);
  }
  return views.map((names) => names.join('.'));
}
