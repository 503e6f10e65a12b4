"""A data centre is dropped from the keyspace, by this version and by the released one. Each test has a keyspace."""

import os
import pathlib
import subprocess

import pytest

from support import server as servers
from support.centres import Centres, eventually, home_of, status, wait_for_status
from support.patience import until
from support.probes import expunge, ok, selected, send, view, wait_for_texts

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]
ROOT = pathlib.Path(__file__).parents[3]
RELEASE = pathlib.Path(os.environ.get("HOLDFAST_RELEASE", ROOT / "build-4fc7f98"))
ALONE = {"cassandra.replication": "dc1=3", "consistency.preset": "single-dc"}
BOTH = {"cassandra.replication": "dc1=3, dc2=3", "consistency.preset": "multi-dc"}


def drop_dc2(centres):
    """Leaves the server of dc1 stopped and configured for one data centre."""
    centres.stop_all()
    alone = "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    with centres.cluster.session(timeout=60) as session:
        session.execute(f"ALTER KEYSPACE {centres.keyspace} WITH replication = {alone}")
    centres.one.settings |= ALONE


def lose_touch(cluster):
    """Until dc2 holds dc1 to be down, what it sends may still arrive when the link returns."""
    until(lambda: not any(cluster.sees(node) & {1, 2, 3} for node in (4, 5, 6)))


def upgrade_schema(server):
    server.write_configuration()
    server.ctl("--config", server.config, "schema", "upgrade", seconds=600)


def test_a_dropped_data_centre_is_added_back_with_its_disks(cassandra_2x3_no_hints, tmp_path):
    with Centres(tmp_path, cassandra_2x3_no_hints) as centres:
        left, dropped = centres.one, centres.two
        user = centres.add_user("dc2")
        send(dropped, user, "in both")
        before = view(dropped, user)
        centres.cut()
        lose_touch(centres.cluster)
        send(dropped, user, "only in dc2")
        dropped.kill()
        left.stop()  # or it would fetch that mail as soon as the link is back
        centres.cluster.make_whole()
        drop_dc2(centres)

        left.start()
        assert {"state": "removed", "heir": "dc1"}.items() <= status(left)["dc2"].items()
        eventually(lambda: send(left, user, "only in dc1"))
        taken = wait_for_texts(left, user, ["in both", "only in dc1"])
        assert taken.uidvalidity != before.uidvalidity and home_of(left, user) == "dc1"
        wait_for_status(left, "dc1", reconciled=True)

        left.stop()
        left.settings |= BOTH
        upgrade_schema(left)
        centres.start_both()
        wait_for_status(centres.one, "dc2", state="returned")
        for step in (centres.wait_until_reconciled, centres.restore):
            step()
            for server in centres.servers:
                merged = wait_for_texts(server, user, ["in both", "only in dc1", "only in dc2"])
                assert merged.uidvalidity == taken.uidvalidity and taken.uids.items() <= merged.uids.items()


def use_the_release(patch):
    subprocess.run([ROOT / "tests/upgrade/build-release", RELEASE], check=True)
    patch.setattr(servers, "HOLDFASTD", RELEASE / "build/src/holdfastd")
    patch.setattr(servers, "HOLDFASTCTL", RELEASE / "build/src/holdfastctl")
    configuration = servers.Server.configuration
    patch.setattr(servers.Server, "configuration", lambda server: servers.known_to_the_release(configuration(server)))


def break_an_account(centres):
    """Leaves a hole in dc1's replica of an account of dc2, and then drops dc2. Returns the address."""
    user = centres.add_user("dc2")
    send(centres.two, user, "before the cut")
    wait_for_texts(centres.one, user, ["before the cut"])
    centres.cluster.cut()
    lose_touch(centres.cluster)
    eventually(lambda: send(centres.two, user, "during the cut"))
    centres.cluster.make_whole()
    centres.two.restart()
    send(centres.two, user, "after the cut")
    centres.two.kill()
    drop_dc2(centres)
    centres.one.start()
    with pytest.raises(AssertionError, match="CORRUPTION"), selected(centres.one, user):
        pass
    return user


@pytest.mark.soak
def test_repair_recovers_an_account_that_the_release_broke(cassandra_2x3_no_hints, tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        use_the_release(patch)
        with Centres(tmp_path, cassandra_2x3_no_hints) as centres:
            user = break_an_account(centres)
    upgrade_schema(centres.one)
    with centres.one.start() as server:
        server.ctl("repair", seconds=600)
        with selected(server, user) as client:
            first, lost, last = (client.fetch(str(number), "(BODY.PEEK[TEXT])") for number in (1, 2, 3))
            assert [ok(answer)[0][1].strip() for answer in (first, last)] == [b"before the cut", b"after the cut"]
            # It was acknowledged at the fallback level, and only dc2 had its content.
            assert lost[0] == "NO"
            expunge(client, 2)
        send(server, user, "recovered")
        assert view(server, user).texts == ["before the cut", "after the cut", "recovered"]
