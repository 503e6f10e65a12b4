"""One run of a row: its connections, and the values of its placeholders."""

import contextlib
import dataclasses
import functools
import poplib
import re
from collections.abc import Mapping, Sequence
from typing import Any

from line_client import LineClient
from support.jmap import Jmap
from support.sieve import ManageSieve
from wide.admin_client import PATIENCE_SECONDS, Refused
from wide.row import Step
from wide.site import Site

PLACEHOLDER = re.compile(r"\{([a-z_]+)\}")


@dataclasses.dataclass
class Thing:
    """What a placeholder stands for. A trial makes it at its first use, and removes it at the end."""

    make: Step
    remove: Sequence[Step] = ()


class Trial(contextlib.ExitStack):
    def __init__(self, site: Site, templates: Mapping[str, object]) -> None:
        """A template is a Thing, or a value that may contain placeholders."""
        super().__init__()
        self.site, self.templates = site, templates
        self.values: dict[str, Any] = {"n": next(site.numbers)}

    def __getitem__(self, name: str) -> Any:
        if name not in self.values:
            template = self.templates[name] if name in self.templates else self.site.values[name]
            self.values[name] = self.make(template) if isinstance(template, Thing) else self.fill(template)
        return self.values[name]

    def make(self, thing: Thing) -> Any:
        value = self.run(thing.make)
        self.callback(self.remove, thing)
        return value

    def remove(self, thing: Thing) -> None:
        for step in thing.remove:
            with contextlib.suppress(Refused):  # the row may have removed it
                self.run(step)

    def fill(self, template: Any) -> Any:
        """A string that is only a placeholder keeps the type of its value."""
        if isinstance(template, dict):
            return {self.fill(key): self.fill(value) for key, value in template.items()}
        if isinstance(template, list):
            return [self.fill(value) for value in template]
        if not isinstance(template, str):
            return template
        if whole := PLACEHOLDER.fullmatch(template):
            return self[whole[1]]
        return PLACEHOLDER.sub(lambda found: str(self[found[1]]), template)

    def run(self, step: Step) -> Any:
        return step(self)()

    @functools.cached_property
    def imap(self) -> LineClient:
        client = LineClient(self.site.server.port("imap"))
        client.socket.settimeout(PATIENCE_SECONDS)
        self.callback(client.close)
        return client

    @functools.cached_property
    def pop3(self) -> poplib.POP3:
        client = poplib.POP3("127.0.0.1", self.site.server.port("pop3"), PATIENCE_SECONDS)
        self.callback(client.close)
        return client

    @functools.cached_property
    def managesieve(self) -> ManageSieve:
        return self.enter_context(ManageSieve(self.site.server, user=None))

    @functools.cached_property
    def jmap(self) -> Jmap:
        client = Jmap(self.site.server, self["address"])
        client.extensions = [uri for uri in client.session["capabilities"] if not uri.startswith("urn:ietf:")]
        return client
