"""The first screen of the administrator's page on a cluster: levels, repair, a write whose outcome is not known."""

import pytest

from support.console import Page, admin
from support.cql_proxy import DROP_REPLY, DROP_REQUEST, SILENT, Fault, is_lwt, is_serial_read
from support.page import TOKEN, browser, cards_without_action, picture, scheme, sign_in, text_of, until
from test_uncertain import lossy_server


def test_levels_repair_and_an_uncertain_write_have_their_cards(browser, cassandra, keyspace, tmp_path):
    token = tmp_path / "token"
    token.write_text(TOKEN)
    with lossy_server(cassandra, keyspace, tmp_path) as (server, proxy):
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        server.settings["admin.token_file"] = token
        server.restart()
        server.add_user("alice@example.org")
        client = server.imap()
        faults = [Fault(DROP_REPLY, match=is_lwt, then=SILENT), Fault(DROP_REQUEST, match=is_serial_read, then=SILENT)]
        for fault in faults:
            proxy.add(fault)
        with pytest.raises(client.abort, match="may have been applied"):
            client.append("INBOX", None, None, b"Subject: lost\r\n\r\nx\r\n")
        (entry,) = server.ctl_json("uncertain", "list")["uncertain"]
        sign_in(browser, server)
        browser.execute_script("location.hash = '#storage'")
        until(browser, lambda: text_of(browser, "#card-nodes"))
        shown = text_of(browser, ".cards")
        for text in ("Consistency of reads", "Consistency of writes", "Consistency of deletes", "primary level: local_quorum", "Last repair", "never",
                     "nodetool repair", "nodetool status", "The oldest has been unresolved for", f"Resolve {entry['operation'][:8]}"):
            assert text in shown, text
        assert set(cards_without_action(browser)) <= {"Dead letters"}
        for mode in ("light", "dark"):
            scheme(browser, mode)
            picture(browser, f"cluster-{mode}")
        scheme(browser, "")
        for fault in faults:
            proxy.remove(fault)
        until(browser, lambda: "The outcome of every write is known." in text_of(browser, ".cards"), 60)
        client.logout()


def test_a_level_is_pinned_and_released_by_clicking(browser, cassandra, keyspace, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    with lossy_server(cassandra, keyspace, tmp_path) as (server, _):
        server.settings |= {"admin.listen": f"127.0.0.1:{server.port('admin')}", "admin.token_file": tmp_path / "token"}
        server.settings["consistency.write_fallback_consistency"] = "quorum"
        server.restart()
        server.add_user("alice@example.org")
        page = Page(browser)
        sign_in(browser, server)
        page.visit("Storage")
        page.press("pin-write-fallback")
        page.shows("Pinned to its fallback level", "#card-write_level")
        server.deliver("Subject: pinned\r\n\r\nx\r\n")
        with server.imap() as client:
            assert client.select() == ("OK", [b"1"])
        page.press("release-write")
        page.lacks("Pinned", "#card-write_level")
        assert {level["pinned"] for level in admin(server, "GET", "/v1/consistency")["levels"]} == {"no"}
