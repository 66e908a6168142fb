'use strict';
// The building blocks of the views that show data.

// dataViews has these views by the name in their address, such as #keys?prefix=a/. Each has:
//   menu              the entry of the menu that it belongs to
//   every             seconds after which it asks again; none: it does not
//   title(p)          its name, for the parameters p of the address
//   head(p, busy)     what it shows at once
//   load(p, get, part)  a promise of its state. It may hand unfinished states to part
//   draw(p, state)    what it shows of a state
const dataViews = {};

// address returns that of a view. Parameters without a value are left out.
function address(view, parameters) {
  const query = new URLSearchParams(Object.entries(parameters || {}).filter(([, v]) => v)).toString().replaceAll('%2F', '/');
  return '#' + view + (query && '?' + query);
}

const link = (view, parameters, ...text) => make('a', { href: address(view, parameters) }, text);
const action = (view, parameters, text) => make('a', { href: address(view, parameters), class: 'button' }, text);
const named = text => make('span', { class: 'name' }, text.replace(/[\t\n\r]/g, c => JSON.stringify(c).slice(1, -1)));
const faint = (...text) => make('span', { class: 'faint' }, text);
const badge = (text, kind) => make('span', { class: `badge ${kind || ''}` }, text);
const note = (...text) => make('p', { class: 'note' }, text);
const when = at => at && make('time', { datetime: at, title: new Date(at).toLocaleString() }, ago(at));
const until = at => at && make('time', { datetime: at, title: new Date(at).toLocaleString() }, 'in ' + duration((Date.parse(at) - ring.now()) / 1000));

// heading returns the top of a view: the way to it, its name, and a sentence about it.
const heading = (name, about, way) => make('div', { class: 'heading' },
  way && make('nav', { class: 'way', 'aria-label': 'way to this view' }, way.map(a => [a, make('span', { 'aria-hidden': 'true' }, '\u203a')])),
  make('h2', { tabindex: -1 }, name), about && make('p', { class: 'about' }, about));

const panel = (title, more, ...content) => make('div', { class: 'panel' }, make('div', { class: 'top' }, make('h3', {}, title), more), content);
const card = (...content) => make('div', { class: 'panel' }, content);
const empty = (text, command) => make('div', { class: 'empty' }, make('p', {}, text), command && make('code', {}, command));

// problem shows an error of the ring, with what to do.
const problem = (p, about) => p && make('div', { class: 'finding fail', role: 'alert' },
  make('p', { class: 'lines' }, about && [make('b', {}, about), ': '], p.error), p.fix && make('dl', {}, make('div', {}, make('dt', {}, 'Do'), make('dd', {}, make('code', {}, p.fix)))));

// facts shows pairs of a name and a value. It leaves out those without a value.
const facts = (...pairs) => make('dl', { class: 'facts' }, pairs.filter(([, v]) => v).map(([k, v]) => make('div', {}, make('dt', {}, k), make('dd', {}, v))));

// table shows rows of cells. A column is a title, which begins with # for numbers, and with * if it takes the room that is left.
// In a narrow window each row becomes a card.
function table(columns, rows) {
  const kinds = columns.map(c => ({ '#': 'number', '*': 'wide' })[c[0]]), titles = columns.map(c => c.replace(/^[#*]/, ''));
  return make('table', { class: 'list' }, make('thead', {}, make('tr', {}, titles.map((t, i) => make('th', { scope: 'col', class: kinds[i] }, t)))),
    make('tbody', {}, rows.map(cells => make('tr', {}, titles.map((t, i) => make(i ? 'td' : 'th', { scope: !i && 'row', class: kinds[i], 'data-label': i > 0 && t }, cells[i]))))));
}

// grid shows events or the rows of a query. It scrolls sideways, since it may have any number of columns. absent stands for NULL.
function grid(label, { columns, rows, wide }, absent) {
  const kind = c => c.number ? 'number' : undefined;
  return [make('div', { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': label }, make('table', { class: 'grid' },
    make('thead', {}, make('tr', {}, columns.map(c => make('th', { scope: 'col', class: kind(c) }, c.name.trim() ? c.name : JSON.stringify(c.name), c.type && make('small', {}, c.type))))),
    make('tbody', {}, rows.map(cells => make('tr', {}, columns.map((c, i) => make('td', { class: kind(c) }, cells[i]?.length > 80 ? make('div', {}, cells[i]) : cells[i] ?? (absent && faint(absent))))))))),
  wide && note('Further columns are not shown.')];
}

const block = (text, kind) => make('pre', { class: kind, tabindex: 0 }, text);

// pager leads to other pages of a list. Each link is [text, parameters], or false.
function pager(view, text, ...links) {
  return (text || links.some(Boolean)) && make('div', { class: 'pager' }, make('span', { class: 'faint' }, text), links.filter(Boolean).map(([t, p]) => action(view, p, t)));
}

// search returns a form that leads to a view. Its field is the parameter name, and fixed are the others.
const search = (view, name, label, value, fixed) => make('form', { class: 'search', 'data-view': view, role: 'search' },
  make('label', { for: 'search' }, label), make('input', { id: 'search', name, value: value || '', autocomplete: 'off', spellcheck: 'false', maxlength: 4096 }),
  Object.entries(fixed || {}).filter(([, v]) => v).map(([k, v]) => make('input', { type: 'hidden', name: k, value: v })), make('button', {}, 'Show'));

// meter shows how much of some work is done, and how much has failed.
function meter(done, failed, all) {
  const part = (n, kind) => make('span', { class: kind, style: `width: ${all ? 100 * n / all : 0}%` });
  return make('span', { class: 'progress' }, make('span', { class: 'meter' }, part(done, 'done'), part(failed, 'failed')), `${count(done)} of ${count(all)}`);
}

// preview shows the beginning of a value in one line.
function preview(v) {
  if (!v.size) return faint('empty');
  if (!v.shown) return faint('large value');
  return make('span', { class: 'preview' }, v.binary && [badge('binary'), ' '], v.text, v.shown < v.size && '\u2026');
}
