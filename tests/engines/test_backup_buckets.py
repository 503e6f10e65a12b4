"""Backups in buckets with Object Lock, without conditional PUT, and with faults."""

import base64
import contextlib
import copy
import hashlib
import http.client
import http.server
import re
import threading
import time
import uuid

import pytest

from support.backups import back_up, new_server, noise, offline, refusal_of_run, restored, with_users
from support.engines import S3, EngineError
from support.sending import message
from support.vault import fetch_all


def in_bucket(folder, **more):
    of_content = S3.settings(folder, f"{folder.name}/")
    settings = {f"backup.s3_{name[3:]}": value for name, value in of_content.items() if name.startswith("s3.")}
    return (
        settings
        | {"backup.interval": "0", "s3.tries": 1}
        | {f"backup.s3_{name}": value for name, value in more.items()}
    )


def set_default_retention(bucket, days):
    rule = f"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>{days}</Days></DefaultRetention></Rule>"
    body = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
    digest = base64.b64encode(hashlib.md5(body.encode()).digest()).decode()
    bucket.request("PUT", "?object-lock=", body.encode(), [f"content-md5: {digest}"])


def test_a_locked_backup_survives_deletes_and_overwrites(s3, tmp_path):
    bucket = copy.copy(s3)
    bucket.BUCKET = f"locked-{uuid.uuid4().hex}"
    bucket.request("PUT", "", headers=["x-amz-bucket-object-lock-enabled: true"])
    settings = in_bucket(tmp_path, bucket=bucket.BUCKET)
    with with_users(tmp_path / "old", settings) as old:
        set_default_retention(bucket, 1)
        old.deliver(noise("contract", 50_000))
        back_up(old)
        pack = max(bucket.keys(f"{tmp_path.name}/packs/"), key=lambda key: len(bucket.get(key)))
        set_default_retention(bucket, 10)
        old.deliver(message("later"))
        back_up(old)
        locked_until = re.search(r"<RetainUntilDate>(.{10})", bucket.get(f"{pack}?retention=").decode())[1]
        assert locked_until >= time.strftime("%F", time.gmtime(time.time() + 9 * 86400))
        mail = fetch_all(old.imap())

        versions = bucket.request("GET", f"?prefix={pack.replace('/', '%2F')}&versions=").decode()
        with pytest.raises(EngineError, match=r"AccessDenied|WORM"):
            bucket.remove(f"{pack}?versionId={re.search('<VersionId>(.*?)<', versions)[1]}")
        bucket.request("PUT", f"/{pack}", b"", ["content-md5: 1B2M2Y8AsgTpgAmY7PhCfg=="])
        for key in bucket.keys(tmp_path.name):
            bucket.remove(key)
        assert "has gone" in refusal_of_run(old)
    assert "backup.s3_read_versions" in offline(old, "backup", "verify", check=False).stderr
    with restored(tmp_path / "new", settings | {"backup.s3_read_versions": "yes"}) as new:
        assert fetch_all(new.imap()) == mail


class Relay(http.server.BaseHTTPRequestHandler):
    """Hands requests to the gateway, unless the server's `refuse` gives a status for them."""

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if status := self.server.refuse(self):
            self.send_error(status)
            return
        with contextlib.closing(http.client.HTTPConnection(S3.ENDPOINT.removeprefix("http://"))) as gateway:
            gateway.request(self.command, self.path, body, dict(self.headers))
            response = gateway.getresponse()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.read())

    def __getattr__(self, name):
        if name.startswith("do_"):
            return self.relay
        raise AttributeError(name)


@pytest.fixture
def relay(s3):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay) as server:
        server.refuse = lambda request: None
        server.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_a_store_without_conditional_put_and_with_an_outage(relay, tmp_path):
    relay.refuse = lambda request: "If-None-Match" in request.headers and 501
    with with_users(tmp_path / "old", in_bucket(tmp_path, endpoint=relay.url)) as old:
        old.deliver(message("contract"))
        assert "backup.s3_create_only" in refusal_of_run(old)
        old.settings["backup.s3_create_only"] = "no"
        back_up(old.restart())
    refused = []

    def fail_from_the_first_pack(request):
        if len(refused) < 4 and (refused or "/packs/" in request.path):
            refused.append(request.path)
            return 503
        return None

    relay.refuse = fail_from_the_first_pack
    with restored(tmp_path / "new", old.settings) as new:
        assert len(refused) == 4 and len(fetch_all(new.imap())) == 1


@pytest.mark.full
def test_an_object_that_always_fails_is_damage(s3, relay, tmp_path):
    settings = in_bucket(tmp_path, endpoint=relay.url)
    with with_users(tmp_path / "old", settings) as old:
        old.deliver(noise("contract", 50_000))
        back_up(old)
    pack = max(s3.keys(f"{tmp_path.name}/packs/"), key=lambda key: len(s3.get(key)))
    relay.refuse = lambda request: request.path.endswith(pack) and 500
    said = offline(new_server(tmp_path / "new", settings), "restore", check=False).stderr
    assert pack in said and "run 1 was restored, but not all" in said


def test_a_retention_that_may_not_be_read_fails_a_run_only_if_locks_are_required(relay, tmp_path):
    relay.refuse = lambda request: "object-lock" in request.path and 403
    with with_users(tmp_path / "server", in_bucket(tmp_path, endpoint=relay.url)) as server:
        assert "no locks were extended" in server.ctl("backup", "run").stdout
        server.settings["backup.s3_extend_locks"] = "yes"
        assert "were not locked again" in refusal_of_run(server.restart())
