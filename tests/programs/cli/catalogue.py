"""One host that speaks version 4 of Cassandra's protocol and keeps what `holdfastctl schema` needs."""

import re
import socketserver
import struct
import threading
import time
import uuid

STARTUP_OPTIONS, QUERY, PREPARE, EXECUTE = 5, 7, 9, 10
ERROR, READY, SUPPORTED, RESULT = 0, 2, 6, 8
WEAK_LEVELS = (0, 1, 10)  # ANY, ONE and LOCAL_ONE
KINDS = {"partition": "partition_key", "key": "clustering"}


def number(value):
    return struct.pack(">i", int(value))


def short_string(text):
    return struct.pack(">H", len(text)) + text.encode()


def cell(value):
    data = value.encode() if isinstance(value, str) else value
    return number(len(data)) + data


def rows(names, values):
    head = struct.pack(">iii", 2, 1, len(names)) + short_string("k") + short_string("t")
    head += b"".join(short_string(name) + b"\0\3" for name in names)
    return head + number(len(values)) + b"".join(cell(value) for row in values for value in row)


def collection(items):
    return number(len(items)) + b"".join(map(cell, items))


def bound_values(parameters):
    """The values of an EXECUTE, which follow its consistency level and flags."""
    values, at = [], 5
    for _ in range(int.from_bytes(parameters[3:5], "big")):
        end = at + 4 + int.from_bytes(parameters[at : at + 4], "big")
        values.append(parameters[at + 4 : end])
        at = end
    return values


def table_row(name, options):
    times = [number(options[key]) for key in ("gc_grace_seconds", "default_time_to_live")]
    return [name, options["comment"], options["read_repair"], *times, options["class"], options["speculative_retry"]]


class Catalogue(socketserver.ThreadingTCPServer):
    """It has the guardrail write_consistency_levels_disallowed, with the weak levels."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Connection)
        self.replication, self.tables, self.columns, self.id = {}, {}, [], uuid.uuid4().bytes
        self.statements, self.stored, self.repairs = [], {}, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def repair(self):
        finished = struct.pack(">q", int(time.time() * 1000) + 1)
        self.repairs.append([finished, "", collection(self.tables), collection(["(0,0]"]), collection([])])

    def select(self, text):
        if "parent_repair_history" in text:
            return rows("abcde", self.repairs)
        if "system.local" in text:
            local = {"host_id": self.id, "schema_version": self.id, "data_center": "dc1", "rack": "r"}
            local["release_version"] = "5.0.5"
            names = [name for name in local if name in text or "*" in text]
            return rows(names, [[local[name] for name in names]])
        if "system_schema.keyspaces" in text and self.replication:
            pairs = number(len(self.replication)) + b"".join(cell(k) + cell(v) for k, v in self.replication.items())
            if "WHERE" in text:
                return rows(["replication"], [[pairs]])
            return rows(["keyspace_name", "replication"], [["holdfast", pairs]])
        if "system_schema.tables" in text:
            return rows("abcdefg", [table_row(*table) for table in self.tables.items()])
        return rows("abcd", self.columns if "system_schema.columns" in text else [])

    def change(self, text):
        if text.startswith("ALTER KEYSPACE") or (text.startswith("CREATE KEYSPACE") and not self.replication):
            self.replication = dict(re.findall(r"'(\w+)': '(\w+)'", text))
        if table := re.match(r"(?:CREATE|ALTER) TABLE .*?\.(\w+)", text):
            options = re.findall(r"(\w+)'?(?: =|:) (?:'([^']*)'|(\d+))", text)
            self.tables[table[1]] = {key: quoted or digits for key, quoted, digits in options}
            for name, kind, static in re.findall(r"(\w+) (blob|bigint)( static)?,", text):
                self.columns.append([table[1], name, kind, "static" if static else KINDS.get(name, "regular")])
        return number(1)

    def query(self, body):
        end = 4 + int.from_bytes(body[:4], "big")
        text, level = body[4:end].decode(), body[end + 1]
        if text.startswith(("DELETE", "INSERT", "UPDATE")) and level in WEAK_LEVELS:
            return ERROR, number(0x2200) + short_string("a guardrail forbids this write consistency level")
        return RESULT, self.select(text) if text.startswith("SELECT") else self.change(text)

    def prepare(self, body):
        self.statements.append(text := body[4 : 4 + int.from_bytes(body[:4], "big")].decode())
        markers = struct.pack(">iii", 1, text.count("?"), 0) + short_string("k") + short_string("t")
        markers += (short_string("v") + b"\0\3") * text.count("?")
        return RESULT, number(4) + b"\0\4" + number(len(self.statements) - 1) + markers + number(4) + number(0)

    def execute(self, body):
        """It reads and writes single rows of plain tables."""
        text, values = self.statements[int.from_bytes(body[2:6], "big")], bound_values(body[6:])
        key = (re.search(r"\.(\w+)", text)[1], *values[:2])
        if text.startswith("INSERT"):
            self.stored[key] = values[2:]
            return RESULT, number(1)
        return RESULT, rows("ab", [self.stored[key]] if key in self.stored else [])


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        while head := self.rfile.read(9):
            _, _, stream, opcode, size = struct.unpack(">BBhBi", head)
            body = self.rfile.read(size)
            kind, reply = (SUPPORTED, b"\0\0") if opcode == STARTUP_OPTIONS else (READY, b"")
            handlers = {QUERY: self.server.query, PREPARE: self.server.prepare, EXECUTE: self.server.execute}
            if opcode in handlers:
                kind, reply = handlers[opcode](body)
            self.wfile.write(struct.pack(">BBhBi", 0x84, 0, stream, kind, len(reply)) + reply)
