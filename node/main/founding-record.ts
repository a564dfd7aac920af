// Remembers outside data_dir that a node has been in a cluster, so that a missing disk does not make it a new node.

import { createHmac } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import * as z from 'zod';
import { reasonOf } from '../../base/errors.ts';
import { syncDirectorySync, writeAtomically } from '../../base/system/durable-file.ts';
import type { NodeConfig } from '../../config/config.ts';
import { isFutureDay } from './lone-bootstrap.ts';

/** This name is stored, and deploy/phxsql@.service makes the folder writable. */
export const FOUNDED_FOLDER = 'founded';

const RecordJson = z.object({ format: z.literal(1), foundUntil: z.string().nullable() });

export type RecordConfig = Pick<
  NodeConfig,
  'file' | 'node' | 'dataDir' | 'rootPasswordFile' | 'security' | 'foundUntil'
>;

/**
 * The record lies with the files that a node cannot start without: beside its configuration, or else beside root's
 * password, which is in the directory of a cluster on one machine and in a writable volume under Compose. It belongs to
 * the cluster's secret, so a node that is given the files of a new cluster is a new node.
 */
export class FoundingRecord {
  readonly #config: RecordConfig;
  /** The first one that can be written gets the record. There is none if all files of the node are in data_dir. */
  readonly folders: readonly string[];
  readonly #names: readonly string[];

  constructor(config: RecordConfig) {
    const { file, node, dataDir, rootPasswordFile, security } = config;
    this.#config = config;
    const places = new Set([realPath(dirname(file)), dirname(realPath(rootPasswordFile))]);
    this.folders = [...places]
      .filter((place) => !`${place}${sep}`.startsWith(`${realPath(dataDir)}${sep}`))
      .map((place) => join(place, FOUNDED_FOLDER));
    this.#names = [security.clusterSecret, ...(security.otherSecrets ?? [])].map(
      (secret) => `node-${node}-${createHmac('sha256', secret).update('founding record').digest('hex').slice(0, 12)}`,
    );
  }

  get exists(): boolean {
    return this.#files().length > 0;
  }

  /** An operator lets a lone node bootstrap again by giving it a `found_until` that it has not run with. */
  forbidsBootstrap(isAlone: boolean, wallMs: number): boolean {
    const { foundUntil } = this.#config;
    const mayBeNew = isAlone && foundUntil !== null && isFutureDay(foundUntil, wallMs);
    return this.#files().some((file) => {
      const record = readRecord(file);
      return !mayBeNew || record === null || record.foundUntil === foundUntil;
    });
  }

  /** Returns why no folder could be written, or '' once the record is on disk. */
  write(): string {
    const { foundUntil } = this.#config;
    const failures: string[] = [];
    for (const folder of this.folders) {
      const files = this.#names.map((name) => join(folder, name));
      try {
        for (const file of files.filter((each) => readRecord(each)?.foundUntil !== foundUntil)) {
          if (mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined) syncDirectorySync(dirname(folder));
          writeAtomically(file, `${JSON.stringify({ format: 1, foundUntil })}\n`, 'durable');
        }
        return '';
      } catch (error) {
        failures.push(reasonOf(error));
      }
    }
    return failures.join('; ');
  }

  /** A command calls this when it has given the node the first data of a new cluster. */
  forget(): void {
    for (const file of this.#files()) {
      rmSync(file);
      syncDirectorySync(dirname(file));
    }
  }

  #files(): readonly string[] {
    return this.folders.flatMap((folder) => this.#names.map((name) => join(folder, name))).filter(existsSync);
  }
}

const realPath = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

/** Returns null for a file that is missing or cannot be read. */
function readRecord(file: string): z.infer<typeof RecordJson> | null {
  try {
    return RecordJson.parse(JSON.parse(readFileSync(file, 'utf8')));
  } catch {
    return null;
  }
}
