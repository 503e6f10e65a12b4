"""A restored keyspace whose account_log is older than its heads, and a head that goes back under running nodes."""

import json
import re

import pytest

from support.findings import QUICK_PROBES, findings, wait_for_finding
from support.nodes import PATIENT_CASSANDRA, nodes_over
from support.patience import until
from support.probes import send, view

ALICE = "alice@example.org"


@pytest.mark.full
@pytest.mark.timeout(1200)
def test_an_account_with_a_gap_in_its_log_comes_back(cassandra, keyspace, tmp_path):
    with nodes_over(tmp_path, cassandra, keyspace, 1, commit__projection_delay="60 s", **PATIENT_CASSANDRA) as nodes:
        [server] = nodes.servers
        send(server, ALICE, "first")
        before = view(server, ALICE)
        with server.imap(ALICE) as client:
            client.select("INBOX")
            for number in range(400):
                client.store("1", "-FLAGS" if number % 2 else "+FLAGS", "\\Flagged")
                if number % 100 == 0:
                    send(server, ALICE, f"mail {number}")
        server.kill()
        with cassandra.session(timeout=60) as session:
            session.execute(f"TRUNCATE {keyspace}.account_log")
        del server.settings["commit.projection_delay"]
        server.start()
        refused = server.ctl("repair", ALICE, check=False)
        assert refused.returncode != 0 and "the log has a gap" in refused.stdout + refused.stderr

        done = json.loads(server.ctl("repair", ALICE, "--accept-loss", as_json=True).stdout)
        assert done["counts"]["missing_messages"] == done["counts"]["recovered"] > 0, done
        send(server, ALICE, "last")
        inbox, recovered = view(server, ALICE), view(server, ALICE, "Recovered")
        assert sorted(inbox.texts + recovered.texts) == ["first", "last", *(f"mail {n}" for n in range(0, 400, 100))]
        assert inbox.uidvalidity > before.uidvalidity and inbox.uids["last"] >= 1_000_006
        server.ctl("check", ALICE)


def test_an_account_that_goes_back_fails_until_the_loss_is_accepted(cassandra, keyspace, tmp_path):
    settings = PATIENT_CASSANDRA | QUICK_PROBES
    with nodes_over(tmp_path, cassandra, keyspace, **settings) as nodes, cassandra.session(timeout=60) as session:
        one, other = nodes.servers
        send(one, ALICE, "first")
        old = [row[0] for row in session.execute(f"SELECT JSON * FROM {keyspace}.account")]
        send(one, ALICE, "second")
        before = view(other, ALICE)
        for server in nodes.servers:
            server.settle()
        session.execute(f"TRUNCATE {keyspace}.account")
        inserts = "".join(f"INSERT INTO {keyspace}.account JSON '{row}';" for row in old)
        session.execute(f"BEGIN UNLOGGED BATCH {inserts} APPLY BATCH")

        for server in nodes.servers:
            with pytest.raises(Exception, match="UNAVAILABLE"):
                view(server, ALICE)
            wait_for_finding(server, ALICE)
        for account in set(re.findall(r"account-went-back account=(\S+)", one.log_text())):
            one.ctl("repair", account, "--accept-loss")
        until(lambda: ALICE not in str(findings(one) + findings(other)))
        send(other, ALICE, "third")
        after = view(one, ALICE)
        assert after.uidvalidity > before.uidvalidity and after.uids["third"] > before.uids["second"]
        assert "second" in after.texts or view(one, ALICE, "Recovered").texts == ["second"]
