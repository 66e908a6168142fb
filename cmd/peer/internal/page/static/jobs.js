'use strict';
// Jobs, with their plans, failures, tasks and logs.

const stateKinds = new Map([['done', 'good'], ['running', 'info'], ['away', 'info'], ['waiting', 'warn'], ['failed', 'bad'], ['expired', 'bad']]);
const stateBadge = state => badge(state === 'away' ? 'stolen' : state, stateKinds.get(state));
const hasEnded = j => !['running', 'waiting'].includes(j.state);
const jobLink = j => link('job', { id: j.job }, named(j.code || 'job'), ' ', make('span', { class: 'id' }, j.job.slice(0, 8)));
const jobMeter = j => meter(j.done, j.failed, j.tasks);

function took(j) {
  if (!j.submitted || !j.finished && hasEnded(j)) return '';
  return j.finished ? millis(Math.max(0, Date.parse(j.finished) - Date.parse(j.submitted))) : duration((ring.now() - Date.parse(j.submitted)) / 1000);
}

dataViews.jobs = {
  menu: 'jobs', every: 1, title: () => 'Jobs',
  head: () => [heading('Jobs', `The jobs that were submitted at ${ring.asked || 'this peer'}, and the durable jobs whose state it keeps. Other durable jobs are found by their full ID.`),
    make('div', { class: 'tools' }, search('job', 'id', 'Job ID'))],
  load: (p, get) => get('jobs', p),
  draw: (p, { jobs, total, open, next }) => card(jobs.length
    ? table(['*Job', 'State', 'Tasks done', '#Failed', 'Submitted', '#Took', 'By'], jobs.map(j => [
      [jobLink(j), !hasEnded(j) && (j.why || j.trouble) && make('small', {}, j.why || j.trouble)], [stateBadge(j.state), j.durable && [' ', badge('durable')]], jobMeter(j),
      make('span', { class: j.failed ? 'bad' : 'faint' }, count(j.failed)), when(j.submitted), took(j), j.by && nameOfID(j.by)]))
    : empty('This peer knows no jobs.', 'peer submit primes --input 1000000 --n 50'),
  pager('jobs', total > 0 && `${plural(total, 'job')}, ${count(open)} under way`, p.after && ['Newest', {}], next && ['Older', { after: next }])),
};

function drawPlan(j) {
  const planned = s => Math.max(s.planned || 0, s.tasks + (s.failed || 0)), done = s => s.tasks > 0 && s.tasks + (s.failed || 0) >= planned(s);
  const some = field => j.steps.some(s => s[field]), size = n => n ? bytes(n) : '';
  return panel('Plan', faint(plural(j.steps.length, 'step')), table(['*Step', 'Tasks done', '#Rows', '#Time', '#Moved', ...some('spilled') ? ['#Spilled'] : [], ...some('again') ? ['#Run again'] : []],
    j.steps.map((s, i) => [
      make('span', { class: 'step' }, make('span', { class: 'dial ' + (s.failed ? 'failed' : done(s) ? 'done' : '') }, String(i + 1)), make('span', {}, named(s.step), s.about && make('small', {}, s.about))),
      meter(s.tasks, s.failed || 0, planned(s)), count(s.rows), s.ms ? millis(s.ms) : '', size(s.moved), ...some('spilled') ? [size(s.spilled)] : [], ...some('again') ? [count(s.again)] : []])));
}

const taskName = t => (t.step ? t.step + '/' : '') + t.index;
const attempts = t => (t.history || []).map(a => `${a.outcome} at ${nameOfID(a.peer)}${a.error ? ': ' + a.error : ''}`).join('; ');

// drawLog shows what an attempt at a task wrote, and its error.
const drawLog = (t, mark) => make('div', { class: 'log' },
  make('p', {}, make('b', {}, 'Task ', taskName(t)), t.peer && faint(' at ', nameOfID(t.peer)), ' ', mark), t.error && make('p', { class: 'bad lines' }, t.error), t.log && block(t.log));

function drawLogs(p, { running = [], ended = [], next, partly, lost, silent, problem: failed }) {
  const logs = [...running.map(e => drawLog(e, stateBadge('running'))), ...ended.map(e => drawLog(e, e.retried && badge('tried again', 'warn')))];
  return panel('Logs', '', problem(failed), logs.length ? logs : !failed && empty(partly || lost || silent ? 'No log was found.' : 'The tasks have written nothing.'),
    lost && note('An owner of the job has stopped, and the logs that it had are lost.'),
    silent && note(`The logs of the tasks at ${[...new Set(silent)].map(nameOfID).join(', ')} come when these end.`),
    partly && note('The job has more tasks than this page looks at. ', make('code', {}, 'peer job logs'), ' has the logs of all.'),
    pager('job', '', p.logs && ['First logs', { ...p, logs: '' }], next && ['Further logs', { ...p, logs: next }]));
}

dataViews.job = {
  menu: 'jobs', every: 1, title: p => 'Job ' + (p.id || '').slice(0, 8),
  head: p => heading(['Job ', named(p.id || '')], '', [link('jobs', {}, 'Jobs')]),
  async load(p, get, part) {
    const state = await get('job', { id: p.id, from: p.from });
    part(state);
    const more = name => get(name, { id: state.job.job, from: p[name] }).catch(asProblem), [failures, logs] = await Promise.all([state.job.failed && more('failures'), more('logs')]);
    return { ...state, failures, logs };
  },
  isFinal: state => hasEnded(state.job) && !state.logs.problem && !state.failures.problem,
  draw(p, { job: j, tasks, next, failures, logs }) {
    const from = +p.from || 0;
    return [facts(['Code', j.code && named(j.code)], ['State', stateBadge(j.state)], ['Tasks done', jobMeter(j)], ['Failed', count(j.failed)], ['Submitted', when(j.submitted)], ['Took', took(j)],
      ['By', j.by && nameOfID(j.by)], ['Durable, owned by', j.durable && j.owner && nameOfID(j.owner)], ['Needs', j.needs], ['Where', j.where], ['Step of', j.run && j.run !== j.job && link('job', { id: j.run }, j.run.slice(0, 8))]),
    [j.why, j.trouble].map(text => text && make('div', { class: 'finding lines' }, text)),
    j.steps && drawPlan(j),
    failures && panel('Failures', faint(plural(j.failed, 'task')), problem(failures.problem), (failures.tasks || []).map(t => drawLog(t, t.attempts > 1 && faint(`after ${t.attempts} attempts`))),
      failures.tasks?.length === 0 && empty(failures.next ? `None is among the tasks before ${count(failures.next)}.` : 'This peer does not have these tasks.'),
      pager('job', '', p.failures && ['First failures', { ...p, failures: '' }], failures.next && ['Further failures', { ...p, failures: failures.next }])),
    (tasks.length || from) && panel('Tasks', link('tasks', {}, 'Show over time'),
      table(['Task', 'State', 'Peer', '#Time', '*Attempts'], tasks.map(t => [named(taskName(t)), stateBadge(t.state), t.peer && nameOfID(t.peer), t.ms ? millis(t.ms) : '', attempts(t)])),
      pager('job', '', from > 0 && ['First tasks', { ...p, from: '' }], next && ['Next tasks', { ...p, from: next }])),
    logs && drawLogs(p, logs)];
  },
};
