/** Signals a broken assumption in our own code. It is never handled: cli/main.ts reports it and exits. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/** Throws InvariantError unless `condition` is true. Pass `message` as a function if it is expensive to build. */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof message === 'string' ? message : message());
}

/** Call this in the default branch of a switch over a union, so that the compiler reports a missing case. */
export function unreachable(x: never): never {
  throw new InvariantError(`unhandled case: ${JSON.stringify(x)}`);
}
