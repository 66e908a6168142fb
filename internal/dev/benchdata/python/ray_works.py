"""The workloads in Ray, as tasks over objects in its store."""
import numpy as np
import ray

import arrays


def start(job):
    ray.init(num_cpus=job.cores, include_dashboard=False, _node_ip_address="127.0.0.1", _temp_dir=job.path("ray"), log_to_driver=False)


def cold(job, _):
    return [("sum", ray.get(ray.remote(lambda: sum(range(100))).remote()))]


def words(job, _):
    count = ray.remote(arrays.count_words)
    return arrays.add_counters(ray.get([count.remote(files) for files in job.divided(job.sources())])).items()


def kept(job, name):
    parts = [ray.put(part) for part in np.array_split(arrays.load(job.path(name)), job.cores)]
    ray.get([ray.remote(lambda part: len(arrays.__name__)).remote(part) for part in parts])  # the workers import NumPy
    job.begin()
    return parts


def broadcast(job, _):
    parts, task = kept(job, "links"), ray.remote(arrays.spread)

    def spread(ranks):
        shared = ray.put(ranks)
        return ray.get([task.remote(part, shared) for part in parts])

    return arrays.pagerank(job.size, spread)


def kmeans(job, _):
    parts, task = kept(job, "points"), ray.remote(arrays.assign)
    return arrays.kmeans(lambda centres: ray.get([task.remote(part, centres) for part in parts]))
