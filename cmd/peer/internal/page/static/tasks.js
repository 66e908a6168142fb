'use strict';
// The stream of tasks: a canvas with a row for each peer.

const palette = ['#4a7fb5', '#3f8f63', '#8a72b5', '#b0703a', '#2b8a91', '#b0568f'], others = '#8a939c', failed = '#d0453c', arrows = '#d98a00';

// Stream draws runs. It works out what does not change with time once, when it gets them.
class Stream {
  constructor(canvas) {
    this.canvas = canvas;
    this.rows = [];
    this.runs = []; // in the order in which they began
    this.coloured = new Map(); // the same by colour
    this.arrows = [];
    this.chosen = null; // the run that is described
  }

  // take gets the runs of all peers, as they are in JSON.
  take(peers) {
    const row = new Map(peers.map((p, i) => [p.id, i])), jobs = new Map(), runs = [], came = [];
    this.rows = peers.map(p => ({ name: nameOf(p), lanes: 1 }));
    peers.forEach((p, i) => {
      for (const r of p.runs) {
        const start = Date.parse(r.started), run = { row: i, lane: r.worker || 0, start, end: start + r.ms, of: r, bad: r.outcome === 'error' || r.outcome === 'crashed' };
        runs.push(run);
        this.rows[i].lanes = Math.max(this.rows[i].lanes, run.lane + 1);
        jobs.set(r.job, (jobs.get(r.job) || 0) + 1);
        if (!r.from || !row.has(r.from)) continue;
        came.push({ from: row.get(r.from), to: i, at: start - (r.waited_ms || 0) });
      }
    });
    this.runs = runs.sort((a, b) => a.start - b.start);
    // Tasks that came within a tenth of a second are one steal: when they came is known by their start, and a worker may start late.
    came.sort((a, b) => a.to - b.to || a.from - b.from || a.at - b.at);
    this.arrows = [];
    for (const c of came) {
      const last = this.arrows[this.arrows.length - 1];
      if (!last || last.to !== c.to || last.from !== c.from || c.at - last.at > 100) this.arrows.push(c);
    }
    this.jobs = [...jobs].sort((a, b) => b[1] - a[1]).slice(0, palette.length).map(([id], i) => ({ id, code: runs.find(r => r.of.job === id).of.code, colour: palette[i] }));
    const colours = new Map(this.jobs.map(j => [j.id, j.colour]));
    this.coloured = new Map([...palette, others, failed].map(colour => [colour, []]));
    for (const r of runs) this.coloured.get(r.bad ? failed : colours.get(r.of.job) || others).push(r);
    const was = this.chosen;
    this.chosen = was && runs.find(r => r.row === was.row && r.of.started === was.of.started && r.lane === was.lane) || null;
  }

  // latest returns from when to when the latest tasks ran: up to a minute without a pause of 3 seconds.
  latest(now) {
    const pause = 3000, most = 60_000, last = this.runs.reduce((end, r) => Math.max(end, r.end), 0) || now;
    const end = now - last < pause ? now : last;
    let start = last;
    for (let i = this.runs.length - 1; i >= 0 && this.runs[i].start > start - pause; i--) start = Math.max(Math.min(start, this.runs[i].start), end - most);
    const edge = Math.max(end - start, 1000) / 50;
    return [start - edge, end === now ? now : end + edge];
  }

  // draw draws the time from start to end, in milliseconds. now is the present time.
  draw(start, end, now) {
    const style = getComputedStyle(this.canvas), scale = window.devicePixelRatio || 1, width = this.canvas.clientWidth, left = width < 500 ? 64 : 96;
    const lanes = this.rows.reduce((n, r) => n + r.lanes, 0), gap = this.rows.length > 24 ? 2 : 6;
    const lane = Math.max(4, Math.min(18, Math.floor(420 / Math.max(lanes, 1))));
    let height = 24;
    this.tops = this.rows.map(r => { const top = height; r.height = Math.max(12, r.lanes * lane); height += r.height + gap; return top; });
    Object.assign(this, { start, end, left, lane, width });
    this.canvas.style.height = height + 'px';
    if (this.canvas.width !== Math.round(width * scale) || this.canvas.height !== Math.round(height * scale)) {
      this.canvas.width = Math.round(width * scale);
      this.canvas.height = Math.round(height * scale);
    }
    const c = this.canvas.getContext('2d'), x = t => left + (t - start) / (end - start) * (width - left);
    c.setTransform(scale, 0, 0, scale, 0, 0);
    c.clearRect(0, 0, width, height);
    c.font = `12px ${style.fontFamily}`;
    c.textBaseline = 'middle';
    const text = style.color, line = style.getPropertyValue('--line'), faint = style.getPropertyValue('--faint');
    this.rows.forEach((r, i) => {
      c.fillStyle = style.getPropertyValue('--track');
      c.fillRect(left, this.tops[i], width - left, r.height);
      c.fillStyle = text;
      c.fillText(r.name, 0, this.tops[i] + r.height / 2, left - 8);
    });
    this.ticks(c, x, height, line, faint, now);
    c.save();
    c.beginPath();
    c.rect(left, 0, width - left, height);
    c.clip();
    for (const [colour, runs] of this.coloured) { // a change of colour takes longer than a run
      c.fillStyle = colour;
      for (const r of runs) {
        if (r.end < start || r.start > end) continue;
        const from = x(r.start);
        c.fillRect(from, this.y(r), Math.max(x(r.end) - from - 0.5, 1), lane - 1);
      }
    }
    this.steals(c, x);
    if (this.chosen) {
      const r = this.chosen, from = x(r.start);
      c.strokeStyle = text;
      c.lineWidth = 2;
      c.strokeRect(from - 1, this.y(r) - 1, Math.max(x(r.end) - from, 2) + 2, lane + 1);
    }
    c.restore();
  }

  y(r) { return this.tops[r.row] + r.lane * this.lane; }

  // steals draws an arrow for each steal, from the middle of one row to the edge of the other.
  steals(c, x) {
    const lines = new Path2D(), tips = new Path2D();
    for (const a of this.arrows) {
      if (a.at < this.start || a.at > this.end) continue;
      const at = x(a.at), down = a.to > a.from, y1 = this.tops[a.from] + this.rows[a.from].height / 2, y2 = this.tops[a.to] + (down ? 0 : this.rows[a.to].height);
      lines.moveTo(at, y1);
      lines.lineTo(at, y2);
      tips.moveTo(at, y2 + (down ? 3 : -3));
      tips.lineTo(at - 3.5, y2 - (down ? 4 : -4));
      tips.lineTo(at + 3.5, y2 - (down ? 4 : -4));
      tips.closePath();
    }
    c.strokeStyle = c.fillStyle = arrows;
    c.lineWidth = 1;
    c.stroke(lines);
    c.fill(tips);
  }

  // ticks draws the times, which count back from the end.
  ticks(c, x, height, line, faint, now) {
    const span = (this.end - this.start) / 1000, most = this.width < 500 ? 3 : 6;
    const step = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 60, 120, 300, 900, 3600, 14400, 28800].find(s => span / s <= most) || 86400;
    c.strokeStyle = line;
    c.fillStyle = faint;
    c.lineWidth = 1;
    for (let i = 0; i * step < span; i++) {
      const s = i * step, at = Math.round(x(this.end - s * 1000)) - 0.5;
      c.beginPath();
      c.moveTo(at, 20);
      c.lineTo(at, height);
      c.stroke();
      c.textAlign = s ? 'center' : 'right';
      const label = step < 1 ? s.toFixed(1) + ' s' : setting(s * 1e9), since = (now - this.end) / 1000;
      if (s || at > this.left + 80) c.fillText(s ? '\u2212' + label : since < 1 ? 'now' : duration(since) + ' ago', at, 10);
    }
    c.textAlign = 'left';
  }

  // point chooses the run at a place of the canvas. Short ones need not be hit exactly.
  point(px, py) {
    const at = this.start + (px - this.left) / (this.width - this.left) * (this.end - this.start), near = 4 * (this.end - this.start) / this.width;
    const away = r => Math.max(r.start - at, at - r.end, 0);
    this.chosen = this.runs.filter(r => py >= this.y(r) && py < this.y(r) + this.lane && away(r) <= near).sort((a, b) => away(a) - away(b))[0] || null;
  }

  // step chooses the next run of the same peer, or one of another peer at about the same time.
  step(time, rows) {
    const seen = this.runs.filter(r => r.end >= this.start && r.start <= this.end), was = this.chosen || seen[seen.length - 1];
    if (!this.chosen || !seen.length) { this.chosen = was || null; return; }
    if (time) {
      const own = seen.filter(r => r.row === was.row), i = own.indexOf(was);
      this.chosen = own[Math.min(Math.max(i + time, 0), own.length - 1)] || was;
      return;
    }
    for (let row = was.row + rows; row >= 0 && row < this.rows.length; row += rows) {
      const own = seen.filter(r => r.row === row).sort((a, b) => Math.abs(a.start - was.start) - Math.abs(b.start - was.start));
      if (own.length) { this.chosen = own[0]; return; }
    }
  }

  // describe tells of the chosen run, or else of all that can be seen.
  describe() {
    if (this.chosen) {
      const r = this.chosen.of, steal = r.from ? `, stolen from ${nameOfID(r.from)}` : '', waited = r.waited_ms >= 1 ? ` after ${millis(r.waited_ms)} in the queue` : '';
      return `${this.rows[this.chosen.row].name}, worker ${this.chosen.lane}: ${r.part ? 'part' : 'task'} ${r.task} of job ${r.job.slice(0, 8)} (${r.code})${steal}; ran for ${millis(r.ms)}${waited}: ${r.outcome}.`;
    }
    const seen = this.runs.filter(r => r.end >= this.start && r.start <= this.end);
    if (seen.length) return `${plural(seen.length, 'run')}, of which ${seen.filter(r => r.of.from).length.toLocaleString('en')} were stolen.`;
    const last = this.runs[this.runs.length - 1];
    return last ? `Nothing ran in this time. The last task began ${duration((this.end - last.start) / 1000)} ago.` : 'No peer has run a task yet.';
  }

  // sums returns the figures of each row.
  sums() {
    return this.rows.map((row, i) => {
      const own = this.runs.filter(r => r.row === i && r.end >= this.start && r.start <= this.end);
      const busy = own.reduce((ms, r) => ms + Math.min(r.end, this.end) - Math.max(r.start, this.start), 0);
      return { name: row.name, runs: own.length, stolen: own.filter(r => r.of.from).length, failed: own.filter(r => r.bad).length, busy: busy / row.lanes / (this.end - this.start) };
    });
  }
}
