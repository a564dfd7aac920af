// Reads the TOML file that says which clusters are the shards, and how the tables are spread over them.

import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import { PhxError } from '../../../base/errors.ts';
import { readText } from '../../../base/system/text-file.ts';
import { parseLenientToml, withLine } from '../../../config/input/lenient-toml.ts';
import { describeIssue } from '../../../config/input/schema-faults.ts';
import { nearest } from '../../../config/nearest.ts';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';

/** The engine gets a list with one entry for each remainder. */
const MODULUS_MAX = 1024;

/** These names become part of the engine's expressions, which have no way to quote them. */
const name = z.string().regex(/^[A-Za-z_]\w{0,63}$/, 'must be a name of letters, digits and _, with no digit first');

const shardSchema = z.strictObject({
  name,
  dir: z.string().min(1).optional(),
  config: z.string().min(1).optional(),
  modulus: z.int().min(1).max(MODULUS_MAX),
  remainder: z.int().min(0),
});

const fileSchema = z.strictObject({
  database: name,
  user: z.string().regex(/^[\w.-]{1,32}$/, 'must be a user name without a host, such as "shop"'),
  password_file: z.string().min(1),
  reads: z.enum(['master', 'replicas']).default('master'),
  copied: z.array(name).default([]),
  transaction_timeout_ms: z.int().min(1000).max(3_600_000).default(30_000),
  tables: z.record(z.string(), name),
  jdbc: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])).default({}),
  shards: z.array(shardSchema).min(1),
});

type RawFile = z.infer<typeof fileSchema>;
type RawShard = RawFile['shards'][number];

/** A shard holds the rows whose key leaves `remainder` when it is divided by `modulus`. */
export type Shard = Readonly<{ name: string; where: Where; modulus: number; remainder: number }>;

export type ShardsFile = Readonly<{
  database: string;
  user: string;
  passwordFile: string;
  reads: 'master' | 'replicas';
  /** The tables of which every shard has a full copy. */
  copied: readonly string[];
  transactionTimeoutMs: number;
  /** The key column of each sharded table. */
  tables: Readonly<Record<string, string>>;
  /** Further Connector/J properties. */
  jdbc: Readonly<Record<string, string | number | boolean>>;
  shards: readonly Shard[];
  /** A key belongs to the shard named `owners[key mod owners.length]`. */
  owners: readonly string[];
  /** Returns the error for a fault that begins with the name of a setting, such as `shards[2].dir: …`. */
  errorAt: (fault: string) => PhxError;
}>;

export const readShardsFile = (path: string): ShardsFile => parseShardsFile(readText(path), path);

/** Relative paths in the file are relative to its folder. @throws PhxError CONFIG_INVALID */
export function parseShardsFile(text: string, path: string): ShardsFile {
  const errorAt = (...faults: readonly string[]): PhxError =>
    new PhxError('CONFIG_INVALID', faults.map((fault) => `${path}: ${located(fault, text)}`).join('\n'));
  const parsed = fileSchema.safeParse(parseLenientToml(text, path), { reportInput: true });
  if (!parsed.success) throw errorAt(...parsed.error.issues.flatMap(faultsOf));
  const raw = parsed.data;
  const faults = [...tableFaults(raw), ...raw.shards.flatMap(shardFaults)];
  if (faults.length > 0) throw errorAt(...faults);
  const fromFile = (relative: string): string => resolve(dirname(path), relative);
  return {
    database: raw.database,
    user: raw.user,
    passwordFile: fromFile(raw.password_file),
    reads: raw.reads,
    copied: raw.copied,
    transactionTimeoutMs: raw.transaction_timeout_ms,
    tables: raw.tables,
    jdbc: raw.jdbc,
    shards: raw.shards.map(({ name, dir = '', config, modulus, remainder }) => ({
      name,
      where: config === undefined ? { dir: fromFile(dir) } : { dir: DEFAULT_DIR, config: fromFile(config) },
      modulus,
      remainder,
    })),
    owners: ownersOf(raw.shards, errorAt),
    errorAt,
  };
}

function faultsOf(issue: z.core.$ZodIssue): readonly string[] {
  if (issue.code === 'invalid_type' && issue.path.join() === 'shards') {
    return ['shards: each shard needs a table that begins with [[shards]]'];
  }
  if (issue.code === 'invalid_union')
    return [`${issue.path.join('.')}: must be text in quotes, a number, true or false`];
  if (issue.code !== 'unrecognized_keys') return describeIssue(issue, new Map());
  const [, index] = issue.path;
  const prefix = typeof index === 'number' ? `shards[${index + 1}].` : '';
  const valid = Object.keys(prefix === '' ? fileSchema.shape : shardSchema.shape);
  return issue.keys.map((key) => {
    const close = nearest(key, valid);
    const guess = close === null ? `valid names: ${valid.join(', ')}` : `did you mean ${close}?`;
    return `${prefix}${key}: no such setting (${key in fileSchema.shape ? 'it belongs above the first table' : guess})`;
  });
}

/** Adds the line of the fault. For a setting that is missing, that is the line on which its shard begins. */
function located(fault: string, text: string): string {
  const exact = withLine(fault.replace(/^copied\[\d+\]/, 'copied'), text);
  const shard = /^shards\[(\d+)\]/.exec(fault)?.[1];
  if (exact !== fault || shard === undefined) return exact;
  const headers = text.split(/\r\n|\n|\r/).flatMap((line, i) => (/^\s*\[\[\s*shards\s*\]\]/.test(line) ? [i + 1] : []));
  const line = headers[Number(shard) - 1];
  return line === undefined ? withLine(`shards: ${fault}`, text) : `${fault} [line ${line}: [[shards]]]`;
}

/** The engine ignores the case of table names. */
function tableFaults({ tables, copied }: RawFile): readonly string[] {
  const sharded = Object.keys(tables);
  if (sharded.length === 0) return ['tables: name at least one table and its key, such as orders = "customer_id"'];
  const all = [...sharded, ...copied];
  return all.flatMap((table, i) => {
    const setting = i < sharded.length ? `tables.${table}` : 'copied';
    if (!name.safeParse(table).success) return [`${setting}: a table's name may have only letters, digits and _`];
    const isRepeated = all.findIndex((other) => other.toLowerCase() === table.toLowerCase()) < i;
    return isRepeated ? [`${setting}: ${table} is listed twice, but a table is either sharded or copied`] : [];
  });
}

function shardFaults(shard: RawShard, i: number, all: readonly RawShard[]): readonly string[] {
  const at = `shards[${i + 1}]`;
  const faults: string[] = [];
  if (all.findIndex((other) => other.name.toLowerCase() === shard.name.toLowerCase()) < i) {
    faults.push(`${at}.name: another shard is already called ${shard.name}`);
  }
  if ((shard.dir === undefined) === (shard.config === undefined)) {
    faults.push(`${at}: give either dir (a cluster on this machine) or config (a node's configuration file)`);
  }
  if (shard.remainder >= shard.modulus) faults.push(`${at}.remainder: must be less than the modulus ${shard.modulus}`);
  return faults;
}

/** Every key must belong to exactly one shard. */
function ownersOf(shards: readonly RawShard[], errorAt: (fault: string) => PhxError): readonly string[] {
  const largest = Math.max(...shards.map(({ modulus }) => modulus));
  const owners: string[] = Array.from({ length: largest }, () => '');
  for (const [i, { name, modulus, remainder }] of shards.entries()) {
    if (largest % modulus !== 0) throw errorAt(`shards[${i + 1}].modulus: must divide the largest modulus, ${largest}`);
    for (let key = remainder; key < largest; key += modulus) {
      if (owners[key] !== '') throw errorAt(`shards[${i + 1}].remainder: key ${key} already belongs to ${owners[key]}`);
      owners[key] = name;
    }
  }
  const orphan = owners.indexOf('');
  if (orphan < 0) return owners;
  const at = shards.findLastIndex(({ modulus }) => modulus === largest) + 1;
  throw errorAt(`shards[${at}].modulus: no shard holds the keys with modulus ${largest} and remainder ${orphan}`);
}
