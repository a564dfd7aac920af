// Writes segment files without a store, so that a test decides where each record lies.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { instanceId } from '../../../../../base/brands.ts';
import { segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import {
  type Content,
  encodeGroup,
  endOf,
  groupBytes,
  KIND,
  type Place,
  type Slot,
} from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { B1 } from './log-store-values.ts';

export const MARKER = 0x5a5b_5c5d;

/** The record of an accepted value. Its sequence number is that of its instance. */
export function entry(instance: number, text = `v${instance}`): Content {
  return { kind: KIND.entry, seq: instance, instance: instanceId(instance), ballot: B1, payload: Buffer.from(text) };
}

export class Segments {
  readonly folder: string;
  end: Place = FIRST_PLACE;

  constructor(folder: string) {
    this.folder = folder;
  }

  append(...records: readonly Content[]): Slot[] {
    const bytes = Buffer.alloc(groupBytes(records));
    const slots = encodeGroup(bytes, MARKER, this.end, records);
    appendFileSync(segmentPath(this.folder, this.end.segment), bytes);
    this.end = endOf(slots.at(-1) as Slot);
    return slots;
  }

  beginNext(): void {
    this.end = { ...this.end, segment: this.end.segment + 1, offset: 0 };
  }

  /** Flips a bit in the last byte of a record. */
  damage(slot: Slot): void {
    const path = segmentPath(this.folder, slot.segment);
    const bytes = readFileSync(path);
    const at = endOf(slot).offset - 1;
    bytes[at] = (bytes[at] as number) ^ 1;
    writeFileSync(path, bytes);
  }
}
