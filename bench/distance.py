"""Measures work on many mails with the bucket and the database at a distance, and prints a Markdown table."""

import argparse
import contextlib
import pathlib
import tempfile

from support import claims
from support.engines import S3, Cassandra
from support.far_stores import DistantRelay, Loads
from support.nodes import PATIENT_DATABASE, cassandra_settings
from support.other_engines import create_schema
from support.postgresql import PORT, PostgreSQL
from support.server import Server

ROWS = {
    "first_lines": "Headers and first lines of 50 mails with attachments",
    "search": "A search with 100 such hits",
    "bodies": "JMAP bodies of 50",
    "snippets": "JMAP snippets of 50",
    "fetch": "One FETCH of 500",
    "single_fetches": "500 single FETCHes, in order",
    "pieces": "A mail of 4 MB in consecutive pieces of 64 KiB",
    "pop3": "POP3 of 500",
    "indexing": "Indexing 500",
    "check": "`check` of 500",
    "export": "Export of 500 to a Maildir",
    "file_import": "Import of 500 from a Maildir",
    "imap_import": "Import of 500 over IMAP, from the same server",
    "restore_account": "`restore-account` of 500",
    "vault_restore": "Restore of 500 from the vault",
    "vault_search": "A search of the text of 200 in the vault",
    "full_backup": "A full backup of all these accounts",
}
Database = tuple[DistantRelay, dict[str, object]]


def start_postgresql(stack: contextlib.ExitStack) -> Database:
    database = stack.enter_context(PostgreSQL())
    name, relay = stack.enter_context(database.keyspace()), DistantRelay(database.address, PORT)
    connection = f"postgresql://holdfast@127.0.0.1:{relay.port}/{name}"
    return relay, database.settings(name) | {"postgresql.connection": connection}


def start_cassandra(stack: contextlib.ExitStack) -> Database:
    cluster = Cassandra()
    stack.callback(cluster.down)
    cluster.up()
    cluster.set_patient(True)
    through = {"cassandra.contact_points": "127.0.1.1", "cassandra.address_map": "127.0.0.1=127.0.1.1:9042"}
    return DistantRelay("127.0.0.1", 9042, ("127.0.1.1", 9042)), cassandra_settings(cluster, "bench_distance") | through


ENGINES = {"PostgreSQL": start_postgresql, "Cassandra": start_cassandra}


def measure(engine: str, bucket_ms: float, database_ms: float) -> list[str]:
    """Returns the engine's cells of each row."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        gateway, bucket = S3(), DistantRelay("127.0.0.1", int(S3.ENDPOINT.rpartition(":")[2]))
        stack.callback(gateway.down)
        gateway.up()
        gateway.request("PUT", "-backup")
        content = S3.settings(folder, "mail/") | {"s3.endpoint": f"http://127.0.0.1:{bucket.port}"}
        backup = {f"backup.s3_{name[3:]}": value for name, value in content.items() if name.startswith("s3.")}
        backup |= {"backup.s3_bucket": f"{S3.BUCKET}-backup", "backup.interval": 0}

        database, rows = ENGINES[engine](stack)
        create_schema(rows | PATIENT_DATABASE | content)
        settings = rows | PATIENT_DATABASE | content | backup | {"tasks.scrub_interval": 0, "search.index": "fts5"}
        server = stack.enter_context(Server(folder, settings)).start()
        loads = Loads(server, {bucket: bucket_ms / 1000, database: database_ms / 1000}, 500, 100)

        cells = []
        for name in ROWS:
            getattr(loads, name)()
            cost = loads.cost
            cells.append(f"{cost.seconds:.1f} | {cost.requests:,} | {cost.chain:,} | {cost.database_chain:,}")
        return cells


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--engine", choices=ENGINES, action="append")
    parser.add_argument("--bucket-ms", type=float, default=30)
    parser.add_argument("--database-ms", type=float, default=1)
    options = parser.parse_args()
    engines = options.engine or list(ENGINES)

    claims.take_engines()
    columns = [measure(engine, options.bucket_ms, options.database_ms) for engine in engines]
    print("| |" + "".join(f" {engine}, seconds | Requests | In a row | Database, in a row |" for engine in engines))
    print("|---" * (1 + 4 * len(engines)) + "|")
    for cells in zip(ROWS.values(), *columns, strict=True):
        print(f"| {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
