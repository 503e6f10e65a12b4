"""Stands between a CQL client and the nodes of a cluster, and loses what a test tells it to lose: the answer to
a write that was carried out (nobody can know but by reading), or the request itself.

    with CqlProxy({"127.0.0.1": "127.0.1.1"}, seed=7) as proxy:
        fault = proxy.add(Fault(DROP_REPLY, match=is_lwt, nth=3))
        ...
        assert fault.fired == 1

Clients connect to the second address of each pair, on the same port. They get protocol v4 without compression,
whatever they ask for: that is what is read here. The faults may be changed at any time, from any thread."""

import collections
import contextlib
import dataclasses
import functools
import random
import re
import struct
import threading
import time

from support.relay import Link, Relay

PORT = 9042
HEADER = struct.Struct(">BBhBi")  # version, flags, stream, opcode, length of the body
FRAME_MAX = 256 << 20

ERROR, STARTUP, SUPPORTED, QUERY, RESULT, PREPARE, EXECUTE, BATCH = 0x00, 0x01, 0x06, 0x07, 0x08, 0x09, 0x0A, 0x0D
FLAG_COMPRESSED, FLAG_TRACING, FLAG_PAYLOAD, FLAG_WARNING = 1, 2, 4, 8
RESULT_PREPARED = 4
ERROR_PROTOCOL, ERROR_UNAUTHORIZED = 0x000A, 0x2100
SERIAL, LOCAL_SERIAL = 8, 9

# What a fault does
PASS = "pass"  # nothing: shields a request from the faults that stand after it
DROP_REQUEST = "drop request"  # never forwarded: certainly not carried out
REFUSE = "refuse"  # never forwarded: answered as for a user without rights
DROP_REPLY = "drop reply"  # forwarded, and the node's answer awaited and thrown away: certainly decided
CUT = "cut"  # forwarded, and the connection closed at once: nobody knows
DELAY_REQUEST = "delay request"
DELAY_REPLY = "delay reply"

# What the client sees of a loss
CLOSE = "close"
SILENT = "silent"

WRITE_WORD = re.compile(r"\s*(INSERT|UPDATE|DELETE|BEGIN)\b", re.IGNORECASE)
LITERAL = re.compile(r"'(?:[^']|'')*'")
CONDITION = re.compile(r"\bIF\b", re.IGNORECASE)


@dataclasses.dataclass
class Request:
    node: str  # the node's own address
    opcode: int
    stream: int
    statements: tuple  # texts; of a batch all of them
    consistency: int = None
    body: bytes = dataclasses.field(default=b"", repr=False)

    @property
    def is_write(self):
        return any(WRITE_WORD.match(text) for text in self.statements)

    @property
    def is_lwt(self):
        return self.is_write and any(CONDITION.search(LITERAL.sub("", text)) for text in self.statements)


def is_write(request):
    return request.is_write


def is_lwt(request):
    return request.is_lwt


def is_plain_write(request):
    return request.is_write and not request.is_lwt


def is_serial_read(request):
    return not request.is_write and request.consistency in (SERIAL, LOCAL_SERIAL)


def names(word):
    """Requests with this word in one of their statements."""
    return lambda request: any(word in text for text in request.statements)


class Fault:
    """Does `action` to requests that match: to the nth one only, or to each with a probability, at most
    `times` times. `seen` counts those that matched, `fired` those it was done to."""

    def __init__(self, action, match=is_write, nth=None, probability=1.0, times=None, then=CLOSE, seconds=0.0, node=None):
        self.action, self.match, self.then, self.seconds, self.node = action, match, then, seconds, node
        self.nth, self.probability, self.times = nth, probability, times
        self.seen = self.fired = 0

    def takes(self, request, chance):
        if (self.node and request.node != self.node) or not self.match(request):
            return False
        self.seen += 1
        if self.nth is not None and self.seen != self.nth:
            return False
        if self.times is not None and self.fired >= self.times:
            return False
        if self.probability < 1.0 and chance.random() >= self.probability:
            return False
        self.fired += 1
        return True


class Reader:
    """The types of the protocol, one after another."""

    def __init__(self, body):
        self.body, self.at = body, 0

    def take(self, size):
        part = self.body[self.at : self.at + size]
        if len(part) != size:
            raise ValueError("a frame ends too early")
        self.at += size
        return part

    def number(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def short_bytes(self):
        return self.take(self.number(">H"))

    def string(self):
        return self.short_bytes().decode()

    def long_string(self):
        return self.take(self.number(">i")).decode()

    def skip_value(self):
        self.take(max(self.number(">i"), 0))

    def skip_payload(self):
        for _ in range(self.number(">H")):
            self.string()
            self.skip_value()


def string(text):
    return struct.pack(">H", len(text)) + text.encode()


def error_frame(stream, message, code=ERROR_PROTOCOL):
    body = struct.pack(">i", code) + string(message)
    return HEADER.pack(0x84, 0, stream, ERROR, len(body)) + body


def only_what_is_read_here(body):
    """A SUPPORTED answer without compression and without other versions."""
    reader = Reader(body)
    options = {}
    for _ in range(reader.number(">H")):
        name = reader.string()
        options[name] = [reader.string() for _ in range(reader.number(">H"))]
    options["COMPRESSION"] = []
    options["PROTOCOL_VERSIONS"] = ["4/v4"]
    out = struct.pack(">H", len(options))
    for name, values in options.items():
        out += string(name) + struct.pack(">H", len(values)) + b"".join(map(string, values))
    return out


class CqlLink(Link):
    """One client's connection and its counterpart at the node."""

    def __init__(self, proxy, relay, client):
        super().__init__(relay, client)
        self.proxy, self.node = proxy, relay.target[0]
        self.to_client, self.to_node = threading.Lock(), threading.Lock()  # delayed frames come from a third thread
        self.preparing = {}  # stream: text
        self.replies = {}  # stream: fault to be done to the reply

    def pass_requests(self):
        self.pump(self.pump_requests, self.client)

    def pass_replies(self):
        self.pump(self.pump_replies, self.server)

    def pump(self, direction, source):
        try:
            with source.makefile("rb") as reader:
                direction(reader)
        except OSError:
            pass
        except Exception as problem:
            self.proxy.problems.append(problem)
        self.cut()

    def frame(self, reader):
        header = self.read(reader, HEADER.size)
        version, flags, stream, opcode, length = HEADER.unpack(header)
        if not 0 <= length <= FRAME_MAX:
            raise ValueError(f"a frame of {length} bytes")
        return version, flags, stream, opcode, header, self.read(reader, length)

    def read(self, reader, size):
        data = reader.read(size)
        if len(data) < size or self.is_cut:
            raise ConnectionAbortedError
        return data

    # ---- towards the node ----

    def pump_requests(self, from_client):
        while True:
            version, flags, stream, opcode, header, body = self.frame(from_client)
            if version != 4:
                # The shape of the header is that of v3 to v5, and a client that hears this comes again.
                self.answer(error_frame(stream, "Invalid or unsupported protocol version; supported: 4/v4"))
                self.proxy.count("refused versions")
            elif flags & FLAG_COMPRESSED or (opcode == STARTUP and b"COMPRESSION" in body):
                self.answer(error_frame(stream, "no compression here"))
                self.proxy.count("refused compression")
            else:
                self.request(flags, stream, opcode, header + body, body)

    def request(self, flags, stream, opcode, frame, body):
        request = self.parse(flags, stream, opcode, body)
        fault = self.proxy.decide(request) if request else None
        if fault is None or fault.action == PASS:
            self.forward(frame)
        elif fault.action == DROP_REQUEST:
            self.lose(fault)
        elif fault.action == REFUSE:
            self.answer(error_frame(stream, "User mail has no permission", ERROR_UNAUTHORIZED))
        elif fault.action == CUT:
            # Without a pause, no reply may slip through before the cut.
            with contextlib.nullcontext() if fault.seconds else self.to_client:
                self.forward(frame)
                time.sleep(fault.seconds)
                self.cut()
        elif fault.action == DELAY_REQUEST:
            self.call_at(time.monotonic() + fault.seconds, self.forward, frame)
        else:
            self.replies[stream] = fault
            self.forward(frame)

    def forward(self, frame):
        with self.to_node:
            self.server.sendall(frame)

    def lose(self, fault):
        if fault.then == CLOSE:
            self.cut()

    def parse(self, flags, stream, opcode, body):
        """None for what is no statement."""
        if opcode not in (QUERY, PREPARE, EXECUTE, BATCH):
            return None
        reader = Reader(body)
        if flags & FLAG_PAYLOAD:
            reader.skip_payload()
        if opcode == PREPARE:
            self.preparing[stream] = reader.long_string()
            return None
        if opcode == QUERY:
            statements = (reader.long_string(),)
        elif opcode == EXECUTE:
            statements = (self.proxy.prepared.get(reader.short_bytes(), ""),)
        else:
            statements = self.parse_batch(reader)
        return Request(self.node, opcode, stream, statements, reader.number(">H"), bytes(body))

    def parse_batch(self, reader):
        statements = []
        reader.take(1)
        for _ in range(reader.number(">H")):
            is_prepared = reader.number(">B") == 1
            statements.append(self.proxy.prepared.get(reader.short_bytes(), "") if is_prepared else reader.long_string())
            for _ in range(reader.number(">H")):
                reader.skip_value()
        return tuple(statements)

    # ---- towards the client ----

    def pump_replies(self, from_node):
        while True:
            _, flags, stream, opcode, header, body = self.frame(from_node)
            if opcode == SUPPORTED:
                body = only_what_is_read_here(body)
                header = header[:5] + struct.pack(">i", len(body))
            text = self.preparing.pop(stream, None)
            if text is not None and opcode == RESULT:
                self.learn(flags, body, text)
            fault = self.replies.pop(stream, None)
            if fault is None:
                self.answer(header + body)
                continue
            self.proxy.replies.append((fault, opcode, body))
            if fault.action == DELAY_REPLY:
                self.call_at(time.monotonic() + fault.seconds, self.answer, header + body)
            else:
                self.lose(fault)

    def answer(self, frame):
        with self.to_client:
            self.client.sendall(frame)

    def learn(self, flags, body, text):
        reader = Reader(body)
        if flags & FLAG_TRACING:
            reader.take(16)
        if flags & FLAG_WARNING:
            for _ in range(reader.number(">H")):
                reader.string()
        if flags & FLAG_PAYLOAD:
            reader.skip_payload()
        if reader.number(">i") == RESULT_PREPARED:
            self.proxy.prepared[reader.short_bytes()] = text


class CqlProxy:
    def __init__(self, addresses, port=PORT, seed=0):
        """`addresses`: {address of a node: the address to listen on for it}."""
        self.addresses = dict(addresses)
        self.port = port
        self.prepared = {}  # id: text; an id is a hash of the text, the same on every node
        self.problems = []  # what could not be read: a test that has any has shown nothing
        self.replies = []  # (fault, opcode, body) of answers that a fault was done to
        self._chance = random.Random(seed)
        self._faults = []
        self._counts = collections.Counter()
        self._lock = threading.Lock()
        self._relays = {}

    def __enter__(self):
        for node in self.addresses:
            self.open(node)
        return self

    def __exit__(self, kind, *_):
        for node in self.addresses:
            self.close(node)
        if kind is None and self.problems:
            raise self.problems[0]

    # ---- what a test says ----

    def add(self, fault):
        """The first fault that takes a request is done to it."""
        with self._lock:
            self._faults.append(fault)
        return fault

    def remove(self, fault):
        with self._lock:
            self._faults.remove(fault)

    def clear(self):
        with self._lock:
            self._faults.clear()

    def open(self, node):
        """Takes connections for a node again."""
        if node not in self._relays:
            address = self.addresses[node], self.port
            self._relays[node] = Relay((node, self.port), address, functools.partial(CqlLink, self))

    def close(self, node):
        """Refuses connections for a node, and cuts those that there are."""
        relay = self._relays.pop(node, None)
        if relay:
            relay.close()

    def counts(self):
        """{"requests", "writes", "lwts", each action: how often}"""
        with self._lock:
            return dict(self._counts)

    # ---- for the links ----

    def count(self, what):
        with self._lock:
            self._counts[what] += 1

    def decide(self, request):
        with self._lock:
            self._counts["requests"] += 1
            self._counts["writes"] += request.is_write
            self._counts["lwts"] += request.is_lwt
            for fault in self._faults:
                if fault.takes(request, self._chance):
                    self._counts[fault.action] += 1
                    return fault
        return None
