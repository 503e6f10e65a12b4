"""Helm against a real Kubernetes API server. There is no kubelet, so pods are admitted but stay Pending."""

import json

import pytest
import yaml

from support.kubernetes import Kubernetes
from support.on_demand import ROOT
from support.patience import until

pytestmark = pytest.mark.full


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
    values["ingress"] = {"jmapHost": "jmap.example.org", "selfServiceHost": "me.example.org"}
    (tmp_path / "mail.yaml").write_text(json.dumps(values))
    release = ["holdfast", ROOT / "deploy/helm/holdfast", "--values", tmp_path / "mail.yaml"]

    def containers():
        return sorted(pod["spec"]["containers"][0]["name"] for pod in kubernetes.items("pods"))

    kubernetes.run("helm", "install", *release)
    expected = ["holdfast"] * 3 + ["schema"]
    until(lambda: containers() == expected, every=1, shows=lambda: kubernetes.run("kubectl", "get", "events"))
    installed = kubernetes.settings()
    assert "compatibility_level" not in installed
    assert len(kubernetes.items("ingress")[0]["spec"]["rules"]) == 2

    kubernetes.run("helm", "upgrade", *release, "--set", "config.log.level=warning")
    upgraded = kubernetes.settings()
    assert "compatibility_level" not in upgraded and upgraded["log"]["level"] == "warning"

    kubernetes.run("helm", "rollback", "holdfast", "1")
    assert kubernetes.settings() == installed
    assert len(kubernetes.items("jobs")) == 1


def test_an_upgrade_from_an_older_chart_requires_level_8_and_keeps_it(kubernetes):
    kubernetes.run("kubectl", "create", "namespace", "mail")
    release = ["holdfast", ROOT / "deploy/helm/holdfast", "--values", ROOT / "deploy/helm/example-values.yaml"]

    def assert_refused():
        before = kubernetes.settings()
        done = kubernetes.call("helm", "upgrade", *release)
        assert done.returncode != 0 and "set config.compatibility_level to 8" in done.stderr
        assert kubernetes.settings() == before

    kubernetes.run("helm", "install", *release)
    kubernetes.run("kubectl", "annotate", "configmap", "holdfast", "holdfast/level-optional-")
    assert_refused()

    kubernetes.run("helm", "upgrade", *release, "--set", "config.compatibility_level=8")
    for options in [], ["--set", "config.compatibility_level=null"]:
        kubernetes.run("helm", "upgrade", *release, *options)
        assert kubernetes.settings()["compatibility_level"] == 8

    older = {"data": {"holdfast.conf": "compatibility_level: 7"}}
    kubernetes.run("kubectl", "patch", "configmap", "holdfast", "--patch", json.dumps(older))
    assert_refused()
