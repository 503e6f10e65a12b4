"""Identity, VacationResponse, SieveScript and Quota, compared with the other protocols. Sending is off."""

import json

import pytest

from support import control
from support.jmap import CORE
from support.jmap_push import Events
from support.jmap_sending import changes, draft, envelope, identity_of, send, settled, single_changes, try_send
from support.sending import inbox, message
from support.server import Server
from support.sieve import ManageSieve, listening, literal, put_script

FILING = b'require "fileinto"; fileinto "Archive";'


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("settings")) as running:
        running.settings = {**listening(running), "sieve.max_scripts": "3", "sieve.max_script_size": "2 KiB"}
        running.settings["outbound.enabled"] = "no"
        running.start()
        running.add_domain("example.org")
        yield running


def types(errors):
    return {name: error["type"] for name, error in errors.items()}


def test_default_identities_follow_the_aliases(jmap_server, user):
    first = user.call("Identity/get")
    [own] = first["list"]
    blank = {"name": "", "replyTo": None, "bcc": None, "textSignature": "", "htmlSignature": "", "mayDelete": False}
    assert own == {"id": own["id"], "email": user.address, **blank}
    alias, outer = f"sales-{user.address}", f"all-{user.address}"
    jmap_server.ctl("alias", "set", alias, user.address)
    jmap_server.ctl("alias", "set", outer, alias)
    added = changes(user, "Identity", first["state"])
    second = user.call("Identity/get")
    assert [one["email"] for one in second["list"]] == [user.address, alias, outer]
    assert added == (sorted(one["id"] for one in second["list"][1:]), [], [])

    id, identity = draft(user, user.address, author=alias), identity_of(user, alias)
    assert try_send(user, id, identityId=identity)["envelope"]["mailFrom"]["email"] == alias
    jmap_server.ctl("alias", "remove", alias)
    stale = user.call("EmailSubmission/set", create={"s": {"identityId": identity, "emailId": id}})
    assert types(stale["notCreated"]) == {"s": "forbiddenMailFrom"}
    assert changes(user, "Identity", second["state"]) == ([], [], added[0])


def test_identities_are_created_changed_and_destroyed(user, new_user):
    own, state = identity_of(user), user.call("Identity/get")["state"]
    work = {
        "email": user.address.replace("@", "+work@"),
        "name": "Zoë",
        "bcc": [{"name": None, "email": "a@b.example"}],
    }
    create = {
        "work": work,
        "foreign": {"email": new_user().address},
        "any": {"email": "*@example.org"},
        "none": {},
        "wrong": {"email": user.address, "replyTo": ["x"]},
        "large": {"email": user.address, "htmlSignature": "x" * 70000},
    }
    result = user.call("Identity/set", create=create, update={own: {"textSignature": "-- \nMe"}}, destroy=[own, "Ix"])
    assert types(result["notCreated"]) == {
        **dict.fromkeys(["foreign", "any"], "forbiddenFrom"),
        **dict.fromkeys(["none", "wrong"], "invalidProperties"),
        "large": "tooLarge",
    }
    assert types(result["notDestroyed"]) == {own: "forbidden", "Ix": "notFound"}
    id = result["created"]["work"]["id"]
    default, created = user.call("Identity/get")["list"]
    assert default["textSignature"] == "-- \nMe" and created == {**work, **result["created"]["work"]}
    assert single_changes(user, "Identity", state) == [("created", id), ("updated", own)]
    assert user.call("Identity/set", update={id: {"email": user.address}})["notUpdated"][id]["properties"] == ["email"]
    assert user.error("Identity/set", ifInState=state, destroy=[id])["type"] == "stateMismatch"
    user.call("Identity/set", destroy=[id])
    assert changes(user, "Identity", state) == ([], [own], [])
    for unknown in ("", "junk", state + "-9", "1" + state, new_user().call("Identity/get")["state"]):
        assert user.error("Identity/changes", sinceState=unknown)["type"] == "cannotCalculateChanges"


def test_without_sending_only_local_mail_is_submitted(jmap_server, user, new_user):
    friend = new_user().address
    id = draft(user, friend, f"Bcc: {user.address}\r\n")
    assert {delivered for delivered, _ in settled(user, send(user, id)).values()} == {"yes"}
    assert [copy["Bcc"] for copy in inbox(jmap_server, friend)] == [None]
    assert try_send(user, draft(user))["invalidRecipients"] == ["someone@example.net"]
    assert try_send(user, id, envelope=envelope(user.address, [friend], HOLDFOR="5"))["type"] == "invalidProperties"


def test_the_vacation_response_is_that_of_the_admin_api(jmap_server, user):
    path = f"/v1/users/{user.address}/vacation"
    unset = dict.fromkeys(["fromDate", "toDate", "subject", "textBody", "htmlBody"])
    assert user.call("VacationResponse/get")["list"] == [{"id": "singleton", "isEnabled": False, **unset}]
    control.succeed(jmap_server.data, "PUT", path, {"enabled": True, "text": "Away", "from_us": 1900000000 * 10**6})
    [away] = user.call("VacationResponse/get", ids=["singleton"])["list"]
    assert (away["isEnabled"], away["textBody"], away["fromDate"]) == (True, "Away", "2030-03-17T17:46:40Z")
    result = user.call("VacationResponse/set", update={"singleton": {"htmlBody": '<b>"Fort"</b>', "fromDate": None}})
    assert result["oldState"] != result["newState"] == user.call("VacationResponse/get")["state"]
    stored = json.loads(control.succeed(jmap_server.data, "GET", path))
    assert (stored["text"], stored["html"], stored["from_us"]) == ("Away", '<b>"Fort"</b>', 0)

    result = user.call("VacationResponse/set", create={"a": {}}, update={"other": {}}, destroy=["singleton"])
    errors = {**result["notCreated"], **result["notUpdated"], **result["notDestroyed"]}
    assert types(errors) == {"a": "singleton", "other": "notFound", "singleton": "singleton"}
    backwards = {"toDate": "2030-01-01T00:00:00Z", "fromDate": "2031-01-01T00:00:00Z"}
    for patch in (backwards, {"isEnabled": "yes"}, {"fromDate": "soon"}, {"textBody": "x" * 20000}, {"id": "x"}):
        error = user.call("VacationResponse/set", update={"singleton": patch})["notUpdated"]["singleton"]
        assert error["properties"] == list(patch)[:1]


def script(user, name, source=b"keep;"):
    return {"name": name, "blobId": user.upload(source, "application/sieve")["blobId"]}


def test_scripts_are_those_of_managesieve(jmap_server, user, new_user):
    empty = user.call("SieveScript/get")["state"]
    result = user.call("SieveScript/set", create={"a": script(user, "filing", FILING)}, onSuccessActivateScript="#a")
    first = result["created"]["a"]
    assert first["isActive"] and user.download(first["blobId"]) == FILING
    assert new_user().try_download(first["blobId"], user.account).status == 404
    jmap_server.deliver(message(), user.address)
    assert jmap_server.folders(user.address)["Archive"]["messages"] == 1
    with ManageSieve(jmap_server, user.address) as client:
        assert client.ask("GETSCRIPT", '"filing"')[0] == [FILING.decode()]
        assert client.status("RENAMESCRIPT", '"filing"', '"sorting"').startswith("OK")
        assert client.status("PUTSCRIPT", '"other"', literal("stop;")).startswith("OK")
        renamed, other = user.call("SieveScript/get")["list"]
        assert renamed == {**first, "name": "sorting"}
        assert changes(user, "SieveScript", result["newState"]) == ([other["id"]], [first["id"]], [])

        query = {"filter": {"isActive": True}, "sort": [{"property": "name"}]}
        active = user.call("SieveScript/query", **query)
        result = user.call("SieveScript/set", onSuccessActivateScript=other["id"])
        assert result["updated"] == {first["id"]: {"isActive": False}, other["id"]: {"isActive": True}}
        assert sorted(single_changes(user, "SieveScript", result["oldState"])) == sorted(
            ("updated", id) for id in result["updated"]
        )
        moved = user.call("SieveScript/queryChanges", sinceQueryState=active["queryState"], **query)
        assert active["ids"] == [first["id"]] and moved["added"] == [{"id": other["id"], "index": 0}]
        assert user.call("SieveScript/query", sort=query["sort"])["ids"] == [other["id"], first["id"]]
        assert user.call("SieveScript/query", filter={"name": "SORT"})["ids"] == [first["id"]]

        user.call("SieveScript/set", update={other["id"]: script(user, "last", b"discard;")}, destroy=[first["id"]])
        assert client.ask("LISTSCRIPTS")[0] == ['"last" ACTIVE'] and client.ask("GETSCRIPT", '"last"')[0] == [
            "discard;"
        ]
    result = user.call("SieveScript/set", onSuccessActivateScript="#unknown", onSuccessDeactivateScript=True)
    assert result["updated"] == {other["id"]: {"isActive": False}}
    user.call("SieveScript/set", destroy=[other["id"]])
    assert changes(user, "SieveScript", result["newState"]) == ([], [], [other["id"]])
    assert changes(user, "SieveScript", empty) == ([], [], [])


def test_bad_scripts_are_refused(user):
    main = user.call("SieveScript/set", create={"a": script(user, "main")}, onSuccessActivateScript="#a")["created"][
        "a"
    ]
    create = {
        "twin": script(user, "main"),
        "broken": script(user, "b", b"keep;\nnonsense;"),
        "large": script(user, "c", b"keep;" * 500),
        "name": script(user, "a\nb"),
        "blob": {"name": "d", "blobId": "Unone"},
        "active": {**script(user, "e"), "isActive": True},
        "unnamed": script(user, None),
        "third": script(user, "third"),
        "fourth": script(user, "fourth"),
    }
    result = user.call("SieveScript/set", create=create, destroy=[main["id"]], onSuccessActivateScript="#third")
    assert types(result["notCreated"]) == {
        "twin": "alreadyExists",
        "broken": "invalidSieve",
        "large": "tooLarge",
        "name": "invalidProperties",
        "blob": "blobNotFound",
        "active": "invalidProperties",
        "fourth": "overQuota",
    }
    assert result["notCreated"]["twin"]["existingId"] == main["id"] and result["created"]["unnamed"]["name"]
    assert types(result["notDestroyed"]) == {main["id"]: "sieveIsActive"}
    assert user.call("SieveScript/query", filter={"isActive": True})["ids"] == [main["id"]]
    result = user.call("SieveScript/set", update={main["id"]: {"name": "third"}})
    assert types(result["notUpdated"]) == {main["id"]: "alreadyExists"}
    assert user.call("SieveScript/validate", blobId=main["blobId"])["error"] is None
    error = user.call("SieveScript/validate", blobId=create["broken"]["blobId"])["error"]
    assert error["type"] == "invalidSieve" and error["description"].startswith("line 2")


def test_quotas_are_those_of_imap(jmap_server, user):
    unlimited = user.call("Quota/get")
    assert unlimited["list"] == []
    jmap_server.ctl("user", "quota", user.address, "1M", "50")
    assert single_changes(user, "Quota", unlimited["state"]) == [("created", "octets"), ("created", "count")]
    state = user.call("Quota/get")["state"]
    jmap_server.deliver(message(body="line\r\n" * 1000), user.address)
    octets, count = user.call("Quota/get")["list"]
    with jmap_server.imap(user.address) as client:
        reported = client.getquotaroot("INBOX")[1][1][0].decode()
    assert f"STORAGE {-(-octets['used'] // 1024)} {octets['hardLimit'] // 1024} MESSAGE 1 50" in reported
    assert (count["used"], count["hardLimit"], count["scope"], count["types"]) == (1, 50, "account", ["Email"])
    assert user.call("Quota/changes", sinceState=state)["updatedProperties"] == ["used"]
    assert changes(user, "Quota", state) == ([], ["count", "octets"], [])

    query = {"filter": {"type": "Email"}, "sort": [{"property": "used", "isAscending": False}]}
    found = user.call("Quota/query", **query)
    assert found["ids"] == ["octets", "count"]
    assert user.call("Quota/query", filter={"resourceType": "count"})["ids"] == ["count"]
    assert user.error("Quota/query", filter={"colour": "red"})["type"] == "unsupportedFilter"
    call = ["Quota/get", {"accountId": user.account, "ids": ["count"]}, "c"]
    assert user.request([call], [CORE, "urn:ietf:params:jmap:quota"])["methodResponses"][0][1]["notFound"] == ["count"]
    jmap_server.ctl("user", "quota", user.address, "1M", "0")
    assert user.call("Quota/queryChanges", sinceQueryState=found["queryState"], **query)["removed"] == ["count"]
    assert user.call("Quota/changes", sinceState=state)["updatedProperties"] is None
    assert user.error("Quota/changes", sinceState="0-1")["type"] == "cannotCalculateChanges"


def test_each_type_pushes_its_state(jmap_server, user):
    jmap_server.ctl("user", "quota", user.address, "1M", "0")
    own = identity_of(user)
    for name, change in {
        "Identity": lambda: user.call("Identity/set", update={own: {"name": "Me"}}),
        "SieveScript": lambda: put_script(jmap_server, "keep;", user.address),
        "VacationResponse": lambda: user.call("VacationResponse/set", update={"singleton": {"subject": "Away"}}),
        "Quota": lambda: jmap_server.deliver(message(), user.address),
    }.items():
        with Events(user, name) as events:
            change()
            state = user.call(f"{name}/get")["state"]
            while events.changed()[user.account] != {name: state}:
                pass
