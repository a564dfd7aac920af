// The status page. It polls the node that served it, and loads nothing from anywhere else.
import { clock, dateAndClock, duration, number } from './format.js';
import { drawGraphs } from './graphs.js';

const STATUS_EVERY_MS = 1000;
const HISTORY_EVERY_MS = 5000;
const REQUEST_MS_MAX = 4000;
const EVENTS_SHOWN = 60;

const TITLE_MARKS = { ok: '🟢', warning: '🟡', critical: '🔴', unknown: '⚪' };
const EVENT_SEVERITIES = {
  election: 'ok',
  switchover: 'ok',
  failover: 'warning',
  recovery: 'warning',
  reprovision: 'warning',
  mysqld: 'critical',
  process: 'critical',
  lease: 'critical',
  writes: 'warning',
  applier: 'warning',
  store: 'critical',
  verify: 'critical',
  check: 'warning',
};

const $ = (id) => document.getElementById(id);

/** Strings become text nodes, so nothing that a node reports is ever read as markup. */
function element(name, attributes, ...children) {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.append(...children.filter((child) => child !== ''));
  return made;
}

/** Replaces only the children that differ, so that a refresh does not clear the text that somebody has selected. */
function update(parent, ...children) {
  const wanted = [...element('div', {}, ...children).childNodes];
  for (const [i, child] of wanted.entries()) {
    const old = parent.childNodes[i];
    if (old === undefined) parent.append(child);
    else if (!old.cloneNode().isEqualNode(child.cloneNode())) old.replaceWith(child);
    else if (!old.isEqualNode(child)) update(old, ...child.childNodes);
  }
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

/** Sets the parts of a text that stand between backticks as code. */
const withCode = (text) => text.split('`').map((part, i) => (i % 2 === 0 ? part : element('code', {}, part)));

/** Turns [name, value] pairs into the rows of a <dl>, and leaves out those without a value. */
const definitions = (pairs) =>
  pairs
    .filter(([, value]) => value)
    .map(([name, value]) => element('div', {}, element('dt', {}, name), element('dd', {}, value)));

/** A URL relative to the page would be refused if the page's own URL has the token in it. */
const urlOf = (path) => new URL(path, location.origin);

async function get(path) {
  const response = await fetch(urlOf(path), { signal: AbortSignal.timeout(REQUEST_MS_MAX) });
  if (!response.ok) throw Object.assign(new Error(`${path}: ${response.status}`), { status: response.status });
  return response.json();
}

/** The last answer of /page-data, and when it came. */
let latest = null;

function drawVerdict(severity, text, next) {
  $('verdict').className = severity;
  update($('headline'), text);
  update($('next'), ...next);
  document.title = `${TITLE_MARKS[severity]} ${text} · ${latest?.status.cluster ?? 'PhxSQL'}`;
  document.body.classList.toggle('stale', severity === 'unknown');
}

function drawProblems({ problems, verdict }) {
  const others = problems.filter(({ text }) => text !== verdict.text);
  $('attention').hidden = others.length === 0;
  const item = ({ level, text, next }) =>
    element(
      'li',
      { class: level === 'error' ? 'critical' : 'warning' },
      element('b', {}, ...withCode(text)),
      ' ',
      ...withCode(next === verdict.next ? '' : next),
    );
  update($('problems'), ...others.map(item));
}

function drawFacts() {
  if (latest === null) return;
  const { status, masterReason, check, backup, receivedAt } = latest;
  const { voters, mastership, flow, lease, pause, operation } = status;
  const leaseMs = lease.remainingMs - (performance.now() - receivedAt);
  // The master has probably renewed it since the last answer, so the end of the countdown does not mean that it is over.
  const leaseText = leaseMs < 100 ? 'waiting for news' : `${(leaseMs / 1000).toFixed(1)} s left`;
  const facts = [
    ['Voters reachable', `${voters.reachable} of ${voters.total}`],
    ['Master since', mastership && `${dateAndClock(Date.parse(mastership.since))} (${masterReason})`],
    ['A failover would take', !pause && flow?.predictedFailoverMs && duration(flow.predictedFailoverMs)],
    ["Master's lease", lease.holder && leaseText],
    ['Under way', operation && `${operation.what}, begun by ${operation.by}`],
  ];
  update($('facts'), ...definitions(facts));
  update($('check'), ...withCode(check));
  update($('backup'), backup ?? '');
}

function nodeCard(node, { self, gaps, nodeViews, disks }) {
  const { role, severity, reason } = nodeViews[node.id];
  const missing = gaps[node.id];
  const behind = missing ? ` (${number(missing)} ${missing === 1 ? 'transaction' : 'transactions'})` : '';
  const hasMysql = node.kind !== 'witness';
  const rows = [
    ['Host', node.rpc.host],
    [
      'Versions',
      [node.mysqlVersion && `MySQL ${node.mysqlVersion}`, node.version && `PhxSQL ${node.version}`]
        .filter(Boolean)
        .join(', '),
    ],
    ['Lag', hasMysql && node.state !== 'master' && node.lagMs !== null && `${duration(node.lagMs)}${behind}`],
    ...(disks[node.id] ?? []).map((text) => ['Disk', text]),
  ];
  const ports = [
    ['read-write', node.rw],
    ['read-only', node.ro],
    ['statement-aware', node.split],
  ].flatMap(([name, address]) => (address === null ? [] : [element('span', {}, `${name} ${address.port}`), ' ']));
  return element(
    'article',
    { class: `node ${severity}`, 'aria-label': `Node ${node.id}: ${role}` },
    element(
      'h3',
      {},
      `Node ${node.id}`,
      node.id === self ? element('small', {}, 'serves this page') : '',
      element('span', { class: 'role' }, role),
    ),
    element('dl', {}, ...definitions([...rows, ['Ports', hasMysql && element('span', { class: 'ports' }, ...ports)]])),
    reason === '' ? '' : element('p', { class: 'reason' }, reason),
  );
}

function drawTopology(data) {
  const { nodes, master } = data.status;
  const cards = (wanted) =>
    nodes
      .filter(wanted)
      .map((node) => element('div', { class: node.serving ? 'slot linked' : 'slot' }, nodeCard(node, data)));
  $('topology').className = master === null ? '' : 'has-master';
  update($('master'), ...cards(({ id }) => id === master));
  update($('others'), ...cards(({ id }) => id !== master));
}

function drawActivity({ activity = [] }) {
  $('doing').hidden = activity.length === 0;
  const item = ({ text, remedy }) =>
    remedy === '' ? element('li', {}, text) : element('li', {}, element('b', {}, text), ' ', remedy);
  update($('activity'), ...activity.map(item));
}

function drawReaders({ readers }) {
  $('consumers').hidden = readers.length === 0;
  const row = (cells, i) => element('tr', {}, ...cells.map((text) => element(i === 0 ? 'th' : 'td', {}, text)));
  update($('readers'), ...readers.map(row));
}

function drawEvents(events) {
  const item = ({ at, nodes, kind, text }) =>
    element(
      'li',
      { class: EVENT_SEVERITIES[kind] ?? '' },
      element('time', { datetime: new Date(at).toISOString() }, dateAndClock(at)),
      element('b', {}, kind),
      element('span', { class: 'who' }, `node ${nodes.join(', ')}`),
      element('span', { class: 'what' }, text),
    );
  const items = events.slice(-EVENTS_SHOWN).reverse().map(item);
  update(
    $('events'),
    ...(items.length > 0 ? items : [element('li', {}, 'Nothing has happened in the last 24 hours.')]),
  );
}

function drawSwitchoverTargets({ status, actions }) {
  $('actions').hidden = !actions;
  const replicas = status.nodes.filter(({ state }) => state === 'slave');
  const options = replicas.map(({ id }) => element('option', { value: id }, `Node ${id}`));
  update($('target'), element('option', { value: 0 }, 'The most up-to-date replica'), ...options);
}

function drawNoAnswer(error) {
  const who = latest === null ? 'This node' : `Node ${latest.self}`;
  if (error.status === 401) {
    drawVerdict('unknown', `${who} no longer accepts the token.`, ['Reload the page and enter the current one.']);
    return;
  }
  const links = (latest?.status.nodes ?? [])
    .filter(({ id }) => id !== latest.self)
    .flatMap(({ id, http: { host, port } }, i) => {
      const href = `${location.protocol}//${host.includes(':') ? `[${host}]` : host}:${port}/`;
      return [i === 0 ? ' Try the page of ' : ' or ', element('a', { href }, `node ${id}`)];
    });
  const next = latest === null ? [] : ['The page shows the last known state.', ...links, links.length > 0 ? '.' : ''];
  drawVerdict('unknown', `${who} does not answer, so the state of the cluster is unknown.`, next);
}

async function refreshStatus() {
  try {
    latest = { ...(await get('/page-data')), receivedAt: performance.now() };
  } catch (error) {
    drawNoAnswer(error);
    return;
  }
  const { status, verdict } = latest;
  update($('cluster'), status.cluster);
  update($('updated'), `Updated ${clock(Date.now())}`);
  drawVerdict(verdict.severity, verdict.text, withCode(verdict.next));
  drawProblems(latest);
  drawFacts();
  drawTopology(latest);
  drawActivity(latest);
  drawReaders(latest);
  drawSwitchoverTargets(latest);
}

async function refreshHistory() {
  const ignore = () => {}; // The verdict already says that the node does not answer.
  await Promise.all([get('/history').then(drawGraphs, ignore), get('/events').then(drawEvents, ignore)]);
}

$('switchover').addEventListener('submit', async (event) => {
  event.preventDefault();
  const button = $('switchover').querySelector('button');
  button.disabled = true;
  $('outcome').textContent = 'Switching over…';
  try {
    const response = await fetch(urlOf('/switchover'), {
      method: 'POST',
      headers: { authorization: `Bearer ${$('token').value.trim()}`, 'content-type': 'application/json' },
      body: JSON.stringify({ to: Number($('target').value) }),
    });
    const { result, to, reason, warning = '', text = reason } = await response.json();
    const said = result === 'done' ? `Node ${to} is now the master. ${warning}` : `The switchover failed. ${text}`;
    update($('outcome'), ...withCode(said.trimEnd()));
  } catch {
    $('outcome').textContent = 'The node did not answer. Check above which node is the master now.';
  }
  button.disabled = false;
  void refreshHistory();
});

/** Waits for each run to end before it schedules the next, so that requests do not pile up on a slow node. */
function repeat(ms, work) {
  void work().finally(() => setTimeout(() => repeat(ms, work), ms));
}
repeat(STATUS_EVERY_MS, refreshStatus);
repeat(HISTORY_EVERY_MS, refreshHistory);
setInterval(drawFacts, 200); // The lease counts down between two answers.
