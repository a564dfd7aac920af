// The status page of a node: asks it once a second, draws with SVG made by hand, needs nothing from elsewhere.
const EVERY_MS = 1000;
const HISTORY_EVERY_MS = 5000;
const HOUR_MS = 3_600_000;
const SVG = 'http://www.w3.org/2000/svg';

const $ = (id) => document.getElementById(id);
const COLOURS = {
  master: 'good',
  slave: 'good',
  witness: 'good',
  recovering: 'warn',
  failed: 'bad',
  down: 'bad',
  removed: 'bad',
};

/** Text is only ever set as text: what nodes say is no markup. */
function element(name, attributes = {}, text = '') {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.textContent = text;
  return made;
}

function shape(name, attributes, text) {
  const made = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, String(value));
  if (text !== undefined) made.textContent = text;
  return made;
}

async function ask(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(4000) });
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

let seen = null;
let seenAt = 0;
let silence = '';

function headline() {
  if (seen === null) return silence;
  const { status } = seen;
  const left = Math.max(0, status.lease.remainingMs - (performance.now() - seenAt));
  const master = status.master === null ? 'no master' : `node ${status.master} is master`;
  const lease = status.lease.holder === null ? 'no lease' : `lease ${(left / 1000).toFixed(1)} s`;
  const flow = status.flow?.predictedFailoverMs;
  const soon = flow === null || flow === undefined ? '' : `, a failover would take ${(flow / 1000).toFixed(1)} s`;
  const { mastership } = status;
  const since = mastership ? `; master since ${new Date(mastership.since).toLocaleString()}: ${mastership.why}` : '';
  return `${silence}${master}, epoch ${status.epoch}, ${lease}${soon}${since}`;
}

function drawTopology({ status, self }) {
  const svg = $('topology');
  const { nodes, master } = status;
  const others = nodes.filter(({ id }) => id !== master);
  // On a phone letters must not shrink with the drawing.
  const narrow = window.innerWidth < 600;
  const width = narrow ? Math.max(330, 118 * Math.max(1, others.length)) : 720;
  const half = narrow ? 51 : 82;
  svg.setAttribute('viewBox', `0 0 ${width} 220`);
  const place = new Map();
  if (master !== null) place.set(master, [width / 2, 46]);
  others.forEach(({ id }, i) => {
    place.set(id, [(width / (others.length + 1)) * (i + 1), master === null ? 110 : 168]);
  });
  const parts = [];
  for (const { id, state } of others) {
    if (master === null) continue;
    const [x1, y1] = place.get(master);
    const [x2, y2] = place.get(id);
    const off = state === 'slave' || state === 'witness' ? '' : ' off';
    parts.push(
      shape('path', {
        class: `link${off}`,
        d: `M${x1} ${y1 + 34} C${x1} ${y1 + 70} ${x2} ${y2 - 70} ${x2} ${y2 - 34}`,
      }),
    );
  }
  for (const node of nodes) {
    const [x, y] = place.get(node.id);
    const group = shape('g', {});
    group.append(
      shape('rect', {
        class: `box ${COLOURS[node.state]}`,
        x: x - half,
        y: y - 34,
        width: 2 * half,
        height: 68,
        rx: 8,
      }),
      shape(
        'text',
        { x, y: y - 12, 'text-anchor': 'middle' },
        `node ${node.id}${node.id === self && !narrow ? ' (this one)' : ''}`,
      ),
      shape('text', { x, y: y + 7, 'text-anchor': 'middle' }, node.state),
      shape('text', { class: 'soft', x, y: y + 25, 'text-anchor': 'middle' }, lagOf(node, narrow ? {} : seen.gaps)),
    );
    parts.push(group);
  }
  svg.replaceChildren(...parts);
  const told = nodes.map(({ id, state }) => `node ${id} ${state}`).join(', ');
  svg.setAttribute('aria-label', `Topology: ${told}`);
}

function lagOf(node, gaps) {
  if (node.lagMs === null) return '';
  const lacks = gaps[node.id];
  return `${node.lagMs} ms behind${lacks ? `, ${lacks} to go` : ''}`;
}

function drawTable({ status, gaps }) {
  const at = ({ host, port }) => `${host}:${port}`;
  $('nodes').replaceChildren(
    ...status.nodes.map((node) => {
      const row = element('tr');
      const lag = node.lagMs === null ? '–' : `${node.lagMs} ms`;
      row.append(
        element('th', { scope: 'row' }, String(node.id)),
        element('td', { class: COLOURS[node.state] }, node.state),
        element('td', {}, lag),
        element('td', {}, gaps[node.id] === undefined ? '–' : String(gaps[node.id])),
        element('td', {}, at(node.rw)),
        element('td', {}, at(node.ro)),
        element('td', {}, node.split === null ? '–' : at(node.split)),
        element('td', {}, node.reason),
      );
      return row;
    }),
  );
  $('warnings').replaceChildren(...status.warnings.map((warning) => element('li', {}, warning)));
}

const amount = (value) => (value < 10 ? value.toFixed(1) : Math.round(value).toLocaleString('en'));

/** `lines`: of each a list of [time, value or null]. */
function drawGraph(id, lines, turns, unit) {
  const svg = $(id);
  const [width, height] = [600, 110];
  svg.setAttribute('viewBox', `0 0 ${width} ${height}`);
  svg.setAttribute('preserveAspectRatio', 'none');
  const now = Date.now();
  const most = Math.max(1, ...lines.flat().map(([, value]) => value ?? 0));
  const x = (at) => width - ((now - at) / HOUR_MS) * width;
  const y = (value) => height - 2 - (value / most) * (height - 16);
  const parts = turns.map((at) => shape('line', { class: 'turn', x1: x(at), x2: x(at), y1: 0, y2: height }));
  lines.forEach((points, i) => {
    let d = '';
    let pen = false;
    for (const [at, value] of points) {
      if (value === null || now - at > HOUR_MS) pen = false;
      else {
        d += `${pen ? 'L' : 'M'}${x(at).toFixed(1)} ${y(value).toFixed(1)}`;
        pen = true;
      }
    }
    parts.push(shape('path', { class: `plot p${i}`, d }));
  });
  svg.replaceChildren(...parts);
  const newest = lines.map((points) => points.at(-1)?.[1] ?? null).filter((value) => value !== null);
  const told = newest.length === 0 ? '' : `${amount(Math.max(...newest))} ${unit}`;
  const scale = svg.parentElement.querySelector('.scale');
  scale.replaceChildren(
    element('span', {}, 'an hour ago'),
    element('span', {}, `at most ${amount(most)} ${unit}`),
    element('span', {}, 'now'),
  );
  svg.setAttribute(
    'aria-label',
    `${svg.parentElement.querySelector('figcaption').firstChild.textContent.trim()}: now ${told || 'nothing'}, at most ${most.toFixed(1)} ${unit} in the last hour`,
  );
  return told;
}

function drawHistory(points) {
  const turns = points.filter((point, i) => i > 0 && point.epoch !== points[i - 1].epoch).map(({ at }) => at);
  $('now-tps').textContent = drawGraph('g-tps', [points.map(({ at, tps }) => [at, tps])], turns, '/s');
  $('now-ack').textContent = drawGraph('g-ack', [points.map(({ at, ackMs }) => [at, ackMs])], turns, 'ms');
  const ids = [...new Set(points.flatMap(({ lag }) => Object.keys(lag)))].sort();
  const lines = ids.map((id) => points.map(({ at, lag }) => [at, lag[id] ?? null]));
  $('now-lag').textContent = drawGraph('g-lag', lines, turns, 'ms');
  $('legend').replaceChildren(...ids.map((id, i) => element('span', { class: `key p${i}` }, `node ${id}`)));
}

const KINDS = {
  election: 'good',
  switchover: 'good',
  failover: 'warn',
  recovery: 'warn',
  reprovision: 'warn',
  mysqld: 'bad',
  process: 'bad',
  lease: 'bad',
  store: 'bad',
  verify: 'bad',
};

function drawEvents(events) {
  const now = Date.now();
  const ticks = events
    .filter(({ at }) => now - at < HOUR_MS)
    .map(({ at, kind }) => {
      const x = 720 - ((now - at) / HOUR_MS) * 720;
      return shape('line', { class: `tick ${KINDS[kind] ?? ''}`, x1: x, x2: x, y1: 6, y2: 34 });
    });
  $('timeline').replaceChildren(shape('line', { class: 'link', x1: 0, x2: 720, y1: 20, y2: 20 }), ...ticks);
  $('events').replaceChildren(
    ...events
      .slice(-60)
      .reverse()
      .map(({ at, nodes, kind, what, facts }) => {
        const item = element('li');
        const date = new Date(at);
        const why = facts.reason ?? facts.how ?? facts.end ?? '';
        const words = kind === 'role' ? `${facts.from} → ${facts.to}` : what;
        item.append(
          element('time', { datetime: date.toISOString() }, date.toLocaleTimeString()),
          element('b', { class: KINDS[kind] ?? '' }, `${kind} `),
          `node ${nodes.join(', ')}: ${words}${why === '' ? '' : ` (${why})`}`,
        );
        return item;
      }),
  );
}

function drawTargets({ status, actions }) {
  $('actions').hidden = !actions;
  const select = $('target');
  const wanted = ['0', ...status.nodes.filter(({ state }) => state === 'slave').map(({ id }) => String(id))];
  if ([...select.options].map(({ value }) => value).join() === wanted.join()) return;
  const name = (value) => (value === '0' ? 'the freshest slave' : `node ${value}`);
  select.replaceChildren(...wanted.map((value) => element('option', { value }, name(value))));
}

async function look() {
  try {
    const data = await ask('/page-data');
    seen = data;
    seenAt = performance.now();
    silence = '';
    $('cluster').textContent = data.status.cluster;
    drawTopology(data);
    drawTable(data);
    drawTargets(data);
  } catch {
    silence = 'this node does not answer; last known: ';
  }
}

async function lookBack() {
  try {
    const [history, events] = await Promise.all([ask('/history'), ask('/events')]);
    drawHistory(history);
    drawEvents(events);
  } catch {
    // the headline says that nobody answers
  }
}

$('switchover').addEventListener('submit', async (submitted) => {
  submitted.preventDefault();
  const button = $('switchover').querySelector('button');
  button.disabled = true;
  $('outcome').textContent = 'asks the master to hand over …';
  try {
    const response = await fetch('/switchover', {
      method: 'POST',
      headers: { authorization: `Bearer ${$('token').value}`, 'content-type': 'application/json' },
      body: JSON.stringify({ to: Number($('target').value) }),
    });
    const said = await response.json();
    $('outcome').textContent =
      said.result === 'done' ? `node ${said.to} is master of epoch ${said.epoch}` : `not done: ${said.reason}`;
  } catch (error) {
    $('outcome').textContent = `no answer: ${error.message}`;
  }
  button.disabled = false;
  void lookBack();
});

/** Again when it is done: a slow node is not asked twice at a time. */
function every(ms, work) {
  void work().finally(() => setTimeout(() => every(ms, work), ms));
}
every(EVERY_MS, look);
every(HISTORY_EVERY_MS, lookBack);
setInterval(() => {
  const text = headline();
  if ($('headline').textContent !== text) $('headline').textContent = text;
}, 100);
