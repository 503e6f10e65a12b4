"""For the tests of clones and rollbacks."""

from support.backups import ALICE
from support.findings import QUICK_PROBES
from support.patience import until
from support.sending import message

COLLECTS = QUICK_PROBES | {"content.reclaim_interval": "100 ms", "content.purge_after": "0 s", "content.inline_max": 0}
SENDS = {"outbound.enabled": "yes"}


def await_periods(bucket):
    """Longer than a store waits before it removes anything."""
    count = until(bucket.token_count)
    until(lambda: bucket.token_count() > count + 4)


def purge_inbox(server):
    with server.imap() as client:
        client.select("INBOX")
        client.store("1:*", "+FLAGS", r"\Deleted")
        client.expunge()
    server.ctl("vault", "purge", ALICE, "--all")


def validity(server):
    with server.imap() as client:
        client.select("INBOX")
        return int(client.response("UIDVALIDITY")[1][0])


def queue_mail(server):
    """It stays queued, because it is to be sent in an hour."""
    with server.submission() as client:
        client.sendmail(ALICE, "far@example.net", message("order"), ["HOLDFOR=3600"])


def is_held(server):
    listed = server.ctl("queue", "list").stdout
    assert "far@example.net" in listed
    return "held" in listed
