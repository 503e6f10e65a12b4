"""PushSubscription, with a push service on loopback."""

import datetime
import time

import pytest

from support import certificates
from support.jmap import Jmap
from support.jmap_push import Device, PushService, deliver, from_base64url, share, to_base64url, vapid_claims, verify
from support.patience import until
from support.server import Server

VAPID = "urn:ietf:params:jmap:webpush-vapid"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return certificates.make(tmp_path_factory.mktemp("authority"), "localhost")


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory, authority):
    settings = {
        "jmap.push_allow_private": "yes",
        "jmap.push_delay": "0 ms",
        "jmap.push_ca_file": authority / "ca.pem",
        "imap.acl_anyone": "yes",
    }
    with Server(tmp_path_factory.mktemp("push"), settings) as running:
        running.start()
        running.add_domain("example.org")
        yield running
        assert running.alarms() == []


@pytest.fixture
def service(authority):
    with PushService(authority) as running:
        yield running


def subscriptions(user):
    return user.call("PushSubscription/get", ids=None)["list"]


def utc_date(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def test_nothing_but_the_code_is_sent_before_verification(user, service):
    made = service.create(user)
    verification = service.message()
    deliver(user)
    wrong = user.call("PushSubscription/set", update={made: {"verificationCode": "guess"}})["notUpdated"][made]
    assert (wrong["type"], wrong["properties"]) == ("invalidProperties", ["verificationCode"])
    assert subscriptions(user)[0]["verificationCode"] is None
    verify(user, verification)
    deliver(user)
    change = service.message()
    assert change["@type"] == "StateChange"
    assert change["changed"][user.account]["Email"] == user.call("Email/get", ids=[])["state"]


def test_messages_are_encrypted_and_signed(user, service, tmp_path):
    device = Device(tmp_path)
    service.create(user, keys=device.keys, types=["EmailDelivery"])
    verify(user, device.decrypt(service.take()[1]))
    deliver(user)
    headers, body = service.take()
    assert list(device.decrypt(body)["changed"][user.account]) == ["EmailDelivery"]
    assert (headers["Content-Encoding"], headers["TTL"]) == ("aes128gcm", "86400")
    claims = vapid_claims(
        tmp_path, headers["Authorization"], user.session["capabilities"][VAPID]["applicationServerKey"]
    )
    assert claims["aud"] == service.origin
    assert 0 < claims["exp"] - time.time() <= 86400


def test_get_shows_no_secrets_and_only_subscriptions_of_the_same_credential(user, service):
    made = service.create(user, expires="2999-01-01T00:00:00Z")
    result = user.call("PushSubscription/get", ids=[made, "unknown"])
    assert (result.keys(), result["notFound"]) == ({"list", "notFound"}, ["unknown"])
    assert result["list"][0].keys() == {"id", "deviceClientId", "verificationCode", "expires", "types"}
    assert utc_date(time.time() + 29 * 86400) < result["list"][0]["expires"] < utc_date(time.time() + 31 * 86400)
    assert user.error("PushSubscription/get", properties=["url"])["type"] == "forbidden"
    other = Jmap(user.server, None, token=user.server.ctl_json("user-token", "create", user.address, "other")["token"])
    assert subscriptions(other) == []
    assert other.call("PushSubscription/set", destroy=[made])["notDestroyed"][made]["type"] == "notFound"
    moved = user.call("PushSubscription/set", update={made: {"url": service.origin}})
    assert moved["notUpdated"][made]["type"] == "invalidProperties"
    assert user.call("PushSubscription/set", destroy=[made])["destroyed"] == [made]
    assert subscriptions(user) == []


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("url", "http://127.0.0.1/"),
        ("url", "https://user@127.0.0.1/"),
        ("url", "https://127.0.0.1/a\r\nb"),
        ("keys", {"p256dh": to_base64url(b"\4" + bytes(range(64))), "auth": to_base64url(bytes(16))}),
        ("keys", "text"),
        ("types", [1]),
        ("expires", "2001-01-01T00:00:00Z"),
        ("verificationCode", "chosen"),
        ("deviceClientId", None),
    ],
)
def test_invalid_properties(user, service, name, value):
    result = user.call(
        "PushSubscription/set", create={"s": {"deviceClientId": "d", "url": service.origin, name: value}}
    )
    assert (result["notCreated"]["s"]["type"], result["notCreated"]["s"]["properties"]) == ("invalidProperties", [name])


def test_number_and_rate_are_limited(user, service):
    errors = []
    for _ in range(3):
        result = user.call(
            "PushSubscription/set", create={f"s{n}": {"deviceClientId": "d", "url": service.origin} for n in range(17)}
        )
        errors.append({error["type"] for error in result["notCreated"].values()})
        user.call("PushSubscription/set", destroy=[made["id"] for made in result["created"].values()])
    assert errors == [{"overQuota"}, {"overQuota"}, {"rateLimit"}]


@pytest.mark.full
def test_a_subscription_expires(user, service):
    made = service.subscribe(user)
    assert user.call("PushSubscription/set", update={made: {"expires": utc_date(time.time() + 2)}})["updated"] == {
        made: None
    }
    until(lambda: subscriptions(user) == [])


def test_a_new_password_ends_its_subscriptions(user, service, authority):
    service.subscribe(user)
    user.server.ctl("user", "password", user.address, text="a new one\n")
    with PushService(authority) as later:
        later.subscribe(Jmap(user.server, user.address, "a new one"))
        deliver(user)
        assert later.message()["@type"] == "StateChange"
    assert service.posts.empty(), "the older subscription would have been served first"


@pytest.mark.parametrize("grantee", ["user", "anyone"])
def test_a_sharee_hears_only_of_shared_folders(new_user, service, grantee):
    owner, sharee = new_user(), new_user()
    name = sharee.address if grantee == "user" else grantee
    share(owner, "Archive", name)
    service.subscribe(sharee)
    deliver(owner)
    deliver(sharee)
    assert list(service.message()["changed"]) == [sharee.account]
    with owner.server.imap(owner.address) as client:
        client.append("Archive", None, None, b"Subject: shared\r\n\r\nx\r\n")
        assert "Email" in service.message()["changed"][owner.account]
        client.deleteacl("Archive", name)


@pytest.mark.full
def test_a_failure_is_retried_and_a_gone_endpoint_is_removed(user, service):
    service.subscribe(user)
    service.statuses = [503, 410]
    deliver(user)
    assert service.message() == service.message()
    until(lambda: subscriptions(user) == [])
    assert "/push/secret" not in user.server.log_text()


@pytest.mark.full
def test_the_key_and_subscriptions_survive_a_restart(user, service):
    key = user.session["capabilities"][VAPID]["applicationServerKey"]
    assert len(from_base64url(key)) == 65
    service.subscribe(user)
    user.server.restart()
    assert user.read_session()["capabilities"][VAPID]["applicationServerKey"] == key
    deliver(user)
    assert "EmailDelivery" in service.message()["changed"][user.account]


def test_loopback_is_refused_unless_it_is_allowed(user, service):
    del user.server.settings["jmap.push_allow_private"]
    try:
        user.server.reload()
        service.create(user)
        service.create(user, url=service.origin.replace("127.0.0.1", "localhost"))
        until(lambda: subscriptions(user) == [])
        assert "the address is not public" in user.server.log_text()
        assert service.posts.empty()
    finally:
        user.server.settings["jmap.push_allow_private"] = "yes"
        user.server.reload()


def test_a_folder_that_is_shared_with_a_group_wakes_only_its_members_and_only_for_its_own_mail(new_user, service):
    owner, member, stranger = new_user(), new_user(), new_user()
    server = owner.server
    server.ctl("alias", "set", f"team.{owner.address}", member.address)
    share(owner, "Archive", f"$team.{owner.address}")
    for user in (owner, member, stranger, *(new_user() for _ in range(8))):
        service.subscribe(user, types=["Email"])

    def append(folder, pushes):
        with server.imap(owner.address) as client:
            client.append(folder, None, None, b"Subject: x\r\n\r\nx\r\n")
        assert [list(service.message()["changed"]) for _ in range(pushes)] == [[owner.account]] * pushes

    append("Archive", 2)
    before = server.metric("jmap_push_rounds_total")
    for _ in range(5):
        append("INBOX", 1)
        append("Archive", 2)
    # There are 15 pushes. Waking every subscriber would take at least 110 rounds.
    assert server.metric("jmap_push_rounds_total") - before < 55
