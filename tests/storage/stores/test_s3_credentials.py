"""Temporary S3 credentials, against a mock of S3 and STS on loopback that verifies every signature."""

import datetime
import hashlib
import hmac
import http.server
import smtplib
import threading
import time
import urllib.parse

import pytest

from support.findings import findings
from support.patience import until
from support.server import Server

ROLE = "arn:aws:iam::1:role/mail"


def signature(secret, scope, text):
    key = f"AWS4{secret}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def reply(self, status, body=b"", **headers):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def is_signed(self):
        fields = dict(part.strip(",").split("=") for part in self.headers["Authorization"].split()[1:])
        key, _, scope = fields["Credential"].partition("/")
        names = fields["SignedHeaders"].split(";")
        secret, token, expires = self.server.keys.get(key, ("", "", 0))
        lines = [self.command, *self.path.partition("?")[::2], *(f"{name}:{self.headers[name]}" for name in names)]
        request = "\n".join([*lines, "", ";".join(names), self.headers["x-amz-content-sha256"]])
        text = f"AWS4-HMAC-SHA256\n{self.headers['x-amz-date']}\n{scope}\n"
        expected = signature(secret, scope, text + hashlib.sha256(request.encode()).hexdigest())
        has_token = "x-amz-security-token" in names and self.headers["x-amz-security-token"] == token
        self.server.used.append(key)
        return (has_token or token is None) and time.time() < expires and fields["Signature"] == expected

    def assume_role(self, form):
        if (form["WebIdentityToken"], form["RoleArn"]) != (self.server.identity, ROLE):
            return self.reply(400, b"<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>")
        key, expires = f"KEY{len(self.server.keys)}", int(time.time()) + 3
        self.server.keys[key] = (f"secret/{key}", f"token+{key}=", expires + 60)
        when = datetime.datetime.fromtimestamp(expires, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        text = (
            "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
            f"<SessionToken>token+{key}=</SessionToken><SecretAccessKey>secret/{key}</SecretAccessKey>"
            f"<Expiration>{when}</Expiration><AccessKeyId>{key}</AccessKeyId>"
            "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
        )
        return self.reply(200, text.encode())

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path, _, query = self.path.partition("?")
        objects = self.server.objects
        if path == "/":
            self.assume_role(dict(urllib.parse.parse_qsl(body.decode())))
        elif not self.is_signed():
            self.reply(403, b"<Error><Code>ExpiredToken</Code></Error>")
        elif self.command == "PUT":
            objects[path] = body
            self.reply(200, ETag='"1"')
        elif "versioning" in query:
            self.reply(200, b"<VersioningConfiguration/>")
        elif path.rstrip("/") == "/mail":
            prefix = "/mail/" + dict(urllib.parse.parse_qsl(query)).get("prefix", "")
            keys = (f"<Contents><Key>{key[6:]}</Key></Contents>" for key in sorted(objects) if key.startswith(prefix))
            self.reply(200, f"<ListBucketResult>{''.join(keys)}</ListBucketResult>".encode())
        elif path in objects:
            self.reply(200, objects[path], ETag='"1"')
        else:
            self.reply(404, b"<Error><Code>NoSuchKey</Code></Error>")

    do_GET = do_HEAD = do_PUT = do_POST = serve  # noqa: N815

    def log_message(self, *_):
        pass


@pytest.fixture
def store():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as made:
        made.keys, made.objects, made.used, made.identity = {}, {}, [], "first.token"
        made.url = f"http://127.0.0.1:{made.server_address[1]}"
        threading.Thread(target=made.serve_forever, args=(0.02,), daemon=True).start()
        yield made
        made.shutdown()


def server_over(folder, store, settings):
    common = {"content.store": "s3", "s3.endpoint": store.url, "s3.bucket": "mail", "s3.sts_endpoint": store.url}
    common |= {"s3.connect_timeout": "1 min", "s3.stall_timeout": "1 min"}
    return Server(folder, common | {"domains": "example.org", "health.probe_interval": "100 ms"} | settings)


def accepts_mail(server):
    try:
        return server.deliver(f"Subject: {time.time()}\r\n\r\ntext\r\n") == {}
    except smtplib.SMTPDataError as error:
        if error.smtp_code >= 500:
            raise
        return False


def test_a_rotated_credentials_file_is_read_again(tmp_path, store):
    def rotate(key):
        store.keys = {key: (f"{key}/secret", f"{key}+token==", time.time() + 600)}
        (tmp_path / "credentials").write_text(
            f"[other]\r\naws_access_key_id = NO\r\n\r\n[default]\r\n# comment\r\naws_access_key_id={key}\r\n"
            f"aws_secret_access_key = {key}/secret\r\naws_session_token = {key}+token==\r\n"
        )

    rotate("OLD")
    with server_over(tmp_path, store, {"s3.credentials_file": tmp_path / "credentials"}) as server:
        server.start().add_user("alice@example.org")
        assert accepts_mail(server)
        rotate("NEW")
        until(lambda: accepts_mail(server))
        assert "NEW" in store.used


@pytest.mark.parametrize("order", [("secret", "id"), ("id", "secret")], ids="-".join)
def test_a_key_pair_changes_as_a_pair(tmp_path, store, order):
    secret, end = tmp_path / "secret", time.time() + 600
    store.keys = {key: (f"{key}/secret", None, end) for key in ("OLD", "NEW")}
    secret.write_text("OLD/secret\n")

    def change(half):
        if half == "secret":
            secret.write_text("NEW/secret\n")
        else:
            server.settings["s3.access_key"] = "NEW"
            assert "s3.access_key" not in server.reload()

    with server_over(tmp_path, store, {"s3.access_key": "OLD", "s3.secret_file": secret}) as server:
        server.start().add_user("alice@example.org")
        change(order[0])
        until(lambda: "the old key pair stays in use" in str(findings(server)))
        assert accepts_mail(server)
        change(order[1])
        until(lambda: not findings(server))
        del store.keys["OLD"]
        assert accepts_mail(server)

        # A new secret for the same id needs no reload.
        store.keys["NEW"] = ("third", None, end)
        secret.write_text("third\n")
        until(lambda: accepts_mail(server))


def test_a_web_identity_is_exchanged_and_renewed_with_the_current_token(tmp_path, store):
    token = tmp_path / "token"
    token.write_text("first.token\n")
    with server_over(tmp_path, store, {"s3.web_identity_token_file": token, "s3.role_arn": ROLE}) as server:
        server.start().add_user("alice@example.org")
        until(lambda: accepts_mail(server))
        store.identity = "second.token"
        until(lambda: any("credentials cannot be renewed" in line for line in findings(server)))
        until(lambda: not accepts_mail(server))
        token.write_text("second.token")
        until(lambda: accepts_mail(server))
        assert store.used[-1] != "KEY0"
        assert "token" not in server.log_text().replace("Token", "").replace("token_file", "")
