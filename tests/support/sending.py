"""Submitting mail and looking at the queue."""

import email
import email.policy
import json
import smtplib

from support import control
from support.patience import until

QUICK_RETRIES = {"queue.retry_min": "200 ms", "queue.retry_max": "400 ms"}


def sending_to(remote, **more):
    """Settings that relay everything to `remote`."""
    return {"outbound.enabled": "yes", "outbound.relay": remote.address, **more}


def message(subject="Hello", author="alice@example.org", body="How are you?\r\n", fields=""):
    return f"From: {author}\r\nSubject: {subject}\r\n{fields}\r\n{body}".encode()


def incoming(subject="Hello", **parts):
    """A message from another domain. SMTP refuses a local author who has not authenticated."""
    return message(subject, "ann@example.net", **parts)


def send_with(client, recipients, content, sender="alice@example.org", options=(), rcpt_options=()):
    """Returns the id in the reply, and raises on any refusal."""
    return transact(client, recipients, content, sender, options, rcpt_options).split()[-1].decode()


def transact(client, recipients, content, sender, options=(), rcpt_options=()):
    """Returns the text of the last reply, and raises on any refusal."""
    client.ehlo_or_helo_if_needed()
    replies = [client.mail(sender, options)]
    replies += [client.rcpt(one, rcpt_options) for one in ([recipients] if isinstance(recipients, str) else recipients)]
    if all(code == 250 for code, _ in replies):
        replies.append(client.data(content))
    for code, text in replies:
        if code != 250:
            client.rset()
            raise smtplib.SMTPResponseException(code, text)
    return replies[-1][1]


def submit(server, recipients, content=None, **arguments):
    with server.submission() as client:
        return send_with(client, recipients, content or message(), **arguments)


def queued(server, query=""):
    """Every pending recipient."""
    rows, after = [], ""
    while True:
        page = json.loads(control.succeed(server.data, "GET", f"/v1/queue/mails?limit=1000{query}{after}"))
        rows += page["recipients"]
        if not page["next"]:
            return rows
        after = f"&after={page['next']}"


def until_attempted(server, count=1, attempts=1):
    """Returns the pending recipients, when so many have had so many attempts."""
    rows = []

    def are_there():
        rows[:] = queued(server)
        return len(rows) == count and all(row["attempts"] >= attempts for row in rows)

    until(are_there)
    return rows


def fetch_whole(client, number):
    """A flag that a listener sets meanwhile may come first, as an unsolicited FETCH."""
    [content] = [item[1] for item in client.fetch(number, "(BODY.PEEK[])")[1] if isinstance(item, tuple)]
    return content


def inbox(server, user="alice@example.org", count=None, folder="INBOX"):
    """The parsed messages; with `count`, when there are at least so many."""
    with server.imap(user) as client:
        until(lambda: int(client.select(folder)[1][0]) >= (count or 0))
        numbers = client.search(None, "ALL")[1][0].split()
        contents = [fetch_whole(client, number) for number in numbers]
    return [email.message_from_bytes(content, policy=email.policy.default) for content in contents]


def statuses(report):
    """{final recipient: its fields} of a delivery status notification."""
    assert report.get_content_type() == "multipart/report" and not report.defects
    blocks = report.get_payload(1).get_payload()
    return {block["Final-Recipient"].partition("; ")[2]: block for block in blocks[1:]}
