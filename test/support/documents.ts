// Extracts the commands that the documentation shows, so that tests can run them.

import { globSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = new URL('../../', import.meta.url);
const PROGRAM = /^(?:PHXSQL_\w+=\S+ )?(?:phxsql |npm |npx |docker |systemctl |node (?:test|deploy)\/)/;
/** Matches the settings that code blocks show besides commands. */
const SETTING = /^\[|^[\w."]+ = /;
/** Matches text that the reader must replace, as in `member remove N`, `--dir DIR` or `events …`. */
const PLACEHOLDER = /…|\b[A-Z]+\b(?!=)|\.{3}|[<[]/;

export const DOCUMENTS: readonly string[] = [
  'README.md',
  'CONTRIBUTING.md',
  ...readdirSync(new URL('docs/', ROOT))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

/** The pages for contributors that lie beside the code. Their links are checked like those of the manual. */
export const FOLDER_PAGES: readonly string[] = globSync(
  ['{agent,backup,binlogsvr,mysql,observe,proxy,sync}/**/*.md', '{deploy,examples,test}/**/README.md'],
  { cwd: fileURLToPath(ROOT) },
).sort();

/**
 * Returns each command of a document once, as a user would type it, without comments. Commands come from the lines of
 * code blocks (a loop counts as one), from the examples in help texts, and from inline code that can be typed as it is.
 *
 * @param file a path relative to the root of the checkout
 */
export function shownCommands(file: string): readonly string[] {
  const text = readFileSync(new URL(file, ROOT), 'utf8');
  const fenced = [...text.matchAll(/^```.*\n([\s\S]*?)^```/gm)].map(([, body]) => body ?? '');
  const examples = fenced.flatMap((body) => body.split(/^Examples?:\n/m)[1]?.split('\n\n')[0] ?? []);
  const outside = text.replaceAll(/^```.*\n[\s\S]*?^```/gm, '');
  const inline = [...outside.matchAll(/`([^`\n]+)`/g)].map(([, code]) => code ?? '');
  return [
    ...new Set([
      ...typed(outside, /^ {4,}(\S.*)$/),
      ...examples.flatMap((body) => typed(body, /^ {2}(\S.*)$/)),
      ...inline.filter((code) => PROGRAM.test(code) && !PLACEHOLDER.test(code)),
    ]),
  ];
}

function typed(text: string, line: RegExp): readonly string[] {
  const commands: string[] = [];
  let loops = 0;
  for (const each of text.split('\n')) {
    const shown = line.exec(each)?.[1];
    if (shown === undefined || SETTING.test(shown)) continue;
    const code = shown.replace(/\s+# .*$/, '').replace(/ {3,}\S.*$/, '');
    if (loops > 0) commands.push(`${commands.pop()}\n${code}`);
    else commands.push(code);
    loops += (code.match(/(?<!-)\bdo\b/g)?.length ?? 0) - (code.match(/\bdone\b/g)?.length ?? 0);
  }
  return commands;
}
