"""Mail that flows while the pods change."""

import concurrent.futures
import contextlib
import email
import threading
import uuid

from pod.release import USER
from support.patience import until
from support.sending import message

ANN = "ann@example.net"


def subjects(mails):
    return [email.message_from_bytes(mail)["Subject"] for mail in mails]


def sent_subjects(release):
    return subjects(content for _, content in release.outside.mx.mails)


@contextlib.contextmanager
def flowing_mail(release):
    """Receives and sends mail through the Service during the block. Yields the list of attempts that failed.

    Afterwards, each acknowledged mail must be in the inbox once on each pod, or at the remote server."""
    incoming, outgoing, failures, stop = [], [], [], threading.Event()

    def repeat(send, acknowledged, pause):
        while not stop.wait(pause):
            subject = uuid.uuid4().hex
            try:
                send(subject)
                acknowledged.append(subject)
            except OSError as error:  # includes SMTP's errors
                failures.append(error)

    def wait_for_more():
        before = len(incoming), len(outgoing)
        until(lambda: len(incoming) > before[0] + 2 and len(outgoing) > before[1] + 2, shows=lambda: failures)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [
            pool.submit(repeat, lambda subject: release.deliver(message(subject, ANN)), incoming, 0.5),
            pool.submit(repeat, lambda subject: release.submit("bob@example.com", message(subject, USER)), outgoing, 2),
        ]
        try:
            wait_for_more()
            yield failures
            wait_for_more()
        finally:
            stop.set()
    for client in clients:
        client.result()

    print(f"Acknowledged: {len(incoming)} incoming, {len(outgoing)} outgoing. Failed: {failures}")
    for address in release.addresses():
        stored = subjects(release.inbox(address, 2993))
        assert [subject for subject in incoming if stored.count(subject) != 1] == []
    until(lambda: set(outgoing) <= set(sent_subjects(release)), 300, 1, release.state)
