import type { Clock, Logger } from '../../base/ports.ts';
import type { CertificateStatus } from '../../proto/binlogsvr-types.ts';
import { CERTIFICATE_ENDS_MS, nextCertificate } from '../status/status.ts';

/** At first soon, when a node that was just started is being looked at; then daily. */
const FIRST_MS = 5_000;
const EVERY_MS = 86_400_000;

/** Says in the log what status warns of, for those who read only that: a certificate that ends soon, or is not used. */
export function watchCertificates(look: () => readonly CertificateStatus[], clock: Clock, log: Logger): void {
  const tell = (): void => {
    for (const { use, endsInMs, problem, renewal } of look()) {
      const endsInDays = Math.floor(endsInMs / EVERY_MS);
      if (problem !== '') log.warn('the certificate that lies there is not used', { use, reason: problem });
      if (endsInMs <= CERTIFICATE_ENDS_MS)
        log.warn(`a certificate ends: ${nextCertificate(renewal)}`, { use, endsInDays });
    }
    clock.after(EVERY_MS, tell);
  };
  clock.after(FIRST_MS, tell);
}
