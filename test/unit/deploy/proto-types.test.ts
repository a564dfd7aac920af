import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { generatedFile, generateProtoTypes, PACKAGES } from '../../../deploy/proto-types.ts';

const NAMES = Object.keys(PACKAGES) as (keyof typeof PACKAGES)[];

test.each(NAMES)('the generated types match %s.proto (npm run proto updates them)', (name) => {
  expect(readFileSync(generatedFile(name), 'utf8')).toBe(generateProtoTypes(name));
});
