"""Each kind of client against each kind of recipient and claimed sender: what is accepted, filtered and signed."""

import itertools

import pytest

from support.neighbours import CAROL, GATEWAY, INNER, NETWORK, STRANGER, parsed, received_from
from support.sending import inbox, message

SOURCES = {"stranger": STRANGER, "gateway": GATEWAY, "network": NETWORK, "inner server": INNER}
LOGINS = {"user": "alice@{}", "application": "tickets@{}"}
STRANGERS = ("stranger", "gateway")
SENDERS = {"foreign": CAROL, "local": "alice@{}", "subdomain": "pay@hr.{}", "junk": CAROL}

# The address, where accepted mail arrives, and the refusals for strangers and for the other clients.
RECIPIENTS = {
    "user": ("bob@{}", "mailbox", None, None),
    "closed group": ("staff@{}", "mailbox", "550 5.7.2", None),
    "forward": ("partner@{}", "outside", None, None),
    "outside": ("dave@far.test", "outside", "550 5.7.1", None),
    "inner domain": ("Team+Token@lists.{}", "inner", None, None),
    "split domain": ("erin+x@{}", "inner", None, None),
    "alias to inner": ("team@{}", "inner", None, None),
    "unknown there": ("gone@lists.{}", None, "550 5.1.1", "550 5.1.1"),
    "below inner": ("team@sub.lists.{}", "outside", "550 5.7.1", None),
    "percent": ("dave%far.test@lists.{}", None, "550 5.1.3", "550 5.1.3"),
}


def expected(client, recipient, sender, is_tenant, withholds_junk):
    """A refusal; or the place, whether the MX checks ran, and whether the mail is signed."""
    _, place, for_strangers, for_others = RECIPIENTS[recipient]
    is_stranger = client in STRANGERS
    if client in LOGINS and sender in ("foreign", "subdomain"):
        return "550 5.7.1"
    if refusal := for_strangers if is_stranger else for_others:
        return refusal
    if recipient == "closed group" and is_tenant and client not in LOGINS:
        return "550 5.7.2"  # a trusted network is the operator's
    if is_stranger and sender == "local":
        return "550 5.7.26"
    is_guarded = place == "inner" or (recipient == "forward" and withholds_junk)
    if is_guarded and (sender == "junk" or (is_stranger and sender == "subdomain")):
        return ("quarantine",)
    if place == "mailbox":
        return ("junk folder" if sender == "junk" else place, is_stranger, False)
    # A parent's key signs only what leaves directly.
    has_key = (
        sender == "local" or client in LOGINS or (sender == "subdomain" and recipient in ("outside", "below inner"))
    )
    return (place, is_stranger, not is_stranger and has_key)


def prepare(site, domain, is_tenant):
    if domain != "example.org":
        site.add_domain(domain)
    if is_tenant:
        site.ctl("tenant", "add", "shop", domain)
        site.ctl("tenant", "limit", "shop", "--route", "shop")
    site.add_user(f"alice@{domain}")
    site.add_user(f"bob@{domain}")
    site.add_user(f"tickets@{domain}")
    site.ctl("user", "send-as", f"tickets@{domain}", domain)
    site.ctl("alias", "set", f"staff@{domain}", f"bob@{domain}")
    site.ctl("alias", "policy", f"staff@{domain}", "--writers", "users")
    site.ctl("alias", "set", f"partner@{domain}", "dave@far.test")
    site.ctl("alias", "set", f"team@{domain}", f"team@lists.{domain}")
    site.inner.replies[f"gone@lists.{domain}"] = "550 5.1.1 No such user"


def send(site, domain, case):
    client, recipient, sender = case
    author = SENDERS["local" if client in LOGINS and sender == "junk" else sender].format(domain)
    content = message("/".join(case), author, fields="X-Junk: yes\r\n" * (sender == "junk"))
    to = RECIPIENTS[recipient][0].format(domain)
    if client in LOGINS:
        return site.send(to, content, author, client=site.submission(LOGINS[client].format(domain)))
    return site.arrive(SOURCES[client], to, received_from(STRANGER).encode() + content, author)


def arrivals(site, domain):
    places = {
        "mailbox": inbox(site, f"bob@{domain}"),
        "junk folder": inbox(site, f"bob@{domain}", folder="Junk"),
        "inner": map(parsed, site.inner.mails),
        "outside": map(parsed, site.outside.mails),
    }
    for place, mails in places.items():
        for mail in mails:
            yield mail["Subject"], (place, "Authentication-Results" in mail, "DKIM-Signature" in mail)


@pytest.mark.parametrize(
    ("domain", "is_tenant", "withholds_junk"),
    [("example.org", False, True), ("shop.test", True, True), ("club.test", False, False)],
    ids=["operator", "tenant", "junk is forwarded"],
)
def test_what_is_accepted_filtered_and_signed(site, domain, is_tenant, withholds_junk):
    prepare(site, domain, is_tenant)
    cases = list(itertools.product(SOURCES | LOGINS, RECIPIENTS, SENDERS))
    kept_before = {mail["id"] for mail in site.kept()}
    found = {"/".join(case): [] for case in cases}
    with site.reloaded({} if withholds_junk else {"outbound.withhold_junk": "no"}):
        for case in cases:
            reply = send(site, domain, case)
            if not reply.startswith("250"):
                found["/".join(case)].append(" ".join(reply.split()[:2]))
        site.drain()
    for name, arrival in arrivals(site, domain):
        found[name].append(arrival)
    for mail in site.kept():
        if mail["id"] not in kept_before:
            found[mail["subject"]].append(("quarantine",))

    assert found == {"/".join(case): [expected(*case, is_tenant, withholds_junk)] for case in cases}
    addresses = {f"Team+Token@lists.{domain}", f"erin+x@{domain}", f"team@lists.{domain}"}
    assert set(site.inner.recipients()) == addresses
    assert all(mail.sender == parsed(mail)["From"] for mail in site.inner.mails)
