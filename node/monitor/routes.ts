import { InvariantError } from '../../base/invariant.ts';
import { type ReadTokens, refuseRead } from './access.ts';
import { type Answer, json, type Question } from './answer.ts';
import { patroniCluster } from './cluster-json.ts';
import { parseDurationMs } from './duration.ts';
import { type HealthFacts, health, LAG_MS_DEFAULT, primary, readOnly, ready, replica, type Verdict } from './health.ts';
import type { Monitor } from './monitor.ts';
import { pageDataOf, withEventText } from './page-data.ts';
import { pageFiles } from './page-files.ts';
import { type SwitchoverAction, switchoverAnswer } from './switchover-action.ts';

const SWITCHOVER = '/switchover';
const HIDDEN_REASON = 'Send the read token over https to see the reason, or run `phxsql status`.';

type Handler = (question: Question) => Promise<Answer>;
export type Routes = Readonly<Record<string, Handler>>;

const READ_ONLY: SwitchoverAction = {
  token: null,
  handOver: async () => {
    throw new InvariantError('a switchover without a token');
  },
};

/** Every path there is, each exactly as it is written here. */
export function routesOf(
  monitor: Pick<Monitor, 'facts' | 'cluster' | 'samples' | 'history' | 'events' | 'commandFlags'>,
  scheme: 'http' | 'https' = 'http',
  action: SwitchoverAction = READ_ONLY,
  readTokens: ReadTokens = null,
): Routes {
  // A reason can quote a table name or a row, so a health check gives it only to a client that may read /status.
  const respond = (question: Question, facts: HealthFacts, verdict: Verdict): Answer => {
    const hidden = verdict.reason !== '' && refuseRead(question, readTokens) !== null;
    return verdictOf(facts, hidden ? { ...verdict, reason: HIDDEN_REASON } : verdict);
  };
  const needingToken = (routes: Routes): Routes =>
    Object.fromEntries(
      Object.entries(routes).map(([path, handler]) => [
        path,
        async (question: Question) => refuseRead(question, readTokens) ?? handler(question),
      ]),
    );
  const check =
    (judge: (facts: HealthFacts, question: Question) => Verdict): Handler =>
    async (question) => {
      const facts = await monitor.facts();
      return respond(question, facts, judge(facts, question));
    };
  const lagged =
    (judge: (facts: HealthFacts, lagMsMax: number) => Verdict): Handler =>
    async (question) => {
      const { query } = question;
      const lagMsMax = lagOf(query);
      if (lagMsMax === null) return json(400, { reason: `lag=${query.get('lag')}: write lag=500ms, lag=2s or lag=1m` });
      const facts = await monitor.facts();
      return respond(question, facts, judge(facts, lagMsMax));
    };
  const page = Object.fromEntries(Object.entries(pageFiles()).map(([path, file]) => [path, async () => file]));
  const toPrimary = check(primary);
  const toReady = check(ready);
  const toLive = check(({ silentMs }) => ({ well: true, reason: silentMs > 5000 ? 'the supervisor is silent' : '' }));
  return {
    '/primary': toPrimary,
    '/master': toPrimary,
    '/leader': toPrimary,
    '/read-write': toPrimary,
    '/replica': lagged(replica),
    '/read-only': lagged(readOnly),
    '/health': check(health),
    '/ready': toReady,
    '/readiness': toReady,
    '/live': toLive,
    '/liveness': toLive,
    ...needingToken({
      ...page,
      '/page-data': async () => {
        const status = await monitor.cluster();
        const { self } = await monitor.facts();
        return json(200, { self, ...pageDataOf(status, monitor.commandFlags), actions: action.token !== null });
      },
      '/history': async () => json(200, monitor.history),
      '/events': async () => json(200, (await monitor.events()).map(withEventText)),
      '/cluster': async () => json(200, patroniCluster(await monitor.cluster(), scheme)),
      '/status': async () => json(200, await monitor.cluster()),
    }),
    [SWITCHOVER]: (question) => switchoverAnswer(question, action),
    '/metrics': async () => {
      // Loaded when it is first asked for: many a node is never scraped.
      const { registryOf } = await import('../metrics/exposition.ts');
      const registry = registryOf(await monitor.samples());
      return { code: 200, type: registry.contentType, body: await registry.metrics() };
    },
  };
}

/** GET and HEAD of a known path; everything else is refused by what it is. */
export async function answer(routes: Routes, question: Question): Promise<Answer> {
  const handler = Object.hasOwn(routes, question.path) ? routes[question.path] : undefined;
  if (handler === undefined) return json(404, { reason: 'no such path', paths: Object.keys(routes) });
  const allowed = question.path === SWITCHOVER ? ['POST'] : ['GET', 'HEAD'];
  if (!allowed.includes(question.method)) {
    return json(405, { reason: `${question.path} takes ${allowed.join(' and ')}` }, { allow: allowed.join(', ') });
  }
  return handler(question);
}

function verdictOf(facts: HealthFacts, { well, reason }: Verdict): Answer {
  const { self, view, status } = facts;
  const said = typeof status === 'string' ? null : status.view;
  return json(well ? 200 : 503, {
    node: self,
    role: roleOf(facts),
    state: said?.agent?.role ?? 'unknown',
    reason,
    epoch: view?.epoch ?? 0,
    master: view?.master?.node ?? null,
    lag_ms: typeof status === 'string' ? null : Math.round(status.lagMs),
  });
}

function roleOf(facts: HealthFacts): 'primary' | 'replica' | 'witness' | 'none' {
  if (facts.witness) return 'witness';
  if (primary(facts).well) return 'primary';
  return replica(facts, Number.POSITIVE_INFINITY).well ? 'replica' : 'none';
}

function lagOf(query: URLSearchParams): number | null {
  const text = query.get('lag');
  return text === null ? LAG_MS_DEFAULT : parseDurationMs(text);
}
