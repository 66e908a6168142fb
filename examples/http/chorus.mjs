// Keeps a counter under a lock, appends events, and asks a query, over HTTP (docs/http.md). It needs Node.js 18.
//
//     CHORUS_URL=http://127.0.0.1:4780 CHORUS_TOKEN=$(cat token) node chorus.mjs

async function call(method, path, { body, missing, ...params } = {}) {
  const url = `${process.env.CHORUS_URL}/v1/${path}?${new URLSearchParams(params)}`;
  const answer = await fetch(url, { method, body, headers: { Authorization: `Bearer ${process.env.CHORUS_TOKEN}` } });
  const text = await answer.text();
  if (answer.status === 404 && missing !== undefined) return missing;
  if (!answer.ok) throw new Error(text);
  return text;
}

await call("PATCH", "namespaces/site", { body: JSON.stringify({ class: "ordered" }) });

// The token makes the write fail if the lock has passed on meanwhile.
const lock = JSON.parse(await call("POST", "locks/site/lock", { body: "chorus.mjs", wait: "1m", ttl: "30s" }));
let visit;
try {
  visit = Number(await call("GET", "keys/site/visits", { missing: "0" })) + 1;
  await call("PUT", "keys/site/visits", { body: String(visit), token: lock.token });
} finally {
  await call("DELETE", "locks/site/lock", { lease: lock.lease });
}
console.log(`visit ${visit}`);

// An append with the same sender and number counts once, so it is safe to repeat.
const events = ["/home", "/docs", "/home"].map((page) => ({ page, visit }));
await call("POST", "events/views", { body: JSON.stringify(events), sender: `visit-${visit}`, number: 1 });

const rows = await call("POST", "sql", { body: "select page, count(*) as n from views group by page order by page" });
for (const line of rows.split("\n").filter(Boolean)) {
  const row = JSON.parse(line);
  console.log(`${row.page} ${row.n}`);
}
