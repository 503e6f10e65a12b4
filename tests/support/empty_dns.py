"""A resolver for which no name exists. It needs no package, so every tier can use it; name_server.py has real zones."""

import functools
import socket
import struct
import threading

HEADER_BYTES = 12
NXDOMAIN = 0x8183  # a response with the flags RD and RA


def answer(listener):
    while True:
        query, client = listener.recvfrom(4096)
        question = query[HEADER_BYTES : query.find(b"\0", HEADER_BYTES) + 5]
        listener.sendto(query[:2] + struct.pack("!5H", NXDOMAIN, 1, 0, 0, 0) + question, client)


@functools.cache
def settings():
    """The settings that make Holdfast ask only this resolver, which runs until the process ends."""
    listener = socket.socket(type=socket.SOCK_DGRAM)
    listener.bind(("127.0.0.1", 0))
    threading.Thread(target=answer, args=[listener], daemon=True).start()
    return {"dns.resolvers": f"127.0.0.1:{listener.getsockname()[1]}", "dns.trust_anchor": "off"}
