'use strict';
// These parts are shared by the views. What peers and users have named is put into the page as text, never as HTML.

const byID = id => document.getElementById(id);
const svgNames = ['path', 'line', 'circle', 'text', 'g', 'title'];

// visible spells out control characters, and those that turn the direction of text, with which one name could pose as another.
const visible = text => text.replace(/[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069]/g, c => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));
const nodes = children => children.flat(4).filter(Boolean).map(c => typeof c === 'string' ? document.createTextNode(visible(c)) : c);

// make returns an element with texts and elements in it. Empty ones are left out, and so are the results of conditions that failed.
function make(name, attributes, ...children) {
  const e = svgNames.includes(name) ? document.createElementNS('http://www.w3.org/2000/svg', name) : document.createElement(name);
  for (const [k, v] of Object.entries(attributes || {})) if (v !== undefined && v !== false) setAttribute(e, k, v);
  e.append(...nodes(children));
  return e;
}

// The page's security policy forbids the attribute "style", but not the property.
function setAttribute(e, name, value) {
  if (name === 'style') e.style.cssText = value; else e.setAttribute(name, value);
}

// show gives an element new children. It changes only what differs, so the focus, selected text and what was typed stay.
function show(id, ...children) {
  const parent = byID(id), focus = parent.contains(document.activeElement) && document.activeElement.dataset.focus;
  update(parent, nodes(children));
  if (focus && document.activeElement.dataset.focus !== focus) parent.querySelector(`[data-focus="${CSS.escape(focus)}"]`)?.focus();
}

function update(parent, fresh) {
  fresh.forEach((c, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(c);
    else if (old.nodeName !== c.nodeName) old.replaceWith(c);
    else if (old.isEqualNode(c)) return;
    else if (c.nodeType === Node.TEXT_NODE) old.data = c.data;
    else {
      for (const name of old.getAttributeNames()) if (!c.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
      for (const { name, value } of c.attributes) if (old.getAttribute(name) !== value) setAttribute(old, name, value);
      update(old, [...c.childNodes]);
    }
  });
  while (parent.childNodes.length > fresh.length) parent.lastChild.remove();
}

// ring has what all views know of the ring: its peers, and the time at the machine that serves the page.
const ring = { peers: [], asked: '', now: () => Date.now() };
const nameOf = p => p.name || p.id.slice(-8);
const nameOfID = id => nameOf(ring.peers.find(p => p.id === id) || { id });

const count = n => n.toLocaleString('en');
const plural = (n, word) => `${count(n)} ${word}${n === 1 ? '' : 's'}`;
const ago = at => duration((ring.now() - Date.parse(at)) / 1000) + ' ago';

function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return (n < 10 && i > 0 ? n.toFixed(1) : Math.round(n)) + ' ' + units[i];
}

function millis(ms) {
  if (ms >= 100_000) return duration(ms / 1000);
  if (ms >= 1000) return (ms / 1000).toPrecision(ms < 9950 ? 2 : 3) + ' s';
  if (ms >= 99.5) return Math.round(ms) + ' ms';
  return ms >= 1 ? ms.toPrecision(2) + ' ms' : Math.round(ms * 1000) + ' \u00b5s';
}

function duration(s) {
  s = Math.max(0, Math.round(s));
  return s < 120 ? s + ' s' : s < 7200 ? Math.round(s / 60) + ' min' : s < 172800 ? Math.round(s / 3600) + ' h' : Math.round(s / 86400) + ' days';
}

// setting returns a time in nanoseconds that a user has chosen, without rounding it.
function setting(ns) {
  const [size, unit] = [[86400e9, 'd'], [3600e9, 'h'], [60e9, 'min'], [1e9, 's']].find(([size]) => ns % size === 0) || [1e6, 'ms'];
  return ns ? `${ns / size} ${unit}` : '0 s';
}

// colour returns that of the i-th peer on the ring.
const colour = i => `hsl(${Math.round(i * 137.5 + 210) % 360} 50% 52%)`;
