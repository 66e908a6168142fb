'use strict';
// The page follows its address, and asks for data while it can be seen, and only for what the view shows.
// A saved page has its data within itself.
(() => {
  const saved = byID('saved') && JSON.parse(byID('saved').textContent);
  let data = null, checkup = null, runs = null, trace = null; // as the server told them
  let chosen = '';          // peer that is picked out on the ring
  let answered = 0;         // when the server answered last
  let ahead = -Infinity;    // milliseconds by which its clock is ahead of the browser's
  const busy = new Set();   // peers that are being killed or started
  let loader = null;        // of the view, if it shows data
  const stream = new Stream(byID('stream'));

  const now = ring.now = () => saved ? Date.parse(data.at) : Date.now() + (isFinite(ahead) ? ahead : 0);

  function showHealth() {
    const { health } = data, e = byID('health');
    const old = document.body.classList.contains('old');
    e.className = data.guest || old ? 'faint' : health.well ? 'good' : 'bad';
    const peers = health.peers === 1 ? 'The one peer answers' : `All ${health.peers} peers answer`;
    show('health', old && 'Last known: ', data.guest ? `This peer is a guest with the role ${data.guest}. It does not see the health of the ring, or its peers.`
      : health.well ? `All is well. ${peers}, and every key has its copies.` : `Not all is well: ${health.why.join('; ')}.`);
    show('title', data.ring);
  }

  function showAge() {
    let text = '', old = true;
    if (saved) text = `Saved on ${new Date(data.at).toLocaleString()}, as ${data.asked} saw it.`;
    else if (data && data.error) text = `${data.error}.${data.ring ? ` What is below is from ${ago(data.at)}.` : ''}${data.fix ? ' Try: ' + data.fix : ''}`;
    else if (answered && Date.now() - answered > 4000) text = `peer page does not answer any more. What is below is ${duration((Date.now() - answered) / 1000)} old. Start it again, and open the address that it prints.`;
    else if (data) { text = `As ${data.asked} sees it, ${now() - Date.parse(data.at) > 4000 ? ago(data.at) : 'live'}.`; old = false; }
    show('age', text);
    byID('age').className = old && !saved ? 'bad' : 'faint';
    document.body.classList.toggle('old', old && !saved && !!data);
  }

  // drawTasks draws the stream up to now, or up to when it was held.
  let held = 0;
  function drawTasks() {
    const at = held || now(), span = 1000 * byID('span').value, [start, end] = span ? [at - span, at] : stream.latest(at);
    stream.draw(start, end, now());
  }
  function showTasks() {
    drawTasks();
    show('run', runs ? stream.describe() : 'Asking the peers\u2026');
    show('jobs', (stream.jobs || []).map(j => make('li', {}, make('span', { class: 'dot', style: 'background: ' + j.colour }), `${j.code} ${j.id.slice(0, 8)}`)));
    show('sums', stream.sums().map(s => make('tr', {}, make('th', { scope: 'row' }, s.name), ...[s.runs, s.stolen, s.failed].map(n => make('td', { class: 'number' }, n.toLocaleString('en'))),
      make('td', { class: 'number' }, Math.round(100 * s.busy) + '%'))));
  }

  // ringViews show the ring itself. Each has a section of its own in index.html.
  const ringViews = {
    peers: () => { showFindings(checkup, data.peers); showPeers(data, checkup, busy); }, ring: () => showRing(data.peers, chosen, trace), tasks: showTasks, times: () => showTimes(checkup),
  };

  // The part of the address behind # names the view, with parameters as in #keys?prefix=a/, or with a key as in #ring=KEY.
  function viewOf() {
    const name = (location.hash.slice(1) || saved && saved.view || '').split(/[=?]/)[0], isRing = Object.hasOwn(ringViews, name);
    if (saved) return isRing ? name : 'peers';
    return isRing && !data?.guest || Object.hasOwn(dataViews, name) ? name : 'overview';
  }
  const sectionOf = () => viewOf() === 'overview' && !data?.guest ? 'peers' : viewOf();

  function showAll() {
    const view = viewOf(), section = sectionOf(), menu = dataViews[view]?.menu || view, isRing = Object.hasOwn(ringViews, section);
    for (const name of Object.keys(ringViews)) byID('view-' + name).hidden = name !== section;
    byID('view-data').hidden = !loader;
    document.body.dataset.view = view;
    for (const link of document.querySelectorAll('#menu a')) {
      if (link.hash === '#' + menu) link.setAttribute('aria-current', 'page'); else link.removeAttribute('aria-current');
    }
    byID('ring-menu').hidden = !!data?.guest;
    byID('save').hidden = !!saved || !!loader;
    byID('save').href = `save?view=${view}` + (trace ? '&key=' + encodeURIComponent(trace.key) : '');
    showAge();
    if (!data?.ring) return;
    const name = loader ? loader.view.title(loader.parameters) : view[0].toUpperCase() + view.slice(1);
    document.title = visible(`${data.health.well || data.guest ? '' : '! '}${name} - ${data.ring} - Chorus`);
    showHealth();
    if (isRing) ringViews[section]();
    if (loader?.view.every) loader.draw(); // it has ages, and the names of peers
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
      trace = found.error ? null : found;
      if (trace) showTrace(trace); else show('found', make('p', { class: 'bad' }, found.error), found.fix ? make('code', {}, found.fix) : '');
    } catch { show('found', make('p', { class: 'bad' }, 'peer page does not answer')); }
    showAll();
  }

  // follow shows the view that the address names.
  function follow(event) {
    const view = viewOf(), [, mark, rest] = location.hash.match(/^[^=?]*(.?)(.*)$/s), inside = byID('main').contains(document.activeElement);
    if (!saved && view === 'ring' && mark === '=') {
      let key = rest;
      try { key = decodeURIComponent(key); } catch { /* it was typed into the address as it is */ }
      byID('key').value = key;
      find(key);
    }
    if (loader?.view !== dataViews[view]) show('head');
    loader?.end();
    loader = Object.hasOwn(dataViews, view) ? new Loader(dataViews[view], Object.fromEntries(new URLSearchParams(rest))) : null;
    for (const form of byID('head').querySelectorAll('form')) form.reset(); // to what the address says
    askNow();
    showAll();
    if (!event) return;
    scrollTo(0, 0);
    if (inside && !document.activeElement.closest('form, .tabs')) focusView();
  }
  const focusView = () => byID('main').querySelector('section:not([hidden]) h2').focus({ preventScroll: true });
  const goTo = hash => { if (location.hash === hash) follow(); else location.hash = hash; };

  byID('skip').onclick = focusView;
  byID('head').onsubmit = event => {
    event.preventDefault();
    goTo(address(event.target.dataset.view, Object.fromEntries(new FormData(event.target))));
  };
  byID('head').onkeydown = event => { if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) event.target.form?.requestSubmit(); };
  byID('head').onclick = event => {
    if (event.target.id !== 'stop') return;
    event.preventDefault(); // the element becomes the button Run, which must not get this click
    loader.stop();
  };
  byID('find').onsubmit = event => {
    event.preventDefault();
    goTo('#ring=' + encodeURIComponent(byID('key').value));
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
    ring.peers = data.peers;
    for (const part of document.querySelectorAll('#menu .live')) part.hidden = true;
    byID('find').hidden = byID('hold').parentElement.hidden = true;
    if (trace) showTrace(trace);
    showAll();
    return;
  }
  document.addEventListener('visibilitychange', () => { if (!document.hidden) askNow(); });
  every(1000, () => 'peers', d => {
    const states = d => d.health.well + d.peers.map(p => p.state).join(), changed = !data || states(data) !== states(d);
    const view = viewOf();
    data = d;
    Object.assign(ring, { peers: d.peers, asked: d.asked });
    if (viewOf() !== view) follow();
    if (d.ring) ahead = Math.max(ahead, Date.parse(d.at) - Date.now());
    if (changed) askNow();
  });
  every(1500, () => data && ['peers', 'times'].includes(sectionOf()) && 'checkup', c => { checkup = c; });
  every(1000, () => data && viewOf() === 'tasks' && 'runs?seen=' + (runs ? runs.tag : ''), r => { runs = r; stream.take(r.peers); });
  setInterval(() => { if (data && !document.hidden && viewOf() === 'tasks' && !held) drawTasks(); }, matchMedia('(prefers-reduced-motion: reduce)').matches ? 1000 : 200);
  follow();
})();
