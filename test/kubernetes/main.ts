/**
 * Tests the Helm chart on a real Kubernetes.
 *
 *   npm run test:kubernetes [-- [--keep] [--no-build] [STEP...]]
 *   npm run test:kubernetes -- --context NAME --image IMAGE --next-image IMAGE [--s3 TARGET] [STEP...]
 *
 * Without --context it starts a Kubernetes on this machine (local.sh), which needs root, Docker, micromamba and Debian's
 * apt. It never uses the current context. A named one needs five machines that the test may cordon and drain.
 * The step cert-manager runs only where cert-manager is installed.
 * --keep leaves everything running, so that a later run can repeat single steps. --no-build reuses the last image.
 */
import { parseArgs } from 'node:util';
import { reasonOf } from '../../base/errors.ts';
import { durationText } from '../../base/text/wording.ts';
import { has, type Kubernetes, localKubernetes, namedKubernetes } from './kubernetes.ts';
import { Ledger } from './ledger.ts';
import { NAMESPACE, Namespace } from './namespace.ts';
import { OTHER_RELEASES } from './other-releases.ts';
import { DB, install, type Step, UNDER_LOAD } from './steps.ts';

const PLANNED_GAP_MS_MAX = 2000;
const STEPS: Readonly<Record<string, Step>> = { install, ...UNDER_LOAD, ...OTHER_RELEASES };

const text = { type: 'string' } as const;
const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  allowNegative: true,
  options: {
    keep: { type: 'boolean', default: false },
    build: { type: 'boolean', default: true },
    context: text,
    image: text,
    'next-image': text,
    s3: text,
  },
});

async function chosenKubernetes(): Promise<Kubernetes> {
  const { context, image, 'next-image': next, s3 } = flags;
  if (context === undefined) return localKubernetes(flags);
  if (image === undefined || next === undefined) throw new Error('--context needs --image and --next-image.');
  return namedKubernetes(context, [image, next], s3);
}

/** Returns the longest gap between two acknowledged writes. */
async function runUnderLoad(step: Step, namespace: Namespace, ledger: Ledger): Promise<number> {
  await ledger.start(DB);
  const before = ledger.count;
  await step.run(namespace, ledger);
  await namespace.healthy(DB);
  await ledger.nextRows();
  const gaps = ledger.gapsSince(before);
  for (const { ms, at, errors } of gaps) console.log(`  write gap of ${ms} ms until ${at}  ${errors.join('; ')}`);
  await ledger.requireAllIn(DB);
  console.log(`  All ${ledger.count} acknowledged rows are there.`);
  return gaps[0]?.ms ?? 0;
}

async function main(names: readonly string[]): Promise<void> {
  const unknown = names.find((name) => !(name in STEPS));
  if (unknown !== undefined)
    throw new Error(`There is no step ${unknown}. Choose from ${Object.keys(STEPS).join(', ')}.`);
  await using kubernetes = await chosenKubernetes();
  const namespace = new Namespace(kubernetes);
  const ledger = new Ledger(namespace);
  const slow: string[] = [];
  try {
    for (const name of names) {
      const step = STEPS[name] as Step;
      if (step.needs !== undefined && !(await has(kubernetes, step.needs))) {
        console.log(`${name} is NOT RUN, because the test has no ${step.needs} here.`);
        continue;
      }
      console.log(`${name} begins at ${new Date().toISOString().slice(11, 19)}.`);
      const began = Date.now();
      if (step.kind === 'quiet') await step.run(namespace, ledger);
      const gapMs = step.kind === 'quiet' ? 0 : await runUnderLoad(step, namespace, ledger);
      if (step.kind === 'planned' && gapMs >= PLANNED_GAP_MS_MAX) slow.push(`${name} (${gapMs} ms)`);
      console.log(`  It took ${durationText(Date.now() - began)}.`);
    }
  } catch (error) {
    console.log(await namespace.kubectl('get', 'pods,jobs', '-o', 'wide').catch(reasonOf));
    if (flags.context !== undefined) console.log(`The namespace ${NAMESPACE} is left as it is.`);
    throw error;
  }
  if (flags.context !== undefined && !flags.keep) await namespace.kubectl('delete', 'namespace', NAMESPACE);
  if (slow.length > 0) throw new Error(`These planned steps paused writes for 2 s or more: ${slow.join(', ')}.`);
  console.log('All steps have passed.');
}

await main(positionals.length > 0 ? positionals : Object.keys(STEPS)).catch((error: unknown) => {
  console.error(reasonOf(error));
  process.exit(1);
});
process.exit(0);
