'use strict';
// Keys, registers, namespaces and locks.

const pageRows = 50;
// A search over many keys takes many requests. A view makes this many, and then lets the user go on.
const mostRequests = 12;

// wayTo returns links to the folders above a key or a prefix.
function wayTo(key, view) {
  const parts = key.replace(/\/$/, '').split('/').slice(0, -1);
  return [link(view, {}, view === 'keys' ? 'Keys' : 'Registers'), ...parts.map((part, i) => link(view, { prefix: parts.slice(0, i + 1).join('/') + '/' }, named(part || '/')))];
}

function keysHead(p, view, about) {
  const tab = (text, to, flat) => make('a', { href: address(to, { prefix: p.prefix, flat }), 'aria-current': to === view && !flat === !p.flat && 'true' }, text);
  return [heading(p.prefix ? named(p.prefix) : dataViews[view].title({}), !p.prefix && about, p.prefix && wayTo(p.prefix, view)),
    make('div', { class: 'tools' }, search(view, 'prefix', 'Prefix', p.prefix, { flat: p.flat }),
      make('div', { class: 'tabs' }, tab('Folders', 'keys'), tab('All keys', 'keys', 1), tab('Registers', 'registers')))];
}

function drawKeys(p, { keys, next, searching }, view) {
  const plain = view === 'keys', above = (p.prefix || '').replace(/[^/]*$/, ''), expiry = keys.some(k => k.expires);
  const row = k => {
    const name = named(k.quoted ? k.key : k.key.slice(above.length) || k.key);
    if (k.folder) return [make('a', { href: address('keys', { prefix: k.key }), class: 'folder' }, name)];
    if (k.quoted) return [name, faint('This key is not UTF-8. Only clients of etcd can read it.')];
    const to = link(plain ? 'key' : 'register', { key: k.key }, name);
    if (k.problem) return [to, k.problem.code === 'not-found' ? faint('just deleted') : make('span', { class: 'bad' }, k.problem.error)];
    return [to, preview(k.value), bytes(k.value.size), make('span', { class: 'version', title: k.version }, k.version),
      ...plain ? [make('span', { class: 'peers' }, (k.replicas || []).map(nameOfID).sort().join(', '))] : [], ...expiry ? [until(k.expires)] : []];
  };
  const what = plain ? 'key' : 'register', none = p.after ? `There are no further ${what}s.` : p.prefix ? `No ${what} begins with this prefix.` : `The ring has no ${what}s yet.`;
  return card(keys.length ? table([plain ? 'Key' : 'Register', '*Value', '#Size', 'Version', ...plain ? ['Replicas'] : [], ...expiry ? ['Expires'] : []], keys.map(row))
    : empty(none, !p.prefix && !p.after && (plain ? 'peer put songs/aria "la la la"' : 'peer count visits')),
  pager(view, searching && 'Looking for more\u2026', p.after && ['First page', { ...p, after: '' }], next && !searching && ['Next page', { ...p, after: next }]));
}

dataViews.keys = {
  menu: 'keys', every: 3, title: p => p.prefix || 'Keys',
  head: p => keysHead(p, 'keys', 'A folder stands for all keys that begin with its name. The first folder of a key is its namespace.'),
  async load(p, get, part) {
    let state = { keys: [], next: p.after };
    for (let i = 0; i < mostRequests; i++) {
      const page = await get('keys', { prefix: p.prefix, flat: p.flat, after: state.next, have: state.keys.length });
      state = { keys: [...state.keys, ...page.keys], next: page.next };
      if (!state.next || state.keys.length >= pageRows) break;
      part({ ...state, searching: true });
    }
    return state;
  },
  draw: (p, state) => drawKeys(p, state, 'keys'),
};

dataViews.registers = {
  menu: 'keys', every: 3, title: p => p.prefix || 'Registers',
  head: p => keysHead(p, 'registers', 'A register changes only by compare-and-swap. Counters are registers.'),
  load: (p, get) => get('registers', p),
  draw: (p, state) => drawKeys(p, state, 'registers'),
};

function drawValue(k, command) {
  const v = k.value;
  return [facts(['Size', v.size < 1024 ? bytes(v.size) : `${bytes(v.size)} (${count(v.size)} bytes)`], ['Version', k.version], ['Expires', until(k.expires) || 'never']),
    panel('Value', v.binary && badge('binary'), v.size ? block(v.text, v.binary ? 'dump' : '') : empty('The value is empty.'),
      v.shown < v.size && note(`These are the first ${bytes(v.shown)} of ${bytes(v.size)}. `, make('code', {}, command), ' gives all of it.'))];
}

dataViews.key = {
  menu: 'keys', every: 3, title: p => p.key || 'Key',
  head: p => heading(named(p.key || 'Key'), '', wayTo((p.key || '') + '.', 'keys')),
  load: (p, get) => get('key', p),
  draw: (p, k) => [k.problem ? problem(k.problem) : drawValue(k, 'peer get'),
    k.voters && panel('Replicas', make('a', { href: '#ring=' + encodeURIComponent(k.key) }, 'Show on the ring'), table(['Peer', 'State', '*Zone', '#Round trip'], k.voters.map(v => [
      nameOf(v), [badge(v.state, v.state === 'alive' ? 'good' : 'bad'), v.next && faint(' gets a vote soon')], v.zone, v.rtt_us && millis(v.rtt_us / 1000)])))],
};

dataViews.register = {
  menu: 'keys', every: 3, title: p => p.key || 'Register',
  head: p => heading(named(p.key || 'Register'), '', wayTo((p.key || '') + '.', 'registers')),
  load: (p, get) => get('register', p),
  draw: (p, k) => drawValue(k, 'peer get --register'),
};

// sizes has the latest size of namespaces by name, with the time at which it came.
const sizes = new Map();

// loadNamespaces finds the namespaces with up to some requests, and asks for the sizes of those from one position to another.
async function loadNamespaces(get, part, requests, from, to) {
  const all = new Map(), state = {};
  const measure = () => Promise.all(state.list.slice(from, to).filter(ns => !(Date.now() - sizes.get(ns.name)?.at < 2000)).map(async ({ name }) => {
    sizes.set(name, { ...await get('size', { name }).catch(asProblem), at: Date.now() });
    part(state);
  }));
  for (let i = 0; i < requests && (!i || state.next); i++) {
    const page = await get('namespaces', { after: state.next });
    for (const ns of page.settings || []) all.set(ns.name, ns);
    for (const name of page.found || []) if (!all.has(name)) all.set(name, { name, class: 'eventual' });
    Object.assign(state, { list: [...all.values()].sort((a, b) => a.name < b.name ? -1 : 1), next: page.next, bare: state.bare || page.bare, problem: page.problem, searching: true });
    part(state);
    if (!i) await measure();
  }
  state.searching = false;
  await measure();
  return state;
}

// asProblem turns a failed request into a part of a state, unless the user has left the view.
function asProblem(e) {
  if (!e.error) throw e;
  return { problem: e };
}

// sizeCells returns the cells for the keys, the bytes and the leader of a namespace.
function sizeCells(name) {
  const s = sizes.get(name);
  if (!s) return [faint('\u2026'), faint('\u2026'), ''];
  if (s.problem) return [make('span', { class: 'bad', title: s.problem.error }, 'not known'), '', ''];
  const about = exact => exact ? '' : faint(s.at_least ? 'over ' : 'about '), round = n => Number(n.toPrecision(2));
  return [[about(s.keys_exact), count(s.keys_exact ? s.keys : round(s.keys))], [about(s.bytes_exact), bytes(s.bytes)], s.leader && named(s.leader)];
}

const namespaceLink = ns => link('keys', { prefix: ns.name + '/' }, named(ns.name));
const classBadge = ns => badge(ns.class, ns.class === 'ordered' && 'info');

dataViews.namespaces = {
  menu: 'namespaces', every: 5, title: () => 'Namespaces',
  head: () => heading('Namespaces', 'The namespace of songs/aria is songs. An ordered one has a leader, transactions and locks. The size is that of one copy.'),
  load: (p, get, part) => loadNamespaces(get, part, mostRequests, +p.from || 0, (+p.from || 0) + pageRows),
  draw(p, { list, next, bare, searching, problem: failed }) {
    const from = +p.from || 0, shown = list.slice(from, from + pageRows);
    const settings = ns => [ns.w && `w ${ns.w}`, ns.r && `r ${ns.r}`, ns.ttl_ns && `time to live ${setting(ns.ttl_ns)}`, ns.history && `history ${ns.history}`].filter(Boolean).join(', ') || faint('defaults');
    const unknown = shown.map(ns => [sizes.get(ns.name)?.problem, ns.name]).find(([p]) => p);
    return [problem(failed, 'Namespaces without settings may be missing'), unknown && problem(...unknown),
      card(list.length ? table(['Namespace', 'Class', '#Keys', '#Size', 'Leader', '#Replicas', '*Settings'],
        shown.map(ns => [namespaceLink(ns), classBadge(ns), ...sizeCells(ns.name), String(sizes.get(ns.name)?.replicas || ''), settings(ns)]))
        : empty('The ring has no namespaces yet.', 'peer put songs/aria "la la la"'),
      bare && note('Some keys are in no namespace. ', link('keys', {}, 'Keys'), ' lists them.'),
      next && !searching && note('There may be more namespaces without settings. ', link('keys', { after: next }, 'Go on among the keys'), '.'),
      pager('namespaces', searching && next ? 'Looking for more\u2026' : list.length > pageRows && `${from + 1} to ${from + shown.length} of ${count(list.length)}`,
        from > 0 && ['Previous page', { from: Math.max(0, from - pageRows) }], from + pageRows < list.length && ['Next page', { from: from + pageRows }]))];
  },
};

const locksIn = state => state.namespaces.flatMap(ns => ns.locks);
const candidate = c => c.value.size ? preview(c.value) : faint('no value');

dataViews.locks = {
  menu: 'locks', every: 2, title: () => 'Locks',
  head: p => [heading(p.ns ? ['Locks of ', named(p.ns)] : 'Locks', 'The locks and elections that have a holder. Waiters get a lock in the order shown.', p.ns && [link('locks', {}, 'Locks')]),
    make('div', { class: 'tools' }, search('locks', 'ns', 'Namespace', p.ns))],
  load: (p, get) => get('locks', p),
  draw(p, state) {
    const locks = locksIn(state), partly = state.namespaces.filter(ns => ns.next), whole = !partly.length && !state.next && !p.lease && !p.after && !state.namespaces.some(ns => ns.problem);
    const waiters = l => l.waiting ? [make('ol', {}, l.queue.slice(1).map(c => make('li', {}, candidate(c)))), l.waiting >= l.queue.length && faint(`and ${count(l.waiting - l.queue.length + 1)} more`)] : faint('none');
    return [state.namespaces.map(ns => problem(ns.problem, ns.namespace)),
      card(locks.length ? table(['Lock', '*Holder', '*Token', '#Lease left', '*Waiters'], locks.map(l => [
        link('keys', { prefix: l.name + '/' }, named(l.name)), candidate(l.queue[0]), make('code', {}, l.queue[0].token), duration(l.left_s), waiters(l)]))
        : whole ? empty('Nobody holds a lock.', 'peer lock bank/nightly -- ./backup.sh') : empty('No lock was found so far.'),
      partly.map(ns => note(named(ns.namespace), ' has many leases, and may have more locks. ', link('locks', { ns: ns.namespace, lease: ns.next }, 'Look further'), '.')),
      pager('locks', '', state.next && ['Further namespaces', { after: state.next }]))];
  },
};
