"""A TCP relay between a client and a server. A relay that knows a protocol overrides how a Link passes bytes on."""

import contextlib
import heapq
import itertools
import socket
import threading
import time

PIECE = 1 << 16


def shut_down(connection, how=socket.SHUT_RDWR):
    with contextlib.suppress(OSError):
        connection.shutdown(how)


def in_thread(function):
    thread = threading.Thread(target=function, daemon=True)
    thread.start()
    return thread


class Link:
    """A client's connection and its counterpart at the server, with one thread for each direction."""

    def __init__(self, relay, client):
        self.relay, self.client, self.server = relay, client, None
        self.is_cut = False
        self._changed = threading.Condition()
        self._calls, self._numbers, self._caller = [], itertools.count(), None

    def pass_requests(self):
        while data := self.client.recv(PIECE):
            self.relay.before(data)
            time.sleep(self.relay.delay_s)
            self.server.sendall(data)

    def pass_replies(self):
        while data := self.server.recv(PIECE):
            self.client.sendall(data)

    def end_requests(self):
        shut_down(self.server, socket.SHUT_WR)

    def cut(self):
        """Ends both connections, and drops the calls that are not yet due."""
        with self._changed:
            self.is_cut = True
            self._changed.notify()
            for side in filter(None, (self.client, self.server)):
                shut_down(side)

    def call_at(self, due, function, *arguments):
        """Makes a call at a time of time.monotonic(), without blocking either direction."""
        with self._changed:
            heapq.heappush(self._calls, (due, next(self._numbers), function, arguments))
            self._caller = self._caller or in_thread(self._make_calls)
            self._changed.notify()

    def run(self):
        """If the server is down, the client loses its connection."""
        try:
            with contextlib.suppress(OSError):
                self.server = socket.create_connection(self.relay.target)
                for side in (self.client, self.server):
                    side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                replies = in_thread(self._run_replies)
                with contextlib.suppress(OSError):
                    self.pass_requests()
                self.end_requests()
                replies.join()
        finally:
            self.cut()
            if self._caller:
                self._caller.join()
            with self._changed:
                for side in filter(None, (self.client, self.server)):
                    side.close()
            self.relay.links.discard(self)

    def _run_replies(self):
        try:
            with contextlib.suppress(OSError):
                self.pass_replies()
        finally:
            shut_down(self.client)

    def _next_call(self):
        with self._changed:
            while not self.is_cut:
                left = self._calls[0][0] - time.monotonic() if self._calls else None
                if left is not None and left <= 0:
                    return heapq.heappop(self._calls)[2:]
                self._changed.wait(left)
        return None

    def _make_calls(self):
        for function, arguments in iter(self._next_call, None):
            with contextlib.suppress(OSError):
                function(*arguments)


class Relay:
    """Listens at `address`, and makes a `link` to `target` for each client.

    A plain Link gives each piece of a request to `before`, and then holds it for `delay_s`. A test may change both at
    any time."""

    def __init__(self, target, address=("127.0.0.1", 0), link=Link):
        self.target, self.link, self.links = target, link, set()
        self.delay_s = 0
        self.before = lambda data: None
        self._listener = socket.create_server(address, backlog=1024)
        self.port = self._listener.getsockname()[1]
        self._acceptor = in_thread(self._accept)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Refuses new connections, and cuts the open ones."""
        shut_down(self._listener)
        self._acceptor.join()
        self._listener.close()
        for link in self.links.copy():
            link.cut()

    def _accept(self):
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            link = self.link(self, client)
            self.links.add(link)
            in_thread(link.run)
