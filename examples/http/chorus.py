"""Keeps a counter under a lock, appends events, and asks a query, over HTTP (docs/http.md).

    CHORUS_URL=http://127.0.0.1:4780 CHORUS_TOKEN=$(cat token) python3 chorus.py
"""
import json
import os
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen


def call(method, path, body="", missing=None, **params):
    url = f"{os.environ['CHORUS_URL']}/v1/{path}?{urlencode(params)}"
    headers = {"Authorization": "Bearer " + os.environ["CHORUS_TOKEN"]}
    try:
        with urlopen(Request(url, body.encode() or None, headers, method=method)) as answer:
            return answer.read().decode()
    except HTTPError as e:
        if e.code == 404 and missing is not None:
            return missing
        raise SystemExit(e.read().decode())


call("PATCH", "namespaces/site", json.dumps({"class": "ordered"}))

# The token makes the write fail if the lock has passed on meanwhile.
lock = json.loads(call("POST", "locks/site/lock", "chorus.py", wait="1m", ttl="30s"))
try:
    visit = int(call("GET", "keys/site/visits", missing="0")) + 1
    call("PUT", "keys/site/visits", str(visit), token=lock["token"])
finally:
    call("DELETE", "locks/site/lock", lease=lock["lease"])
print("visit", visit)

# An append with the same sender and number counts once, so it is safe to repeat.
events = [{"page": page, "visit": visit} for page in ("/home", "/docs", "/home")]
call("POST", "events/views", json.dumps(events), sender=f"visit-{visit}", number=1)

rows = call("POST", "sql", "select page, count(*) as n from views group by page order by page")
for row in map(json.loads, rows.splitlines()):
    print(row["page"], row["n"])
