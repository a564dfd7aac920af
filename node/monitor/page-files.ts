import { readFileSync } from 'node:fs';
import type { Answer } from './answer.ts';

/** The status page as it lies beside this file; nothing else of the disk is ever served. */
const FILES: Readonly<Record<string, Readonly<{ file: string; type: string }>>> = {
  '/': { file: 'index.html', type: 'text/html; charset=utf-8' },
  '/page.css': { file: 'page.css', type: 'text/css; charset=utf-8' },
  '/page.js': { file: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/icon.svg': { file: 'icon.svg', type: 'image/svg+xml' },
};

export function pageFiles(): Readonly<Record<string, Answer>> {
  return Object.fromEntries(
    Object.entries(FILES).map(([path, { file, type }]) => {
      const body = readFileSync(new URL(`./page/${file}`, import.meta.url));
      return [path, { code: 200, type, body }];
    }),
  );
}
