"""One server whose outside mail goes to a sink, and a tenant of its own for each test."""

import email
import email.policy
import itertools
import re

import pytest

from support.console import Page, admin, basic, call
from support.page import TOKEN, browser  # noqa: F401
from support.sending import sending_to
from support.server import PASSWORD, Server
from support.smtp_peer import Remote

numbers = itertools.count(1)


class Site(Server):
    def begin(self, remote, settings=None):
        (self.folder / "token").write_text(TOKEN)
        self.remote = remote
        self.settings = sending_to(remote) | {
            "domains": "example.org",
            "admin.listen": f"127.0.0.1:{self.port('admin')}",
            "admin.self_service_listen": f"127.0.0.1:{self.port('self_service')}",
            "admin.self_service_listen_tls": f"127.0.0.1:{self.port('self_service_tls')}",
            "admin.token_file": self.folder / "token",
            "admin.failure_delay": "1 ms",
            "admin.users": "chief@example.org",
            "auth.failure_delay": "0",
            "dkim.key_for_new_domains": "no",
            **(settings or {}),
        }
        return self.start()

    def do(self, method, path, body=None):
        return admin(self, method, f"/v1/{path}", body)

    def as_token(self, token, method, path, body=None):
        return call(self.port("admin"), f"Bearer {token['token']}", method, f"/v1/{path}", body)

    def own(self, user, method, path, body=None, password=PASSWORD, code=None):
        return call(self.port("self_service"), basic(user, password), method, f"/v1/users/{user}{path}", body, code)

    def anonymous(self, path, **body):
        return call(self.port("self_service"), None, "POST", f"/v1/{path}", body)

    def token(self, role="admin", **scope):
        return self.do("POST", "tokens", {"name": "test", "role": role, **scope})

    def tenant(self):
        """Its name, and its domain."""
        name = f"firm{next(numbers)}"
        self.do("POST", "tenants", {"name": name, "domains": [f"{name}.example"]})
        return name, f"{name}.example"

    def user(self, domain="example.org"):
        address = f"user{next(numbers)}@{domain}"
        self.add_user(address)
        return address

    def sent_to(self, address):
        self.settle()
        mails = [mail for mail in self.remote.mails if address in mail.recipients]
        return [email.message_from_bytes(mail.content, policy=email.policy.default) for mail in mails]

    def mailed_secret(self, address):
        return re.search(r"/link\.html#(\S+)", self.sent_to(address)[-1].get_content())[1]

    def give_recovery_address(self, user, password=PASSWORD):
        outside = f"private{next(numbers)}@example.net"
        assert self.own(user, "PUT", "/recovery-address", {"address": outside}, password)[0] == 204
        assert self.anonymous("link/redeem", secret=self.mailed_secret(outside))[0] == 204
        return outside

    def page_url(self, path=""):
        return f"https://127.0.0.1:{self.port('self_service_tls')}/{path}"


@pytest.fixture(scope="session")
def remote():
    with Remote() as made:
        yield made


@pytest.fixture(scope="session")
def site(tmp_path_factory, remote):
    with Site(tmp_path_factory.mktemp("own")) as server:
        yield server.begin(remote)


@pytest.fixture
def new_site(tmp_path):
    with Site(tmp_path) as server:
        yield server


@pytest.fixture
def page(browser):  # noqa: F811
    made = Page(browser)
    yield made
    made.check_log()
