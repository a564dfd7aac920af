import { readFileSync } from 'node:fs';
import { basename, dirname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { projectFiles } from './support/project-files.ts';
import { LOGGED_FAILURES, OWN_LOOPS } from './support/unwatched-work.ts';

/**
 * Style as a test: what style rules a machine can hold. Each rule is a function from a file to its faults, and has a
 * self-test that shows it finds what it is for.
 */
type Source = Readonly<{ path: string; text: string }>;
type Rule = (file: Source) => readonly string[];

const ROOT = fileURLToPath(new URL('..', import.meta.url));

function readSource(path: string): Source | null {
  try {
    const bytes = readFileSync(join(ROOT, path));
    return bytes.subarray(0, 8192).includes(0) ? null : { path, text: bytes.toString() };
  } catch {
    return null; // deleted, not yet committed
  }
}

const isTypeScript = ({ path }: Source): boolean => path.endsWith('.ts');

// --- who may import whom -------------------------------------------------------------------------------------------

/** Folder -> folders it may import, itself always. Arrows point down only; two components meet only through proto. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  base: [],
  proto: ['base'],
  mysql: ['base'],
  mysqld: ['base', 'proto', 'mysql'],
  deploy: ['base', 'config', 'observe', 'node'],
  binlogsvr: ['base', 'proto', 'mysql'],
  agent: ['base', 'proto', 'mysql', 'mysqld'],
  sync: ['base', 'proto', 'mysql'],
  proxy: ['base', 'proto', 'mysql'],
  chaos: ['base'],
  backup: ['base', 'proto', 'mysql', 'mysqld', 'binlogsvr', 'compare'],
  compare: ['base', 'proto', 'mysql', 'mysqld'],
  config: ['base', 'proto', 'mysql', 'mysqld', 'binlogsvr', 'proxy', 'backup'],
  observe: ['base', 'proto', 'mysql', 'mysqld', 'compare', 'binlogsvr', 'agent', 'sync', 'proxy', 'backup', 'config'],
  node: [
    'base',
    'proto',
    'mysql',
    'mysqld',
    'compare',
    'binlogsvr',
    'agent',
    'sync',
    'proxy',
    'backup',
    'config',
    'observe',
  ],
  migrate: ['base', 'proto', 'mysql', 'mysqld', 'backup', 'compare', 'config', 'observe', 'node'],
  cli: [
    'base',
    'proto',
    'mysql',
    'mysqld',
    'chaos',
    'backup',
    'compare',
    'config',
    'observe',
    'node',
    'migrate',
    'binlogsvr',
    'sync',
    'proxy',
  ],
};

type Import = Readonly<{ from: string; typeOnly: boolean }>;

function importsOf(text: string): readonly Import[] {
  const found: Import[] = [];
  for (const match of text.matchAll(
    /^\s*(?:import|export)\s+(type\s+)?(?:[\w*{][^;'"]*?\sfrom\s+)?['"]([^'"]+)['"]/gm,
  )) {
    found.push({ from: match[2] ?? '', typeOnly: match[1] !== undefined });
  }
  for (const match of text.matchAll(/\bimport\(\s*['"]([^'"]+)['"]/g))
    found.push({ from: match[1] ?? '', typeOnly: false });
  return found;
}

const targetOf = (file: Source, from: string): string => normalize(join(dirname(file.path), from));
const folderOf = (path: string): string => path.split('/')[0] ?? '';
const isRelative = (from: string): boolean => from.startsWith('.');

const folderImports: Rule = (file) => {
  if (!isTypeScript(file)) return [];
  const allowed = MAY_IMPORT[folderOf(file.path)];
  if (allowed === undefined) return [];
  return importsOf(file.text)
    .filter(({ from }) => isRelative(from))
    .map(({ from }) => targetOf(file, from))
    .filter((target) => folderOf(target) !== folderOf(file.path) && !allowed.includes(folderOf(target)))
    .map((target) => `imports ${target}`);
};

/** An auditor of these folders need not read the features beside them (docs/ARCHITECTURE.md, "What to audit"). */
const BORDERS: readonly (readonly [inside: RegExp, outside: RegExp])[] = [
  [/^binlogsvr\/core\//, /^binlogsvr\/(?!core\/)/],
  // mastership.ts starts and stops the master's features, and so is the one door.
  [/^agent\/(recovery\/|roles\/(?!mastership\.ts))/, /^agent\/(tasks|events|stalls|standby)\//],
];

const coreBorder: Rule = (file) =>
  BORDERS.filter(([inside]) => isTypeScript(file) && inside.test(file.path)).flatMap(([, outside]) =>
    targetsOf(file)
      .filter((target) => outside.test(target))
      .map((target) => `is audited, and imports ${target}, which is not`),
  );

const oneMysqlClient: Rule = ({ path, text }) =>
  folderOf(path) in MAY_IMPORT &&
  path !== 'base/system/mysql-connection.ts' &&
  /^import \{[^}]*\bcreate(Connection|Pool)\b[^}]*\} from 'mysql2/m.test(text)
    ? ['opens mysql2 itself: use connectToMysql']
    : [];

const importForm: Rule = (file) => {
  if (!isTypeScript(file)) return [];
  return importsOf(file.text)
    .filter(({ from }) => (isRelative(from) ? !/\.(ts|json)$/.test(from) : isBuiltinWithoutPrefix(from)))
    .map(({ from }) => `imports ${from}: write its suffix, or node:`);
};

const isBuiltinWithoutPrefix = (from: string): boolean =>
  /^(fs|path|os|net|crypto|child_process|util|events|stream|zlib|url)(\/|$)/.test(from);

const withoutComments = (text: string): string =>
  text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|\s)\/\/.*$/gm, '$1');

type Graph = ReadonlyMap<string, readonly string[]>;

const targetsOf = (file: Source): readonly string[] =>
  importsOf(file.text).flatMap(({ from }) => (isRelative(from) ? targetOf(file, from) : []));

/** Type imports load nothing. */
const loadedBy = (file: Source): readonly string[] =>
  importsOf(file.text).flatMap(({ from, typeOnly }) => (isRelative(from) && !typeOnly ? targetOf(file, from) : []));

/** These have settings, the view, the report of a drain and a certificate. The rest belongs in dumpsql. */
const PROXY_FILES_IN_BINLOGSVR: readonly string[] = [
  'proxy/net/limits.ts',
  'proxy/net/networks.ts',
  'proxy/routing/drain-reporter.ts',
  'proxy/routing/idle-sweep.ts',
  'proxy/routing/view.ts',
  'proxy/split/host.ts',
  'proxy/split/login/port-keys.ts',
];

/** Says which files each file imports. Type imports count. */
const fileGraph = (files: readonly Source[]): Graph => new Map(files.map((file) => [file.path, targetsOf(file)]));

/** Says which folders each folder inside `component` imports. The component's own top-level files count as one folder. */
function folderGraph(files: readonly Source[], component: string): Graph {
  const isInside = (path: string): boolean => path.startsWith(`${component}/`);
  const depth = component.split('/').length + 1;
  const partOf = (path: string): string => dirname(path).split('/').slice(0, depth).join('/');
  const graph = new Map<string, readonly string[]>();
  for (const file of files.filter(({ path }) => isInside(path))) {
    const own = partOf(file.path);
    const others = targetsOf(file)
      .filter(isInside)
      .map(partOf)
      .filter((part) => part !== own);
    graph.set(own, [...(graph.get(own) ?? []), ...others]);
  }
  return graph;
}

/** Returns one cycle as a list of names, or an empty list if there is none. */
function findCycle(graph: Graph): readonly string[] {
  const unvisited = new Map(graph);
  const visit = (name: string, chain: readonly string[]): readonly string[] => {
    if (chain.includes(name)) return [...chain.slice(chain.indexOf(name)), name];
    const targets = unvisited.get(name) ?? [];
    unvisited.delete(name);
    for (const target of targets) {
      const cycle = visit(target, [...chain, name]);
      if (cycle.length > 0) return cycle;
    }
    return [];
  };
  return [...graph.keys()].map((name) => visit(name, [])).find((cycle) => cycle.length > 0) ?? [];
}

// --- the shape of a file -------------------------------------------------------------------------------------------

const noDefaultExport: Rule = (file) =>
  isTypeScript(file) && !file.path.endsWith('vitest.config.ts') && /^\s*export\s+default\b/m.test(file.text)
    ? ['has a default export']
    : [];

const noBarrel: Rule = (file) => {
  if (!isTypeScript(file)) return [];
  const again = /^\s*export\s+(type\s+)?(\*|\{[^}]*\})\s*(as\s+\w+\s*)?from\b/m.test(file.text);
  return again || basename(file.path) === 'index.ts' ? ['exports what another file defines: import it from there'] : [];
};

const noFixme: Rule = (file) =>
  new RegExp(`\\b(FIX${''}ME|XX${''}X)\\b`).test(file.text) ? ['says that it is not finished'] : [];

/** That nothing happens can only be waited for. */
const MAY_PAUSE: readonly string[] = [
  'test/e2e/commands/pause.full.test.ts',
  'test/e2e/failures/disaster.test.ts',
  'test/e2e/failures/overload.full.test.ts',
];

/** A wait names a condition (test/support/ has the means); a time alone is too short on one machine, too long on the next. */
const noSleepInTests: Rule = (file) => {
  if (!file.path.endsWith('.test.ts') || MAY_PAUSE.includes(file.path)) return [];
  const code = withoutComments(file.text);
  const sleep = /new Promise(<[^>]*>)?\(\s*\(?\s*(\w+)\s*\)?\s*=>\s*(?:void\s+)?setTimeout\(\s*\2\b/.test(code);
  return sleep || /from 'node:timers\/promises'/.test(code) ? ['sleeps: wait for a condition instead'] : [];
};

/** To toMatchObject a RegExp is an object that asks for nothing: it matches whatever is there. */
const noBarePattern: Rule = ({ text }) =>
  /\.toMatchObject\([^;]*?[{,]\s*\w+: (\/[^/*]|new RegExp)/.test(text)
    ? ['has a pattern in toMatchObject that cannot fail: write expect.stringMatching']
    : [];

// --- background work -----------------------------------------------------------------------------------------------

const OF_A_NODE =
  /^(agent|backup\/archive|base|binlogsvr|compare|config|mysqld|node|observe|proto|proxy|sync)\/.*\.ts$/;
const MAY_BE_LOGGED = Object.values(LOGGED_FAILURES).flat();
const MAY_LOOP = Object.values(OWN_LOOPS).flat();

const loggedFailuresOf = ({ path, text }: Source): readonly string[] =>
  OF_A_NODE.test(path)
    ? [
        ...text.matchAll(
          /\blog\.(?:debug|info|warn|error)\(\s*(['"`])(.*?)\1[^;]*?\b(?:reasonOf|adviceOf|causeOf|String)\((?:error|cause)\)/g,
        ),
      ].map(([, , message = '']) => message)
    : [];

const noSilentFailure: Rule = (file) =>
  loggedFailuresOf(file)
    .filter((message) => !MAY_BE_LOGGED.some((known) => message.startsWith(known)))
    .map((message) => `only logs "${message}": use runTask, or say why not in test/support/unwatched-work.ts`);

function hasOwnLoop({ path, text }: Source): boolean {
  if (!OF_A_NODE.test(path) || /\b(runTask|repeatTask)\(/.test(text)) return false;
  // A wait that was cancelled is no failure.
  const code = withoutComments(text).replace(/\b(delay|nextBeat)\([^;]*\)\.catch\(/g, '$1(');
  return /\b(atEveryBeat|atNextBeat|nextBeat|setInterval)\(/.test(code) && /\bcatch\b/.test(code);
}

const noSilentLoop: Rule = (file) =>
  hasOwnLoop(file) && !MAY_LOOP.includes(file.path)
    ? ['repeats work and catches its errors: use repeatTask, or say why not in test/support/unwatched-work.ts']
    : [];

// --- words that must not be here -----------------------------------------------------------------------------------

/** Written in pieces, so that this file passes its own rule. */
const word = (...parts: readonly string[]): string => parts.join('');
const FORBIDDEN: readonly (readonly [RegExp, string])[] = [
  [new RegExp(`${word('/wo', 'rk/')}(main|shared|\\.|[a-z]+/)`), 'a path of the machine it was written on'],
  [new RegExp(word('\\.', '(lib', 'rary|mir', 'ror)/')), 'a path of the machine it was written on'],
  [new RegExp(`\\b${word('regi', 'stry')}\\.[a-z0-9-]+\\.[a-z]{2,}\\b`, 'i'), 'the host name of a package registry'],
  [
    new RegExp(
      `https?://[^\\s/'"]*\\b(${word('arti', 'factory')}|${word('ne', 'xus')}|${word('vera', 'ccio')})\\b`,
      'i',
    ),
    'the host name of a package registry',
  ],
  [
    new RegExp(`\\b${word('pypi')}\\.(org|python)|\\b${word('crates')}\\.io\\b|\\b${word('proxy')}\\.golang\\b`, 'i'),
    'the host name of a package registry',
  ],
];

const forbiddenWords: Rule = (file) =>
  FORBIDDEN.flatMap(([pattern, what]) => {
    const found = pattern.exec(file.text);
    return found === null ? [] : [`names ${what}: ${found[0]}`];
  });

// --- what is cited by number ---------------------------------------------------------------------------------------

/** Schedules ("7. ") and facts ("- **9.5** "). */
const NUMBERED = new Set(
  [...readFileSync(join(ROOT, 'docs/SCHEDULES.md'), 'utf8').matchAll(/^(?:(\d+)\. |- \*\*(9\.\d+)\*\* )/gm)].map(
    ([, schedule, fact]) => schedule ?? fact,
  ),
);

const citations: Rule = ({ text }) =>
  [...text.matchAll(/\bSCHEDULES\.md (\d+(?:\.\d+)?(?:, \d+(?:\.\d+)?)*)/g)]
    .flatMap(([, numbers = '']) => numbers.split(', '))
    .filter((number) => !NUMBERED.has(number))
    .map((number) => `cites number ${number} of docs/SCHEDULES.md, which has none`);

const RULES: Readonly<Record<string, Rule>> = {
  'imports only folders below it': folderImports,
  'the core imports no feature': coreBorder,
  'opens mysql2 in one way': oneMysqlClient,
  'imports name the file': importForm,
  'no default exports': noDefaultExport,
  'no barrels': noBarrel,
  'nothing unfinished': noFixme,
  'tests do not sleep': noSleepInTests,
  'patterns can fail': noBarePattern,
  'no failure is only logged': noSilentFailure,
  'work that repeats is a task': noSilentLoop,
  'no forbidden words': forbiddenWords,
  'what is cited is there': citations,
};

describe('every file', () => {
  const files = projectFiles()
    .map(readSource)
    .filter((file) => file !== null);

  it('is looked at', () => {
    expect(files.filter(isTypeScript).length).toBeGreaterThan(50);
  });

  it.each(Object.entries(RULES))('%s', (_, rule) => {
    expect(files.flatMap((file) => rule(file).map((fault) => `${file.path} ${fault}`))).toEqual([]);
  });

  it('that is excused from being a task still needs that', () => {
    const logged = files.flatMap(loggedFailuresOf);
    const loops = files.filter(hasOwnLoop).map(({ path }) => path);
    expect(MAY_BE_LOGGED.filter((known) => !logged.some((message) => message.startsWith(known)))).toEqual([]);
    expect(MAY_LOOP.filter((path) => !loops.includes(path))).toEqual([]);
  });

  it('is part of no import cycle', () => {
    expect(findCycle(fileGraph(files.filter(isTypeScript)))).toEqual([]);
  });

  it("that parses clients' SQL or serves their sessions stays out of the process that votes", () => {
    const loads = new Map(files.filter(isTypeScript).map((file) => [file.path, loadedBy(file)]));
    const loaded = new Set(['cli/processes/binlogsvr.ts']);
    for (const path of loaded) for (const target of loads.get(path) ?? []) loaded.add(target);
    expect([...loaded].filter((path) => folderOf(path) === 'proxy').sort()).toEqual(PROXY_FILES_IN_BINLOGSVR);
  });

  it.each(['agent', 'proxy'])('of %s/ is in a folder that is part of no import cycle', (component) => {
    expect(findCycle(folderGraph(files.filter(isTypeScript), component))).toEqual([]);
  });

  // Elsewhere, the top-level files both assemble the folders and serve them.
  it.each([...Object.keys(MAY_IMPORT), 'binlogsvr/core'])(
    'of %s/ is part of no cycle among sibling folders',
    (component) => {
      const inFolders = files.filter((file) => isTypeScript(file) && dirname(file.path) !== component);
      expect(findCycle(folderGraph(inFolders, component))).toEqual([]);
    },
  );

  it('is where MAY_IMPORT knows its folder', () => {
    const folders = new Set(
      files
        .filter(isTypeScript)
        .map(({ path }) => path)
        .filter((path) => path.includes('/'))
        .map(folderOf),
    );
    expect([...folders].filter((folder) => !(folder in MAY_IMPORT) && !['test', 'examples'].includes(folder))).toEqual(
      [],
    );
  });
});

describe('the rules themselves', () => {
  const file = (path: string, text: string): Source => ({ path, text });
  const sleep = word('await new Promise((resolve) => set', 'Timeout(resolve, 100));');
  const logged = "purge().catch((error) => this.#log.warn('purge failed', { reason: reasonOf(error) }));";
  const loop = (work: string): string => `for (;;) { ${work}; await nextBeat(clock, 1000, signal).catch(() => {}); }`;

  const table: readonly (readonly [string, Rule, Source, boolean])[] = [
    ['agent -> base', folderImports, file('agent/a.ts', "import { x } from '../base/x.ts';"), true],
    ['agent -> its own', folderImports, file('agent/a.ts', "import { x } from './x.ts';"), true],
    ['agent -> proxy', folderImports, file('agent/a.ts', "import { x } from '../proxy/x.ts';"), false],
    [
      'agent -> binlogsvr, a type',
      folderImports,
      file('agent/a.ts', "import type { X } from '../binlogsvr/x.ts';"),
      false,
    ],
    ['backup -> node', folderImports, file('backup/a.ts', "import type { X } from '../node/x.ts';"), false],
    ['base -> mysql', folderImports, file('base/a.ts', "import '../mysql/x.ts';"), false],
    ['cli -> test', folderImports, file('cli/commands/a.ts', "import { x } from '../../test/x.ts';"), false],
    ['cli -> node, later', folderImports, file('cli/commands/a.ts', "await import('../../node/x.ts')"), true],
    ['cli -> agent, later', folderImports, file('cli/commands/a.ts', "await import('../../agent/x.ts')"), false],
    ['mysql -> agent, later', folderImports, file('mysql/a.ts', "await import('../agent/x.ts')"), false],
    ['sync -> cli, many lines', folderImports, file('sync/a.ts', "import {\n  x,\n} from '../cli/x.ts';"), false],
    ['proxy re-exports cli', folderImports, file('proxy/a.ts', "export { x } from '../cli/x.ts';"), false],
    ['core -> its own', coreBorder, file('binlogsvr/core/log/a.ts', "import { x } from '../state/x.ts';"), true],
    ['core -> dump', coreBorder, file('binlogsvr/core/a.ts', "import type { X } from '../dump/x.ts';"), false],
    ['recovery -> a task', coreBorder, file('agent/recovery/a.ts', "import { x } from '../tasks/x.ts';"), false],
    ['mysql2 opened', oneMysqlClient, file('cli/a.ts', "import { createConnection } from 'mysql2/promise';"), false],
    ['a type of mysql2', oneMysqlClient, file('cli/a.ts', "import type { Connection } from 'mysql2/promise';"), true],
    ['no suffix', importForm, file('base/a.ts', "import { x } from './x';"), false],
    ['no node:', importForm, file('base/a.ts', "import { x } from 'fs';"), false],
    ['a suffix', importForm, file('base/a.ts', "import { x } from './x.ts';"), true],
    ['default export', noDefaultExport, file('base/a.ts', 'export default 1;'), false],
    ['named export', noDefaultExport, file('base/a.ts', 'export const a = 1;'), true],
    ['barrel', noBarrel, file('base/a.ts', "export { x } from './x.ts';"), false],
    ['index', noBarrel, file('base/index.ts', ''), false],
    ['unfinished', noFixme, file('base/a.ts', `// ${word('FIX', 'ME')} later`), false],
    ['sleep in a test', noSleepInTests, file('test/unit/a.test.ts', sleep), false],
    ['timeout elsewhere', noSleepInTests, file('cli/a.ts', sleep), true],
    ['a bare pattern', noBarePattern, file('a.test.ts', word('.toMatch', 'Object({ a: 1, b: /x/ });')), false],
    ['a matcher', noBarePattern, file('a.test.ts', word('.toMatch', 'Object({ b: matching(/x/) });')), true],
    ['a failure that is logged', noSilentFailure, file('binlogsvr/a.ts', logged), false],
    ['the same in a command', noSilentFailure, file('cli/a.ts', logged), true],
    ['a loop that swallows', noSilentLoop, file('node/a.ts', loop('await purge().catch(() => {})')), false],
    ['a loop that throws', noSilentLoop, file('node/a.ts', loop('await purge()')), true],
    ['workplace', forbiddenWords, file('a.md', word('see /wo', 'rk/main/x')), false],
    ['network', forbiddenWords, file('a.md', 'network/main'), true],
    ['registry host', forbiddenWords, file('a.json', word('https://regi', 'stry.npmjs.org/x')), false],
    ['the word alone', forbiddenWords, file('a.md', 'a package registry'), true],
    ['a schedule and a fact', citations, file('base/a.ts', '// (docs/SCHEDULES.md 30, 9.1)'), true],
    ['a fact there is not', citations, file('base/a.ts', word('// (docs/SCHEDULES', '.md 30, 9.99)')), false],
  ];
  it('a cycle is found, also through a type import', () => {
    const a = file('base/a.ts', "import { b } from './b.ts';");
    const c = file('base/c.ts', "import { a } from './a.ts';\nimport { b } from './b.ts';");
    expect(findCycle(fileGraph([c, a, file('base/b.ts', '')]))).toEqual([]);
    const b = file('base/b.ts', "import type { A } from './a.ts';");
    expect(findCycle(fileGraph([c, a, b]))).toEqual(['base/a.ts', 'base/b.ts', 'base/a.ts']);
  });

  it('a cycle of folders is found where the files form none', () => {
    const top = file('agent/a.ts', "import { b } from './roles/deep/b.ts';");
    const down = file('agent/roles/deep/b.ts', "import { c } from '../c.ts';");
    const up = file('agent/roles/c.ts', "import type { D } from '../d.ts';");
    expect(findCycle(folderGraph([top, down], 'agent'))).toEqual([]);
    expect(findCycle(folderGraph([top, down, up], 'agent'))).toEqual(['agent', 'agent/roles', 'agent']);
  });

  it.each(table)('%s', (_, rule, source, clean) => {
    expect(rule(source).length === 0).toBe(clean);
  });
});
