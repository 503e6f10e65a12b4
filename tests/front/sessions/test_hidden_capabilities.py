"""The operator can hide a capability that a client misuses."""

import pytest

SETTING = "imap.hidden_capabilities"


def offered(client):
    return set(client.capability()[1][-1].decode().split())


def enabled(client, *names):
    assert client.xatom("ENABLE", *names)[0] == "OK"
    return set(b" ".join(client.response("ENABLED")[1]).decode().split())


def test_uidonly_is_hidden_by_default(server):
    with server.imap() as client:
        assert "UIDONLY" not in offered(client)
    server.settings["imap.hidden_capabilities"] = ""
    with server.restart().imap() as client:
        assert "UIDONLY" in offered(client)


def test_a_reload_hides_names_but_leaves_open_connections_alone(server):
    with server.reloaded({SETTING: ""}), server.imap() as early:
        everything = offered(early)
        assert enabled(early, "UIDONLY") == {"UIDONLY"}
        with server.reloaded({SETTING: "uidonly, utf8=accept  CondStore ACL"}), server.imap() as late:
            assert everything - offered(late) == {"UIDONLY", "UTF8=ACCEPT", "CONDSTORE", "QRESYNC", "ACL"}
            assert enabled(late, "UIDONLY", "UTF8=ACCEPT", "QRESYNC", "CONDSTORE", "METADATA") == {"METADATA"}
            early.select()
            with pytest.raises(early.error, match="UIDREQUIRED"):
                early.fetch("1", "(UID)")


def test_every_offered_name_can_be_hidden_but_those_that_clients_need(server):
    with server.reloaded({SETTING: ""}), server.imap() as client:
        needed = {name for name in offered(client) if name == "IMAP4rev1" or "LIMIT=" in name}
        with server.reloaded({SETTING: " ".join(offered(client) - needed)}):
            assert offered(client) == needed


@pytest.mark.alarms
def test_a_refused_name_changes_nothing(server):
    for name, reason in [
        ("UIDONLYY", "is not one of"),
        ("UTF8", "is not one of"),
        ("imap4rev1", "every client needs it"),
        ("STARTTLS", "logins or TLS"),
        ("LOGINDISABLED", "logins or TLS"),
        ("AUTH=PLAIN", "logins or TLS"),
        ("APPENDLIMIT", "announces a limit"),
        ("MESSAGELIMIT=1000", "announces a limit"),
    ]:
        server.settings[SETTING] = f"NOTIFY {name}"
        said = server.reload()
        assert "reload-failed" in said and f"{SETTING}: {name} " in said and reason in said
        with server.imap() as client:
            assert offered(client) & {"NOTIFY", "UIDONLY"} == {"NOTIFY"}
