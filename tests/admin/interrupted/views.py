"""What a server shows of its state: every reading route, logins and recipients."""

import itertools
import json
import re
import socket

from admin.interrupted.company import ALICE, BOB, BOSS, CALENDAR_OWNER, CAROL, NEW_DOMAIN, NEWCOMER, PLAIN_DOMAIN, TEAM
from support.server import PASSWORD

USERS = [ALICE, BOB, CAROL, BOSS, NEWCOMER]
# The values of each parameter of a route. A route with another parameter fails the check until it is listed.
VALUES = {
    "address": USERS,
    "account": USERS,
    "account_id": [CALENDAR_OWNER],
    "domain": ["example.org", PLAIN_DOMAIN, NEW_DOMAIN, "shop-two.test", "spelling.test"],
    "scope": [ALICE, "example.org", PLAIN_DOMAIN],
    "tenant": ["shop", "firm"],
    "repository": ["quarantine"],
    "script": ["main", "file"],
    "mailbox": ["INBOX", "Work", "Archive"],
}
ALIASES = [TEAM, ALICE, NEWCOMER]
# Routes that show no lasting state, or only what another route lists.
UNREAD = {
    "the process": "health ready metrics openapi.json v1/tests/idle v1/health v1/status v1/sessions v1/consistency "
    "v1/nodes v1/overview v1/history v1/bus v1/caller v1/certificate v1/task-kinds v1/rules v1/data-centers v1/store "
    "v1/users/{address}/locks v1/users/{address}/index v1/consumers v1/extensions/{extension} v1/checkpoints "
    "v1/config",
    "how the state came about": "v1/tasks v1/tasks/{task} v1/trace/{id} v1/mail-log v1/users/{account}/journal "
    "v1/users/{address}/undo v1/users/{address}/undo/{task} v1/uncertain/{operation} v1/backup v1/blobs",
    "one item of a list": "v1/users/{account}/vault/{message} v1/dead-letters/{letter} v1/queue/mails/{mail} "
    "v1/users/{address}/messages/{uid} v1/users/{address}/messages/{uid}/content v1/domains/{domain}/dkim/{selector} "
    "v1/users/{address}/contents/{uid}/{last_uid} "
    "v1/repositories/{repository}/mails/{mail} v1/repositories/{repository}/mails/{mail}/content "
    "v1/repositories/{repository}/mails/{mail}/preview v1/queue/mails/{mail}/subject",
    "DNS": "v1/domains/{domain}/dns v1/domains/{domain}/dns/check v1/domains/{domain}/diagnosis",
    "what a search has found": "v1/mail-searches v1/mail-searches/{search} v1/mail-searches/{search}/hits "
    "v1/mail-searches/{search}/hits/{hit} v1/mail-searches/{search}/waiting v1/mail-searches/{search}/tasks/{task}",
}
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
CHOSEN_SELECTOR = re.compile(r"^(rsa|ed25519)-\d{8}-[0-9a-f]{4}")
# Times, random secrets, and numbers that count attempts.
VARYING = re.compile(
    r".*_[um]s|.*modseq|uidvalidity|uidnext|uid|operation|password_hash|record_value|age_s|next|logins|counts"
)


def reading_paths(api):
    unread = {f"/{route}" for routes in UNREAD.values() for route in routes.split()}
    assert unread <= api["paths"].keys(), unread - api["paths"].keys()
    paths = []
    for route, methods in api["paths"].items():
        if "get" not in methods or route in unread:
            continue
        query = [
            one["name"] for one in methods["get"].get("parameters", []) if one["in"] == "query" and one.get("required")
        ]
        template = route + "".join(f"{'&' if i else '?'}{name}={{{name}}}" for i, name in enumerate(query))
        names = re.findall(r"\{(\w+)\}", template)
        assert set(names) <= VALUES.keys(), f"{route}: add its parameters to VALUES, or the route to UNREAD"
        values = VALUES | ({"address": ALIASES} if route.startswith("/v1/aliases") else {})
        for chosen in itertools.product(*(values[name] for name in names)):
            paths.append(template.format(**dict(zip(names, chosen, strict=True))))
    return paths


def steady(value, known):
    """Without what differs between two runs that do the same. `known`: the ids that both have."""
    if isinstance(value, dict):
        return {key: steady(item, known) for key, item in value.items() if not VARYING.fullmatch(key)}
    if isinstance(value, list):
        return sorted((steady(item, known) for item in value), key=json.dumps)
    if isinstance(value, str):
        value = CHOSEN_SELECTOR.sub("SELECTOR", value)
    if isinstance(value, str) and "tmp" in value:
        value = re.sub(r"tmp[2-9]\w{12}@", "THROWAWAY@", value)
    if isinstance(value, str) and len(value) >= 36:
        value = re.sub(r"UIDVALIDITY=\d+(/;UID=\d+)?", "UIDVALIDITY", value)
        return UUID.sub(lambda id: id[0] if known is None or id[0] in known else "NEW", value)
    return value


def converse(port, lines, is_final):
    """Sends all lines at once, and returns the final line of each reply."""
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
        replies = connection.makefile("r", newline="\r\n")
        replies.readline()
        connection.sendall("".join(f"{line}\r\n" for line in lines).encode())
        return [next(reply for reply in replies if is_final(reply)) for _ in lines]


def logins(server, company):
    """{user: the indexes of the passwords that work}"""

    def works(user, password):
        [reply] = converse(server.port("imap"), [f'a LOGIN {user} "{password}"'], lambda line: line[0] == "a")
        return reply.startswith("a OK")

    return {user: [i for i, password in enumerate(company.passwords) if works(user, password)] for user in USERS}


def seen_by_imap(server):
    """What no route shows."""
    with socket.create_connection(("127.0.0.1", server.port("imap")), timeout=60) as connection:
        commands = [
            f"LOGIN {BOB} {PASSWORD}",
            'LIST "" *',
            'LSUB "" *',
            "GETMETADATA Archive /shared/comment",
            "LOGOUT",
        ]
        connection.sendall("".join(f"a {command}\r\n" for command in commands).encode())
        return sorted(line for line in connection.makefile() if re.match(r"\* (LIST|LSUB|METADATA)", line))


def recipients(server):
    addresses = [*USERS, TEAM, "sales-1@example.org", "bob@spelling.test"]
    lines = ["LHLO client", "MAIL FROM:<sender@example.net>", *(f"RCPT TO:<{address}>" for address in addresses)]
    replies = converse(server.port("lmtp"), lines, lambda line: line[3] == " ")
    return {address: reply[:3] for address, reply in zip(addresses, replies[2:], strict=True)}


class Viewer:
    def __init__(self, server, company):
        self.server, self.company = server, company
        self.paths = reading_paths(server.ask("GET", "/openapi.json").body)
        self.known = None
        self.known = set(UUID.findall(json.dumps(self.view())))

    def routes(self, paths):
        shown, absent = {}, ()
        for path in paths:
            if path.startswith(absent):
                continue
            response = self.server.ask("GET", path)
            assert response.status < 500 or "on the old server" in response.body["detail"], (path, response)
            shown[path] = steady(response.body, self.known) if response.status == 200 else response.status
            if response.status == 404 and re.fullmatch(r"/v1/(users|domains)/[^/]+", path):
                absent += (f"{path}/",)
        return shown

    def view(self):
        self.server.settle()
        shown = self.routes(self.paths)
        shown |= {"logins": logins(self.server, self.company), "recipients": recipients(self.server)}
        return shown | {"imap": seen_by_imap(self.server)}


def differences(one, other, at=""):
    if isinstance(one, dict) and isinstance(other, dict):
        for key in sorted(one.keys() | other.keys()):
            yield from differences(one.get(key), other.get(key), f"{at} {key}")
    elif isinstance(one, list) and isinstance(other, list) and one != other:
        only = [item for item in one if item not in other], [item for item in other if item not in one]
        yield f"{at}: {len(one)} items with {only[0]}, instead of {len(other)} with {only[1]}"[:700]
    elif one != other:
        yield f"{at}: {one}, instead of {other}"[:700]
