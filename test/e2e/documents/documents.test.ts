import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { DOCUMENTS, FOLDER_PAGES, shownCommands } from '../../support/documents.ts';
import { COMPOSE_TASKS } from '../containers/compose-script.ts';
import { BACKUPS } from './backup-script.ts';
import { DEVELOPERS } from './developer-script.ts';
import { isRunElsewhere } from './run-elsewhere.ts';
import {
  CONTAINERS,
  EXAMPLES,
  EXISTING_SERVER,
  FIRST_CLUSTER,
  MOVING_IN,
  SEVERAL_HOSTS,
  type Step,
} from './scripts.ts';
import { TUTORIAL } from './tutorial-script.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** These commands are what CI does: they check the sources, or run the tests, including this one. */
const BY_CI = [
  'npm ci && npm test',
  'npm ci && npm run check && npm test',
  'npm run check',
  'npm test',
  'npm run test:ci',
  'npm run test:full',
  'npm run test:clients',
];

/** The pages whose commands are typed. */
const PAGES = [
  ...DOCUMENTS,
  ...FOLDER_PAGES.filter((file) => /^(?:test\/(?:(?:bench|chaos|sim)\/)?|examples\/.*)README/.test(file)),
];

const steps: readonly Step[] = [
  ...[...FIRST_CLUSTER, ...EXAMPLES, ...BACKUPS, ...EXISTING_SERVER, ...MOVING_IN, ...CONTAINERS, ...DEVELOPERS],
  ...Object.values(COMPOSE_TASKS)
    .flat()
    .map((command) => ({ command })),
  ...SEVERAL_HOSTS.flatMap(([, typed]) => typed),
  ...TUTORIAL,
];

describe('every command that the manual shows is typed by a script or run by another test', () => {
  const typed = [...steps.filter((step) => step.aside !== true).map(({ command }) => command), ...BY_CI];
  /** A bare command name counts if a typed command begins with it, as `phxsql member add` does with `phxsql member`. */
  const known = (command: string): boolean =>
    typed.some((each) => each === command || each.replace(/^npx /, '').startsWith(`${command} `));

  it.each(PAGES)('of %s', (file) => {
    expect(shownCommands(file).filter((command) => !known(command) && !isRunElsewhere(file, command))).toEqual([]);
  });

  it('only the commands of the chart and of the package are left to other tests', () => {
    expect(isRunElsewhere('docs/KUBERNETES.md', 'helm install db deploy/helm/phxsql --wait')).toBe(true);
    expect(isRunElsewhere('docs/INSTALL.md', 'apt install ./phxsql.deb')).toBe(true);
    expect(isRunElsewhere('docs/INSTALL.md', 'phxsql status')).toBe(false);
    expect(isRunElsewhere('docs/OPERATIONS.md', 'systemctl stop phxsql@node')).toBe(false);
  });

  it('the tutorial shows its commands in the order in which they are typed, and what they must print', () => {
    const commands = TUTORIAL.filter((step) => step.aside !== true).map(({ command }) => command);
    const page = readFileSync(join(ROOT, 'docs/TUTORIAL.md'), 'utf8');
    expect(page.replaceAll(/^```\n[\s\S]*?^```/gm, '').match(/(?<=^ {4})\S.*/gm)).toEqual(commands);
    for (const printed of TUTORIAL.flatMap(({ prints }) => prints ?? [])) expect(page).toMatch(printed);
  });

  it('no command is typed that the documents no longer show', () => {
    const shown = new Set(PAGES.flatMap(shownCommands));
    expect(typed.filter((command) => !shown.has(command))).toEqual([]);
  });
});
