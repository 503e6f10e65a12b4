"""Rows that show how long one user's long requests, or push, hold up another user's short commands."""

import concurrent.futures
import functools

from wide.jmap_rows import PRIVATE_MAIL, open_teams_push
from wide.row import Action, Row, Step
from wide.steps import jmap, python, require
from wide.trial import Trial

JMAP_REQUESTS = 8  # jmap.max_concurrent_requests
CONNECTIONS = 20  # more than the threads for long responses


def at_once(actions: list[Action]) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        list(pool.map(lambda action: action(), actions))


def on_many_connections(command: bytes) -> Step:
    """The client reads the responses in turn, so that its own work delays no probe."""

    def prepare(trial: Trial) -> Action:
        clients = [trial.site.imap(trial["address"]) for _ in range(CONNECTIONS)]
        for client in clients:
            trial.callback(client.close)
            client.imap(b"EXAMINE INBOX")

        def run() -> None:
            for client in clients:
                client.socket.sendall(b"a %s\r\n" % command)
            for client in clients:
                status = next(line for line in client.file if line.startswith(b"a "))
                require(status.startswith(b"a OK"), status)

        return run

    return prepare


def many_requests(step: Step) -> Step:
    return lambda trial: functools.partial(at_once, [step(trial) for _ in range(JMAP_REQUESTS)])


def beside(operation: str, step: Step, *before: Step) -> Row:
    return Row(operation, step, "another user's longest wait", before=before, neighbour=True)


ROWS = [
    beside("JMAP push", PRIVATE_MAIL, python(open_teams_push)),
    beside("JMAP Mailbox/get", many_requests(jmap("Mailbox/get", properties=["totalThreads"]))),
    beside("IMAP LIST", on_many_connections(b'LIST "" * RETURN (STATUS (MESSAGES UNSEEN))')),
    beside("IMAP SEARCH", on_many_connections(b"SEARCH RETURN (COUNT) FROM example.net")),
]
