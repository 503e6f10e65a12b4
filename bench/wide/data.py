"""Fills a site. Alice has the messages, the folders and the journal, and sees the sharers' folders."""

import base64
import email.utils
import itertools
import re

from line_client import LineClient
from rounds import flush
from support.jmap import Jmap
from support.server import PASSWORD
from wide.row import ALIASES, FOLDERS, LOGS, MESSAGES, QUEUE, SHARERS, USERS
from wide.site import ALICE, BOB, CAROL, DOMAIN, SUSPECT, TEAM, Site, log_in

SENDER, DISCARDER, MOVER = (f"{name}@{DOMAIN}" for name in ("sender", "discarder", "mover"))
RARE_WORD = "xylophonic"  # in one of Alice's messages
CIRCULAR = "circular"  # the subject of the one message that each ordinary user has
BODY_BYTES = 1000
THREAD_SIZE = 5
GROUP_SIZE = 10
APPEND_MAX = 100
QUARANTINE_SHARE = 5


def encoded(content: str) -> str:
    return base64.b64encode(content.encode()).decode()


def mail(site: Site, *, subject: str = "", author: str = "", to: str = ALICE, fields: str = "") -> str:
    text = site.text
    date = email.utils.formatdate(text.random.randrange(1_500_000_000, 1_700_000_000))
    return (
        f"From: {author or text.phrase(1) + '@example.net'}\r\nTo: {to}\r\nSubject: {subject or text.phrase(5)}\r\n"
        f"Date: {date}\r\nMessage-ID: <{next(site.numbers)}@example.net>\r\n{fields}\r\n{text.body(BODY_BYTES)}"
    )


def message_id(content: str) -> str:
    return str(re.findall("Message-ID: <(.*)>", content)[0])


def threads(site: Site, count: int) -> list[str]:
    mails: list[str] = []
    while len(mails) < count:
        subject = site.text.phrase(5)
        mails.append(mail(site, subject=subject))
        reference = f"References: <{message_id(mails[-1])}>\r\n"
        mails += [mail(site, subject=f"Re: {subject}", fields=reference) for _ in range(THREAD_SIZE - 1)]
    return mails[:count]


def literal(content: str) -> str:
    return f"{{{len(content)}+}}\r\n{content}"


def append(client: LineClient, folder: str, mails: list[str]) -> None:
    for first in range(0, len(mails), APPEND_MAX):
        client.imap(f"APPEND {folder} {' '.join(map(literal, mails[first : first + APPEND_MAX]))}".encode())


def add_batch(site: Site, client: LineClient, folder: str) -> None:
    client.imap(f"CREATE {folder}".encode())
    append(client, folder, threads(site, site.batch))


def folder_names(site: Site) -> list[str]:
    numbers = range(site.sizes[FOLDERS])
    return [f"Tree/group{n // GROUP_SIZE}" + (f"/folder{n}" if n % GROUP_SIZE else "") for n in numbers]


def sharers(site: Site) -> list[str]:
    return [f"sharer{number}@{DOMAIN}" for number in range(site.sizes[SHARERS])]


def aliases(site: Site) -> dict[str, str]:
    return {f"alias{n}@{DOMAIN}": f"user{n % site.sizes[USERS]}@{DOMAIN}" for n in range(site.sizes[ALIASES])}


def add_user(site: Site, address: str) -> None:
    site.admin.ask("POST", "users", {"address": address, "password": PASSWORD})


def add_directory(site: Site) -> None:
    ask = site.admin.ask
    ask("POST", "domains", {"name": DOMAIN})
    ask("POST", f"domains/{DOMAIN}/dkim", {"selector": "first", "algorithm": "ed25519"})
    for address in (ALICE, BOB, CAROL, SENDER, DISCARDER):
        add_user(site, address)
    ask("PUT", f"aliases/postmaster@{DOMAIN}", {"targets": [BOB]})
    ask("PUT", f"users/{DISCARDER}/sieve/main", {"source": "discard;", "activate": True})

    for address in (f"user{number}@{DOMAIN}" for number in range(site.sizes[USERS])):
        add_user(site, address)
        content = encoded(mail(site, subject=CIRCULAR, to=address))
        ask("POST", f"users/{address}/messages", {"mailbox": "INBOX", "content": content})
    for alias, target in aliases(site).items():
        ask("PUT", f"aliases/{alias}", {"targets": [target]})


def add_team(site: Site) -> None:
    """Each sharer shares one folder with the team, of which all sharers and Alice are members."""
    ask = site.admin.ask
    for address in sharers(site):
        add_user(site, address)
    ask("PUT", f"aliases/{TEAM}", {"targets": [ALICE, *sharers(site)]})
    for address in sharers(site):
        ask("POST", f"users/{address}/folders", {"path": "Projects"})
        ask("PUT", f"users/{address}/acl?mailbox=Projects", {"identifier": f"${TEAM}", "rights": "lrswipte"})


def fill_account(site: Site) -> None:
    client, mails = site.imap(ALICE), threads(site, site.sizes[MESSAGES])
    rare = site.text.random.randrange(len(mails) // 2, len(mails))
    mails[rare] = mail(site, subject=RARE_WORD) + f"{RARE_WORD}\r\n"
    append(client, "INBOX", mails)
    site.values |= {"uid": rare + 1, "last_uid": rare + 10, "message_id": message_id(mails[rare])}

    add_batch(site, client, "Gone")
    client.imap(b"DELETE Gone")  # for the vault
    for name in folder_names(site):
        client.imap(f"CREATE {name}".encode())
    site.admin.ask("POST", f"users/{ALICE}/subscribe-all")

    client.imap(b"CREATE Work")
    append(client, "Work", threads(site, THREAD_SIZE))
    client.imap(b"SELECT Work")
    for sign in itertools.islice(itertools.cycle("+-"), site.sizes[LOGS]):
        client.imap(rf"STORE 1 {sign}FLAGS.SILENT (\Flagged)".encode())
    client.close()


def fill_queue(site: Site) -> None:
    for number in range(site.sizes[QUEUE]):
        content = mail(site, author=SENDER, to=f"far{number}@remote{number % GROUP_SIZE}.example.net")
        site.admin.ask("POST", f"users/{SENDER}/send", {"content": encoded(content)})


def deliver_many(site: Site, count: int, sender: str, recipient: str) -> None:
    with site.server.lmtp() as client:
        for _ in range(count):
            client.sendmail(sender, [recipient], mail(site, to=recipient))


def fill_old_server(site: Site) -> None:
    site.old.add_user(MOVER)
    client = log_in(site.old.port("imap"), MOVER)
    add_batch(site, client, "Batch")
    client.close()


def fill(site: Site) -> None:
    add_directory(site)
    add_team(site)
    fill_account(site)
    fill_queue(site)
    deliver_many(site, max(site.sizes[QUEUE] // QUARANTINE_SHARE, 1), SUSPECT, CAROL)
    deliver_many(site, site.sizes[LOGS], "list@example.net", DISCARDER)  # only the mail log keeps these
    fill_old_server(site)

    alice = Jmap(site.server, ALICE)
    mailboxes = (
        alice.call("Mailbox/query", filter={"role": "inbox"}),
        alice.call("Mailbox/query", filter={"name": "Work"}),
    )
    [email_id] = alice.call("Email/query", filter={"subject": RARE_WORD})["ids"]
    [found] = alice.call("Email/get", ids=[email_id], properties=["blobId", "threadId"])["list"]
    site.values |= {"inbox": mailboxes[0]["ids"][0], "work": mailboxes[1]["ids"][0], "email": email_id}
    site.values |= {"blob": found["blobId"], "thread": found["threadId"]}
    site.connect_idlers()
    flush(site.server)
