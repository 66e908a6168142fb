"""Runs one workload in one system: bench.py SYSTEM WORKLOAD FOLDER CORES SIZE.

It writes a byte to descriptor 3 whenever the timed part begins anew, and waits for one on standard input. The last byte, an E, ends that
part. Then it writes the answer to the file "answer", with a key and a number on each line.
"""
import importlib
import os
import sys

# These are as in the Go files.
LINKS, RANK_ROUNDS, FIRST_RANK = 16, 20, 1 << 23
BASE_RANK = FIRST_RANK * 15 // 100
CENTRES, KMEANS_ROUNDS, SIDE = 8, 10, 1 << 20


def first_centres():
    return [[SIDE // 4 + (i >> axis & 1) * SIDE // 2 for axis in range(4)] for i in range(CENTRES)]


def centre_rows(centres):
    return [(f"{i}.{axis}", x) for i, centre in enumerate(centres) for axis, x in enumerate(centre)]


class Job:
    def __init__(self, folder, cores, size):
        self.folder, self.cores, self.size = folder, int(cores), int(size)

    def path(self, name):
        return os.path.join(self.folder, name)

    def sources(self):
        with open(self.path("sources"), encoding="utf-8") as f:
            return f.read().split("\n")

    def divided(self, items):
        return [items[i::2 * self.cores] for i in range(2 * self.cores)]

    def begin(self, mark=b"B"):
        os.write(3, mark)
        os.read(0, 1)


def main(system, workload, *rest):
    job = Job(*rest)
    job.begin()
    works = importlib.import_module(system + "_works")
    session = works.start(job)
    if workload != "cold":
        works.cold(job, session)
        job.begin()
    rows = list(getattr(works, workload)(job, session))
    job.begin(b"E")
    with open(job.path("answer"), "w", encoding="utf-8") as f:
        f.writelines(f"{key} {int(n)}\n" for key, n in rows)


if __name__ == "__main__":
    main(*sys.argv[1:])
