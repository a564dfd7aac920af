/** Lists the settings of the schema for the manual and for the example configuration. */
import * as z from 'zod';
import { fileSchema } from '../../config/config-schema.ts';

/** One setting of the configuration file, as the schema has it. */
export type Setting = Readonly<{
  /** The name of its table, or '' for a top-level setting. 'nodes' is a list of tables. */
  table: string;
  key: string;
  /** The type in words, such as 'whole number 1..64' or 'true or false'. */
  type: string;
  required: boolean;
  /** The default value as TOML, or undefined if there is none. */
  fallback: string | undefined;
  text: string;
  /** The keys of each entry, if the setting is a list of tables. */
  keys: readonly Setting[];
}>;

export type Table = Readonly<{ name: string; isList: boolean; text: string; settings: readonly Setting[] }>;

type Json = Readonly<{
  type?: string;
  description?: string;
  default?: unknown;
  minimum?: number;
  maximum?: number;
  exclusiveMinimum?: number;
  enum?: readonly string[];
  pattern?: string;
  format?: string;
  items?: Json;
  properties?: Readonly<Record<string, Json>>;
  required?: readonly string[];
  additionalProperties?: unknown;
}>;

/** All tables in the order of the schema, the file's own settings first. */
export function tables(): readonly Table[] {
  const root = z.toJSONSchema(fileSchema, { io: 'input', unrepresentable: 'any' }) as Json;
  const entries = Object.entries(root.properties ?? {});
  const isTable = (json: Json): boolean => tableOf(json) !== null;
  const own = entries.filter(([, json]) => !isTable(json) && json.additionalProperties === undefined);
  return [
    { name: '', isList: false, text: '', settings: own.map(([key, json]) => settingOf('', key, json, root)) },
    ...entries
      .filter(([, json]) => isTable(json))
      .map(([name, json]) => {
        const table = tableOf(json) as Json;
        const settings = Object.entries(table.properties ?? {}).map(([key, each]) => settingOf(name, key, each, table));
        return { name, isList: json.type === 'array', text: json.description ?? '', settings };
      }),
    { name: 'mysqld', isList: false, text: root.properties?.['mysqld']?.description ?? '', settings: [] },
  ];
}

function tableOf(json: Json): Json | null {
  if (json.type === 'array') return json.items?.properties === undefined ? null : json.items;
  return json.properties === undefined ? null : json;
}

function settingOf(table: string, key: string, json: Json, of: Json): Setting {
  const required = (of.required ?? []).includes(key) && json.default === undefined;
  const fallback = json.default === undefined ? undefined : JSON.stringify(json.default);
  const entry = tableOf(json);
  const keys = Object.entries(entry?.properties ?? {}).map(([name, each]) =>
    settingOf(`${table}.${key}`, name, each, entry as Json),
  );
  return { table, key, type: typeOf(json), required, fallback, text: json.description ?? '', keys };
}

function typeOf(json: Json): string {
  if (json.enum !== undefined) return json.enum.map((each) => `"${each}"`).join(' or ');
  switch (json.type) {
    case 'boolean':
      return 'true or false';
    case 'integer':
      return `whole number${rangeOf(json)}`;
    case 'number':
      return `number${rangeOf(json)}`;
    case 'array':
      return `list of ${json.items?.type === 'string' ? 'texts' : 'tables'}`;
    default:
      if (json.format === 'date') return 'day';
      return json.pattern === undefined ? 'text' : 'name';
  }
}

function rangeOf({ minimum, exclusiveMinimum, maximum }: Json): string {
  if (exclusiveMinimum !== undefined) return ` above ${exclusiveMinimum}, at most ${maximum}`;
  return minimum === undefined ? '' : ` ${minimum}..${maximum}`;
}
