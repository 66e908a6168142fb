# What ../join does, in Spark. The program starts and ends as Spark's own examples do.
import sys

from pyspark.sql import SparkSession


def parse(line):
    word, _, rest = line.partition(" ")
    return word, rest


if __name__ == "__main__":
    if len(sys.argv) != 3:
        print("Usage: join <file> <file>", file=sys.stderr)
        sys.exit(-1)

    spark = SparkSession\
        .builder\
        .appName("PythonJoin")\
        .getOrCreate()

    left = spark.sparkContext.textFile(sys.argv[1]).map(parse)
    right = spark.sparkContext.textFile(sys.argv[2]).map(parse)
    rows = left.join(right).sortByKey().collect()
    for word, (a, b) in rows:
        print(word, a, b)

    spark.stop()
