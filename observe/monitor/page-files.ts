// The static files of the status page. Nothing else on the disk is ever served.
import { readFileSync } from 'node:fs';
import type { HttpResponse } from './answer.ts';

const SCRIPT = 'text/javascript; charset=utf-8';
const STYLE = 'text/css; charset=utf-8';

/** For each route, the file as it would be imported from here, and its content type. */
const FILES: Readonly<Record<string, readonly [specifier: string, type: string]>> = {
  '/': ['./page/index.html', 'text/html; charset=utf-8'],
  '/page.css': ['./page/page.css', STYLE],
  '/page.js': ['./page/page.js', SCRIPT],
  '/graphs.js': ['./page/graphs.js', SCRIPT],
  '/format.js': ['./page/format.js', SCRIPT],
  '/icon.svg': ['./page/icon.svg', 'image/svg+xml'],
  '/uplot.js': ['uplot/dist/uPlot.esm.js', SCRIPT],
  '/uplot.css': ['uplot/dist/uPlot.min.css', STYLE],
};

export function pageFiles(): Readonly<Record<string, HttpResponse>> {
  return Object.fromEntries(
    Object.entries(FILES).map(([path, [specifier, type]]) => {
      const body = readFileSync(new URL(import.meta.resolve(specifier)));
      return [path, { code: 200, type, body }];
    }),
  );
}
