"""What the tasks of Dask and Ray compute, in NumPy. All numbers are whole and below 2**53, so floats add them exactly."""
from collections import Counter

import numpy as np

from bench import BASE_RANK, CENTRES, FIRST_RANK, KMEANS_ROUNDS, LINKS, RANK_ROUNDS, centre_rows, first_centres


def load(path):
    return np.loadtxt(path, dtype=np.int64, ndmin=2)


def count_words(files):
    counts = Counter()
    for name in files:
        with open(name, encoding="utf-8", newline="") as f:
            counts.update(f.read().split())
    return counts


def add_counters(counters):
    for other in counters[1:]:
        counters[0].update(other)
    return counters[0]


def spread(links, ranks):
    shares = ranks[links[:, 0]] * 85 // 100 // LINKS
    return np.bincount(links[:, 1:].ravel(), np.repeat(shares.astype(float), LINKS), len(ranks))


def pagerank(pages, spread_all):
    ranks = np.full(pages, FIRST_RANK)
    for _ in range(RANK_ROUNDS):
        ranks = BASE_RANK + sum(spread_all(ranks)).astype(np.int64)
    return enumerate(ranks.tolist())


def assign(points, centres):
    """Returns the number and the sum of the points that are nearest to each centre."""
    points = points.astype(float)
    nearest = ((centres * centres).sum(axis=1) - 2 * points @ centres.T).argmin(axis=1)
    return np.column_stack([np.bincount(nearest, weights, CENTRES) for weights in [None, *points.T]])


def kmeans(assign_all):
    centres = np.array(first_centres(), dtype=float)
    for _ in range(KMEANS_ROUNDS):
        total = sum(assign_all(centres))
        used = total[:, 0] > 0
        centres = centres.copy()
        centres[used] = total[used, 1:] // total[used, :1]
    return centre_rows(centres.astype(int).tolist())
