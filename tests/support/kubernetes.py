"""A Kubernetes control plane from tools/install-deploy-tools. It has no node, unless a test adds one."""

import json
import subprocess

import yaml

from support.name_server import free_port
from support.on_demand import ROOT
from support.patience import until

TOOLS = ROOT / "build-deploy/bin"


class Kubernetes:
    def __init__(self, folder, address="127.0.0.1"):
        self.folder, self.address, self.processes = folder, address, []
        self.environment = {"KUBECONFIG": str(folder / "config"), "HOME": str(folder), "PATH": str(TOOLS)}

    def spawn(self, program, *arguments):
        with (self.folder / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen([TOOLS / program, *arguments], cwd=self.folder, stderr=log))

    def start(self):
        etcd, peers, port = f"http://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}", free_port()
        subprocess.run(["openssl", "genrsa", "-out", "accounts.key", "2048"], cwd=self.folder, check=True)
        (self.folder / "tokens.csv").write_text("secret,admin,1,system:masters\n")
        server = {"server": f"https://{self.address}:{port}", "insecure-skip-tls-verify": True}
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
            f"--bind-address={self.address}",
            f"--advertise-address={self.address}",
            "--kubelet-preferred-address-types=InternalIP",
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

    def call(self, program, *arguments, given=""):
        command = [TOOLS / program, *arguments]
        return subprocess.run(command, env=self.environment, input=given, capture_output=True, text=True)

    def run(self, program, *arguments, given=""):
        done = self.call(program, *arguments, given=given)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def items(self, kind):
        return json.loads(self.run("kubectl", "get", kind, "--output", "json"))["items"]

    def settings(self):
        [found] = [item for item in self.items("configmaps") if item["metadata"]["name"] == "holdfast"]
        return yaml.safe_load(found["data"]["holdfast.conf"])
