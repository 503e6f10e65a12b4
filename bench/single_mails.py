"""Mails that arrive one at a time, each for another account and on an LMTP connection of its own."""

import time

from dovecot import Dovecot
from mail_text import Text
from real_mail import deliver
from rounds import Work, settle
from support.server import Server

NAME = "A delivery that comes alone"
INDEX_BATCH = 16
PAUSE_SECONDS = 0.005
RECIPIENTS = [f"alone{number}@example.org" for number in range(6 * INDEX_BATCH)]


def prepare(server: Server | Dovecot) -> Work:
    """Each account gets enough mail to have an index, and then a partial batch. All sizes of a partial batch are
    equally common, so every round indexes as many mails as it delivers."""
    text, port = Text(), server.port("lmtp")
    filled = server.folder / "filled-for-single-mails"
    if not filled.exists():
        for user in RECIPIENTS:
            server.add_user(user)
            deliver(port, user, [text.mail(user) for _ in range(INDEX_BATCH)])
        settle(server)
        for number, user in enumerate(RECIPIENTS):
            deliver(port, user, [text.mail(user) for _ in range(number % INDEX_BATCH)])
        filled.touch()

    def one_each() -> tuple[int, float]:
        for user in RECIPIENTS:
            # A mail that an earlier run has delivered would be absorbed as a duplicate.
            mail = text.mail(user).replace(b"Message-ID: <", b"Message-ID: <%d." % time.time_ns())
            deliver(port, user, [mail])
            time.sleep(PAUSE_SECONDS)
        return len(RECIPIENTS), 0

    return one_each
