"""A server whose reads of the bucket a test can count and hold up."""

import contextlib

from support.bucket import Bucket, Request
from support.server import Server


class WatchedRequest(Request):
    def do_GET(self):
        if self.key in self.server.content():
            self.server.before_read(self.key)
        super().do_GET()


@contextlib.contextmanager
def server_with_bucket(folder, settings):
    """`server.bucket.before_read` gets the key of each mail that is read."""
    with Bucket(folder) as bucket, Server(folder, bucket.settings | settings) as server:
        bucket.before_read = lambda _key: None
        bucket.RequestHandlerClass = WatchedRequest
        server.bucket = bucket
        server.start()
        server.add_domain("example.org")
        yield server
