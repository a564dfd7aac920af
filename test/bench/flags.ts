/** Parses the value of `--flag`. If it is not a positive integer, the process says so and exits with status 2. */
export function positive(flag: string, given: string | number): number {
  const value = Number(given);
  if (Number.isSafeInteger(value) && value > 0) return value;
  console.error(`--${flag}: ${given} is not a positive number`);
  process.exit(2);
}

/** Does the same for a list such as `1,16,100`. */
export const positives = (flag: string, given: string): readonly number[] =>
  given.split(',').map((each) => positive(flag, each));

/** Checks the names given for `--flag`. If there is none, or one is not in `all`, the process exits in the same way. */
export function known<T extends string>(flag: string, given: readonly string[], all: readonly T[]): readonly T[] {
  const unknown = given.filter((each) => !all.includes(each as T));
  if (unknown.length === 0 && given.length > 0) return given as readonly T[];
  console.error(`--${flag}: ${unknown.join(', ') || 'nothing'} is not known; there are ${all.join(', ')}`);
  process.exit(2);
}
