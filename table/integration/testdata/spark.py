"""spark.py WAREHOUSE answers each line of SQL with one line of JSON. The catalog is `lake`."""
import json
import os
import re
import sys

answers = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # Java prints too
os.environ.update(SPARK_LOCAL_IP="127.0.0.1", SPARK_LOCAL_HOSTNAME="localhost", PYSPARK_PYTHON=sys.executable)
from pyspark.sql import SparkSession

# On Java 25, Netty avoids Unsafe unless it is told otherwise. Iceberg's Arrow reader needs it.
java_options = "-XX:TieredStopAtLevel=1 --sun-misc-unsafe-memory-access=allow -Dorg.apache.iceberg.shaded.io.netty.noUnsafe=false"
spark = SparkSession.builder.master("local[1]").config(map={
    "spark.driver.bindAddress": "127.0.0.1", "spark.driver.host": "127.0.0.1", "spark.ui.enabled": False,
    "spark.ui.showConsoleProgress": False, "spark.driver.memory": "2g", "spark.driver.extraJavaOptions": java_options,
    "spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC",
    "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
    "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog", "spark.sql.catalog.lake.type": "hadoop",
    "spark.sql.catalog.lake.warehouse": sys.argv[1], "spark.sql.catalog.lake.cache.expiration-interval-ms": -1,
}).getOrCreate()
for line in sys.stdin:
    try:
        # A DELETE beside a writer needs the catalog's cache, and the cache hides new commits.
        for name in re.findall(r"strandline\.\w+", line):
            spark.sql("REFRESH TABLE lake." + name)
        answer = {"rows": [json.loads(row[0]) for row in spark.sql(line).selectExpr("to_json(struct(*))").collect()]}
    except Exception as error:
        answer = {"error": str(error)[:3000]}
    print(json.dumps(answer), file=answers, flush=True)
spark.stop()
