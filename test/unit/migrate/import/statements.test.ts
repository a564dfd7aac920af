import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { planAccounts } from '../../../../migrate/accounts/accounts.ts';
import { statementsOf } from '../../../../migrate/import/statements.ts';
import { count } from '../../../support/tier.ts';
import { planned } from './dumps.ts';

const FUZZ = { seed: 1, numRuns: count(20_000, 200) };
/** Text that would mean something outside a string. */
const TRAPS = [
  ...[
    ';',
    ';;',
    "'",
    '"',
    '`',
    '\\',
    '\n',
    '\r\n',
    '\0',
    '\xff',
    '\x95',
    '#',
    '-- ',
    '/*',
    '*/',
    '/*!50003 ',
    '(',
    ')',
  ],
  ...['\nDELIMITER ;;\n', ';\nSET @@SESSION.SQL_LOG_BIN= 0;\n', ') ENGINE=MyISAM', 'DEFINER=`root`@`localhost`'],
  ...[';\nUSE `mysql`;\n', '\n-- Dump completed\n', '\n-- MySQL dump 10.13\n', 'NO_AUTO_CREATE_USER'],
];
const byte = fc.integer({ min: 0, max: 255 }).map((code) => String.fromCharCode(code));
const awkward = fc.array(fc.oneof(fc.constantFrom(...TRAPS), byte), { maxLength: 12 }).map((parts) => parts.join(''));
const chunkSizes = fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1, maxLength: 5 });
const literal = fc
  .tuple(awkward, fc.boolean())
  .map(([text, doubled]) => `'${text.replaceAll('\\', '\\\\').replaceAll("'", doubled ? "''" : "\\'")}'`);
const name = awkward.map((text) => `\`${text.replaceAll('`', '``')}\``);

describe('splitting a dump into statements', () => {
  it('drops the comments between statements, keeps those inside, and counts lines', async () => {
    const { statements, lines } = await planned(
      "/*M!999999\\- enable the sandbox mode */\n-- it's\n# a; b\nDO 1 /* ; ' */ + 2;;\r\n\nDO 3--1, -- ;\n4;",
    );
    expect(statements).toEqual(["DO 1 /* ; ' */ + 2", 'DO 3--1, -- ;\n4']);
    expect(lines).toEqual([4, 6]);
  });

  it('follows DELIMITER', async () => {
    const { statements } = await planned('DELIMITER ;;\r\nCREATE EVENT e DO BEGIN DO 1; END ;;\ndelimiter ;\nDO 2;');
    expect(statements).toEqual(['CREATE EVENT e DO BEGIN DO 1; END ', 'DO 2']);
  });

  it.each([
    ['NO_BACKSLASH_ESCAPES', "SET sql_mode = 'NO_BACKSLASH_ESCAPES'", String.raw`DO 'a\'`],
    ['ANSI_QUOTES', "SET sql_mode = 'ANSI_QUOTES'", String.raw`DO "a\"`],
    ['a second byte of GBK that looks like a backslash', '/*!50503 SET NAMES gbk */', "DO '\x95\\'"],
    ['a second byte of Shift JIS that looks like a backquote', 'SET character_set_client = sjis', 'DO \x83`'],
  ])('reads by the settings of the session: %s', async (_, setting, statement) => {
    const save = 'SET @mode = @@sql_mode, @charset = @@character_set_client';
    const restore = 'SET sql_mode = @mode, character_set_client = @charset';
    const all = [save, setting, statement, restore, `DO '\x95\\';', "\\";"`];
    expect((await planned(`${all.join(';\n')};`)).statements).toEqual(all);
  });

  it.each([
    ['DO 1;\nINSERT INTO t VALUES (1),(2)', /ends inside the statement or comment that begins in line 2/],
    ["DO 'a;", /ends inside the statement/],
    ['DO 1; /* a', /ends inside the statement/],
    ['-- MySQL dump 10.13\nDO 1;\n', /lacks its last line/],
    ['-- MySQL dump 10.13\nDO 1;\n-- MySQL dump 10.13\n-- Dump completed\n', /ends before line 3 lacks its last line/],
    ['mysqldump: [Warning] Using a password\nDO 1;', /Line 1 is not a statement of a dump.*"mysqldump: \[Warning\]/],
  ])('refuses %j', async (text, message) => {
    await expect(planned(text)).rejects.toThrow(message);
  });

  it('stops reading at a statement that is too long', async () => {
    let read = 0;
    async function* endless(): AsyncGenerator<Buffer> {
      yield Buffer.from("DO 1;\nDO '");
      for (; read < 1_000_000; read += 100) yield Buffer.alloc(100, 'x');
    }
    const mode = () => ({ charset: 'utf8mb4', backslashEscapes: true, ansiQuotes: false });
    const all = Array.fromAsync(statementsOf(endless(), { mode, statementBytesMax: 1000 }));
    await expect(all).rejects.toThrow('The statement in line 2 is longer than 1000 bytes.');
    expect(read).toBeLessThan(3000);
  });
});

describe('fuzzing', () => {
  it('never alters a row, a name or a comment, however the text arrives', async () => {
    const table = fc.tuple(name, name, literal, literal, fc.array(literal, { minLength: 1, maxLength: 3 }));
    const property = fc.asyncProperty(fc.array(table, { maxLength: 3 }), chunkSizes, async (tables, chunkSizes) => {
      const statements = (engine: string): string[] =>
        tables.flatMap(([table, column, preset, comment, rows]) => [
          `CREATE TABLE ${table} (${column} varbinary(99) DEFAULT ${preset}) ENGINE=${engine} COMMENT=${comment}`,
          `INSERT INTO ${table} VALUES (${rows.join('),(_binary ')})`,
        ]);
      const body = statements('MyISAM').map((sql) => `${sql};\n`);
      const dump = `-- MySQL dump 10.13\n${body.join('')}-- Dump completed\n`;
      expect((await planned(dump, { chunkSizes })).statements).toEqual(statements('InnoDB'));
    });
    await fc.assert(property, FUZZ);
  });

  it('gives a result or a clear error for any text, and the same one however the text arrives', async () => {
    const starts = [
      ...['SET ', 'SET NAMES gbk;', "SET sql_mode='NO_BACKSLASH_ESCAPES';", 'USE ', 'DROP TABLE ', 'DROP DATABASE '],
      ...['CREATE ', 'CREATE TABLE t (', 'GRANT ', 'DELIMITER ', ';\n', '=', '@', ',', '.', ' '],
      'USE mysql;INSERT INTO user (user,User_attributes) VALUES (',
      ...["'a','[1]');", `'a','{"Restrictions":1}');`, `'a','{"Restrictions":[null]}');`],
    ];
    const soup = fc.array(fc.oneof(fc.constantFrom(...starts), awkward), { maxLength: 12 });
    const outcome = async (text: string, chunkSizes: readonly number[]): Promise<unknown> => {
      try {
        const { statements, lines, planner, report } = await planned(text, { chunkSizes });
        return [statements, lines, planAccounts(planner.grantTables, () => false, report), report.lines()];
      } catch (error) {
        if (error instanceof PhxError) return error.message;
        throw error;
      }
    };
    const property = fc.asyncProperty(soup, chunkSizes, async (parts, sizes) => {
      expect(await outcome(parts.join(''), sizes)).toEqual(await outcome(parts.join(''), []));
    });
    await fc.assert(property, FUZZ);
  });
});
