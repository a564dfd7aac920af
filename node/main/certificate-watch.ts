// Logs warnings about certificates that expire soon or cannot be used.

import type { Clock, Logger } from '../../base/ports.ts';
import type { CertificateStatus } from '../../proto/binlogsvr-types.ts';
import { CERTIFICATE_ENDS_MS, nextCertificate } from '../status/status.ts';

/** The first check comes soon after startup, when an operator is likely to be watching. Later checks are daily. */
const FIRST_MS = 5_000;
const EVERY_MS = 86_400_000;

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
}
