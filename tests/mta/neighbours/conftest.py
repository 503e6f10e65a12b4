"""`site` is one server with a gateway, a trusted network and a scripted inner server, which is `site.inner`."""

import pytest

from support.neighbours import GATEWAY, INNER, JUNK_RULE, NETWORK, new_site
from support.smtp_peer import Remote

# The first route matches everything, so each test also shows that an inbound route comes before it.
ROUTES = """
- {{name: everything}}
- {{name: shop, rules_only: yes}}
- name: inner
  inbound: yes
  relay: {}
  recipients: [example.org, lists.example.org, shop.test, lists.shop.test, club.test, lists.club.test, guild.test]
"""


@pytest.fixture(scope="package")
def shared_site(tmp_path_factory):
    with Remote() as inner, new_site(tmp_path_factory.mktemp("site")) as site:
        (site.folder / "routes.yaml").write_text(ROUTES.format(inner.address))
        site.inner = inner
        site.settings |= {
            "outbound.routes_file": site.folder / "routes.yaml",
            "outbound.networks": f"{INNER}, {NETWORK}",
            "smtp.gateways": GATEWAY,
            "server.operator": "operator@example.org",
        }
        site.begin().add_user("operator@example.org")
        yield site


@pytest.fixture
def site(shared_site):
    for remote in (shared_site.inner, shared_site.outside):
        remote.replies.clear()
        remote.mails.clear()
        remote.asked.clear()
    yield shared_site
    if shared_site.rules_file.read_text() != JUNK_RULE:
        shared_site.use(JUNK_RULE)
