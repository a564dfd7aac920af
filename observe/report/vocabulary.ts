// This file collects the texts that PhxSQL and MySQL ship with. They are public, so a bug report may repeat them.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import jsTokens from 'js-tokens';

/** `texts` are the strings and the fixed parts of the templates in the sources, and `names` are their identifiers. */
export type Vocabulary = Readonly<{ texts: readonly string[]; names: readonly string[] }>;

/** A package has no sources, so the build writes their vocabulary into this file beside the program. */
export const VOCABULARY_FILE = 'vocabulary.json';

const SOURCES = '{agent,backup,base,binlogsvr,cli,compare,config,mysql,mysqld,node,observe,proto,proxy,sync}/**/*.ts';

export function ownVocabulary(): Vocabulary {
  if (!import.meta.url.endsWith('.ts'))
    return JSON.parse(readFileSync(new URL(VOCABULARY_FILE, import.meta.url), 'utf8')) as Vocabulary;
  const root = fileURLToPath(new URL('../..', import.meta.url));
  const texts = new Set<string>();
  const names = new Set<string>();
  for (const file of globSync(SOURCES, { cwd: root }).sort()) {
    for (const { type, value } of jsTokens(readFileSync(join(root, file), 'utf8'))) {
      if (type.includes('Identifier')) names.add(value);
      else if (type === 'StringLiteral' || type.includes('Template'))
        texts.add(value.slice(1, value.endsWith('{') ? -2 : -1).replaceAll(/\\(['"`])/g, '$1'));
    }
  }
  return { texts: [...texts], names: [...names] };
}

/** Returns the fixed parts of MySQL's messages. Each message in the file is a printf format that ends in NUL. */
export function mysqlTexts(messagesDir: string): readonly string[] {
  const messages = readFileSync(join(messagesDir, 'english', 'errmsg.sys'), 'latin1').split('\0');
  return messages.flatMap((message) => message.split(/%[-#\d.*]*[lz]*[a-zA-Z]|\n/));
}
