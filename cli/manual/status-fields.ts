// Lists the fields of `phxsql status --json`. It asks the TypeScript compiler for them, so none can be forgotten.

import { fileURLToPath } from 'node:url';
import { API, type Checker, SymbolFlags, type Type, type TypeReference } from 'typescript/sync';

export type Field = Readonly<{
  /** The path as jq writes it, such as `nodes[].rw.port`. */
  path: string;
  /** The type in words, such as `number or null`. */
  type: string;
  /** The field's doc comment, or '' if it has none. */
  comment: string;
}>;

/** A project of only the status types, which loads much faster than the whole checkout. */
const PROJECT = 'cli/manual/tsconfig.status.json';

const inCheckout = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

/** Returns every field in the order of its declaration, each followed by the fields inside it. */
export function statusFields(): readonly Field[] {
  const api = new API({ cwd: inCheckout('') });
  try {
    const [project] = api.createSnapshot({ openProjects: [inCheckout(PROJECT)] }).getProjects();
    if (project === undefined) throw new Error(`The compiler cannot open ${PROJECT}.`);
    const { checker, program } = project;
    const typeOf = (file: string, name: string): Type => {
      const source = program.getSourceFile(inCheckout(file));
      const module = source && checker.getSymbolAtLocation(source);
      const symbol = module && checker.getMemberInModuleExports(module, name);
      if (symbol === undefined) throw new Error(`${file} does not export the type ${name}.`);
      return checker.getDeclaredTypeOfSymbol(symbol);
    };
    return [
      { path: 'verdict', type: 'object', comment: 'The judgement with which `phxsql status` opens.' },
      ...fieldsIn(checker, typeOf('observe/status/verdict.ts', 'Verdict'), 'verdict'),
      ...fieldsIn(checker, typeOf('observe/status/status.ts', 'ClusterStatus'), ''),
    ];
  } finally {
    api.close();
  }
}

function fieldsIn(checker: Checker, type: Type, path: string): readonly Field[] {
  return alternativesOf(type).flatMap((each) => {
    if (checker.isArrayType(each)) return fieldsIn(checker, elementOf(checker, each), `${path}[]`);
    if (wordFor(checker, each) !== 'object') return [];
    return checker.getPropertiesOfType(each).flatMap((property) => {
      // The compiler names a symbol key like this, and JSON leaves it out.
      if (property.name.startsWith('__@')) return [];
      const inner = checker.getTypeOfSymbol(property) as Type;
      const isOptional = (property.flags & SymbolFlags.Optional) !== 0;
      const field: Field = {
        path: path === '' ? property.name : `${path}.${property.name}`,
        type: `${wordsFor(checker, inner)}${isOptional ? ', may be absent' : ''}`,
        comment: checker.getDocumentationCommentOfSymbol(property).replace(/\s+/g, ' ').trim(),
      };
      return [field, ...fieldsIn(checker, inner, field.path)];
    });
  });
}

const alternativesOf = (type: Type): readonly Type[] => (type.isUnionType() ? (type.getTypes() ?? []) : [type]);
const elementOf = (checker: Checker, list: Type): Type => checker.getTypeArguments(list as TypeReference)[0] as Type;

function wordsFor(checker: Checker, type: Type): string {
  const words = new Set(alternativesOf(type).map((each) => wordFor(checker, each)));
  words.delete('undefined');
  // The compiler puts null first.
  if (words.delete('null')) words.add('null');
  return [...words].join(' or ');
}

function wordFor(checker: Checker, type: Type): string {
  if (checker.isArrayType(type)) return `list of ${wordsFor(checker, elementOf(checker, type))}`;
  if (type.isObjectType()) return 'object';
  // An intersection either joins objects, or gives a number or a string a brand.
  if (type.isIntersectionType()) {
    const words = (type.getTypes() ?? []).map((part) => wordFor(checker, part));
    return words.find((word) => word !== 'object') ?? 'object';
  }
  const text = checker.typeToString(type);
  return text === 'true' || text === 'false' ? 'boolean' : text;
}
