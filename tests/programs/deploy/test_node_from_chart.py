"""A node of the chart's PostgreSQL example, with the files, environment and command that Kubernetes would give it."""

import imaplib
import json
import smtplib
import ssl
import subprocess
import urllib.request

import pytest
import yaml
from container import ADDRESS, Container

from programs.deploy.test_chart_and_compose import CHART, ROOT, TOOLS, of_kind, projected_files
from support.debian import inside, loopback_only
from support.name_server import NameServer
from support.patience import until
from support.pebble import self_signed
from support.postgresql import PATIENT_POSTGRESQL, SECRET, PostgreSQL, connection_to

pytestmark = pytest.mark.full

POSTMASTER, PASSWORD = "postmaster@example.org", "a long password"
ANY_CERTIFICATE = ssl._create_unverified_context()


def render(connection):
    """The database is one server, and a volume stands in for the backup's bucket."""
    backup = dict.fromkeys(("s3_endpoint", "s3_bucket", "s3_access_key", "s3_secret_file"), "")
    config = {"postgresql": {"connection": connection, "replication": "asynchronous"}}
    config["backup"] = backup | {"directory": "/var/backups/holdfast"}
    command = [TOOLS / "helm", "template", "mail", CHART[0], "--values", ROOT / "deploy/helm/postgresql-values.yaml"]
    said = subprocess.check_output([*command, "--values", "-"], input=json.dumps({"config": config}), text=True)
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml.safe_load_all(said) if found}


def test_it_is_well_at_its_first_start_and_serves_mail(tmp_path):
    tls = self_signed(tmp_path / "tls", "mail.example.org")
    secrets = {"holdfast-stores": {"postgresql.password": SECRET}}
    secrets["holdfast-tls"] = {"tls.crt": (tls / "fullchain.pem").read_text()}
    secrets["holdfast-tls"]["tls.key"] = (tls / "privkey.pem").read_text()
    with (
        loopback_only() as network,
        inside(network),
        NameServer(strips=True, at=("127.0.0.11", 53)),
        PostgreSQL() as database,
        database.keyspace() as name,
        Container(tmp_path, network) as node,
    ):
        objects = render(connection_to(name, database))
        [pod], [job] = ([x["spec"]["template"]["spec"] for x in of_kind(objects, k)] for k in ("StatefulSet", "Job"))
        [container] = pod["containers"]
        for path, content in projected_files(pod, objects, secrets).items():
            (tmp_path / f"image{path}").parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / f"image{path}").write_text(content)
        node.variables = {key: node.variables[key] for key in ("PATH", "HOLDFAST_DEFAULT_CONFIG")}
        node.variables |= {variable["name"]: variable["value"] for variable in container["env"]}
        node.variables |= {f"HOLDFAST__{k.upper().replace('.', '__')}": v for k, v in PATIENT_POSTGRESQL.items()}
        node.variables["HOLDFAST__DNS__TRUST_ANCHOR"] = "off"
        assert "command" not in container and node.run(*job["containers"][0]["command"]).returncode == 0
        node.start()

        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=ANY_CERTIFICATE)
        )
        for probe in (container[kind]["httpGet"] for kind in ("startupProbe", "livenessProbe", "readinessProbe")):
            assert opener.open(f"https://{ADDRESS}:{ports[probe['port']]}{probe['path']}").status == 200
        assert json.loads(node.ctl("--json", "health"))["findings"] == []
        node.ctl("user", "add", POSTMASTER, typed=PASSWORD)
        with smtplib.SMTP_SSL(ADDRESS, ports["submissions"], "client.example.org", context=ANY_CERTIFICATE) as client:
            client.login(POSTMASTER, PASSWORD)
            client.sendmail(POSTMASTER, [POSTMASTER], f"From: {POSTMASTER}\r\n\r\n" + ("x" * 70 + "\r\n") * 3000)
        with imaplib.IMAP4_SSL(ADDRESS, ports["imaps"], ssl_context=ANY_CERTIFICATE) as client:
            client.login(POSTMASTER, PASSWORD)
            until(lambda: client.select()[1] == [b"1"])
        assert json.loads(node.ctl("--json", "health"))["findings"] == [] and node.stop() == 0
