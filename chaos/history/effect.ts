import type { Operation } from './event.ts';

// This file tells whether an operation in a history reads or writes.

const READS: ReadonlySet<string> = new Set(['read', 'final']);

type Asked = Pick<Operation, 'f' | 'input'>;

/** An `open` operation records the state that a workload starts with. It is neither a read nor a write. */
export function isWrite({ f, input }: Asked): boolean {
  return f === 'txn' ? hasStep(input, 'append') : f !== 'open' && !READS.has(f);
}

export function isRead({ f, input }: Asked): boolean {
  return f === 'txn' ? hasStep(input, 'r') : READS.has(f);
}

const hasStep = (input: unknown, f: string): boolean =>
  Array.isArray(input) && input.some((step) => Array.isArray(step) && step[0] === f);
