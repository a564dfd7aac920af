// Logs warnings about certificates that expire soon or cannot be used.

import { atEveryBeat } from '../../base/heartbeat.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { CERTIFICATE_ENDS_MS, nextCertificate } from '../../observe/status/status.ts';
import type { CertificateStatus } from '../../proto/binlogsvr-types.ts';

/** The first check comes soon after startup, when an operator is likely to be watching. Later checks are daily. */
const FIRST_MS = 5_000;
const EVERY_MS = 86_400_000;
const EXPIRY_POLL_MS = 30_000;

/** Writes the certificate warnings of `phxsql status` to the log, for operators who read only the log. */
export function watchCertificates(read: () => readonly CertificateStatus[], clock: Clock, log: Logger): void {
  const check = (): void => {
    for (const { use, endsInMs, problem, renewal } of read()) {
      const endsInDays = Math.floor(endsInMs / EVERY_MS);
      if (problem !== '') log.warn('the certificate on disk is not in use', { use, reason: problem });
      if (endsInMs <= CERTIFICATE_ENDS_MS)
        log.warn(`a certificate expires: ${nextCertificate(renewal)}`, { use, endsInDays });
    }
    clock.after(EVERY_MS, check);
  };
  clock.after(FIRST_MS, check);
  recordExpiry(read, clock, log);
}

/** Open connections outlive a certificate, so writes may stop much later. The events then show the cause. */
function recordExpiry(read: () => readonly CertificateStatus[], clock: Clock, log: Logger): void {
  const expired = new Set<CertificateStatus['use']>();
  atEveryBeat(clock, EXPIRY_POLL_MS, () => {
    for (const { use, endsInMs, renewal } of read()) {
      if (endsInMs > 0) {
        if (expired.delete(use)) log.event('node', `the ${use} certificate is valid again`);
      } else if (!expired.has(use)) {
        expired.add(use);
        log.event('node', `the ${use} certificate has expired, so new connections fail: ${nextCertificate(renewal)}`);
      }
    }
  });
}
