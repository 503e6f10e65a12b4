"""A data directory and a backup that each released commit wrote read back whole. See README.md."""

import json
import os
import pathlib
import subprocess
import tarfile
import time
import types

import pytest

from support.jmap import Jmap
from support.patience import until
from support.searching import wait_for_index
from upgrade import backfill, sample_mail

pytestmark = pytest.mark.embedded("the released data is RocksDB's")

HERE = pathlib.Path(__file__).parent
FORMATS = {"4fc7f98": 5}
FORMATS |= dict.fromkeys(["17e84db", "0a08e81", "0c58ce2", "112732c", "21cd38b", "4ecd238", "7e707dd", "b26c796b"], 6)
FORMATS["cb334179"] = 6
of_each_release = pytest.mark.parametrize("release", FORMATS)


@pytest.fixture
def release():
    return "4fc7f98"


@pytest.fixture
def recorded(release):
    return json.loads((HERE / release / "expected.json").read_text())


@pytest.fixture(autouse=True)
def clock_of_the_fixture(tmp_path, monkeypatch, recorded):
    """The programs run an hour after the fixture was written, however old it is by now."""
    library = tmp_path / "shift_clock.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, HERE / "shift_clock.c"], check=True)
    monkeypatch.setenv("HOLDFAST_CLOCK_SHIFT", str(recorded["written_at"] + 3600 - int(time.time())))
    monkeypatch.setenv("ASAN_OPTIONS", os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    monkeypatch.setenv("LD_PRELOAD", str(library))


def unpack(release, name, folder):
    with tarfile.open(HERE / release / f"{name}.tar.xz") as archive:
        archive.extractall(folder)
    return folder


def restore(server, release, *options):
    backup = unpack(release, "backup", server.folder / "backup")
    server.write_configuration()
    assert server.ctl_json("backup", "verify", backup)["damaged"] == 0
    server.ctl("--config", server.config, "restore", backup, server.data, *options)
    return server.start()


@of_each_release
def test_a_released_data_directory_reads_back_whole(bare_server, release, recorded):
    data = unpack(release, "data", bare_server.data)
    assert (data / "FORMAT").read_text() == f"{FORMATS[release]}\n"
    assert any(b"Subject: late" in log.read_bytes() for log in data.glob("rows/*.log"))
    assert list(data.glob("rows/*.sst")) and list(data.glob("rows/*.blob"))
    bare_server.start()
    assert (data / "FORMAT").read_text() == "6\n"
    assert abs(bare_server.ctl_json("nodes")["nodes"][0]["seen_us"] / 1e6 - recorded["written_at"]) < 7200
    sample_mail.assert_same(sample_mail.read(bare_server), recorded["data"])
    bare_server.compact()
    bare_server.restart()
    sample_mail.assert_same(sample_mail.read(bare_server), recorded["data"])
    sample_mail.assert_healthy_and_writable(bare_server, recorded["data"])
    assert bare_server.alarms() == []


def test_jmap_serves_released_mail_before_and_after_it_has_threads(bare_server, release):
    unpack(release, "data", bare_server.data)
    bare_server.settings["tasks.at_once"] = "0"
    user = Jmap(bare_server.start(), sample_mail.ALICE)
    early = user.call("Email/get", properties=["subject", "preview"])
    backfill.kill_and_start(bare_server, 0)
    until(lambda: [task["state"] for task in backfill.upgrade_tasks(bare_server)] == ["done"])
    late = user.call("Email/get", properties=["subject", "preview", "threadId"])["list"]
    by_imap = {copy[3]: thread for copy, thread in backfill.thread_ids(bare_server).items()}
    assert late and all(by_imap[one["id"]] == one.pop("threadId") for one in late) and late == early["list"]
    assert user.error("Email/changes", sinceState=early["state"])["type"] == "cannotCalculateChanges"


def test_a_released_index_is_not_trusted_and_is_rebuilt(bare_server, release):
    """The release did not index parsed addresses, so its index would hide these matches."""
    assert list(unpack(release, "data", bare_server.data).glob("index/*/*.sqlite"))
    with bare_server.start().imap() as client:
        client.select("INBOX", readonly=True)
        expected = client.uid("SEARCH", 'FROM "dora@example.net"')[1]
        assert expected[0] and client.uid("SEARCH", 'FROM "<dora@example.net>"')[1] == expected
        wait_for_index(types.SimpleNamespace(server=bare_server, address="alice@example.org"))
        asked = bare_server.metric('search_texts_total{path="index"}')
        assert client.uid("SEARCH", 'FROM "<dora@example.net>"')[1] == expected
        assert bare_server.metric('search_texts_total{path="index"}') == asked + 1


@pytest.mark.full
def test_the_backfill_survives_kill_9(bare_server, release, recorded):
    unpack(release, "data", bare_server.data)
    backfill.run_with_kills(bare_server, recorded["data"])
    assert bare_server.alarms() == []


def test_a_new_installation_needs_no_upgrade_task(server):
    server.deliver(sample_mail.mail("new"))
    server.restart()
    assert "NIL" not in backfill.thread_ids(server).values()
    server.ctl("task", "await", server.ctl_json("task", "submit", "recount")["id"])
    assert backfill.upgrade_tasks(server) == []


@of_each_release
def test_a_released_backup_reads_back_whole(bare_server, release, recorded):
    restore(bare_server, release, "--keep-uidvalidity")
    sample_mail.assert_same(sample_mail.read(bare_server), recorded["backup"])
    sample_mail.assert_healthy_and_writable(bare_server, recorded["backup"])
    assert bare_server.alarms() == []


def test_a_released_backup_is_restored_with_a_new_uidvalidity(bare_server, release, recorded):
    restore(bare_server, release)
    sample_mail.assert_renewed(sample_mail.read(bare_server), recorded["backup"])
    sample_mail.assert_healthy_and_writable(bare_server, recorded["backup"])
    assert bare_server.alarms() == []
