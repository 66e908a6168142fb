'use strict';
// The page asks for data while it can be seen, and only for what the view shows. A saved page has its data within itself.
(() => {
  const saved = byID('saved') && JSON.parse(byID('saved').textContent);
  let data = null, checkup = null, runs = null, trace = null; // as the server told them
  let chosen = '';          // peer that is picked out on the ring
  let answered = 0;         // when the server answered last
  let ahead = -Infinity;    // milliseconds by which its clock is ahead of the browser's
  const busy = new Set();   // peers that are being killed or started
  const speeds = new Map(); // by peer: tasks that were done at the last look, when that was, and tasks a second
  const stream = new Stream(byID('stream'));

  const now = () => saved ? Date.parse(data.at) : Date.now() + ahead;
  const ago = at => duration((now() - Date.parse(at)) / 1000) + ' ago';
  const nameOfID = id => { const p = data.peers.find(p => p.id === id); return p ? nameOf(p) : id.slice(-8); };

  function showHealth() {
    const { health } = data, e = byID('health');
    e.className = health.well ? 'good' : 'bad';
    const why = health.why.join('; '), peers = health.peers === 1 ? 'The one peer answers' : `All ${health.peers} peers answer`;
    const text = health.well ? `All is well. ${peers}, and every key has its copies.` : `Not all is well: ${why}.`;
    if (e.textContent !== text) e.textContent = text;
    document.title = `${health.well ? '' : '! '}${data.ring} - Chorus`;
    show('title', 'Chorus ', make('span', {}, data.ring));
  }

  function showAge() {
    let text = '', old = true;
    if (saved) text = `Saved on ${new Date(data.at).toLocaleString()}, as ${data.asked} saw it.`;
    else if (data && data.error) text = `${data.error}. What is below is from ${ago(data.at)}.${data.fix ? ' Try: ' + data.fix : ''}`;
    else if (answered && Date.now() - answered > 4000) text = `peer page does not answer any more. What is below is ${duration((Date.now() - answered) / 1000)} old. Start it again, and open the address that it prints.`;
    else if (data) { text = `As ${data.asked} sees it, ${now() - Date.parse(data.at) > 4000 ? ago(data.at) : 'live'}.`; old = false; }
    show('age', text);
    byID('age').className = old && !saved ? 'bad' : 'faint';
    document.body.classList.toggle('old', old && !saved && !!data);
  }

  // Failures come first, then what a peer that comes or goes changes.
  const urgent = c => (c.state === 'fail' ? 0 : 2) + (['keys', 'ordered', 'peers', 'ring'].includes(c.name) ? 0 : 1);
  function showFindings() {
    const found = checkup ? checkup.checks.filter(c => c.state !== 'ok').sort((a, b) => urgent(a) - urgent(b)) : [];
    show('findings', found.map(c => make('div', { class: `finding ${c.state}` },
      make('p', {}, make('b', {}, c.name), (c.peers || []).length ? make('span', { title: c.peers.join(', ') }, ` at ${c.peers.slice(0, 5).join(', ')}${c.peers.length > 5 ? ` and ${c.peers.length - 5} more` : ''}`) : '', `: ${c.detail}`),
      make('dl', {}, [['Do', c.fix], ['At', c.remedy && (c.remedy.at || []).join(', ')], ['Brings', c.gain], ['Costs', c.cost], ['Undo', c.undo]].filter(([, text]) => text)
        .map(([title, text]) => make('div', {}, make('dt', {}, title), make('dd', {}, title === 'Do' ? make('code', {}, text) : text)))))));
  }

  // slowest returns the stage of a peer's own work with the highest 99th percentile.
  function slowest(p) {
    const times = checkup && checkup.times.find(t => t.id === p.id);
    const own = times ? times.stages.filter(s => !s.of && !['put', 'get', 'task.run', 'task.queue'].includes(s.stage) && s.count >= 20) : [];
    const worst = own.reduce((worst, s) => !worst || s.p99_ms > worst.p99_ms ? s : worst, null);
    return worst ? `${worst.stage} ${millis(worst.p99_ms)}` : '';
  }

  function tasksOf(p) {
    if (!p.load) return '';
    const t = p.load.tasks, was = speeds.get(p.id), at = Date.parse(data.at);
    let speed = was ? was.speed : 0;
    if (!was || at > was.at) {
      speed = was && t.done >= was.done ? (t.done - was.done) * 1000 / (at - was.at) : 0;
      speeds.set(p.id, { done: t.done, at, speed });
    }
    const parts = [t.running && `${t.running} run`, t.queued && `${t.queued.toLocaleString('en')} wait`, speed >= 0.5 && `${Math.round(speed)}/s`].filter(Boolean);
    return parts.join(', ') || 'idle';
  }

  function stateOf(p) {
    const good = p.state === 'alive', told = !good && p.seen_at ? `told ${ago(p.seen_at)}` : '';
    const more = p.state === 'gone' ? [p.since ? `missed ${ago(p.since)}` : told, 'keys still count on it'].filter(Boolean).join('; ') : told;
    return make('td', { 'data-label': 'State' }, make('span', { class: 'state ' + (good ? 'good' : p.state === 'leaving' || p.state === 'suspect' ? 'warn' : 'bad') }, p.state), more && make('small', {}, more) || '');
  }

  function showPeers() {
    byID('click').hidden = !data.switch;
    const zones = data.peers.some(p => p.zone);
    byID('zone').hidden = !zones;
    show('rows', data.peers.map(p => {
      const told = p.version !== undefined, cell = (label, text, kind) => make('td', { 'data-label': label, class: [kind, text === '' && 'none'].filter(Boolean).join(' ') || undefined }, text);
      const share = make('span', { class: 'share' }), way = checkup && checkup.ways[p.id] || '', up = !['stopped', 'gone', 'silent'].includes(p.state);
      share.style.width = Math.round(60 * Math.min(1, p.owns * data.peers.length / 2)) + 'px';
      const room = !told ? '' : (p.quota ? `${bytes(p.bytes)} of ${bytes(p.quota)}` : bytes(p.bytes)) + (p.free >= 0 ? `, ${bytes(p.free)} free` : '');
      return make('tr', { class: up ? undefined : 'silent' },
        make('th', { scope: 'row', title: p.id }, nameOf(p), p.server ? make('small', {}, 'server') : ''), stateOf(p), zones ? cell('Zone', p.zone || '', 'zone') : '',
        make('td', { 'data-label': 'Share', class: 'number' }, share, (100 * p.owns).toFixed(1) + '%'),
        cell('Keys', told ? p.keys.toLocaleString('en') : '', 'number'), cell('Lack copies', told ? p.lacking.toLocaleString('en') : '', 'number' + (p.lacking ? ' warn' : '')),
        cell('Space', room), cell('Connection', (way === 'self' ? 'here' : way) + (way && p.rtt_us ? ', ' + millis(p.rtt_us / 1000) : '')), cell('Slowest stage', slowest(p)), cell('Tasks', tasksOf(p)),
        data.switch ? make('td', {}, make('button', { type: 'button', 'aria-disabled': busy.has(p.id) && 'true', 'data-focus': p.id, 'data-do': p.state === 'stopped' ? 'start' : 'kill', 'aria-label': `${p.state === 'stopped' ? 'Start' : 'Kill'} ${nameOf(p)}` }, p.state === 'stopped' ? 'Start' : 'Kill')) : '');
    }));
  }

  const about = {
    put: 'from the call until it was done', get: 'from the call until it was done', 'put.send': 'a write waits until the next call to its replica starts',
    answer: 'a replica answers a write', 'answer.read': 'a replica answers a read', 'disk.queue': 'a write waits until the disk takes it', 'disk.sync': 'the disk writes and syncs',
    'task.queue': 'a task waits until it runs', 'task.steal': 'another peer answers a request for tasks', 'task.run': 'a task runs', late: 'work waits for a processor', awake: 'a timer fires late',
  };

  // showTimes groups the peers by stage, the slowest first, so that one that stands out is seen.
  function showTimes() {
    const stages = new Map(), all = byID('all').checked, share = ms => Math.min(1, Math.max(0, Math.log10(Math.max(ms, 0.01) / 0.01) / 6)) * 100;
    for (const p of checkup ? checkup.times : []) {
      for (const s of p.stages) if (!s.of) stages.set(s.stage, [...stages.get(s.stage) || [], { p, s }]);
    }
    show('stages', stages.size ? [...stages].sort((a, b) => a[0] < b[0] ? -1 : 1).map(([stage, rows]) => {
      rows.sort((a, b) => b.s.p99_ms - a.s.p99_ms);
      const shown = all ? rows : rows.slice(0, 5);
      return make('table', { class: 'plain stage' }, make('caption', {}, stage, make('small', {}, about[stage] || ''), rows.length > shown.length ? make('small', {}, `${shown.length} of ${rows.length} peers`) : ''),
        make('thead', {}, make('tr', {}, ...['Peer', 'Count', 'Half', '99 of 100', 'Range'].map((h, i) => make('th', { scope: 'col', class: i > 0 && i < 4 ? 'number' : undefined }, h)))),
        make('tbody', {}, shown.map(({ p, s }) => {
          const bar = make('div');
          bar.style.left = share(s.p50_ms) + '%';
          bar.style.width = share(s.p99_ms) - share(s.p50_ms) + '%';
          return make('tr', {}, make('th', { scope: 'row' }, nameOf(p)), ...[s.count.toLocaleString('en'), millis(s.p50_ms), millis(s.p99_ms)].map(t => make('td', { class: 'number' }, t)),
            make('td', {}, make('div', { class: 'track' }, bar)));
        })));
    }) : make('p', {}, 'No peer has reported its times yet.'));
  }

  // drawTasks draws the stream up to now, or up to when it was held.
  let held = 0;
  function drawTasks() {
    const at = held || now(), span = 1000 * byID('span').value, [start, end] = span ? [at - span, at] : stream.latest(at);
    stream.draw(start, end, now());
  }
  function showTasks() {
    drawTasks();
    show('run', runs ? stream.describe(data.peers) : 'Asking the peers\u2026');
    show('jobs', (stream.jobs || []).map(j => {
      const dot = make('span', { class: 'dot' });
      dot.style.background = j.colour;
      return make('li', {}, dot, `${j.code} ${j.id.slice(0, 8)}`);
    }));
    show('sums', stream.sums().map(s => make('tr', {}, make('th', { scope: 'row' }, s.name), ...[s.runs, s.stolen, s.failed].map(n => make('td', { class: 'number' }, n.toLocaleString('en'))),
      make('td', { class: 'number' }, Math.round(100 * s.busy) + '%'))));
  }

  const views = {
    peers: () => { showFindings(); showPeers(); }, ring: () => showRing(data.peers, chosen, trace), tasks: showTasks, times: showTimes,
  };

  // The part of the address behind # names the view and, as in #ring=KEY, the key that is looked for.
  const viewOf = () => { const name = (location.hash.slice(1) || saved && saved.view || 'peers').split('=')[0]; return Object.hasOwn(views, name) ? name : 'peers'; };

  function showAll() {
    const view = viewOf();
    for (const name of Object.keys(views)) {
      byID('view-' + name).hidden = name !== view;
      const link = document.querySelector(`nav a[href="#${name}"]`);
      if (name === view) link.setAttribute('aria-current', 'page'); else link.removeAttribute('aria-current');
    }
    byID('save').href = `save?view=${view}` + (trace ? '&key=' + encodeURIComponent(trace.key) : '');
    showAge();
    if (data && data.ring) { showHealth(); views[view](); }
  }

  // ask returns what the server answers, undefined if that is nothing new or if it does not answer.
  async function ask(path) {
    try {
      const answer = await fetch(path);
      if (!answer.ok) return undefined;
      answered = Date.now();
      return answer.status === 204 ? undefined : await answer.json();
    } catch { return undefined; } // showAge tells of it
  }

  // every asks again and again while the page can be seen. take gets the answer.
  async function every(ms, path, take) {
    for (;;) {
      const where = !document.hidden && path(), began = Date.now();
      if (where) {
        const answer = await ask(where);
        if (answer) take(answer);
        if (!document.hidden) showAll();
      }
      await new Promise(done => {
        const timer = setTimeout(done, Math.max(100, ms - (Date.now() - began)));
        wake.set(take, () => { clearTimeout(timer); done(); });
      });
    }
  }
  const wake = new Map(); // ends the pauses of every
  const askNow = () => wake.forEach(end => end());

  async function find(key) {
    if (!key) return;
    show('found', make('p', {}, 'Looking for it\u2026'));
    try {
      const answer = await fetch('trace?of=' + encodeURIComponent(key)), found = await answer.json();
      trace = answer.ok ? found : null;
      if (trace) showTrace(trace, nameOfID); else show('found', make('p', { class: 'bad' }, found.error), found.fix ? make('code', {}, found.fix) : '');
    } catch { show('found', make('p', { class: 'bad' }, 'peer page does not answer')); }
    showAll();
  }

  function follow() {
    const at = location.hash.indexOf('=');
    if (!saved && at > 0) {
      let key = location.hash.slice(at + 1);
      try { key = decodeURIComponent(key); } catch { /* it was typed into the address as it is */ }
      byID('key').value = key;
      find(key);
    }
    askNow();
    showAll();
  }

  byID('find').onsubmit = event => {
    event.preventDefault();
    const hash = '#ring=' + encodeURIComponent(byID('key').value);
    if (location.hash === hash) follow(); else location.hash = hash;
  };
  byID('legend').onclick = event => {
    const button = event.target.closest('button');
    if (button) { chosen = chosen === button.dataset.focus ? '' : button.dataset.focus; showAll(); }
  };
  byID('rows').onclick = async event => {
    const button = event.target.closest('button');
    if (!button || busy.has(button.dataset.focus)) return;
    const peer = button.dataset.focus;
    busy.add(peer);
    showAll();
    try {
      const answer = await fetch(`${button.dataset.do}?peer=${encodeURIComponent(peer)}`, { method: 'POST' });
      if (!answer.ok) alert((await answer.json()).error);
    } catch { /* showAge tells of it */ }
    busy.delete(peer);
    askNow();
  };
  byID('all').onchange = showAll;
  byID('span').onchange = showAll;
  byID('hold').onchange = event => { held = event.target.checked ? now() : 0; showAll(); };
  const canvas = byID('stream');
  canvas.onpointermove = canvas.onpointerdown = event => { stream.point(event.offsetX, event.offsetY); showTasks(); };
  canvas.onpointerleave = () => { stream.chosen = null; showTasks(); };
  canvas.onkeydown = event => {
    const step = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] }[event.key];
    if (event.key === 'Escape') stream.chosen = null; else if (step) stream.step(...step); else return;
    event.preventDefault();
    showTasks();
  };
  window.addEventListener('hashchange', follow);
  window.addEventListener('resize', () => { if (data) showAll(); });
  if (saved) {
    ({ peers: data, checkup, runs, trace = null } = saved);
    stream.take(runs.peers);
    byID('find').hidden = byID('save').hidden = byID('hold').parentElement.hidden = true;
    if (trace) showTrace(trace, nameOfID);
    showAll();
    return;
  }
  document.addEventListener('visibilitychange', () => { if (!document.hidden) askNow(); });
  every(1000, () => 'peers', d => {
    const worse = !data || data.health.well !== d.health.well;
    data = d;
    ahead = Math.max(ahead, Date.parse(d.at) - Date.now());
    if (worse) askNow();
  });
  every(3000, () => data && ['peers', 'times'].includes(viewOf()) && 'checkup', c => { checkup = c; });
  every(1000, () => data && viewOf() === 'tasks' && 'runs?seen=' + (runs ? runs.tag : ''), r => { runs = r; stream.take(r.peers); });
  setInterval(() => { if (data && !document.hidden && viewOf() === 'tasks' && !held) drawTasks(); }, matchMedia('(prefers-reduced-motion: reduce)').matches ? 1000 : 200);
  follow();
})();
