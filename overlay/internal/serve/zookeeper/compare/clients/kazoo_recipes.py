"""Clients of kazoo compete for locks, for leadership and for leases until standard input ends.

Each client has a session of its own, and all are in this process, so that it notices when something is held by
more than may hold it, and when a session is lost. Arguments: the servers, and how many clients. It writes "ready"
once every client has had the lock, then a line for each fault, and what was done at the end.

Read and write locks are left out: with kazoo 2.8 their clients wait for each other for ever, at any server.
"""

import collections
import logging
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

SESSION_SECONDS = 40
logging.disable(logging.CRITICAL)  # lost connections are part of the test

mutex = threading.Lock()
holders = collections.Counter()
done = collections.Counter()
faults = []
ending = threading.Event()
locked = set()


def fault(what):
    with mutex:
        faults.append(what)
    print("fault:", what, flush=True)


def hold(name, client, allowed):
    """Has something for a moment. allowed says by how many others, and of what, it may be held meanwhile."""
    with mutex:
        holders[name] += 1
        now = dict(holders)
    if not allowed(now):
        fault("%s has %s while held are %s" % (client, name, now))
    time.sleep(0.002)
    with mutex:
        holders[name] -= 1
        done[name] += 1


def lock(zk, client, clients):
    while not ending.is_set():
        with zk.Lock("/kazoo/lock", client):
            hold("the lock", client, lambda now: now["the lock"] == 1)
        with mutex:
            before = len(locked)
            locked.add(client)
            first = before < clients == len(locked)
        if first:
            print("ready", flush=True)


def elect(zk, client):
    while not ending.is_set():
        zk.Election("/kazoo/leader", client).run(hold, "leadership", client, lambda now: now["leadership"] == 1)


def lease(zk, client):
    while not ending.is_set():
        with zk.Semaphore("/kazoo/leases", client, max_leases=2):
            hold("a lease", client, lambda now: now["a lease"] <= 2)


def main():
    servers, clients = sys.argv[1], int(sys.argv[2])
    retry = KazooRetry(max_tries=-1, max_delay=0.5)
    sessions, threads = [], []

    def start(client, work, *args):
        def run():
            try:
                work(*args)
            except Exception as e:  # whatever it is, the client did not expect it
                fault("%s, %s: %r" % (client, work.__name__, e))

        threads.append(threading.Thread(target=run, daemon=True))
        threads[-1].start()

    for i in range(clients):
        client = "client %d" % i
        zk = KazooClient(servers, timeout=SESSION_SECONDS, connection_retry=retry, command_retry=retry)

        def watch(state, client=client):
            if state == KazooState.LOST and not ending.is_set():
                fault("%s has lost its session" % client)

        zk.add_listener(watch)
        zk.start(timeout=60)
        sessions.append(zk)
        start(client, lock, zk, client, clients)
        start(client, elect, zk, client)
        start(client, lease, zk, client)
    sys.stdin.read()
    ending.set()
    for thread in threads:
        thread.join(120)
        if thread.is_alive():
            fault("a client still waits two minutes after the others ended")
    for zk in sessions:
        zk.stop()
        zk.close()
    print("%s, %d faults" % (", ".join("%s %d times" % item for item in sorted(done.items())), len(faults)))
    sys.exit(bool(faults))


main()
