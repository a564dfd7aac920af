// Generates random statements about scheduled events, in the many ways in which MySQL lets them be written.

import type { Prng } from '../../../base/prng.ts';

/** Statements for one session. The last one concerns events, and MySQL may refuse it. */
export type EventCase = Readonly<{ charset: string; sqlMode: string; setup: readonly string[]; statement: string }>;

export const SCHEMAS = ['shop', 'caf\u00e9', 'a`b'] as const;

/** Each character set with names that it can spell. Many name the same event, and some only look as if they did. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  utf8mb4: ['café', 'CAFÉ', 'straße', 'STRASE', 'İ', 'ёж', 'ЕЖ', 'йод', 'иод', '表', 'ΟΔΟΣ', 'οδος', 'a\u00a0b', 'š'],
  latin1: ['café', 'CAFÉ', 'straße', 'š'],
  cp1251: ['ёж', 'ЕЖ', 'йод', 'иод'],
  // The second byte of this name is a backslash in sjis. That of the next is a backquote in gbk.
  sjis: ['表'],
  gbk: ['表', '乣'],
};
const ASCII_NAMES = ['e', 'E', 'cafe', 'i', 'enable', 'disable', 'do', 'a b', 'a`b', 'a"b', 'a\\', 'a.b', '1e'];
const SQL_MODES = ['', 'ANSI_QUOTES', 'NO_BACKSLASH_ESCAPES', 'ANSI,NO_BACKSLASH_ESCAPES'];
const GAPS = [
  '\n',
  '\t',
  '/* DISABLE */',
  '/* ENABLE DO */',
  " # ENABLE it's\n",
  ' -- DISABLE "\n',
  // MySQL logs CREATE EVENT without its version comments, and joins the words around one that has no space before it.
  ' /*!99999 ENABLE /* x */ DISABLE */',
  ' /*!999999 DO */',
];
const VARIABLES = ['@t', '@do', '@enable', '@disable', '@x.enable', '@`do`', "@'disable'"];
export const VARIABLES_SQL = `SET ${VARIABLES.map((name) => `${name} = NOW() + INTERVAL 1 YEAR`).join(', ')}`;

export function randomEventCase(random: Prng): EventCase {
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)] as T;
  const maybe = (words: readonly string[], oneIn = 2): readonly string[] => (random.below(oneIn) === 0 ? words : []);
  const charset = pick(['utf8mb4', 'utf8mb4', ...Object.keys(NAMES)]);
  const sqlMode = pick(SQL_MODES);
  const backslash = sqlMode.includes('NO_BACKSLASH') ? "'\\'" : "'\\''";

  const quoted = (name: string): string => {
    if (/^[a-z\u00a0-\uffff]+$/i.test(name) && random.below(2) === 0) return name;
    const quote = sqlMode.includes('ANSI') ? pick(['`', '"']) : '`';
    return quote + name.replaceAll(quote, quote + quote) + quote;
  };
  const schemas = SCHEMAS.filter((name) => /^(utf8mb4|latin1|gbk)$/.test(charset) || !name.includes('\u00e9'));
  const schema = (): string => quoted(pick([...schemas, 'shop', 'SHOP']));
  const event = (): string =>
    (random.below(3) === 0 ? `${schema()}.` : '') + quoted(pick(pick([ASCII_NAMES, NAMES[charset] ?? []])));
  const time = (): string =>
    pick([
      pick(VARIABLES),
      pick(VARIABLES),
      "'2037-01-01 00:00:00'",
      '20370101000000.0',
      'NOW() + INTERVAL 9 + RAND() YEAR',
      'NOW() + INTERVAL 9 + 0 * LAST_INSERT_ID() YEAR',
      `NOW() + INTERVAL 9 + LENGTH(${backslash}) YEAR`,
      `NOW() + INTERVAL 9 + LENGTH('${pick(NAMES[charset] ?? [])}') YEAR`,
      'NOW() + INTERVAL 3*/* DO */3 YEAR',
    ]);
  const schedule = (): readonly string[] => [
    ...['ON', 'SCHEDULE'],
    ...pick([
      ['AT', time()],
      ['EVERY', '1', 'DAY', 'STARTS', time()],
    ]),
  ];
  const definer = maybe(['DEFINER', '=', pick(['CURRENT_USER()', 'root@127.0.0.1', "'a b'@'%'", `${backslash}@h`])], 4);
  const status = maybe([pick(['ENABLE', 'DISABLE', 'DISABLE', 'DISABLE ON SLAVE'])]);
  const comment = maybe(['COMMENT', pick(["'ENABLE'", "'DISABLE'", backslash])], 3);
  const body = ['DO', pick(['DO 1', 'ALTER EVENT e ENABLE', 'ALTER EVENT e DISABLE', "SELECT 'DISABLE'"])];

  const create = [
    ...['CREATE', ...definer, 'EVENT', ...maybe(['IF', 'NOT', 'EXISTS']), event(), ...schedule()],
    ...[...maybe(['ON', 'COMPLETION', 'PRESERVE']), ...status, ...comment, ...body],
  ];
  const alter = [
    ...['ALTER', ...definer, 'EVENT', event(), ...maybe(schedule(), 3), ...maybe(['RENAME', 'TO', event()], 3)],
    ...[...status, ...comment, ...maybe(body, 4)],
  ];
  const drop = ['DROP', 'EVENT', ...maybe(['IF', 'EXISTS']), event()];
  const dropSchema = ['DROP', pick(['DATABASE', 'SCHEMA']), ...maybe(['IF', 'EXISTS']), schema()];
  const words = random.below(50) === 0 ? dropSchema : pick([create, create, alter, alter, alter, alter, drop]);

  const plain = words.join(' ');
  const gap = (): string => (random.below(6) === 0 ? pick(GAPS) : ' ');
  const inVersionComment = (word: string): string =>
    /^[A-Z]+$/.test(word) && random.below(10) === 0 ? ` /*!${pick(['', '50106', '80000 '])}${word}*/` : word;
  const written = words.map((word) => gap() + inVersionComment(word)).join('');
  const base = { charset, sqlMode };
  switch (random.below(8)) {
    case 0:
      return {
        ...base,
        setup: ['DROP PROCEDURE IF EXISTS shop.p', `CREATE PROCEDURE shop.p() ${plain}`],
        statement: 'CALL shop.p()',
      };
    case 1: {
      // MySQL garbles the names in a text that PREPARE takes in another character set.
      if (charset !== 'utf8mb4') return { ...base, setup: [], statement: written };
      const text = written.replaceAll("'", "''").replaceAll('\\', sqlMode.includes('NO_BACKSLASH') ? '\\' : '\\\\');
      return { ...base, setup: [`PREPARE s FROM '${text}'`], statement: 'EXECUTE s' };
    }
    default:
      return { ...base, setup: [], statement: written };
  }
}
