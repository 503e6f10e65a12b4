"""Passes queries on to a NameServer, but lets chosen lookups fail."""

import re
import socketserver
import threading

from support.patience import TIME_FACTOR

TYPES = {1: "A", 5: "CNAME", 12: "PTR", 15: "MX", 16: "TXT", 28: "AAAA", 52: "TLSA"}
RCODES = {"SERVFAIL": 2, "REFUSED": 5, "NXDOMAIN without a proof": 3, "an empty answer without a proof": 0}
FAILURES = [*RCODES, "silence", "a bogus signature"]
# An RRSIG record with a TTL of 0, up to the last of its 83 bytes, which belongs to the signature.
SIGNATURE = re.compile(rb"(\x00\x2e\x00\x01\x00{5}\x53.{82})(.)", re.DOTALL)


class FaultyResolver(socketserver.UDPServer):
    """`lookups` and `hits` have pairs of a name and a type."""

    def __init__(self, names, fault, lookups, at=("127.0.0.1", 0)):
        super().__init__(at, None)
        self.names, self.fault, self.lookups, self.hits = names, fault, set(lookups), set()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def settings(self):
        timeout = {"dns.timeout": f"{round(1 + 2 * TIME_FACTOR)} s"} if self.fault == "silence" else {}
        return self.names.settings() | {"dns.resolvers": f"127.0.0.1:{self.server_address[1]}"} | timeout

    def finish_request(self, request, client):
        if response := self.respond(request[0]):
            self.socket.sendto(response, client)

    def respond(self, query):
        end = query.index(b"\0", 12) + 1
        name = re.sub(rb"[\x00-\x20]", b".", query[12:end]).decode().strip(".").lower()
        lookup = name, TYPES.get(int.from_bytes(query[end : end + 2], "big"))
        if lookup not in self.lookups:
            return self.names.ask(query)

        self.hits.add(lookup)
        if self.fault in RCODES:
            return query[:2] + bytes([0x81, 0x80 | RCODES[self.fault], 0, 1]) + bytes(6) + query[12 : end + 4]
        if self.fault == "a bogus signature":
            return SIGNATURE.sub(lambda found: found[1] + bytes([found[2][0] ^ 1]), self.names.ask(query))
        return None if self.fault == "silence" else self.names.ask(query)
