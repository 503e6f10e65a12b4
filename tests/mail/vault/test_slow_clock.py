"""A deletion is dated by the clock guard, also if nothing else has changed the account under a slow clock."""

import pytest

from operation.machine import DAY
from support.backups import ALICE, BOB, with_users
from support.probes import mail, ok
from support.tasks import run_task
from support.vault import expunge, listed

CAROL = "carol@example.org"


@pytest.fixture
def server(tmp_path):
    with with_users(tmp_path / "server", {"content.vault_retention": "30 d"}) as server:
        yield server


def test_mail_deleted_from_an_idle_account_stays_in_the_vault_for_its_full_time(server):
    def in_vaults():
        run_task(server, "gc")
        return [len(listed(server, account=user)) for user in (ALICE, BOB, CAROL)]

    server.add_user(CAROL)
    for user in ALICE, BOB:
        server.deliver(mail("evidence"), to=user)
    with server.imap(CAROL) as client:
        ok(client.create("Work"))
        ok(client.append("Work", None, None, mail("evidence")))
    server.settings["tasks.at_once"] = 0  # a periodic task would commit to the accounts
    server.skip_time(100 * DAY)
    server.ctl("clock", "accept")

    server.stop()
    server.clock.set_error(-800 * DAY)
    with server.start().imap() as client:
        expunge(client)
    client = server.pop3(BOB)
    client.dele(1)
    client.quit()
    with server.imap(CAROL) as client:
        ok(client.delete("Work"))
    server.settle().stop()

    server.clock.set_error(0)
    del server.settings["tasks.at_once"]
    server.start().skip_time(29 * DAY)
    assert in_vaults() == [1, 1, 1]
    server.skip_time(4 * DAY)
    assert in_vaults() == [0, 0, 0]
