"""Dumps a database into a folder, and loads it so that its rows expire as if no time had passed."""

import itertools

from support.postgresql import PORT, run


def address_of(database, name):
    return f"host={database.address} port={PORT} user=postgres dbname={name}"


def dump_postgresql(database, name, folder):
    dump = run("pg_dump", "--no-owner", "--no-privileges", "--schema=holdfast", address_of(database, name)).stdout
    dumped_at = database.sql("SELECT now()")
    # Holdfast takes a loaded dump for a rollback unless the state row has been updated since.
    (folder / "dump.sql").write_text(
        f"SET ROLE holdfast;\n{dump}"
        f"UPDATE holdfast.records SET expires = expires + (now() - '{dumped_at}') WHERE expires IS NOT NULL;\n"
        "UPDATE holdfast.state SET timeline = holdfast.timeline(), promoted_xid = holdfast.next_xid();\n"
    )


def load_postgresql(database, name, folder):
    run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", folder / "dump.sql", address_of(database, name))


def cells_of(session, table, columns):
    """Yields the end of an INSERT for each cell, with its write time and its remaining TTL."""
    for column in columns:
        key = "partition" if column.kind == "static" else "partition, key"
        name, distinct = column.column_name, "DISTINCT" * (column.kind == "static")
        query = f"SELECT {distinct} {key}, {name}, writetime({name}), ttl({name}) FROM {table}"
        for *keys, value, written, ttl in session.execute(query):
            if value is not None:
                literals = [f"0x{one.hex()}" if isinstance(one, bytes) else str(one) for one in (*keys, value)]
                yield f"({key}, {name}) VALUES ({', '.join(literals)}) USING TIMESTAMP {written} AND TTL {ttl or 0}"


def dump_cassandra(cluster, keyspace, folder):
    """Empty tables are left out, like those that an older release lacks. Write times are the versions of the rows."""
    lines = []
    with cluster.session(keyspace=keyspace, timeout=120) as session:
        query = "SELECT table_name, column_name, kind FROM system_schema.columns WHERE keyspace_name = %s"
        columns = [one for one in session.execute(query, [keyspace]) if one.kind in ("static", "regular")]
        for table in sorted({one.table_name for one in columns}):
            if cells := list(cells_of(session, table, [one for one in columns if one.table_name == table])):
                created = session.execute(f"DESCRIBE TABLE {table}").one().create_statement
                lines.append(" ".join(created.replace(f"{keyspace}.", "").split()))
                lines += [f"INSERT INTO {table} {cell};" for cell in cells]
    (folder / "dump.cql").write_text("\n".join(lines) + "\n")


def load_cassandra(cluster, keyspace, folder):
    from cassandra import ConsistencyLevel  # noqa: PLC0415 - the driver is slow to import

    with cluster.session(keyspace=keyspace, level=ConsistencyLevel.ALL, timeout=120) as session:
        statements = (folder / "dump.cql").read_text().splitlines()
        for statement in statements:
            if statement.startswith("CREATE"):
                session.execute(statement)
        for inserts in itertools.batched((one for one in statements if one.startswith("INSERT")), 100, strict=False):
            for request in [session.execute_async(one) for one in inserts]:
                request.result()
