"""The guide's recipes for an inner server and a gateway, each with a real Postfix."""

import pytest

from support.neighbours import CAROL, FORGER, GATEWAY, INNER, STRANGER, new_site, parsed, recipe, settings_of
from support.patience import until
from support.postfix import Postfix
from support.sending import inbox, message, statuses
from support.sieve import put_script
from support.smtp_peer import Remote

ALICE, BOB, SALES = "alice@example.org", "bob@example.org", "info@sales.example.org"


def test_an_inner_server(tmp_path):
    with new_site(tmp_path) as site, Remote() as mailboxes:
        store = mailboxes.address.partition(":")[2]
        postfix = Postfix(
            {BOB: store, SALES: store},
            relay_domains="example.org, sales.example.org",
            relay_recipient_maps=f"inline:{{ {ALICE}=x, {BOB}=x, {SALES}=x, nowhere@example.org=x }}",
            default_transport="smtp",
            smtp_bind_address=INNER,
        )
        addresses = {
            "192.0.2.10:25": f"127.0.0.1:{postfix.port}",
            "192.0.2.10": INNER,
            "[mail.example.org]:25": f"[127.0.0.1]:{site.port('smtp')}",
            "/etc/holdfast": tmp_path,
        }
        routes, settings, main_cf = recipe("An inner server", addresses)
        (tmp_path / "routes.yaml").write_text(routes)
        postfix.parameters |= dict(map(str.strip, line.split("=")) for line in main_cf.splitlines())
        site.settings |= settings_of(settings)
        site.begin().add_user(ALICE)
        assert site.arrive(STRANGER, BOB).startswith("451")
        assert site.arrive(STRANGER, ALICE).startswith("250")

        with postfix:
            assert site.arrive(STRANGER, [ALICE, BOB, SALES]).startswith("250")
            until(lambda: mailboxes.recipients() == [BOB, SALES])
            assert all(mail.sender == CAROL and "DKIM-Signature" not in parsed(mail) for mail in mailboxes.mails)
            for unknown in ("gone@example.org", "gone@sales.example.org"):
                assert site.arrive(STRANGER, unknown).startswith("550 5.1.1")

            assert site.arrive("127.0.0.1", [ALICE, CAROL], sender=BOB, port=postfix.port).startswith("250")
            [sent] = until(lambda: site.outside.mails)
            assert sent.sender == BOB and "d=example.org" in parsed(sent)["DKIM-Signature"]
            assert inbox(site, ALICE, 3)[2]["From"] == BOB

            # Each server takes this address for the other's.
            assert site.send("nowhere@example.org", sender=ALICE, client=site.submission()).startswith("250")
            assert statuses(inbox(site, ALICE, 4)[3])["nowhere@example.org"]["Status"] == "5.4.6"


@pytest.mark.parametrize("has_content_filter", [False, True])
def test_a_gateway(tmp_path, has_content_filter):
    with new_site(tmp_path) as site, Remote() as bounces:
        [settings] = recipe("A gateway", {"192.0.2.25": GATEWAY})
        site.settings |= settings_of(settings)
        site.begin().add_user(ALICE)
        put_script(site, 'require "vacation"; vacation "I am away.";', ALICE)
        site.ctl("alias", "set", "staff@example.org", ALICE)
        site.ctl("alias", "policy", "staff@example.org", "--writers", "users")
        site.ctl("alias", "set", "partner@example.org", "gone@far.test")
        site.outside.replies["gone@far.test"] = "550 5.1.1 No such user"
        transports = {"example.org": site.port("smtp"), "example.net": bounces.address.partition(":")[2]}
        with (
            Postfix(transports, smtp_bind_address=GATEWAY) as last,
            Postfix({"example.org": last.port}, myhostname="first.test") as first,
        ):

            def send(source, to, author=CAROL):
                content = message(author=author, fields=f"To: {to}\r\n")
                port = first.port if has_content_filter else last.port
                assert site.arrive(source, to, content, port=port).startswith("250")

            send(STRANGER, ALICE)
            assert "dmarc=pass" in inbox(site, ALICE, 1)[0]["Authentication-Results"]
            [reply] = until(lambda: site.outside.mails)
            assert list(reply.recipients) == [CAROL] and b"I am away." in reply.content
            send(STRANGER, "partner@example.org")
            until(lambda: site.outside.recipients() == [CAROL, CAROL])
            assert parsed(site.outside.mails[1]).get_content_type() == "multipart/report"

            send(FORGER, ALICE)
            send(STRANGER, "staff@example.org")
            send(STRANGER, "partner@example.org", ALICE)
            until(lambda: len(bounces.mails) == 3)
            codes = [status["Status"] for mail in bounces.mails for status in statuses(parsed(mail)).values()]
            assert sorted(codes) == ["5.7.2", "5.7.26", "5.7.26"] and site.counts(ALICE) == [1]
