// The routes of a node's HTTP port: health checks, metrics, the status page and its data, and switchover.
import { InvariantError } from '../../base/invariant.ts';
import { type ReadTokens, refuseRead } from './access.ts';
import { type HttpRequest, type HttpResponse, json } from './answer.ts';
import { patroniCluster } from './cluster-json.ts';

import {
  type CheckResult,
  type HealthFacts,
  health,
  LAG_MS_DEFAULT,
  leader,
  ownLagOf,
  primary,
  readOnly,
  ready,
  replica,
} from './health.ts';
import type { Monitor } from './monitor.ts';
import { pageDataOf, withEventText } from './page-data.ts';
import { pageFiles } from './page-files.ts';
import { type SwitchoverAction, switchoverAnswer } from './switchover-action.ts';

const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000 };

/** Parses '500ms', '1.5s', '2m' or a plain number of milliseconds. Returns null for anything else. */
export function parseDurationMs(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m)?$/.exec(text);
  if (match === null) return null;
  return Number(match[1]) * (UNITS[match[2] ?? 'ms'] as number);
}

const SWITCHOVER = '/switchover';
const HIDDEN_REASON = 'Send the read token to see the reason, or run `phxsql status`.';

type Handler = (request: HttpRequest) => Promise<HttpResponse>;
export type Routes = Readonly<Record<string, Handler>>;

const READ_ONLY: SwitchoverAction = {
  token: null,
  switchOver: async () => {
    throw new InvariantError('a switchover without a token');
  },
};

/** All routes of the HTTP port. A path must match exactly. */
export function routesOf(
  monitor: Pick<Monitor, 'facts' | 'cluster' | 'samples' | 'history' | 'events' | 'commandFlags'>,
  scheme: 'http' | 'https' = 'http',
  action: SwitchoverAction = READ_ONLY,
  readTokens: ReadTokens = [],
): Routes {
  // A reason can quote a table name or a row, so a health check gives it only to a client that may read /status.
  const respond = (request: HttpRequest, facts: HealthFacts, result: CheckResult): HttpResponse => {
    const hidden = result.reason !== '' && refuseRead(request, readTokens) !== null;
    return checkResponse(facts, hidden ? { ...result, reason: HIDDEN_REASON } : result);
  };
  const needingToken = (routes: Routes): Routes =>
    Object.fromEntries(
      Object.entries(routes).map(([path, handler]) => [
        path,
        async (request: HttpRequest) => refuseRead(request, readTokens) ?? handler(request),
      ]),
    );
  const check =
    (judge: (facts: HealthFacts, request: HttpRequest) => CheckResult): Handler =>
    async (request) => {
      const facts = await monitor.facts();
      return respond(request, facts, judge(facts, request));
    };
  const lagged =
    (judge: (facts: HealthFacts, lagMsMax: number) => CheckResult): Handler =>
    async (request) => {
      const { query } = request;
      const lagMsMax = lagOf(query);
      if (lagMsMax === null) return json(400, { reason: `lag=${query.get('lag')}: write lag=500ms, lag=2s or lag=1m` });
      const facts = await monitor.facts();
      return respond(request, facts, judge(facts, lagMsMax));
    };
  const page = Object.fromEntries(Object.entries(pageFiles()).map(([path, file]) => [path, async () => file]));
  const toPrimary = check(primary);
  const toReady: Handler = async (request) => {
    const majority = request.query.get('majority') ?? 'required';
    if (majority !== 'required' && majority !== 'optional')
      return json(400, { reason: `majority=${majority}: write majority=required or majority=optional` });
    const facts = await monitor.facts();
    return respond(request, facts, ready(facts, majority === 'required'));
  };
  const toLive = check(({ silentMs }) => ({ passed: true, reason: silentMs > 5000 ? 'the supervisor is silent' : '' }));
  return {
    '/primary': toPrimary,
    '/master': toPrimary,
    '/leader': check(leader),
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
    [SWITCHOVER]: (request) => switchoverAnswer(request, action),
    '/metrics': async () => {
      // This is loaded on first use, because many nodes are never scraped.
      const { registryOf } = await import('../metrics/exposition.ts');
      const registry = registryOf(await monitor.samples());
      return { code: 200, type: registry.contentType, body: await registry.metrics() };
    },
  };
}

/** Calls the route of a request, or answers 404 for an unknown path and 405 for a wrong method. */
export async function answer(routes: Routes, request: HttpRequest): Promise<HttpResponse> {
  const handler = Object.hasOwn(routes, request.path) ? routes[request.path] : undefined;
  if (handler === undefined) return json(404, { reason: 'no such path', paths: Object.keys(routes) });
  const allowed = request.path === SWITCHOVER ? ['POST'] : ['GET', 'HEAD'];
  if (!allowed.includes(request.method)) {
    return json(
      405,
      { reason: `${request.path} accepts only ${allowed.join(' and ')}` },
      { allow: allowed.join(', ') },
    );
  }
  return handler(request);
}

function checkResponse(facts: HealthFacts, { passed, reason }: CheckResult): HttpResponse {
  const { self, view, status } = facts;
  const own = typeof status === 'string' ? null : status.view;
  return json(passed ? 200 : 503, {
    node: self,
    role: roleOf(facts),
    state: own?.agent?.role ?? 'unknown',
    reason,
    epoch: view?.epoch ?? 0,
    master: view?.master?.node ?? null,
    lag_ms: ownLagOf(status),
  });
}

function roleOf(facts: HealthFacts): 'primary' | 'replica' | 'witness' | 'none' {
  if (facts.witness) return 'witness';
  if (leader(facts).passed) return 'primary';
  return replica(facts, Number.POSITIVE_INFINITY).passed ? 'replica' : 'none';
}

function lagOf(query: URLSearchParams): number | null {
  const text = query.get('lag');
  return text === null ? LAG_MS_DEFAULT : parseDurationMs(text);
}
