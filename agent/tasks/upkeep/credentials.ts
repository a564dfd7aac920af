// Brings a rotated cluster secret or a rotated certificate into the running mysqld.

import { passwordStatements } from '../../../mysqld/accounts/accounts.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const PASSWORDS_RETRY_MS = 1_000;
const CERTIFICATE_EVERY_MS = 2_000;
const STATEMENT_MS_MAX = 5_000;

/**
 * While the secret is being rotated, each master gives the cluster's accounts the passwords of the next secret. All
 * nodes accept both passwords meanwhile, so the timing does not matter.
 */
export class PasswordRotation implements Task {
  readonly #context: TaskContext;
  readonly #retry: Interval;
  #doneInEpoch = 0;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#retry = new Interval(context.clock, PASSWORDS_RETRY_MS);
  }

  due(): Work | null {
    const epoch = openEpoch(this.#context);
    const isRotating = (this.#context.options.security.otherSecrets ?? []).length > 0;
    return isRotating && epoch !== 0 && epoch !== this.#doneInEpoch ? this.#retry.due(() => this.#set(epoch)) : null;
  }

  async #set(epoch: number): Promise<void> {
    const { admin, log, options } = this.#context;
    for (const sql of passwordStatements(options.security)) await admin.runInBackground([sql], STATEMENT_MS_MAX);
    this.#doneInEpoch = epoch;
    log.info("the cluster's accounts now have the passwords of the next secret", { epoch });
  }
}

/** Has mysqld read a certificate that has changed. Open sessions keep the old one. */
export class CertificateReload implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  /** Which mysqld has read which certificate. A new agent cannot know that, and has it read once more. */
  #read = '';
  warnings: readonly string[] = [];

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, CERTIFICATE_EVERY_MS);
  }

  due(): Work | null {
    return this.#interval.due(() => this.#poll());
  }

  async #poll(): Promise<void> {
    const { admin, log, server } = this.#context;
    const stamp = await server.certificateStamp();
    const read = `${server.processes.current()?.pid} ${stamp}`;
    if (stamp === '' || (read === this.#read && this.warnings.length === 0)) return;
    await server.writeAuthorities();
    await admin.runInBackground(['ALTER INSTANCE RELOAD TLS'], STATEMENT_MS_MAX).catch(async (error: unknown) => {
      // mysqld keeps its old certificate, whose end the status would no longer show.
      const [rows] = await admin.runInBackground(["SHOW STATUS LIKE 'Ssl_server_not_after'"], STATEMENT_MS_MAX);
      const kept = `still presents one that ends on ${rows?.[0]?.['Value']}`;
      this.warnings = [`mysqld refuses the certificate on disk, and ${kept}; mend the files that [tls] names`];
      throw error;
    });
    this.warnings = [];
    if (this.#read !== '') log.info('mysqld has read its certificate again');
    this.#read = read;
  }
}
