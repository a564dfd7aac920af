// A child process of segment-writer.test.ts. It appends three groups to a disk that takes 25 bytes with each call.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { FIRST_PLACE, SegmentWriter } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { entry, MARKER } from './segment-records.ts';

const { write } = fs;
Reflect.set(fs, 'write', (fd: number, bytes: Buffer, at: number, length: number, position: number, done: () => void) =>
  write(fd, bytes, at, Math.min(25, length), position, done),
);
syncBuiltinESMExports();

const writer = await SegmentWriter.open(process.argv[2] as string, MARKER, FIRST_PLACE);
for (const instance of [1, 2, 3]) {
  await new Promise((resolve) => writer.append([entry(instance, 'x'.repeat(100 / instance))], resolve));
}
await writer.close();
