"""An example of an operation, how each protocol runs one, and what its reply claims."""

import contextlib
import enum
import imaplib
import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass

from admin.interrupted.company import ALICE
from support.jmap import Jmap
from support.patience import deadline
from support.sieve import ManageSieve

# How replies say that a request has failed for now, and what it has done so far.
PARTLY_DONE = "can be repeated|^451 4|stays in the repository for|could not be recorded"


class Claim(enum.Enum):
    DONE = "is done"
    UNCHANGED = "changed nothing"
    UNKNOWN = "may be partly done"
    REFUSED = "was refused for good"


@dataclass
class Example:
    """`begin(server, ids)` is a context that connects, and gives a function that returns (Claim, the reply)."""

    covers: str
    begin: Callable
    variant: str = ""
    prepare: Callable | None = None  # (server, ids), before the state is saved
    settings: Callable | None = None  # (server) -> further settings
    creates: bool = False  # a repetition after an unknown outcome may leave a duplicate
    duplicate: Callable | None = None  # (server) makes that duplicate, if a second run of the operation does not
    loss_shows: str = ""  # what its reply or the state says when it goes on without lost content
    runs: str = ""  # the kind of task that it starts

    @property
    def name(self):
        return " ".join(filter(None, [self.covers, self.variant])).replace("/", ".").replace(" ", "_")


def fill(value, ids):
    return value(ids) if callable(value) else value


def reports_failures(body):
    return isinstance(body, dict) and any(re.search("fail|error", key) and item for key, item in body.items())


def await_tasks(server):
    end = deadline(60)
    while any(task["state"] in ("queued", "running") for task in server.do("GET", "tasks")["tasks"]):
        assert time.monotonic() < end, server.do("GET", "tasks")
        time.sleep(0.005)


def claim_of(response):
    if response.status < 300:
        is_partial = reports_failures(response.body) or re.search("repeat|cannot|could not|yet", response.warning)
        return Claim.UNKNOWN if is_partial else Claim.DONE
    detail = response.body["detail"]
    if "nothing was changed" in detail:
        return Claim.UNCHANGED
    return Claim.UNKNOWN if re.search(PARTLY_DONE, detail) else Claim.REFUSED


def route(covers, body=None, *, query="", at=None, **more):
    """`at` has the values of the route's parameters. Others come from the company's ids, and the address is Alice's."""
    method, template = covers.split()

    @contextlib.contextmanager
    def begin(server, ids):
        values = {"address": ALICE, "account": ALICE, "domain": "example.org"} | ids | fill(at or {}, ids)

        def run():
            response = server.ask(method, f"/v1/{template.format(**values)}{query}", fill(body, ids))
            if response.status >= 300 or "runs" not in more:
                return claim_of(response), response

            task = server.await_task(response.body["id"])
            assert task["kind"] == more["runs"]
            is_whole = task["state"] == "done" and not reports_failures(task["counts"])
            return (Claim.DONE if is_whole else Claim.UNKNOWN), task

        yield run

    return Example(covers, begin, **more)


def task(kind, subject=None, **more):
    body = {"kind": kind} | ({"subject": subject} if subject else {})
    return route("POST tasks", body, variant=kind, runs=kind, **more)


def imap(command, *, user=ALICE, selected=None, literal=None, **more):
    name, _, arguments = command.partition(" ")

    @contextlib.contextmanager
    def begin(server, ids):
        client = server.imap(user)
        if selected:
            assert client.select(selected)[0] == "OK"

        def run():
            client.literal = literal and literal.encode()
            try:
                status, [text] = client.xatom(
                    *(["UID"] if selected and arguments else []), name, *filter(None, [arguments])
                )
            except imaplib.IMAP4.abort as bye:
                return Claim.UNKNOWN, bye
            if status == "OK":
                return Claim.DONE, text
            if not text.startswith(b"[UNAVAILABLE]"):
                return Claim.REFUSED, text
            return Claim.UNCHANGED, text

        with contextlib.closing(client.sock), client.file:
            yield run

    return Example(f"IMAP {name}", begin, **more)


def managesieve(command, **more):
    @contextlib.contextmanager
    def begin(server, ids):
        with ManageSieve(server) as client:

            def run():
                status = client.status(command)
                if status.startswith("OK"):
                    return Claim.DONE, status
                if status.startswith("BYE"):
                    return Claim.UNKNOWN, status
                return (Claim.UNCHANGED if "(TRYLATER)" in status else Claim.REFUSED), status

            yield run

    return Example(f"ManageSieve {command.split()[0]}", begin, **more)


def jmap(method, arguments, *, user=ALICE, **more):
    """`arguments(client)` may ask for ids, before the fault is set."""

    @contextlib.contextmanager
    def begin(server, ids):
        client = Jmap(server, user)
        account = {} if method.startswith("Push") else {"accountId": client.account}
        request = {
            "using": list(client.session["capabilities"]),
            "methodCalls": [[method, account | arguments(client), "c"]],
        }

        def run():
            reply = client.post(request)
            if reply.status != 200:
                return (Claim.UNCHANGED if reply.status == 503 else Claim.REFUSED), reply.body
            responses = reply.json()["methodResponses"]
            errors = [result for name, result, _ in responses if name == "error"]
            for _, result, _ in responses:
                errors += [
                    one for key, ones in result.items() if re.match("not[A-Z]", key) and ones for one in ones.values()
                ]
            types = {error["type"] for error in errors}

            # RFC 8620 3.6.2: only after serverPartialFail may the state have changed.
            if not types - {"serverFail", "serverUnavailable", "rateLimit"}:
                is_partial = len(responses) > 1 or "known" in json.dumps(errors)
                return (Claim.DONE if not types else Claim.UNKNOWN if is_partial else Claim.UNCHANGED), responses
            return (Claim.UNKNOWN if types == {"serverPartialFail"} else Claim.REFUSED), responses

        yield run

    return Example(f"JMAP {method}", begin, **more)
