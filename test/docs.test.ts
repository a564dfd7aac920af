// Tests what a machine can check of the manual: its links, and the files and names that it mentions.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { RULES } from '../base/rules.ts';
import { nodePaths } from '../mysqld/host/files/node-paths.ts';
import { DOCUMENTS, FOLDER_PAGES } from './support/documents.ts';
import { projectFiles } from './support/project-files.ts';

const ROOT = fileURLToPath(new URL('../', import.meta.url));
const PAGES = [...DOCUMENTS, ...FOLDER_PAGES, 'CHANGELOG.md', 'RELEASING.md', '.github/SECURITY.md'];
const FILES = projectFiles();
const SOURCES = FILES.filter((file) => file.endsWith('.ts'));

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const exists = (file: string): boolean => existsSync(join(ROOT, file));

function anchorsOf(file: string): readonly string[] {
  const prose = read(file).replaceAll(/^```.*\n[\s\S]*?^```/gm, '');
  return [...prose.matchAll(/^#+ (.*)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

const isBroken = (file: string, anchor: string | undefined): boolean =>
  !exists(file) || (anchor !== undefined && !anchorsOf(file).includes(anchor));

it.each(PAGES)('%s links only to files and headings that exist', (file) => {
  const links = [...read(file).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)];
  const broken = links.filter(([, path, anchor]) => isBroken(path ? join(dirname(file), path) : file, anchor));
  expect(broken.map(([link]) => link)).toEqual([]);
});

it.each(PAGES)('%s names only source files that exist', (file) => {
  const paths = [...read(file).matchAll(/`((?:[\w-]+\/)+[\w.-]+\.ts)`/g)].map(([, path = '']) => path);
  expect(paths.filter((path) => !SOURCES.some((source) => `/${source}`.endsWith(`/${path}`)))).toEqual([]);
});

it('comments name only source files that exist', () => {
  const endings = new Set(SOURCES.flatMap((file) => file.split('/').map((_, i, parts) => parts.slice(i).join('/'))));
  const named = SOURCES.flatMap((file) => {
    const comments = read(file).match(/(?:^\s*(?:\/\/|\/?\*)| \/\/ ).*/gm) ?? [];
    const names = comments.join('\n').match(/(?<![\w*.-])(?:[\w-]+\/)*\w[\w.-]*\.ts\b/g) ?? [];
    return names.map((name) => ({ file, name }));
  });
  expect(named.length).toBeGreaterThan(100);
  expect(named.filter(({ name }) => !endings.has(name))).toEqual([]);
});

it('messages, comments, help texts and alert rules point only to pages and headings that exist', () => {
  const searched = FILES.filter((file) => !file.endsWith('.md') && !file.startsWith('test/e2e/documents/'));
  const found = searched.flatMap((file) => read(file).match(/docs\/[A-Z]+\.md(#[a-z0-9-]+)?/g) ?? []);
  const pointers = [...new Set(found)].map((pointer) => pointer.split('#'));
  expect(pointers.length).toBeGreaterThan(5);
  expect(pointers.filter(([file = '', anchor]) => isBroken(file, anchor))).toEqual([]);
});

it.each(['docs/SAFETY.md', 'docs/SCHEDULES.md'])('%s names only safety rules that exist', (file) => {
  const names = [...read(file).matchAll(/`([a-z0-9]+(?:-[a-z0-9]+)+)`/g)].map(([, name = '']) => name);
  expect(names.length).toBeGreaterThan(20);
  expect(names.filter((name) => !(name in RULES))).toEqual([]);
});

it('docs/FILES.md lists every folder that the agent uses in the data directory', () => {
  const paths = Object.values(nodePaths('/data')).map((path) => relative('/data', path));
  const folders = new Set(paths.map((path) => path.split('/')[0]));
  expect([...folders].filter((folder) => !read('docs/FILES.md').includes(`| \`${folder}/\` |`))).toEqual([]);
});

it('the README is at most 6 KB and links to every page', () => {
  const readme = read('README.md');
  expect(Buffer.byteLength(readme)).toBeLessThanOrEqual(6000);
  expect(DOCUMENTS.filter((file) => file !== 'README.md' && !readme.includes(`](${file})`))).toEqual([]);
});

it('the index of the manual links to every page', () => {
  const index = read('docs/README.md');
  const pages = DOCUMENTS.filter((file) => !file.endsWith('README.md'));
  expect(pages.filter((file) => !index.includes(`](${relative('docs', file)})`))).toEqual([]);
});

it('the nightly workflow runs every share of the full tier', () => {
  const length = Number(/^SHARES=(\d+)$/m.exec(read('.ci/run'))?.[1]);
  const shares = Array.from({ length }, (_, i) => i + 1);
  expect(read('.github/workflows/nightly.yml')).toContain(`share: [${shares.join(', ')}]`);
});
