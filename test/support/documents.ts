import { readdirSync, readFileSync } from 'node:fs';

const ROOT = new URL('../../', import.meta.url);
const PROGRAM = /^(?:PHXSQL_\w+=\S+ )?(?:phxsql |npm |npx |docker |systemctl |node (?:test|deploy)\/)/;
/** Blocks show settings, too. */
const SETTING = /^\[|^[\w."]+ = /;
/** Stands for something of the reader's: `member remove N`, `--dir DIR`, `events …`. */
const PLACEHOLDER = /…|\b[A-Z]+\b(?!=)|\.{3}|[<[]/;

export const DOCUMENTS: readonly string[] = [
  'README.md',
  'CONTRIBUTING.md',
  ...readdirSync(new URL('docs/', ROOT))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

/**
 * The commands a document shows, as one would type them, each once: the lines of its blocks (a loop is one command), the examples of
 * commands' help, and what stands between backquotes and can be typed as it is. Comments are left out.
 *
 * @param file path below the root of the checkout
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
