"""The chart, installed by the commands of the deployment guide, and clients for it."""

import concurrent.futures
import contextlib
import imaplib
import json
import re
import shlex
import smtplib
import ssl

import yaml

from pod.disks import CHART
from pod.node import BALANCER, is_ready
from pod.outside import S3_PORT, issue
from support.debian import checked
from support.on_demand import ROOT
from support.patience import until
from support.postgresql import PORT
from support.sending import send_with

USER, PASSWORD = "postmaster@example.org", "a long password"
TIMEOUT = 120
# Under emulation, the start of the pods can take longer than Helm's five minutes.
WAIT = "--wait --timeout=20m"


def guide_commands(is_postgresql):
    """The guide names two changes for PostgreSQL."""
    section = (ROOT / "docs/guides/deployment.md").read_text().partition("\n## Kubernetes\n")[2]
    block = re.search(r"(^    .*\n)+", section, re.MULTILINE)[0]
    if is_postgresql:
        block = block.replace("holdfast-front-0", "holdfast-both-0")
        block = re.sub("--from-file .*", "--from-file postgresql.password --from-file backup.secret", block)
    return [shlex.split(line) for line in block.replace("--wait", WAIT).splitlines()]


def values(example):
    """The example, with this network's ports and trust anchors, and settings that use every kind of child process."""
    made = yaml.safe_load(example.read_text())
    # The guest has one CPU.
    for role in ("front", "worker", "both"):
        made.setdefault("roles", {}).setdefault(role, {})["resources"] = {"requests": {"cpu": "200m"}}
    made["extraVolumes"] = [{"name": "trust", "configMap": {"name": "trust"}}]
    made["extraVolumeMounts"] = [{"name": "trust", "mountPath": "/trust"}]
    hooks = "dates https://hooks.example.net/ /etc/holdfast/hook.key calendar\n"
    made["secrets"] = {"hooks": hooks, "hook.key": "the key that signs each webhook request\n"}

    config, trusted = made["config"], {"ca_file": "/trust/ca.pem"}
    # Under emulation, many handshakes at once would all time out.
    patient = {"connect_timeout": "1 min", "request_timeout": "1 min"}
    if "postgresql" in config:
        connection = config["postgresql"]["connection"].replace(".svc/", f".svc:{PORT}/")
        config["postgresql"] |= patient | {"connection": connection, "connections": 4}
    else:
        # Each store has one instance, and one gateway with one user has both buckets.
        config["cassandra"] |= patient | {"replication": "dc1=1"}
        config["opensearch"]["replicas"] = 0
        config["s3"] |= trusted | {"endpoint": f"https://s3.example.net:{S3_PORT}", "access_key": "backup"}
    config["backup"]["s3_endpoint"] += f":{S3_PORT}"
    config["backup"]["s3_ca_file"] = trusted["ca_file"]
    config["dns"] = {"trust_anchor": "/trust/root.ds"}
    config["outbound"] = trusted | {"mta_sts_allow_private": True}
    config["webhook"] = trusted | {"hooks": "/etc/holdfast/hooks"}
    config["smime"] = trusted
    return made


class VerifiedName(ssl.SSLContext):
    """The clients connect to addresses, and expect the server's name there."""

    def wrap_socket(self, sock, **_):
        return super().wrap_socket(sock, server_hostname="mail.example.org")


class Release:
    def __init__(self, kubernetes, outside):
        self.kubernetes, self.outside, self.folder = kubernetes, outside, kubernetes.folder
        self.tls = VerifiedName(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.load_verify_locations(outside.tls / "ca.pem")

    def install(self, deploy, example):
        """`deploy` is that folder of a source tree, and `example` a file of values in it."""
        self.kubectl("create", "namespace", "mail")
        self.kubectl("label", "namespace", "mail", "pod-security.kubernetes.io/enforce=restricted")
        anchors = [f"--from-file={self.outside.tls}/ca.pem", f"--from-file=root.ds={self.outside.names.trust_anchor}"]
        self.kubectl("create", "configmap", "trust", *anchors)
        issue(self.outside.tls, self.folder, "DNS:mail.example.org")
        chosen = values(deploy / "helm" / example)
        (self.folder / "mail.yaml").write_text(json.dumps(chosen))
        (self.folder / "deploy").symlink_to(deploy)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            assigned = pool.submit(self.assign_address)
            for command in guide_commands("postgresql" in chosen["config"]):
                checked(command, cwd=self.folder, env=self.kubernetes.environment, input=PASSWORD + "\n")
            assigned.result()

    def assign_address(self):
        """The work of a cloud's controller. kube-proxy then balances the connections to that address."""
        until(lambda: "service/holdfast\n" in self.kubectl("get", "services", "--output=name"), every=1)
        status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": BALANCER}]}}})
        self.kubectl("patch", "service/holdfast", "--subresource=status", "--patch", status)

    def upgrade(self, *options, waits=True):
        options = ["--values", self.folder / "mail.yaml", *options, *(WAIT.split() if waits else [])]
        self.kubernetes.run("helm", "upgrade", "holdfast", CHART, *options)

    def roll_back(self, revision, waits=True):
        self.kubernetes.run("helm", "rollback", "holdfast", str(revision), *(WAIT.split() if waits else []))

    def kubectl(self, *arguments, given=""):
        return self.kubernetes.run("kubectl", *arguments, given=given)

    def shell(self, pod, script):
        return self.kubectl("exec", pod, "--", "sh", "-ec", script)

    def pods(self):
        """Those of the nodes, by name."""
        found = self.kubernetes.items("pods")
        return {pod["metadata"]["name"]: pod for pod in found if "job-name" not in pod["metadata"]["labels"]}

    def addresses(self):
        """Those of the pods that serve mail."""
        return [pod["status"]["podIP"] for name, pod in self.pods().items() if "worker" not in name]

    def containers(self):
        """An id changes with each restart."""
        return {pod["status"]["containerStatuses"][0]["containerID"] for pod in self.pods().values()}

    def wait_for_ready(self, count):
        until(lambda: sum(map(is_ready, self.pods().values())) == count, 300, 3, self.state)

    def wait_until_well(self):
        def reports():
            commands = (("kubectl", "exec", pod, "--", "holdfastctl", "health") for pod in self.pods())
            return [self.kubernetes.call(*command).stdout for command in commands]

        until(lambda: {tuple(text.split()[:2]) for text in reports()} == {("status", "well")}, 90, 5, reports)

    def state(self):
        text = self.kubectl("get", "pods,events")
        for pod in self.kubectl("get", "pods", "--output=name").split():
            done = self.kubernetes.call("kubectl", "logs", "--tail=30", pod)
            text += f"\n{pod}\n{done.stdout}{done.stderr}"
        return text

    def deliver(self, content, address=BALANCER, port=25):
        """Returns only if the mail was acknowledged."""
        with contextlib.closing(smtplib.SMTP(address, port, "mx.example.net", TIMEOUT)) as client:
            send_with(client, USER, content, "ann@example.net")

    def submit(self, recipient, content, address=BALANCER, port=465):
        client = smtplib.SMTP_SSL(address, port, "desk.example.org", timeout=TIMEOUT, context=self.tls)
        with contextlib.closing(client):
            client.login(USER, PASSWORD)
            send_with(client, recipient, content, USER)

    def inbox(self, address=BALANCER, port=993):
        with imaplib.IMAP4_SSL(address, port, ssl_context=self.tls, timeout=TIMEOUT) as client:
            client.login(USER, PASSWORD)
            client.select()
            status, parts = client.uid("FETCH", "1:*", "BODY.PEEK[]")
            assert status == "OK", parts
            return [part[1] for part in parts if isinstance(part, tuple)]
