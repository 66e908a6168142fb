"""The workloads in Spark. They use DataFrames, which are much faster than RDDs of Python objects."""
from pyspark.sql import SparkSession, functions as F

from bench import BASE_RANK, CENTRES, FIRST_RANK, KMEANS_ROUNDS, LINKS, RANK_ROUNDS, centre_rows, first_centres


def start(job):
    return (SparkSession.builder.master(f"local[{job.cores}]")
            .config("spark.sql.shuffle.partitions", job.cores).config("spark.driver.memory", "2g")
            .config("spark.ui.enabled", False).config("spark.ui.showConsoleProgress", False)
            .config("spark.local.dir", job.path("spark")).getOrCreate())


def cold(job, spark):
    return [("sum", spark.range(100).agg(F.sum("id")).first()[0])]


def words(job, spark):
    lines = spark.read.text(job.sources())
    counts = lines.select(F.explode(F.split("value", r"[\t-\r\x85\p{Z}]+")).alias("word")).where("word != ''").groupBy("word").count()
    table = counts.toArrow()
    return zip(table["word"].to_pylist(), table["count"].to_pylist())


def sql(job, spark):
    spark.read.parquet(job.path("sales")).createTempView("sales")
    return spark.sql("select region, sum(cents * quantity) from sales where quantity < 40 group by region").collect()


def numbers(job, spark, name, columns):
    return spark.read.csv(job.path(name), sep=" ", schema=", ".join(f"{c} long" for c in columns))


def pagerank(job, spark):
    targets = [f"to{i}" for i in range(LINKS)]
    links = numbers(job, spark, "links", ["page"] + targets).select("page", F.array(targets).alias("targets"))
    links = links.repartition(job.cores, "page").cache()
    links.count()
    job.begin()
    ranks = links.select("page", F.lit(FIRST_RANK).cast("long").alias("rank"))
    base = links.select("page", F.lit(BASE_RANK).cast("long").alias("share"))
    for _ in range(RANK_ROUNDS):
        shares = links.join(ranks, "page").select(F.explode("targets").alias("page"), F.expr(f"rank * 85 div 100 div {LINKS}").alias("share"))
        # Without a checkpoint the optimiser plans all earlier rounds again in each one.
        ranks = shares.union(base).groupBy("page").agg(F.sum("share").alias("rank")).localCheckpoint()
    table = ranks.toArrow()
    return zip(table["page"].to_pylist(), table["rank"].to_pylist())


def kmeans(job, spark):
    axes = ["a", "b", "c", "d"]
    points = numbers(job, spark, "points", axes).repartition(job.cores).cache()
    points.count()
    job.begin()
    centres = first_centres()
    for _ in range(KMEANS_ROUNDS):
        distances = F.array([sum((F.col(a) - x) * (F.col(a) - x) for a, x in zip(axes, centres[i])) for i in range(CENTRES)])
        nearest = points.withColumn("to", distances).withColumn("centre", F.expr("array_position(to, array_min(to)) - 1"))
        for centre, n, *sums in nearest.groupBy("centre").agg(F.count("*"), *map(F.sum, axes)).collect():
            centres[centre] = [s // n for s in sums]
    return centre_rows(centres)
