"""`holdfastctl init --stores` refuses a file with which the node would not work."""

import http.server
import subprocess
import threading

import pytest
import yaml

from programs.cli.test_init import init
from support.engines import S3
from support.findings import wait_for_finding
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, connection_to
from support.server import Server


def test_a_setting_of_init_joins_the_section_that_the_file_has(tmp_path, postgresql):
    server, file = Server(tmp_path), tmp_path / "stores.yaml"
    with postgresql.keyspace() as name, NameServer(strips=True) as names:
        file.write_text(
            "backup:\n  required: no\n"
            f"engine:\n  kind: postgresql\npostgresql:\n  connection: {connection_to(name, postgresql)}\n"
            f"  password_file: {postgresql.password_file}\ndns: # ours\n# why\n    timeout: 5 s\n"
        )
        resolver = names.settings()["dns.resolvers"]
        done = init(server, "example.org", "mail.example.org", "--stores", file, resolver=resolver)
    assert done.returncode == 0, done.stderr
    assert yaml.safe_load(server.config.read_text())["dns"] == {"timeout": "5 s", "trust_anchor": False}


def test_it_takes_an_untidy_file_but_no_relative_path_or_other_content_store(tmp_path, postgresql, capfd):
    for folder in ("one", "two"):
        (tmp_path / folder).mkdir()
    file = tmp_path / "stores.yaml"
    with postgresql.keyspace() as name, NameServer() as names:
        stores = "engine:\n  kind: postgresql\nbackup:\n  required: no\n"
        stores += f"postgresql:\n  connection: {connection_to(name, postgresql)}\n  password_file: "
        one, two = (NewServer(tmp_path / folder, names, PATIENT_POSTGRESQL) for folder in ("one", "two"))

        def complaint(node, text):
            file.write_text(text)
            with pytest.raises(subprocess.CalledProcessError):
                node.init("--stores", file)
            assert not node.config.exists()
            return capfd.readouterr().err

        assert "must be an absolute path" in complaint(one, stores + "password\n")
        stores += f"{postgresql.password_file}\ncontent: # ours\n# why\n    deduplicate: yes\n"
        file.write_text(f"\ufeff---\n{stores}...\n", newline="\r\n")
        one.init("--stores", file)
        assert yaml.safe_load(one.config.read_text())["content"] == {"deduplicate": True}
        with one.start(), two:
            until(lambda: one.ctl_json("nodes")["nodes"])
            # Nothing listens at this endpoint, and a node starts all the same.
            bucket = S3.settings(tmp_path, "") | {"s3.endpoint": "http://127.0.0.1:9"}
            two.settings |= bucket
            assert "keeps it in the database" in complaint(two, stores)
            two.settings = {key: value for key, value in two.settings.items() if key not in bucket}
            two.init("--stores", file)
            two.settings |= bucket
            two.start()
            wait_for_finding(one, "keep content in different stores")


class ReadOnlyBucket(http.server.BaseHTTPRequestHandler):
    def reply(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if "list-type" in self.path:
            self.reply(200, b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
        else:
            self.reply(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(403, b"<Error><Code>AccessDenied</Code></Error>")


def test_a_key_that_cannot_write_backups_is_refused(postgresql, tmp_path, capfd):
    bucket = http.server.HTTPServer(("127.0.0.1", 0), ReadOnlyBucket)
    threading.Thread(target=bucket.serve_forever, daemon=True).start()
    with bucket, postgresql.keyspace() as database, NameServer() as names:
        secret = str(postgresql.password_file)
        backup = {"s3_endpoint": f"http://127.0.0.1:{bucket.server_port}", "s3_bucket": "backups"}
        stores = {
            "engine": {"kind": "postgresql"},
            "postgresql": {"connection": connection_to(database, postgresql), "password_file": secret},
            "backup": backup | {"s3_access_key": "reader", "s3_secret_file": secret},
        }
        (tmp_path / "stores.yaml").write_text(yaml.dump(stores))
        with pytest.raises(subprocess.CalledProcessError):
            NewServer(tmp_path, names).init("--stores", tmp_path / "stores.yaml")
        bucket.shutdown()
    assert "AccessDenied" in capfd.readouterr().err
