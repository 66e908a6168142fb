'use strict';
// The ring: which peer owns what, and how a key is found.

// turn returns the angle of a position in radians, from the top clockwise. Its first 32 bits are enough.
const turn = hex => parseInt(hex.slice(0, 8), 16) / 2 ** 32 * 2 * Math.PI - Math.PI / 2;
const spot = (angle, r) => [Math.cos(angle) * r, Math.sin(angle) * r];

// arc returns an arc from one angle clockwise to another.
function arc(from, to, r) {
  const wide = (to - from + 2 * Math.PI) % (2 * Math.PI) || 2 * Math.PI, [x1, y1] = spot(from, r), [x2, y2] = spot(from + wide - 0.004, r);
  return `M${x1.toFixed(1)} ${y1.toFixed(1)}A${r} ${r} 0 ${wide > Math.PI ? 1 : 0} 1 ${x2.toFixed(1)} ${y2.toFixed(1)}`;
}

function showRing(peers, chosen, trace) {
  const keeps = trace ? trace.voters.map(v => v.id) : [];
  const dim = p => chosen ? p.id !== chosen : keeps.length > 0 && !keeps.includes(p.id);
  const all = peers.flatMap((p, i) => p.positions.map(at => ({ i, angle: turn(at), at }))).sort((a, b) => a.at < b.at ? -1 : 1);
  const arcs = peers.map(() => []);
  all.forEach((p, n) => arcs[p.i].push(arc(all[(n || all.length) - 1].angle, p.angle, 200)));
  const parts = peers.map((p, i) => make('g', { class: dim(p) ? 'dim' : undefined },
    make('path', { d: arcs[i].join(''), stroke: colour(i), class: 'arc' }, make('title', {}, `${nameOf(p)} owns ${(100 * p.owns).toFixed(1)}%`))));
  if (trace) {
    const [x, y] = spot(turn(trace.position), 200);
    parts.push(make('circle', { cx: x, cy: y, r: 9, class: 'key' }));
  }
  const name = trace && (trace.key.length > 28 ? trace.key.slice(0, 27) + '\u2026' : trace.key);
  parts.push(make('text', { y: -4, class: 'big' }, trace ? name : plural(peers.filter(p => p.positions.length).length, 'peer')),
    make('text', { y: 18 }, trace ? `shard ${trace.shard} of ${trace.shards}` : plural(all.length, 'position')));
  show('circle', parts);
  show('legend', peers.map((p, i) => {
    const dot = make('span', { class: 'dot' });
    dot.style.background = colour(i);
    return make('li', {}, make('button', { type: 'button', 'aria-pressed': String(chosen === p.id), 'data-focus': p.id, class: dim(p) ? 'faint' : undefined },
      dot, make('span', {}, nameOf(p), p.zone ? make('small', {}, p.zone) : ''), make('span', { class: 'number' }, `${(100 * p.owns).toFixed(1)}%`), keeps.includes(p.id) ? make('span', {}, 'keeps it') : ''));
  }));
}

// showTrace tells who keeps a key, and what it took to find them.
function showTrace(trace) {
  const voters = trace.voters.map(v => make('li', {}, `${v.name || nameOfID(v.id)}${v.zone ? ' in zone ' + v.zone : ''}: ${v.state}${v.rtt_us ? ', ' + millis(v.rtt_us / 1000) + ' away' : ''}${v.next ? ', gets a vote soon' : ''}`));
  const ways = trace.walks.map(w => {
    const path = w.path.map(h => (h.name || nameOfID(h.peer)) + (h.error ? ' (no answer)' : '')).join(', ');
    return make('tr', {}, make('th', { scope: 'row' }, w.way), make('td', { class: 'number' }, w.error ? '' : String(w.hops)), make('td', { class: 'number' }, String(w.messages)),
      make('td', { class: 'number' }, millis(w.us / 1000)), make('td', {}, w.error || path || 'nobody'));
  });
  show('found', make('h3', {}, trace.voters.length ? `Shard ${trace.shard} keeps ${trace.key} at` : `Nobody keeps shard ${trace.shard} yet`), make('ul', {}, voters),
    make('table', { class: 'plain' }, make('thead', {}, make('tr', {}, ...['Lookup', 'Hops', 'Messages', 'Time', 'Asked'].map((h, i) => make('th', { scope: 'col', class: i > 0 && i < 4 ? 'number' : undefined }, h)))),
      make('tbody', {}, ways)));
}
