'use strict';
// The loader asks for the data of one view, shows it, and keeps it fresh until the user leaves the view.

// pageKey comes with the address that the command prints. It is taken out of there, so that addresses can be passed on.
const pageKey = (() => {
  const given = new URLSearchParams(location.search).get('key');
  if (given) history.replaceState(null, '', location.pathname + location.hash);
  try {
    if (given) localStorage.setItem('key', given);
    return localStorage.getItem('key');
  } catch { return given; } // the browser keeps nothing for pages
})();

// A browser opens six connections to a server. Requests for data may hang while keys are unavailable, so they get only half of them.
const turns = { free: 3, waiting: [] };

// request returns a document of the server. It throws errors of the ring as they come: {code, error, fix}.
async function request(signal, name, parameters, body) {
  if (turns.free > 0) turns.free--; else await new Promise(go => turns.waiting.push(go));
  let doc;
  try {
    const answer = await fetch('data/' + address(name, parameters).slice(1), { signal, body, method: body ? 'POST' : 'GET', headers: { 'Chorus-Page-Key': pageKey } });
    doc = answer.ok ? await answer.json() : { error: await answer.text() };
  } catch {
    signal.throwIfAborted();
    doc = { error: 'peer page does not answer', fix: 'start it again, and open the address that it prints' };
  } finally {
    if (turns.waiting.length) turns.waiting.shift()(); else turns.free++;
  }
  signal.throwIfAborted();
  if (doc.error) throw doc;
  return doc;
}

class Loader {
  constructor(view, parameters) {
    Object.assign(this, { view, parameters, ended: new AbortController(), busy: true });
    this.draw();
    this.run();
  }

  end() { this.ended.abort(); }

  // stop gives up waiting, at the user's wish.
  stop() {
    this.end();
    Object.assign(this, { busy: false, stopped: true });
    this.draw();
  }

  async run() {
    const { view, ended: { signal } } = this, get = (...args) => request(signal, ...args);
    while (!signal.aborted) {
      const began = Date.now(), first = !this.state;
      if (first || !document.hidden) {
        try {
          this.state = await view.load(this.parameters, get, state => { if (first && !signal.aborted) { this.state = state; this.draw(); } });
          this.problem = null;
        } catch (e) {
          if (signal.aborted) return;
          if (!e.error) throw e;
          this.problem = e;
          if (e.code === 'not-found') this.state = null;
        }
        if (signal.aborted) return;
        this.busy = false;
        this.draw();
        if (!view.every || !this.problem && view.isFinal?.(this.state)) return;
      }
      // A view that is slow to load asks less often, so that it keeps the ring busy for a small part of the time.
      await new Promise(done => setTimeout(done, Math.max(1000 * view.every, Math.min(5 * (Date.now() - began), 10_000))));
    }
  }

  draw() {
    const { view, parameters: p, state } = this;
    show('head', view.head(p, this.busy));
    show('problem', problem(this.problem), this.problem && state && note('What is below is from before this error.'));
    show('data', state ? view.draw(p, state) : !this.problem && make('p', { class: 'waiting', role: 'status' }, this.stopped ? 'The query was stopped.' : view.waiting?.(p) || 'Loading\u2026'));
    byID('data').setAttribute('aria-busy', this.busy);
  }
}
