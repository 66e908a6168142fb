"""The workloads in Dask, with one worker process for each core."""
import dask.dataframe as dd
import numpy as np
from distributed import Client, wait

import arrays


def start(job):
    return Client(n_workers=job.cores, threads_per_worker=1, dashboard_address=None, host="127.0.0.1", local_directory=job.path("dask"))


def cold(job, client):
    return [("sum", client.submit(sum, range(100)).result())]


def words(job, client):
    return arrays.add_counters(client.gather(client.map(arrays.count_words, job.divided(job.sources())))).items()


def sql(job, client):
    sales = dd.read_parquet(job.path("sales"))
    sales = sales[sales.quantity < 40]
    return (sales.cents * sales.quantity).groupby(sales.region).sum().compute().items()


def kept(job, client, name):
    parts = client.scatter(np.array_split(arrays.load(job.path(name)), job.cores))
    wait(parts)
    job.begin()
    return parts


def broadcast(job, client):
    parts = kept(job, client, "links")

    def spread(ranks):
        shared = client.scatter(ranks, broadcast=True, hash=False)
        return client.gather([client.submit(arrays.spread, part, shared) for part in parts])

    return arrays.pagerank(job.size, spread)


def kmeans(job, client):
    parts = kept(job, client, "points")
    return arrays.kmeans(lambda centres: client.gather([client.submit(arrays.assign, part, centres, pure=False) for part in parts]))
