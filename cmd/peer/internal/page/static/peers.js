'use strict';
// The peers: the doctor's findings, a line for each peer, and where their time goes.

// Failures come first, then what a peer that comes or goes changes.
const urgent = c => (c.state === 'fail' ? 0 : 2) + (['keys', 'ordered', 'peers', 'ring'].includes(c.name) ? 0 : 1);

function showFindings(checkup, peers) {
  const found = checkup ? checkup.checks.filter(c => c.state !== 'ok').sort((a, b) => urgent(a) - urgent(b)) : [];
  const stopped = peers.filter(p => p.state === 'stopped').map(nameOf);
  show('findings', found.length && stopped.length && make('p', { class: 'about' }, `Click Start to bring back ${stopped.join(', ')}. This is what peer doctor would advise for a ring on real machines:`), found.map(c => make('div', { class: `finding ${c.state === 'fail' ? 'fail' : ''}` },
    make('p', {}, make('b', {}, c.name), (c.peers || []).length && make('span', { title: c.peers.join(', ') }, ` at ${c.peers.slice(0, 5).join(', ')}${c.peers.length > 5 ? ` and ${c.peers.length - 5} more` : ''}`), `: ${c.detail}`),
    make('dl', {}, [['Do', c.fix], ['At', c.remedy && (c.remedy.at || []).join(', ')], ['Brings', c.gain], ['Costs', c.cost], ['Undo', c.undo]].filter(([, text]) => text)
      .map(([title, text]) => make('div', {}, make('dt', {}, title), make('dd', {}, title === 'Do' ? make('code', {}, text) : text)))))));
}

// slowest returns the stage of a peer's own work with the highest 99th percentile.
function slowest(p, checkup) {
  const times = checkup && checkup.times.find(t => t.id === p.id);
  const own = times ? times.stages.filter(s => !s.of && !['put', 'get', 'task.run', 'task.queue'].includes(s.stage) && s.count >= 20) : [];
  const worst = own.reduce((worst, s) => !worst || s.p99_ms > worst.p99_ms ? s : worst, null);
  return worst && make('span', { title: stageTexts[worst.stage] }, `${worst.stage} ${millis(worst.p99_ms)}`);
}

const speeds = new Map(); // by peer: tasks that were done at the last look, when that was, and tasks a second

function tasksOf(p, at) {
  if (!p.load) return '';
  const t = p.load.tasks, was = speeds.get(p.id);
  let speed = was ? was.speed : 0;
  if (!was || at > was.at) {
    speed = was && t.done >= was.done ? (t.done - was.done) * 1000 / (at - was.at) : 0;
    speeds.set(p.id, { done: t.done, at, speed });
  }
  const parts = [t.running && `${t.running} running`, t.queued && `${count(t.queued)} queued`, speed >= 0.5 && `${Math.round(speed)}/s`].filter(Boolean);
  return parts.join(', ') || 'idle';
}

function stateOf(p) {
  const good = p.state === 'alive', seen = !good && p.seen_at ? `last seen ${ago(p.seen_at)}` : '';
  const more = p.state === 'gone' ? [p.since ? `missed ${ago(p.since)}` : seen, 'keys still count on it'].filter(Boolean).join('; ') : seen;
  return [make('span', { class: 'state ' + (good ? 'good' : p.state === 'leaving' || p.state === 'suspect' ? 'warn' : 'bad') }, p.state), more && make('small', {}, more)];
}

// scrubOf says when a peer last read all its data, and how much damage its disk has had.
function scrubOf(p) {
  const s = p.scrub;
  if (!s) return '';
  const harm = s.damaged + s.corrected + s.lost, more = [s.reading && `reading, ${Math.min(99, Math.floor(100 * (s.bytes || 0) / (p.bytes || 1)))}%`, !s.every_s && 'off'].filter(Boolean).join(', ');
  const title = `${count(s.damaged)} damaged values; places in files: ${count(s.corrected)} corrected, ${count(s.lost)} lost`;
  return [s.ended ? when(s.ended) : faint('none yet'), more && [' ', faint(`(${more})`)],
    harm > 0 && [' ', make('span', { title }, badge(s.unrepaired ? `${count(s.unrepaired)} of ${count(harm)} faults not repaired` : `${count(harm)} ${harm === 1 ? 'fault' : 'faults'}`, s.unrepaired ? 'bad' : 'warn'))]];
}

// showPeers shows the peers by zone. busy has those that are being killed or started.
function showPeers(data, checkup, busy) {
  const isUp = p => !['stopped', 'gone', 'silent'].includes(p.state);
  const cells = p => {
    const told = p.version !== undefined, way = isUp(p) && checkup && checkup.ways[p.id] || '', verb = p.state === 'stopped' ? 'Start' : 'Kill';
    return [[make('span', { title: p.id }, nameOf(p)), p.server && [' ', badge('server', 'info')], p.newcomer && [' ', badge('newcomer', 'warn')]], stateOf(p),
      [make('span', { class: 'share', style: `width: ${Math.round(48 * Math.min(1, p.owns * data.peers.length / 2))}px` }), (100 * p.owns).toFixed(1) + '%'],
      told && count(p.keys), told && make('span', { class: p.lacking ? 'warn' : undefined }, count(p.lacking)),
      told && (p.quota ? `${bytes(p.bytes)} of ${bytes(p.quota)}` : bytes(p.bytes)) + (p.free >= 0 ? `, ${bytes(p.free)} free` : ''), told && scrubOf(p),
      (way === 'self' ? 'this peer' : way) + (way && p.rtt_us ? ', ' + millis(p.rtt_us / 1000) : ''), isUp(p) && slowest(p, checkup), tasksOf(p, Date.parse(data.at)),
      make('button', { type: 'button', 'aria-disabled': busy.has(p.id) && 'true', 'data-focus': p.id, 'data-do': verb.toLowerCase(), 'aria-label': `${verb} ${nameOf(p)}` }, verb)];
  };
  const columns = ['Peer', 'State', '#Share of ring', '#Keys', '#Lack copies', 'Space', 'Last scrub', 'Connection', 'Slowest stage', 'Tasks', ...data.switch ? ['Try'] : []];
  const zones = [...new Set(data.peers.map(p => p.zone || ''))].sort(), all = table(columns, []);
  all.lastChild.replaceWith(...zones.map(zone => {
    const own = data.peers.filter(p => (p.zone || '') === zone), body = table(columns, own.map(cells)).lastChild;
    own.forEach((p, i) => { body.rows[i].className = isUp(p) ? 'peer' : 'peer silent'; });
    if (zones.some(Boolean)) {
      body.prepend(make('tr', { class: 'zone' }, make('th', { scope: 'rowgroup', colspan: columns.length }, zone ? 'Zone ' + zone : 'No zone', ' ', faint(`${own.filter(isUp).length} of ${own.length} up`))));
    }
    return body;
  }));
  // Where peers have buttons, findings come below them, so that no button moves away from under the pointer.
  if (data.switch && byID('findings').nextElementSibling) byID('view-peers').append(byID('findings'));
  show('rows', all, data.peers.some(p => p.newcomer) && note('A newcomer has joined within the last minutes. It keeps few keys until it has stayed, or ', make('code', {}, 'peer promote'), ' makes it a server.'));
}

const stageTexts = {
  put: 'from the call until it was done', get: 'from the call until it was done', 'put.send': 'a write waits until the next call to its replica starts',
  answer: 'a replica answers a write', 'answer.read': 'a replica answers a read', 'disk.queue': 'a write waits until the disk takes it', 'disk.sync': 'the disk writes and syncs',
  'task.queue': 'a task waits until it runs', 'task.steal': 'another peer answers a request for tasks', 'task.run': 'a task runs', late: 'work waits for a processor', awake: 'a timer fires late',
};

// showTimes groups the peers by stage, the slowest first, so that one that stands out is seen.
function showTimes(checkup) {
  const stages = new Map(), all = byID('all').checked, share = ms => Math.min(1, Math.max(0, Math.log10(Math.max(ms, 0.01) / 0.01) / 6)) * 100;
  for (const p of checkup ? checkup.times : []) {
    for (const s of p.stages) if (!s.of) stages.set(s.stage, [...stages.get(s.stage) || [], { p, s }]);
  }
  show('stages', stages.size ? [...stages].sort((a, b) => a[0] < b[0] ? -1 : 1).map(([stage, rows]) => {
    rows.sort((a, b) => b.s.p99_ms - a.s.p99_ms);
    const shown = all ? rows : rows.slice(0, 5);
    return panel(stage, faint(stageTexts[stage], rows.length > shown.length && `; ${shown.length} of ${rows.length} peers`), make('table', { class: 'stage' },
      make('thead', {}, make('tr', {}, ['Peer', 'Count', 'Median', '99th percentile', 'Range'].map((h, i) => make('th', { scope: 'col', class: i > 0 && i < 4 ? 'number' : undefined }, h)))),
      make('tbody', {}, shown.map(({ p, s }) => make('tr', {}, make('th', { scope: 'row' }, nameOf(p)), [count(s.count), millis(s.p50_ms), millis(s.p99_ms)].map(t => make('td', { class: 'number' }, t)),
        make('td', {}, make('div', { class: 'track' }, make('div', { style: `left: ${share(s.p50_ms)}%; width: ${share(s.p99_ms) - share(s.p50_ms)}%` }))))))));
  }) : card(empty('No peer has reported its times yet.')));
}
