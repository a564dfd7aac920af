/**
 * Measures how long the checkers take for a long history:
 *
 *   node test/bench/probes/chaos-checkers.ts [TRANSACTIONS]
 *
 * It generates a seeded history of list appends, registers and inserts as a healthy database would answer them, with 20
 * concurrent clients and some unknown outcomes, and judges it.
 */
import { Prng } from '../../../base/prng.ts';
import { Judge } from '../../../chaos/checkers/judge.ts';
import type { Operation } from '../../../chaos/history/event.ts';

const COUNT = Number(process.argv[2] ?? 1_000_000);
const CLIENTS = 20;
const KEYS_AT_ONCE = 10;
const APPENDS_PER_KEY = 64;
const OPS_PER_REGISTER = 400;
const random = new Prng(1);

/** Records the i-th operation to take effect. It begins a little earlier and is answered a little later. */
const operation = (workload: string, f: string, i: number, value: unknown, unknown = false): Operation => {
  const invoked = 1000 * i - random.below(500 * CLIENTS);
  const completed = unknown ? Number.POSITIVE_INFINITY : 1000 * i + random.below(500 * CLIENTS);
  const outcome = unknown ? 'info' : 'ok';
  const answer = { input: value, output: value, noticed: completed };
  return { process: i % CLIENTS, port: 'rw:1', workload, f, outcome, invoked, completed, ...answer };
};

const unknownNow = (i: number): boolean => i % 100_000 < CLIENTS;

function* appends(count: number): Generator<Operation> {
  const lists = new Map<number, number[]>();
  let next = 0;
  for (let i = 0; i < count; i += 1) {
    const steps = Array.from({ length: 1 + random.below(3) }, () => {
      const key = Math.floor(i / (APPENDS_PER_KEY * KEYS_AT_ONCE)) * KEYS_AT_ONCE + random.below(KEYS_AT_ONCE);
      const list = lists.get(key) ?? [];
      lists.set(key, list);
      if (random.chance(1, 2)) return ['r', key, unknownNow(i) ? null : [...list]] as const;
      next += 1;
      list.push(next);
      return ['append', key, next] as const;
    });
    yield operation('append', 'txn', i, steps, unknownNow(i));
  }
}

function* registers(count: number): Generator<Operation> {
  const values = new Map<number, number>();
  for (let i = 0; i < count; i += 1) {
    const key = Math.floor(i / (OPS_PER_REGISTER * 5)) * 5 + random.below(5);
    if (random.chance(1, 2)) yield operation('register', 'read', i, [key, values.get(key) ?? null]);
    else {
      values.set(key, i);
      yield operation('register', 'write', i, [key, i], unknownNow(i));
    }
  }
}

function* inserts(count: number): Generator<Operation> {
  const rows = Object.fromEntries(Array.from({ length: CLIENTS }, (_, c) => [c, [[1, count / CLIENTS]]]));
  for (let i = 0; i < count; i += 1) {
    yield operation('inserts', 'insert', i, [i % CLIENTS, Math.floor(i / CLIENTS) + 1], unknownNow(i));
  }
  yield operation('inserts', 'final', count, rows);
}

for (const [name, make] of [
  ['append', appends],
  ['register', registers],
  ['inserts', inserts],
] as const) {
  const judge = new Judge();
  const began = performance.now();
  let making = 0;
  const operations = make(COUNT);
  for (;;) {
    const at = performance.now();
    const { value, done } = operations.next();
    making += performance.now() - at;
    if (done === true) break;
    judge.add(value);
  }
  const [verdict] = judge.finish();
  const seconds = (performance.now() - began - making) / 1000;
  const { heapUsed } = process.memoryUsage();
  console.log(
    `${name}: ${COUNT} operations judged in ${seconds.toFixed(1)} s, ${Math.round(heapUsed / 2 ** 20)} MiB of heap, valid: ${verdict?.valid}`,
    JSON.stringify({ notes: verdict?.notes, anomalies: verdict?.anomalies.slice(0, 2) }),
  );
}
