"""Release 0.9.0 is upgraded to this version: one node at a time under load, and as a single server."""

import contextlib
import pathlib
import subprocess
import threading
import uuid

import pytest

import support.server
from support import init_settings
from support.backups import back_up, backing_up, new_server, offline, restored, runs
from support.jmap import Jmap
from support.jmap_sending import changes, draft, send, settled
from support.nodes import PATIENT_DATABASE, Nodes
from support.patience import until
from support.probes import expunge, selected, view
from support.probes import send as deliver
from support.sending import inbox, message
from support.server import Server
from support.sieve import put_script
from support.tasks import run_task

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]
ROOT = pathlib.Path(__file__).parents[2]
RELEASE, RELEASED_LEVEL, LATEST_LEVEL = "b26c796b", 8, 9
ALICE, BOB, LOADED = "alice@example.org", "bob@example.org", "loaded@example.org"
on_each_engine = pytest.mark.parametrize("database", ["postgresql", "cassandra"], indirect=True)


@pytest.fixture
def database(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def released(monkeypatch):
    """Within `with released():`, servers and holdfastctl are those of the release."""
    folder = ROOT / f"build-{RELEASE}"
    subprocess.run([ROOT / "tests/upgrade/build-release", folder, RELEASE], check=True)
    # An upgrade keeps the configuration.
    settings = init_settings.written_by(folder / "build/src/holdfastctl") | init_settings.CHANGED
    monkeypatch.setattr(Server, "base_settings", settings)

    @contextlib.contextmanager
    def use():
        with monkeypatch.context() as patch:
            patch.setattr(support.server, "HOLDFASTD", folder / "build/src/holdfastd")
            patch.setattr(support.server, "HOLDFASTCTL", folder / "build/src/holdfastctl")
            yield

    return use


def fill(server):
    server.add_domain("example.org")
    for address in (ALICE, BOB):
        server.add_user(address)
    put_script(server, 'require "fileinto"; fileinto "Archive";')
    return Jmap(server, ALICE).call("EmailSubmission/get")["state"]


def use(server, text):
    """Delivers through the script, expunges, changes the user's record, and sends. Returns the submission."""
    deliver(server, ALICE, text)
    deliver(server, ALICE, f"{text} expunged")
    with selected(server, ALICE, "Archive") as client:
        expunge(client, view(server, ALICE, "Archive").uids[f"{text} expunged"])
    server.ctl("user", "quota", ALICE, "0", "1000")
    user = Jmap(server, ALICE)
    settled(user, sent := send(user, draft(user, BOB)))
    return sent


def assert_has(server, texts, state, submissions):
    assert view(server, ALICE, "Archive").texts == texts
    user = Jmap(server, ALICE)
    assert changes(user, "EmailSubmission", state)[0] == sorted(submissions)
    assert len(user.call("Email/query", filter={"inMailbox": user.mailbox("Archive")})["ids"]) == len(texts)


def assert_release_is_refused(server, released):
    server.stop()
    with released():
        server.start(wait=False)
    assert server.process.wait(120) != 0 and "the data uses feature level" in server.log_text()


class Load:
    """One client for each node delivers mail all the time. A node that restarts refuses or drops its client."""

    def __init__(self, servers):
        self.acknowledged = {server: [] for server in servers}
        self.is_ending = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(server,)) for server in servers]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_ending.set()
        for thread in self.threads:
            thread.join()

    def run(self, server):
        while not self.is_ending.wait(0.05):
            with contextlib.suppress(OSError):  # smtplib's errors are among them
                deliver(server, LOADED, text := uuid.uuid4().hex)
                self.acknowledged[server].append(text)

    def wait_for_more(self):
        for texts in self.acknowledged.values():
            wanted = len(texts) + 5
            until(lambda texts=texts, wanted=wanted: len(texts) >= wanted)

    def assert_stored(self, server):
        acknowledged = {text for texts in self.acknowledged.values() for text in texts[:]}
        stored = view(server, LOADED).texts
        assert acknowledged <= set(stored) and len(stored) == len(set(stored))


def test_a_data_directory_gets_the_latest_level_at_the_start(released, tmp_path):
    with Server(tmp_path) as server:
        with released():
            state = fill(server.start())
            sent = [use(server, "old")]
        server.restart()
        assert server.metric("feature_level_enabled") == LATEST_LEVEL
        sent.append(use(server, "new"))
        assert_has(server, ["old", "new"], state, sent)
        server.ctl("check")
        assert_release_is_refused(server, released)


@on_each_engine
def test_a_cluster_is_upgraded_one_node_at_a_time_under_load(released, database, tmp_path):
    texts, sent = [], []

    def use_both(step, level):
        """Both nodes take mail at this level, and each has all that either has acknowledged."""
        until(lambda: all(server.metric("feature_level_enabled") == level for server in nodes.servers))
        load.wait_for_more()
        for number, server in enumerate(nodes.servers):
            texts.append(f"{step} {number}")
            sent.append(use(server, texts[-1]))
        for server in nodes.servers:
            assert_has(server, texts, state, sent)
            load.assert_stored(server)
            assert server.metric("feature_level_enabled") == level and server.metric("rows_damaged_total") == 0

    with contextlib.ExitStack() as stack:
        with released():
            nodes = stack.enter_context(Nodes(tmp_path, database, stack.enter_context(database.keyspace())))
            first, second = (nodes.start(health__probe_interval="200 ms", **PATIENT_DATABASE) for _ in range(2))
            state = fill(first)
            first.add_user(LOADED)

        with Load(nodes.servers) as load:
            use_both("old", RELEASED_LEVEL)
            # Over PostgreSQL, the first new node does this.
            if first.settings["engine.kind"] == "cassandra":
                first.ctl("--config", first.config, "schema", "create", seconds=300)
            first.restart()
            use_both("mixed", RELEASED_LEVEL)
            with released():
                second.restart()
                first.restart()
            use_both("returned", RELEASED_LEVEL)
            first.restart()
            use_both("mixed again", RELEASED_LEVEL)
            second.restart()
            use_both("new", LATEST_LEVEL)

        assert_release_is_refused(second, released)
        load.assert_stored(first)
        assert not run_task(first, "check")["findings"]


@on_each_engine
def test_each_quota_warning_arrives_once_beside_the_release(released, database, tmp_path):
    settings = {"quota_warning.delay": "0 s", "quota_warning.thresholds": "30, 60, 90"}
    settings |= {"consumer.sweep_interval": "1 s"} | PATIENT_DATABASE
    with contextlib.ExitStack() as stack:
        with released():
            nodes = stack.enter_context(Nodes(tmp_path, database, stack.enter_context(database.keyspace())))
            old = nodes.start(**settings)
            old.add_domain("example.org")
            old.add_user(ALICE)
            old.ctl("user", "quota", ALICE, "0", "20")
        old.ctl("--config", old.config, "schema", "create", seconds=300)
        new = nodes.start(**settings)

        def warnings():
            return [one["Subject"] for one in inbox(new) if one["Auto-Submitted"]]

        # Each warning takes one message of the quota.
        for count, servers in enumerate([[new] * 6, [old] * 5, [old, new, old, new, old]], 1):
            for server in servers:
                server.deliver(message())
            until(lambda count=count: len(warnings()) >= count)
        for server in (old, new) * 2:
            server.settle()
        assert warnings() == [f"Your mailbox is {percent}% full" for percent in (30, 60, 90)]


def test_the_way_back_is_the_run_from_before_the_upgrade(released, tmp_path):
    settings = backing_up(tmp_path)
    with new_server(tmp_path / "upgraded", settings) as server:
        with released():
            fill(server.start())
            use(server, "old")
            back_up(server)
        use(server.restart(), "new")
        back_up(server)

    with released():
        with new_server(tmp_path / "refused", settings) as server:
            assert "requires a newer release" in offline(server, "restore", check=False).stderr
        with restored(tmp_path / "back", settings, "--run", "1") as server:
            assert view(server, ALICE, "Archive").texts == ["old"]
            server.ctl("backup", "run", "--take-over")
            assert 3 in runs(server)
