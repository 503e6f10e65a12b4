"""An object store in memory with the ways of a rented one: conditional writes, a quota, versions and keep-alive."""

import itertools
import time

from support.bucket import Bucket, Request

VERSIONS = itertools.count()


class LimitedRequest(Request):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections.add(self)
        self.server.most_connections = max(self.server.most_connections, len(self.server.connections))
        try:
            super().handle()
        except ConnectionError:  # The test has stopped the client.
            pass
        finally:
            self.server.connections.discard(self)

    def refuse(self, status, code):
        self.answer(status, f"<Error><Code>{code}</Code></Error>".encode())

    def do_PUT(self):
        if self.server.quota is not None and self.server.size() >= self.server.quota:
            return self.refuse(400, "XMinioAdminBucketQuotaExceeded")
        if self.key in self.server.objects and self.headers.get("If-None-Match") == "*":
            return self.refuse(412, "PreconditionFailed")
        self.server.versions[self.key] = f"v+{next(VERSIONS)}/="
        return super().do_PUT()

    def do_HEAD(self):
        if not (found := self.server.objects.get(self.key)):
            return self.answer(404)
        version = {"x-amz-version-id": self.server.versions[self.key]} if self.server.is_versioned else {}
        return self.answer(200, fields=found[1] | version)

    def do_DELETE(self):
        if "versionId" not in self.query:
            self.server.delete_markers += [self.key] * self.server.is_versioned
        elif not self.server.may_delete_versions:
            return self.refuse(403, "AccessDenied")
        elif self.query["versionId"] != self.server.versions[self.key]:
            return self.answer(204)
        return super().do_DELETE()

    def do_GET(self):
        if "list-type" in self.query:
            self.server.listed.append(self.query.get("prefix", ""))
        elif not self.query:
            time.sleep(self.server.read_seconds)
        super().do_GET()


class LimitedBucket(Bucket):
    request_queue_size = 2048
    block_on_close = False

    def __init__(self, folder):
        super().__init__(folder)
        self.RequestHandlerClass = LimitedRequest
        self.quota, self.read_seconds, self.listed = None, 0, []
        (self.is_versioned, self.may_delete_versions, self.versions, self.delete_markers) = False, True, {}, []
        self.connections, self.most_connections = set(), 0

    def size(self):
        return sum(len(body) for body, _ in list(self.objects.values()))

    def drop_metadata(self):
        """As `rclone copy` to another provider does."""
        self.objects = {key: (body, {"ETag": fields["ETag"]}) for key, (body, fields) in self.objects.items()}
