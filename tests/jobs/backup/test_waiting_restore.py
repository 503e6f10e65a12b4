"""A restore of one account keeps to the run that it has chosen."""

import json

from support import control
from support.backups import ALICE, back_up, backing_up, with_users
from support.patience import until
from support.probes import mail
from support.tasks import end_of
from support.vault import expunge

COUNT = 20


def test_a_run_that_appears_while_a_restore_waits_does_not_replace_the_chosen_one(tmp_path):
    def restored_count():
        return server.folders(ALICE)["INBOX"]["messages"]

    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        for number in range(COUNT):
            server.deliver(mail(str(number)))
        back_up(server)
        expunge(server.imap())
        back_up(server)

        # The second run, which lacks the mail, appears only after the task has begun.
        later = {path: path.read_bytes() for path in (tmp_path / "backup").rglob("*00000002.*.complete")}
        for path in later:
            path.unlink()
        server.settings["tasks.rate"] = 1
        server.restart()
        task = json.loads(control.succeed(server.data, "POST", "/v1/backup/restore-account", {"account": ALICE}))["id"]
        until(restored_count)
        assert restored_count() < COUNT / 2
        server.stop()

        for path, manifest in later.items():
            path.write_bytes(manifest)
        del server.settings["tasks.rate"]
        ended = end_of(server.start(), task)
        assert restored_count() == COUNT and not ended["counts"]["failed"], ended
