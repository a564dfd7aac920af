import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { GENERATED_FILE, generateProtoTypes } from '../../../deploy/proto-types.ts';

test('the generated types match binlogsvr.proto (npm run proto updates them)', () => {
  expect(readFileSync(GENERATED_FILE, 'utf8')).toBe(generateProtoTypes());
});
