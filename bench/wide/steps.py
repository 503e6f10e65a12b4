"""A step for a request in each protocol. Its arguments may contain placeholders, and it verifies the reply."""

import functools
import re
import urllib.parse
from collections.abc import Callable
from typing import Any

from wide import data
from wide.admin_client import AdminClient, Refused
from wide.row import Action, Step
from wide.trial import Trial


def require(condition: object, reply: object) -> None:
    if not condition:
        raise Refused(str(reply)[:600])


def python(function: Callable[[Trial], Any]) -> Step:
    return lambda trial: functools.partial(function, trial)


def pick(step: Step, *path: str | int) -> Step:
    return python(lambda trial: functools.reduce(lambda value, key: value[key], path, trial.run(step)))


def giving(template: str, *steps: Step) -> Step:
    """Runs the steps one by one. Its result is the filled template."""

    def run(trial: Trial) -> Any:
        for step in steps:
            trial.run(step)
        return trial.fill(template)

    return python(run)


def make(name: str) -> Step:
    """Makes a placeholder's value now, and not at its first use."""
    return giving(f"{{{name}}}")


def has_failures(counts: Any) -> bool:
    return isinstance(counts, dict) and any(re.search("fail|error", key) and value for key, value in counts.items())


def admin(request: str, body: object = None, *, via: Callable[[Trial], AdminClient] | None = None) -> Step:
    """`request` is a method and a path. `via` gives another client than that of the control socket."""

    def prepare(trial: Trial) -> Action:
        (method, path), content = trial.fill(request).split(" ", 1), trial.fill(body)
        client = via(trial) if via else trial.site.admin

        def run() -> Any:
            reply = client.ask(method, path, content)
            require(method == "GET" or not has_failures(reply), reply)
            return reply

        return run

    return prepare


def all_pages(request: str, body: dict[str, object] | None = None) -> Step:
    """Repeats the request until its reply has no `next`, which goes into the body if there is one."""

    def prepare(trial: Trial) -> Action:
        (method, path), content = trial.fill(request).split(" ", 1), trial.fill(body)

        def run() -> None:
            after: dict[str, str] = {}
            while True:
                query = f"{'&' if '?' in path else '?'}{urllib.parse.urlencode(after)}" if after and not body else ""
                reply = trial.site.admin.ask(method, path + query, content and content | after)
                require(not has_failures(reply), reply)
                if not reply.get("next"):
                    return
                after = {"after": reply["next"]}

        return run

    return prepare


def task(request: str, body: object = None, *, kind: str = "", counts: str = "") -> Step:
    """Starts a task and waits for its end. It must have counted something under `counts`."""

    def prepare(trial: Trial) -> Action:
        start = admin(request, body)(trial)

        def run() -> Any:
            started = start()
            ended = trial.site.end_of(started["id"])
            require(ended["state"] == "done" and not has_failures(ended["counts"]), ended)
            require(kind in ("", ended["kind"]) and (not counts or ended["counts"].get(counts)), ended)
            return started

        return run

    return prepare


def imap(command: str, expect: str = "") -> Step:
    """Its result is the match of `expect` in the response."""

    def prepare(trial: Trial) -> Action:
        line, client, pattern = trial.fill(command).encode(), trial.imap, re.compile(trial.fill(expect))

        def run() -> Any:
            response = b"".join(client.imap(line)).decode()
            require(found := pattern.search(response), response)
            return found

        return run

    return prepare


def pop3(command: str, *, lines: bool = False) -> Step:
    """`lines`: the response has several."""

    def prepare(trial: Trial) -> Action:
        client: Any = trial.pop3  # poplib has no public way to send a given line
        return functools.partial(client._longcmd if lines else client._shortcmd, trial.fill(command))

    return prepare


def managesieve(command: str) -> Step:
    def prepare(trial: Trial) -> Action:
        line, client = trial.fill(command), trial.managesieve
        return lambda: require((status := client.status(line)).startswith("OK"), status)

    return prepare


def jmap(method: str, **arguments: object) -> Step:
    def prepare(trial: Trial) -> Action:
        filled, client = trial.fill(arguments), trial.jmap

        def run() -> Any:
            name, result, _ = client.first_response(method, filled)
            refusals = [value for key, value in result.items() if re.match("not[A-Z]|error", key) and value]
            require(name == method and not refusals, result)
            return result

        return run

    return prepare


def deliver(to: str = "{address}", sender: str = "sender@example.net") -> Step:
    """By LMTP. Its result is the Message-ID."""

    def prepare(trial: Trial) -> Action:
        recipient = trial.fill(to)
        content, client = data.mail(trial.site, to=recipient), trial.enter_context(trial.site.server.lmtp())
        client.ehlo()

        def run() -> str:
            client.sendmail(sender, [recipient], content)
            return data.message_id(content)

        return run

    return prepare
