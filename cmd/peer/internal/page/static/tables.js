'use strict';
// Tables, streams and the query box.

const tableLink = name => link('table', { name }, named(name));
const rowsOf = t => t.made ? t.made.rows : t.next - t.first;
const keeps = t => t.made ? '' : [t.keep_ns && setting(t.keep_ns), t.keep_bytes && bytes(t.keep_bytes)].filter(Boolean).join(', up to ') || 'all';
const tableProblem = t => t.problem && problem({ error: t.problem, fix: t.fix }, t.name);
const tableKind = t => t.problem ? badge(t.damaged ? 'damaged' : 'unavailable', 'bad') : t.made ? badge('materialised', 'info') : badge('events');
const selectAll = (name, n) => `select * from ${/^[a-z]+(_[a-z0-9]+)+$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`} limit ${n}`;

dataViews.tables = {
  menu: 'tables', every: 3, title: () => 'Tables',
  head: () => heading('Tables', 'A table keeps events in the order in which they were appended. A materialised table keeps the result of a query.'),
  load: (p, get) => get('tables'),
  draw: (p, { tables }) => [tables.map(tableProblem), card(tables.length
    ? table(['*Table', 'Kind', '#Rows', '#Size', 'Keeps'], tables.map(t => [tableLink(t.name), tableKind(t), ...t.problem ? [] : [count(rowsOf(t)), bytes(t.bytes), keeps(t)]]))
    : empty('The ring has no tables yet.', `echo '{"page": "/"}' | peer append clicks`))],
};

dataViews.table = {
  menu: 'tables', every: 2, title: p => p.name || 'Table',
  head: p => heading(named(p.name || 'Table'), '', [link('tables', {}, 'Tables')]),
  load: (p, get) => get('table', p),
  draw(p, state) {
    const t = state.table, query = action('query', { q: selectAll(t.name, 100) }, t.made ? 'Show its rows' : 'Query this table');
    if (t.made) {
      return [facts(['Kind', 'materialised'], ['Rows', count(t.made.rows)], ['Size', bytes(t.bytes)], ['Made', when(t.made.made)]),
        panel('Made by', query, t.made.question ? block(t.made.question) : empty('A program has saved a dataset as this table.'))];
    }
    const end = state.from + state.rows.length, rows = state.rows.map((cells, i) => [String(state.from + i), ...cells]).reverse();
    return [facts(['Events', count(rowsOf(t))], ['Size', bytes(t.bytes)], ['Keeps', keeps(t)], ['Next position', count(t.next)]),
      panel(p.before ? 'Older events' : 'Newest events', query, rows.length
        ? grid('events', { ...state, rows, columns: [{ name: 'position', number: true }, ...state.columns] }) : empty(rowsOf(t) ? 'The table keeps no older events.' : 'The table has no events.'),
      pager('table', '', p.before && ['Newest', { name: t.name }], end < t.next && p.before && ['Newer', { name: t.name, before: end + pageRows }], state.from > t.first && ['Older', { name: t.name, before: state.from }]))];
  },
};

const streamState = s => s.note.problem ? badge('stuck', 'bad') : s.note.peer ? badge('running', 'good') : badge('not started', 'warn');

function drawStream(s) {
  const n = s.note;
  return panel([tableLink(s.into), ' ', streamState(s)], s.table && make('span', { class: 'faint' }, 'reads ', tableLink(s.table)),
    facts(['Complete up to', when(n.mark) || 'no window yet'], ['Behind', plural(s.behind || 0, 'event')], ['Delay', setting(s.delay_ns || 0)], ['Peer', n.peer || 'none yet'],
      ['Late events', n.late ? link('table', { name: s.late }, count(n.late)) : '0'], ['Failed windows', count(n.failed)], ['Lost events', n.lost && 'up to ' + count(n.lost)]),
    s.question && block(s.question), n.problem && problem({ error: n.problem, fix: n.fix }), n.failed > 0 && problem({ error: n.cause }, 'The last window that failed'),
    !n.peer && !n.problem && note('The stream needs a peer that has the program peer-sql.'));
}

dataViews.streams = {
  menu: 'streams', every: 2, title: () => 'Streams',
  head: () => heading('Streams', 'A stream asks a query of each time window of a table, and appends the results to a table of its own name. Its delay is how long it waits for late events.'),
  load: (p, get) => get('streams'),
  draw: (p, { streams }) => streams.length ? streams.map(drawStream)
    : card(empty('The ring has no streams.', 'peer stream run "select page, count(*) from clicks group by page, window(10 seconds)" --into views')),
};

dataViews.query = {
  menu: 'query', title: () => 'Query', waiting: p => p.q && 'The query runs\u2026',
  head: (p, busy) => [heading('Query', 'SQL on the tables of the ring. A query reads no file of this machine, and is stopped after a minute.'),
    make('form', { class: 'panel query', 'data-view': 'query' },
      make('textarea', { name: 'q', id: 'sql', rows: 5, required: true, spellcheck: 'false', 'aria-label': 'query in SQL', placeholder: 'Write a query, such as: select page, count(*) from clicks group by page' }, p.q),
      make('div', { class: 'pager' }, make('span', { class: 'fields' }, [['text', 'Columns that are text', 'id, zip'], ['null', 'Values that are NULL', 'n/a, -']].map(([name, label, placeholder]) =>
        make('label', {}, label, make('input', { name, placeholder, value: p[name] || '', size: 12, autocomplete: 'off', spellcheck: 'false' })))),
      faint('Ctrl+Enter'), busy && p.q && make('button', { type: 'button', id: 'stop' }, 'Stop'), make('button', { class: 'primary', 'data-focus': 'run' }, 'Run')))],
  load: (p, get) => p.q ? get('query', { text: p.text, null: p.null }, p.q) : get('tables'),
  draw(p, a) {
    if (!p.q) return a.tables.length ? panel('Start with a table', '', table(['*Table', '#Rows'], a.tables.map(t => [link('query', { q: selectAll(t.name, 100) }, named(t.name)), count(rowsOf(t))]))) : card(empty('The ring has no tables yet.'));
    return [(a.warnings || []).map(text => make('div', { class: 'finding' }, text)),
      panel('Result', make('span', { class: 'faint', role: 'status' }, `${plural(a.total, 'row')} in ${millis(a.ms)}`), grid('rows of the result', a, 'NULL'),
        a.rows.length < a.total && note(a.rows.length ? `These are the first ${plural(a.rows.length, 'row')}. ` : 'The first row is too long for this page. ', make('code', {}, 'peer sql'), ' gives all.'))];
  },
};
