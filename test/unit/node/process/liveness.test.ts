import { describe, expect, it } from 'vitest';
import {
  asked,
  COMPONENT_PATIENCE,
  HEARD,
  isFrozen,
  type Liveness,
  NOT_ASKED,
  PROXY_PATIENCE,
  SUPERVISOR_PATIENCE,
} from '../../../../node/process/liveness.ts';

const unansweredSince = (questions: number, from: Liveness): Liveness => {
  let liveness = from;
  for (let i = 0; i < questions; i += 1) liveness = asked(liveness);
  return liveness;
};

describe('liveness', () => {
  it('is lost when more pings in a row go unanswered than the limit allows', () => {
    const { unansweredMax } = PROXY_PATIENCE;
    expect(isFrozen(unansweredSince(unansweredMax, HEARD), PROXY_PATIENCE)).toBe(false);
    expect(isFrozen(unansweredSince(unansweredMax + 1, HEARD), PROXY_PATIENCE)).toBe(true);
  });

  it('has a higher limit for a process that has not answered yet', () => {
    expect(isFrozen(unansweredSince(PROXY_PATIENCE.unansweredMax + 1, NOT_ASKED), PROXY_PATIENCE)).toBe(false);
    expect(isFrozen(unansweredSince(PROXY_PATIENCE.startMax + 1, NOT_ASKED), PROXY_PATIENCE)).toBe(true);
  });

  it('is never lost for a supervisor that has not sent a ping yet', () => {
    expect(isFrozen(unansweredSince(1_000_000, NOT_ASKED), SUPERVISOR_PATIENCE)).toBe(false);
  });

  it('has a lower limit for a component than for the supervisor', () => {
    expect(COMPONENT_PATIENCE.unansweredMax).toBeLessThan(SUPERVISOR_PATIENCE.unansweredMax);
    expect(PROXY_PATIENCE.unansweredMax).toBeLessThanOrEqual(COMPONENT_PATIENCE.unansweredMax);
  });
});
