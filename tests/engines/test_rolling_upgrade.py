"""A release is upgraded to a version with more tables: one node at a time, and as a single server."""

import contextlib
import json
import pathlib
import subprocess
import uuid

import pytest

import support.server
from support import control, init_settings
from support.backups import back_up, backing_up, new_server, offline, restored, runs
from support.jmap import Jmap
from support.jmap_sending import changes, draft, send
from support.nodes import PATIENT_CASSANDRA, Nodes
from support.patience import until
from support.probes import expunge, selected, view
from support.probes import send as deliver
from support.sending import inbox, message
from support.server import Server
from support.sieve import put_script
from support.tasks import end_of, show

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]
ROOT = pathlib.Path(__file__).parents[2]
FEATURE_LEVELS = {"17e84db": 1, "0a08e81": 2, "0c58ce2": 3, "112732c": 4, "21cd38b": 5, "4ecd238": 6, "7e707dd": 7}
LATEST_LEVEL = 8
# Each release must be compiled, so ./test full takes only the last. tests/upgrade has the stored data of all.
*EARLIER, LAST = FEATURE_LEVELS
RELEASES = [*(pytest.param(release, marks=pytest.mark.soak) for release in EARLIER), LAST]
ALICE, BOB = "alice@example.org", "bob@example.org"


@pytest.fixture
def released(monkeypatch, release):
    """Within `with released():`, servers and holdfastctl are those of the release."""
    folder = ROOT / f"build-{release}"
    subprocess.run([ROOT / "tests/upgrade/build-release", folder, release], check=True)
    # An upgrade keeps the configuration.
    settings = init_settings.of_level_1()
    if release == LAST:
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
    return send(user, draft(user, BOB))


def assert_has(server, texts, state, submissions):
    assert view(server, ALICE, "Archive").texts == texts
    user = Jmap(server, ALICE)
    assert changes(user, "EmailSubmission", state)[0] == sorted(submissions)
    assert len(user.call("Email/query", filter={"inMailbox": user.mailbox("Archive")})["ids"]) == len(texts)


def assert_release_needs_the_latest_level(server, released, release):
    server.stop()
    with released():
        if FEATURE_LEVELS[release] == LATEST_LEVEL:
            server.start().ctl("check")
            return
        server.start(wait=False)
    assert server.process.wait(120) != 0 and "the data uses feature level" in server.log_text()


@pytest.mark.parametrize("release", RELEASES)
def test_a_data_directory_gets_the_latest_level_at_the_start(released, release, tmp_path):
    with Server(tmp_path) as server:
        with released():
            state = fill(server.start())
            sent = [use(server, "old")]
        server.restart()
        assert server.metric("feature_level_enabled") == LATEST_LEVEL
        sent.append(use(server, "new"))
        assert_has(server, ["old", "new"], state, sent)
        server.ctl("check")
        assert_release_needs_the_latest_level(server, released, release)


@pytest.mark.parametrize("release", RELEASES)
def test_a_cluster_is_upgraded_one_node_at_a_time(released, release, cassandra, keyspace, tmp_path):
    upgrade_in_turn(Nodes(tmp_path, cassandra, keyspace), released, release, PATIENT_CASSANDRA)


@pytest.mark.parametrize("release", RELEASES[1:])
def test_nodes_over_postgresql_are_upgraded_one_at_a_time(released, release, postgresql, tmp_path):
    with postgresql.keyspace() as name:
        upgrade_in_turn(Nodes(tmp_path, postgresql, name), released, release, {})


@pytest.mark.parametrize("release", [LAST])
@pytest.mark.parametrize("engine", ["cassandra", "postgresql"])
def test_each_quota_warning_arrives_once_beside_the_release(released, release, engine, request, tmp_path):
    """The release follows the log with a cursor, and this version compares the account with the warning's row."""
    cluster = request.getfixturevalue(engine)
    settings = {"quota_warning.delay": "0 s", "quota_warning.thresholds": "30, 60, 90"}
    settings |= {"consumer.sweep_interval": "1 s"}
    settings |= PATIENT_CASSANDRA if engine == "cassandra" else {}
    with contextlib.ExitStack() as stack:
        with released():
            nodes = stack.enter_context(Nodes(tmp_path, cluster, stack.enter_context(cluster.keyspace())))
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


@pytest.mark.parametrize("release", [LAST])
def test_the_way_back_is_the_run_from_before_the_upgrade(released, release, tmp_path):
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


@pytest.mark.soak
@pytest.mark.parametrize("release", ["21cd38b"])
@pytest.mark.parametrize("begun_by", ["old", "new"])
def test_only_a_new_node_finishes_a_move_of_content_that_it_has_begun(released, release, begun_by, s3, tmp_path):
    """The release has no proof by the rows, and would take that pass for the end."""
    first, second = (released, contextlib.nullcontext) if begun_by == "old" else (contextlib.nullcontext, released)
    with Server(tmp_path) as server:
        server.settings["tests.feature_level"] = FEATURE_LEVELS[release]
        with first():
            fill(server.start())
            server.deliver("Subject: large\r\n\r\n" + "".join(f"{uuid.uuid4()}\r\n" for _ in range(20_000)))
            server.settings |= s3.settings(tmp_path, f"{uuid.uuid4().hex}/") | {"content.fallback_store": "database"}
            started = control.succeed(server.restart().data, "POST", "/v1/tasks", {"kind": "move-content", "rate": 1})
            task = json.loads(started)["id"]
            until(lambda: show(server, task)["counts"].get("objects"))
            server.stop()

        with second():
            ended = end_of(server.start(), task)
        assert ended["state"] == ("done" if begun_by == "old" else "failed"), ended
        assert ("you can remove" if begun_by == "old" else "start the move again") in str(ended)


def upgrade_in_turn(nodes, released, release, settings):
    with contextlib.ExitStack() as stack:
        with released():
            stack.enter_context(nodes)
            first, second = (nodes.start(health__probe_interval="200 ms", **settings) for _ in range(2))
            state = fill(first)
            sent = [use(first, "old")]
        missing = first.ctl("--config", first.config, "schema", "check", check=False).stdout
        assert ("table unsent does not exist" in missing) == (release == "17e84db") and "older format" not in missing
        # Over PostgreSQL, the first new node does this.
        if first.settings["engine.kind"] != "postgresql":
            first.ctl("--config", first.config, "schema", "create", seconds=300)
        sent.append(use(second, "more tables"))
        first.restart()
        with released():
            second.restart()
        sent += [use(first, "new node"), use(second, "old node")]
        texts = ["old", "more tables", "new node", "old node"]
        for server in nodes.servers:
            assert server.metric("feature_level_enabled") == FEATURE_LEVELS[release]
            assert_has(server, texts, state, sent)
        assert second.metric("rows_damaged_total") == 0

        second.restart()
        until(lambda: all(server.metric("feature_level_enabled") == LATEST_LEVEL for server in nodes.servers))
        sent.append(use(first, "latest level"))
        assert_has(second, [*texts, "latest level"], state, sent)
        second.ctl("check")
        assert_release_needs_the_latest_level(second, released, release)
