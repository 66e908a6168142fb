'use strict';
// The first view: the beginning of each list. The peers above it are drawn by peers.js.

const overviewRows = 5;

dataViews.overview = {
  menu: 'overview', every: 2, title: () => 'Overview', head: () => make('h2', { class: 'unseen', tabindex: -1 }, 'Data'),
  async load(p, get, part) {
    const state = {}, set = name => value => { state[name] = value; part(state); };
    await Promise.all([
      ...['jobs', 'tables', 'streams', 'locks'].map(name => get(name).catch(asProblem).then(set(name))),
      loadNamespaces(get, set('namespaces'), 1, 0, overviewRows).catch(asProblem).then(set('namespaces'))]);
    return state;
  },
  draw(p, { namespaces, locks, tables, streams, jobs }) {
    // box shows the first rows of a list. more says that the list is not whole.
    const box = (view, state, list, more, none, columns, row) => {
      const all = list || [], title = dataViews[view].title({});
      return panel([title, list && make('span', { class: 'badge' }, count(state.total || all.length) + (more ? '+' : ''))], make('a', { href: address(view), 'aria-label': 'Show all ' + title.toLowerCase() }, 'Show all'),
        all.length ? table(columns, all.slice(0, overviewRows).map(row)) : empty(!state ? '\u2026' : state.problem ? state.problem.error : none));
    };
    const unread = locks?.namespaces?.find(ns => ns.problem), held = locks?.namespaces && locksIn(locks), fewer = locks?.next || locks?.namespaces?.some(ns => ns.next || ns.problem);
    return make('div', { class: 'boxes' },
      make('div', {}, box('namespaces', namespaces, namespaces?.list, namespaces?.next || namespaces?.problem, 'The ring has no namespaces yet.', ['*Namespace', 'Class', '#Keys', '#Size', 'Leader'], ns => [namespaceLink(ns), classBadge(ns), ...sizeCells(ns.name)]),
        box('locks', locks, held, fewer, unread ? unread.problem.error : fewer ? 'No lock was found so far.' : 'Nobody holds a lock.', ['Lock', '*Holder', '#Waiters'], l => [link('locks', {}, named(l.name)), candidate(l.queue[0]), count(l.waiting)])),
      make('div', {}, box('jobs', jobs, jobs?.jobs, false, 'This peer knows no jobs.', ['*Job', 'State', 'Tasks done'], j => [jobLink(j), stateBadge(j.state), jobMeter(j)]),
        box('tables', tables, tables?.tables, false, 'The ring has no tables yet.', ['*Table', 'Kind', '#Rows', '#Size'], t => [tableLink(t.name), tableKind(t), ...t.problem ? [] : [count(rowsOf(t)), bytes(t.bytes)]]),
        box('streams', streams, streams?.streams, false, 'The ring has no streams.', ['*Stream', 'State', 'Complete up to'], s => [link('streams', {}, named(s.into)), streamState(s), when(s.note.mark)])));
  },
};
