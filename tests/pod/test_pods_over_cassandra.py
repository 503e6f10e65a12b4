"""The last release's chart over Cassandra, S3, OpenSearch and RabbitMQ is upgraded to this one, and rolled back.

The tests run in this order, on one installation."""

import json

import pytest
import yaml

from pod.cluster import HEAD, empty_cluster
from pod.disks import CHART
from pod.node import is_ready
from pod.outside import start_cassandra
from pod.release import USER
from pod.traffic import ANN, flowing_mail
from support.debian import checked
from support.on_demand import ROOT
from support.patience import until
from support.sending import message

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]

OLD_COMMIT, OLD = "b26c796b", "0.9.0"
NEW = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
FRONT, WORKER = "holdfast-front-0", "holdfast-worker"
# This mail is too large to be stored in Cassandra, even when it is compressed.
LARGE = message("Large", ANN, "".join(f"{hash((line, 1)):x}\r\n" for line in range(5000)))


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    folder, old = tmp_path_factory.mktemp("pod"), tmp_path_factory.mktemp("old")
    checked(["sh", "-ec", f"git -C {ROOT} archive {OLD_COMMIT} deploy | tar -x -C {old}"])
    with empty_cluster(folder, start_cassandra, HEAD | {"released": OLD_COMMIT}) as made:
        made.install(old / "deploy", "example-values.yaml")
        made.deliver(LARGE)
        yield made


def versions(release):
    """Those of the pods that are ready."""
    ready = filter(is_ready, release.pods().values())
    return sorted(pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in ready)


def wait_for_versions(release, *expected):
    until(lambda: versions(release) == sorted(expected), 900, 5, release.state)


def revision(release):
    return json.loads(release.kubernetes.run("helm", "status", "holdfast", "--output=json"))["version"]


def set_update_strategy(release, name):
    patch = {"spec": {"updateStrategy": {"type": name, "rollingUpdate": None}}}
    release.kubectl("patch", "statefulset", WORKER, "--patch", json.dumps(patch))


def assert_all_is_well(release):
    assert all(release.inbox(address, 2993)[0].endswith(LARGE) for address in release.addresses())
    release.shell(FRONT, f"holdfastctl check {USER}")
    release.wait_until_well()


def test_the_installation_uses_each_store(release):
    assert versions(release) == [OLD] * 3
    release.shell(FRONT, "holdfastctl backup run")
    assert any((release.folder / "s3/example-backup/backup/runs").iterdir())
    assert any(path.stat().st_size > 20_000 for path in (release.folder / "s3/example-mail").rglob("*"))
    assert_all_is_well(release)


def test_an_unfinished_upgrade_is_rolled_back_without_refusing_or_losing_mail(release):
    set_update_strategy(release, "OnDelete")
    with flowing_mail(release) as failures:
        release.upgrade(waits=False)
        wait_for_versions(release, NEW, NEW, OLD)
        release.roll_back(1, waits=False)
        wait_for_versions(release, OLD, OLD, OLD)
    set_update_strategy(release, "RollingUpdate")

    assert failures == []
    assert_all_is_well(release)


def test_an_upgrade_refuses_and_loses_no_mail_and_enables_the_new_level(release):
    with flowing_mail(release) as failures:
        release.upgrade()
        until(lambda: "feature_level_enabled 9" in release.shell(FRONT, "holdfastctl metrics"), 300, 5, release.state)

    assert failures == []
    assert versions(release) == [NEW] * 3
    release.shell(FRONT, "holdfastctl backup run")
    assert_all_is_well(release)


def test_a_rollback_after_that_stops_at_the_first_pod_and_can_be_undone(release):
    upgraded = revision(release)
    with flowing_mail(release) as failures:
        release.roll_back(1, waits=False)
        logs = ("kubectl", "logs", "holdfast-front-1")
        until(lambda: "the data uses feature level 9" in release.kubernetes.call(*logs).stdout, 600, 5, release.state)
        assert versions(release) == [NEW]
        release.roll_back(upgraded)

    assert failures == []
    assert versions(release) == [NEW] * 3
    assert_all_is_well(release)
