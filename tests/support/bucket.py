"""An object store in memory, for tests that move the clock: a real one refuses requests with a wrong date."""

import hashlib
import http.server
import re
import threading
import urllib.parse


class Request(http.server.BaseHTTPRequestHandler):
    def parse_request(self):
        if not super().parse_request():
            return False
        path, _, query = self.path.partition("?")
        self.key, self.query = path.removeprefix("/mail/"), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.fails(self.command, self.key):
            self.answer(500, b"<Error><Code>InternalError</Code></Error>")
            return False
        return not self.server.is_down

    def answer(self, status, body=b"", fields=()):
        self.send_response_only(status)
        for name, value in {"Content-Length": len(body), **dict(fields)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        fields = {name: value for name, value in self.headers.items() if name.startswith("x-amz-meta-")}
        fields["ETag"] = f'"{hashlib.md5(self.body).hexdigest()}"'
        if (kept := self.server.keeps(self.key, self.body)) is not None:
            self.server.objects[self.key] = kept, fields
        self.answer(200, fields=fields)

    def do_DELETE(self):
        self.server.objects.pop(self.key, None)
        self.answer(204)

    def do_POST(self):
        for key in re.findall("<Key>(.*?)</Key>", self.body.decode()):
            self.server.objects.pop(key, None)
        self.answer(200, b"<DeleteResult></DeleteResult>")

    def listing(self):
        if "versioning" in self.query:
            return "<VersioningConfiguration></VersioningConfiguration>"
        if "uploads" in self.query:
            return "<ListMultipartUploadsResult></ListMultipartUploadsResult>"

        prefix, after = self.query.get("prefix", ""), self.query.get("start-after", "")
        objects = dict(self.server.objects)
        keys = [key for key in sorted(objects) if key.startswith(prefix) and key > after]
        limit = int(self.query.get("max-keys", 1000))
        items = "".join(
            f"<Contents><Key>{key}</Key><Size>{len(objects[key][0])}</Size></Contents>" for key in keys[:limit]
        )
        return (
            f"<ListBucketResult><IsTruncated>{str(len(keys) > limit).lower()}</IsTruncated>{items}</ListBucketResult>"
        )

    def do_GET(self):
        if self.query:
            return self.answer(200, self.listing().encode())
        if not (found := self.server.objects.get(self.key)):
            return self.answer(404, b"<Error><Code>NoSuchKey</Code></Error>")
        if not (wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", ""))):
            return self.answer(200, *found)

        body, fields = found
        first, last = int(wanted[1]), min(int(wanted[2] or len(body)), len(body) - 1)
        if first > last:
            return self.answer(416)
        return self.answer(206, body[first : last + 1], fields | {"Content-Range": f"bytes {first}-{last}/{len(body)}"})


class Bucket(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Request)
        self.objects, self.is_down = {}, False
        self.heal()
        (folder / "bucket.secret").write_text("secret\n")
        self.settings = {
            "content.store": "s3",
            "s3.endpoint": f"http://127.0.0.1:{self.server_port}",
            "s3.bucket": "mail",
            "s3.access_key": "key",
            "s3.secret_file": folder / "bucket.secret",
        }

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def heal(self):
        self.fails = lambda method, key: False
        self.keeps = lambda key, body: body  # what it stores of a PUT that it acknowledges

    def content(self):
        return {key for key in list(self.objects) if "installation/" not in key}

    def token_count(self):
        return max((int(key.split("_")[-2]) for key in list(self.objects) if "/token_" in key), default=0)
