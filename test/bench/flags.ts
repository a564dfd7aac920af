/** Parses the value of `--flag`. If it is not a positive integer, the process says so and exits with status 2. */
export function positive(flag: string, given: string | number): number {
  const value = Number(given);
  if (Number.isSafeInteger(value) && value > 0) return value;
  return refuse(`--${flag}: ${given} is not a positive number`);
}

/** Does the same for a list such as `1,16,100`. */
export const positives = (flag: string, given: string): readonly number[] =>
  given.split(',').map((each) => positive(flag, each));

/** Parses a list of times such as `0.3,4`, and exits in the same way if one is not a number from 0 to 1,000. */
export function milliseconds(flag: string, given: string): readonly number[] {
  const wrong = given.split(',').find((each) => !/^\d+(\.\d+)?$/.test(each) || Number(each) > 1000);
  if (wrong === undefined) return given.split(',').map(Number);
  return refuse(`--${flag}: ${wrong || 'nothing'} is not a number of milliseconds from 0 to 1000`);
}

export function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}

/** Checks the names given for `--flag`. If there is none, or one is not in `all`, the process exits in the same way. */
export function known<T extends string>(flag: string, given: readonly string[], all: readonly T[]): readonly T[] {
  const unknown = given.filter((each) => !all.includes(each as T));
  if (unknown.length === 0 && given.length > 0) return given as readonly T[];
  return refuse(`--${flag}: ${unknown.join(', ') || 'nothing'} is not known; there are ${all.join(', ')}`);
}
