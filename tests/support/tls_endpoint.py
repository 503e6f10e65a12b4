"""A service that only finds out whether a client trusts its certificate: such a client goes on to send something."""

import contextlib
import socket
import socketserver
import ssl
import threading

HANDSHAKE = b"\x16"
LDAP_UNBIND = b"\x42\x00"


def start_imap(stream):
    stream.sendall(b"* OK [CAPABILITY IMAP4rev1 STARTTLS] ready\r\n")
    while b"CAPABILITY" in (line := stream.recv(999)):
        stream.sendall(b"* CAPABILITY IMAP4rev1 STARTTLS\r\n" + line.split()[0] + b" OK\r\n")
    stream.sendall(line.partition(b" ")[0] + b" OK begin\r\n")


def start_ldap(stream):
    message_id = stream.recv(999)[2:5]
    stream.sendall(b"\x30\x0c" + message_id + bytes.fromhex("78070a010004000400"))


def replying(greeting, *replies):
    def start(stream):
        stream.sendall(greeting)
        for reply in replies:
            stream.recv(999)
            stream.sendall(reply)

    return start


# For each URL scheme, the dialogue before the handshake, and what the service says after it.
PROTOCOLS = {
    "imap": (start_imap, b""),
    "imaps": (None, b"* OK ready\r\n"),
    "ldap": (start_ldap, b""),
    "pop3": (replying(b"+OK ready\r\n", b"+OK begin\r\n"), b""),
    "postgresql": (replying(b"", b"S"), b""),
    "sieve": (replying(b'"STARTTLS"\r\nOK\r\n', b"OK\r\n"), b'"SASL" "PLAIN"\r\nOK\r\n'),
    "smtps": (None, b"220 ready\r\n"),
}


class Endpoint(socketserver.ThreadingTCPServer):
    """`received` has the first bytes of each connection, which are empty if the client has refused the certificate."""

    request_queue_size = 128

    def __init__(self, scheme, host, certificate, key, listens_on="127.0.0.1"):
        super().__init__((listens_on, 0), None)
        self.host, self.port = host, self.server_address[1]
        self.address = f"{host}:{self.port}"
        self.url = f"{scheme}://{self.address}"
        self.start, self.greeting = PROTOCOLS.get(scheme, (None, b""))
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(certificate, key)
        self.received, self.hello_sizes = [], []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, stream, _):
        first = None
        with contextlib.suppress(OSError):
            if self.start:
                self.start(stream)
            first = stream.recv(1, socket.MSG_PEEK) or None
            if first == HANDSHAKE:
                first = b""
                header = stream.recv(5, socket.MSG_PEEK | socket.MSG_WAITALL)
                self.hello_sizes.append(5 + int.from_bytes(header[3:], "big"))
                with self.context.wrap_socket(stream, server_side=True) as protected:
                    protected.sendall(self.greeting)
                    first = protected.recv(999)
        if first is not None:
            self.received.append(b"" if first[5:] == LDAP_UNBIND or first == b"QUIT\r\n" else first)
