"""`holdfastctl init --stores` over Cassandra, S3, OpenSearch and RabbitMQ, as the cluster guide runs it."""

import smtplib
import socket
import subprocess
import uuid

import pytest

from support.findings import findings
from support.name_server import NameServer, free_port
from support.new_server import NewServer
from support.nodes import PATIENT_CASSANDRA, cassandra_settings
from support.patience import until
from support.server import PASSWORD
from support.smtp_peer import Remote

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]

ALICE = "alice@example.org"
SHARED = ("--shared-name", "mail.example.org", "--mx", "mail1.example.org,mail2.example.org")


def write(path, settings):
    sections = {}
    for name, value in settings.items():
        section, key = name.split(".")
        sections[section] = sections.get(section, "") + f'  {key}: "{value}"\n'
    path.write_text("".join(f"{section}:\n{text}" for section, text in sections.items()))
    return path


def new_node(folder, names, remote):
    folder.mkdir()
    return NewServer(folder, names, {"acme.listen": f"127.0.0.1:{free_port()}", "outbound.relay": remote.address})


def test_it_names_the_store_at_fault_and_then_gives_two_nodes_that_are_well(
    tmp_path, cassandra, s3, opensearch_node, rabbitmq, capfd
):
    name = f"test_{uuid.uuid4().hex[:12]}"
    (tmp_path / "guest").write_text("guest\n")
    (tmp_path / "wrong").write_text("a wrong secret\n")
    (tmp_path / "backup").mkdir()
    stores = cassandra_settings(cassandra, name) | PATIENT_CASSANDRA | s3.settings(tmp_path, name)
    stores |= {"bus.hosts": rabbitmq.HOST, "bus.password_file": tmp_path / "guest", "bus.prefix": name}
    stores |= {"search.index": "opensearch", "opensearch.hosts": opensearch_node.URL, "opensearch.replicas": 0}
    stores |= {"backup.directory": tmp_path / "backup"}
    mistakes = [
        ({"backup.directory": ""}, "names no backup"),
        ({"server.name": "other.example.org"}, "may set only what init does not"),
        ({"s3.secret_file": tmp_path / "missing"}, "missing"),
        ({"consistency.data_centre": "dc2", "cassandra.replication": "dc2=1"}, "dc1"),
        ({"s3.secret_file": tmp_path / "wrong"}, "the section s3"),
        ({"opensearch.hosts": f"http://127.0.0.1:{free_port()}"}, "the section opensearch"),
        ({"bus.password_file": tmp_path / "wrong"}, "the section bus"),
    ]
    with NameServer() as names, Remote() as remote:
        one, two = (new_node(tmp_path / number, names, remote) for number in "12")
        for mistake, complaint in mistakes:
            with pytest.raises(subprocess.CalledProcessError):
                one.init("--stores", write(tmp_path / "stores.yaml", stores | mistake))
            assert complaint in capfd.readouterr().err and not one.config.exists()

        path = write(tmp_path / "stores.yaml", stores)
        assert "with the password" in one.init("--stores", path, *SHARED, host="mail1.example.org")
        assert "postmaster@example.org exists" in two.init("--stores", path, *SHARED, host="mail2.example.org")
        with one.start(), two.start():
            one.add_user(ALICE)
            with smtplib.SMTP_SSL("127.0.0.1", two.port("submission_tls"), context=two.tls_context()) as client:
                client.login(ALICE, PASSWORD)
                client.sendmail(ALICE, [ALICE, "bob@example.net"], f"From: {ALICE}\r\nSubject: Hello\r\n\r\nHello\r\n")
            until(lambda: remote.mails)
            assert remote.mails[0].content.startswith(b"DKIM-Signature:")
            one.ctl("backup", "run")
            until(lambda: not findings(one) + findings(two), shows=lambda: findings(one) + findings(two))
            assert [node["host"] for node in one.ctl_json("nodes")["nodes"]] == [socket.gethostname()] * 2
    opensearch_node.clear()
    with cassandra.session() as session:
        session.execute(f"DROP KEYSPACE {name}", timeout=120)
