import { expect, it } from 'vitest';
import { PhxError } from '../../../base/errors.ts';
import { fromServiceError, toServiceError, withoutCall } from '../../../proto/rpc-errors.ts';

it("gives the server's own code and words without the call", () => {
  const thrown = new PhxError('CANCELLED', 'node 2 ended it, because it became master');
  const received = fromServiceError(toServiceError(thrown), 'holdForSnapshot at 127.0.0.1:20010');
  expect(withoutCall(received)).toMatchObject({ code: thrown.code, message: thrown.message });
  expect(withoutCall(thrown)).toBe(thrown);
});
