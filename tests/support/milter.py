"""A milter that answers as a test tells it to, and records what it was sent."""

import socket
import socketserver
import struct
import threading

NO_REPLY = {"C": 1 << 12, "H": 1 << 13, "M": 1 << 14, "R": 1 << 15, "T": 1 << 16, "L": 1 << 7, "N": 1 << 18}
NO_REPLY["B"] = 1 << 19


def packet(code, *parts):
    """An int is an index, a str is a string with its NUL, and bytes are sent as they are."""
    encoders = {int: lambda part: struct.pack("!I", part), str: lambda part: part.encode() + b"\0", bytes: bytes}
    data = code.encode() + b"".join(encoders[type(part)](part) for part in parts)
    return struct.pack("!I", len(data)) + data


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        milter = self.server.milter
        received = milter.received  # a session that ends late must not write into the next test's list
        pending = []  # a health probe sends only the options, at any time, and is not recorded
        try:
            while head := self.rfile.read(4):
                data = self.rfile.read(struct.unpack("!I", head)[0])
                code = chr(data[0])
                if code == "Q":
                    return
                pending.append((code, data[1:]))
                if code != "O":
                    received += pending
                    pending = []
                for answer in milter.answers_to(code, data[1:]):
                    if answer is None:
                        return
                    self.wfile.write(answer)
        except ConnectionError:
            received.append(("lost", b""))


class Milter:
    """`answers` maps a command to packets, or to a function of its data that gives them. None closes the connection."""

    def __init__(self, path=None):
        if path:
            self.server = socketserver.ThreadingUnixStreamServer(str(path), Session)
            self.address = f"unix:{path}"
        else:
            self.server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Session)
            self.server.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.address = f"127.0.0.1:{self.server.server_address[1]}"
        self.server.milter = self
        self.server.daemon_threads = True
        self.reset()

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    def reset(self):
        self.version, self.protocol, self.answers, self.received = 6, 0, {}, []

    def at_end(self, *packets):
        self.answers["E"] = [*packets, packet("a")]

    def answers_to(self, code, data):
        if code in self.answers:
            answers = self.answers[code]
            return answers(data) if callable(answers) else answers
        if code == "O":
            return [packet("O", self.version, 0x1FF, self.protocol)]
        return [] if code == "D" or self.protocol & NO_REPLY.get(code, 0) else [packet("c")]

    def sent(self, code):
        return [data for command, data in self.received if command == code]

    def commands(self):
        return "".join(command for command, _ in self.received if command != "D")

    def macros(self):
        words = [word for data in self.sent("D") for word in data[1:-1].decode().split("\0")]
        return dict(zip(words[::2], words[1::2], strict=True))
