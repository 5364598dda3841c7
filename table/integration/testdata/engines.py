"""Reads and changes tables as other engines do.

engines.py read LOCATION [COLUMN...]   prints the rows that pyiceberg and DuckDB see
engines.py query SQL                   prints the rows of a query in DuckDB
engines.py filter LOCATION WHERE...    prints the offsets that DuckDB finds with each condition
engines.py rewrite LOCATION            rewrites all files, and expires all other snapshots
engines.py rollback LOCATION           makes the current snapshot's parent current

S3_ENDPOINT, S3_KEY and S3_SECRET name an S3 server.
"""
import functools
import glob
import importlib
import json
import os
import sys

endpoint = os.environ.get("S3_ENDPOINT")
properties = {}
if endpoint:
    properties = {"s3.endpoint": "http://" + endpoint, "s3.region": "us-east-1",
                  "s3.access-key-id": os.environ["S3_KEY"], "s3.secret-access-key": os.environ["S3_SECRET"]}


@functools.cache
def connect():
    import duckdb
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    for name in ["avro", "iceberg"] + ["httpfs"] * bool(endpoint):
        folder = importlib.import_module("duckdb_extension_" + name).__path__[0]
        db.load_extension(glob.glob(folder + "/**/*.duckdb_extension", recursive=True)[0])
    db.execute("SET TimeZone = 'UTC'")
    if endpoint:
        db.execute(f"CREATE SECRET (TYPE s3, ENDPOINT '{endpoint}', URL_STYLE 'path', USE_SSL false, "
                   f"KEY_ID '{os.environ['S3_KEY']}', SECRET '{os.environ['S3_SECRET']}')")
    return db


def query(sql, *parameters):
    return connect().execute(sql, parameters).to_arrow_table().to_pylist()


def load(location):
    from pyiceberg.table import StaticTable
    return StaticTable.from_metadata(location, properties)


def writable(location):
    from pyiceberg.catalog.noop import NoopCatalog
    from pyiceberg.table import CommitTableResponse, Table
    from pyiceberg.table.update import update_table_metadata

    class Folder(NoopCatalog):
        def commit_table(self, table, requirements, updates):
            folder = location.removeprefix("file://") + "/metadata/"
            version = int(open(folder + "version-hint.text").read()) + 1
            metadata = update_table_metadata(table.metadata, updates)
            with open(f"{folder}v{version}.metadata.json", "x") as f:
                f.write(metadata.model_dump_json())
            with open(folder + "version-hint.text", "w") as f:
                f.write(str(version))
            return CommitTableResponse(metadata=metadata, metadata_location=f"file://{folder}v{version}.metadata.json")

    static = load(location)
    return Table(("strandline", "t"), static.metadata, static.metadata_location, static.io, Folder("folder"))


def show(value):
    print(json.dumps(value, default=lambda v: v.decode("latin-1") if isinstance(v, bytes) else str(v)))


command, location, columns = sys.argv[1], sys.argv[2], sys.argv[3:] or ["*"]
if command == "read":
    def ordered(rows):
        return sorted(rows, key=lambda row: (row["_kafka_partition"], row["_offset"]))
    show({"pyiceberg": ordered(load(location).scan(selected_fields=tuple(columns)).to_arrow().to_pylist()),
          "duckdb": ordered(query(f"SELECT {', '.join(columns)} FROM iceberg_scan(?)", location.removeprefix("file://")))})
elif command == "query":
    show(query(location))
elif command == "filter":
    show([[row["_offset"] for row in query(f"SELECT _offset FROM iceberg_scan(?) WHERE {condition} ORDER BY 1", location.removeprefix("file://"))]
          for condition in columns])
elif command == "rewrite":
    table = writable(location)
    table.overwrite(table.scan().to_arrow())
    old = [s.snapshot_id for s in table.snapshots() if s.snapshot_id != table.current_snapshot().snapshot_id]
    table.maintenance.expire_snapshots().by_ids(old).commit()
elif command == "rollback":
    table = writable(location)
    table.manage_snapshots().rollback_to_snapshot(table.current_snapshot().parent_snapshot_id).commit()
sys.stdout.flush()
os._exit(0)  # Arrow's threads can abort an ordinary exit
