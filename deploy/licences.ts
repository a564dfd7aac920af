/** Collects the licences of the software that the packages contain besides PhxSQL. */
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './app-files.ts';

/** `files` are the paths of its licence texts. */
export type Component = Readonly<{ name: string; version: string; licence: string; files: readonly string[] }>;

type Lock = Readonly<{ packages: Record<string, Readonly<{ version: string; license?: string; dev?: true }>> }>;

export const licenceFilesIn = (folder: string, pattern: string): readonly string[] =>
  globSync(pattern, { cwd: folder })
    .map((file) => join(folder, file))
    .filter((file) => statSync(file).isFile());

/** Returns the installed npm packages that the program depends on. */
export function npmComponents(): readonly Component[] {
  const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as Lock;
  return Object.entries(packages)
    .filter(([folder, { dev }]) => folder !== '' && dev !== true && existsSync(join(ROOT, folder)))
    .map(([folder, { version, license = 'see below' }]) => ({
      name: folder.replace(/^.*node_modules\//, ''),
      version,
      licence: license,
      files: licenceFilesIn(join(ROOT, folder), '{LICEN[CS]E,[Ll]icen[cs]e,NOTICE}*'),
    }));
}

export const licencesText = (components: readonly Component[]): string =>
  components
    .flatMap(({ name, version, licence, files }) => [
      `======== ${name} ${version} (${licence})\n`,
      ...files.map((file) => readFileSync(file, 'utf8')),
    ])
    .join('\n');
