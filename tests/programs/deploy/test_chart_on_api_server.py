"""Helm against a real Kubernetes API server. There is no kubelet, so pods are admitted but stay Pending."""

import json
import pathlib
import subprocess

import pytest
import yaml

from support.name_server import free_port
from support.patience import until

pytestmark = pytest.mark.full

ROOT = pathlib.Path(__file__).resolve().parents[3]
TOOLS = ROOT / "build-deploy/bin"


class Kubernetes:
    def __init__(self, folder):
        self.folder, self.processes = folder, []

    def spawn(self, program, *arguments):
        with (self.folder / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen([TOOLS / program, *arguments], cwd=self.folder, stderr=log))

    def start(self):
        etcd, peers, port = f"http://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}", free_port()
        subprocess.run(["openssl", "genrsa", "-out", "accounts.key", "2048"], cwd=self.folder, check=True)
        (self.folder / "tokens.csv").write_text("secret,admin,1,system:masters\n")
        server = {"server": f"https://127.0.0.1:{port}", "insecure-skip-tls-verify": True}
        config = {
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "mail"}}],
            "current-context": "test",
        }
        (self.folder / "config").write_text(json.dumps(config))
        self.spawn(
            "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peers}"
        )
        self.spawn(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            f"--secure-port={port}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--cert-dir=certificates",
            "--token-auth-file=tokens.csv",
            "--authorization-mode=RBAC",
            "--service-cluster-ip-range=10.96.0.0/16",
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
        )
        until(lambda: self.call("kubectl", "get", "--raw", "/readyz").returncode == 0, seconds=180, every=1)
        self.spawn(
            "kube-controller-manager",
            "--kubeconfig=config",
            "--leader-elect=false",
            "--secure-port=0",
            "--service-account-private-key-file=accounts.key",
        )

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def call(self, program, *arguments):
        environment = {"KUBECONFIG": str(self.folder / "config"), "HOME": str(self.folder)}
        return subprocess.run([TOOLS / program, *arguments], env=environment, capture_output=True, text=True)

    def run(self, program, *arguments):
        done = self.call(program, *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def items(self, kind):
        return json.loads(self.run("kubectl", "get", kind, "--output", "json"))["items"]

    def settings(self):
        [found] = [item for item in self.items("configmaps") if item["metadata"]["name"] == "holdfast"]
        return yaml.safe_load(found["data"]["holdfast.conf"])


@pytest.fixture
def kubernetes(tmp_path):
    cluster = Kubernetes(tmp_path)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()


def test_install_upgrade_and_rollback_under_a_quota_and_the_restricted_profile(kubernetes, tmp_path):
    kubernetes.run("kubectl", "create", "namespace", "mail")
    kubernetes.run("kubectl", "label", "namespace", "mail", "pod-security.kubernetes.io/enforce=restricted")
    kubernetes.run("kubectl", "create", "quota", "all", "--hard=requests.cpu=4,requests.memory=8Gi")
    until(lambda: kubernetes.items("quota")[0].get("status", {}).get("hard"), every=1)
    values = yaml.safe_load((ROOT / "deploy/helm/example-values.yaml").read_text())
    latest = values["config"].pop("compatibility_level")
    values["ingress"] = {"jmapHost": "jmap.example.org", "selfServiceHost": "me.example.org"}
    (tmp_path / "mail.yaml").write_text(json.dumps(values))
    release = ["holdfast", ROOT / "deploy/helm/holdfast", "--values", tmp_path / "mail.yaml"]

    def containers():
        return sorted(pod["spec"]["containers"][0]["name"] for pod in kubernetes.items("pods"))

    kubernetes.run("helm", "install", *release)
    expected = ["holdfast"] * 3 + ["schema"]
    until(lambda: containers() == expected, every=1, shows=lambda: kubernetes.run("kubectl", "get", "events"))
    installed = kubernetes.settings()
    assert installed["compatibility_level"] == latest
    assert len(kubernetes.items("ingress")[0]["spec"]["rules"]) == 2

    kubernetes.run("helm", "upgrade", *release, "--set", "config.compatibility_level=2")
    kubernetes.run("helm", "upgrade", *release, "--set", "config.log.level=warning")
    upgraded = kubernetes.settings()
    assert (upgraded["compatibility_level"], upgraded["log"]["level"]) == (2, "warning")

    kubernetes.run("helm", "rollback", "holdfast", "1")
    assert kubernetes.settings() == installed
    assert len(kubernetes.items("jobs")) == 1
