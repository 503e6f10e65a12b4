"""Mail is searched across mailboxes, recalled, put back and exported."""

import hashlib
import json
import zipfile

import pytest

from support import control
from support.backups import largest_file, noise
from support.console import basic, call
from support.jmap import Jmap
from support.large_mail import Imap
from support.provider import count, outsider
from support.sending import message, send_with
from support.tasks import end_of
from support.vault import expunge, fetch_all, listed

ALICE = "alice@example.org"
PHISH = message("=?utf-8?q?Ihre_Rechnung_ist_f=C3=A4llig?=", '"Your Bank" <bank@example.net>', "Click here\r\n")


def search(server, scope, *terms):
    return server.ctl_json("mail", "search", scope, *terms)


def places(found):
    return sorted((hit["address"], hit["mailbox"]) for hit in found["messages"])


def run(server, verb, found, code=0):
    """The task's counters that are not zero."""
    done = server.ctl("mail", verb, found["search"], as_json=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return {name: number for name, number in json.loads(done.stdout)["counts"].items() if number}


def filled(server, user):
    return {path: folder["messages"] for path, folder in server.folders(user).items() if folder["messages"]}


def as_user(server, user, method, path, body=None):
    return call(server.port("self_service"), basic(user), method, f"/v1/users/{user}/{path}", body)


def test_a_recall_removes_the_hits_for_good_until_they_are_put_back(provider, shop, firm):
    provider.add_user(tidy := shop.at("tidy"))
    for user in shop.boss, shop.clerk, tidy, firm.boss:
        provider.deliver(PHISH, to=user)
    provider.deliver(message("Lunch", "ann@example.net"), to=shop.boss)
    with provider.imap(shop.boss) as client:
        client.select()
        client.store("1", "+FLAGS", r"(\Seen \Answered)")
        client.copy("1", "Archive")
        before = fetch_all(client, "Archive")
    with provider.imap(tidy) as client:
        expunge(client)
    [deleted] = listed(provider, account=tidy)
    provider.ctl("user", "disable", shop.clerk)

    found = search(provider, shop.domain, "from:bank@example.net", "--deleted")
    assert (found["hits"], found["read"], found["complete"]) == (3, 1, True)
    assert [hit["address"] for hit in found["messages"] if hit["read"] and hit["answered"]] == [shop.boss]
    assert f"search={found['search']}" in provider.log_text()
    assert run(provider, "recall", found) == {"recalled": 3}
    assert [filled(provider, user) for user in (shop.boss, shop.clerk, firm.boss)] == [{"INBOX": 1}, {}, {"INBOX": 1}]

    assert provider.ctl("mail", "show", found["search"]).stdout.count(" recalled ") == 3
    assert found["search"] in provider.ctl("mail", "list").stdout

    for user in shop.boss, tidy:
        [kept] = listed(provider, account=user)
        assert as_user(provider, user, "GET", "vault")[1]["messages"] == []
        status, refusal = as_user(provider, user, "POST", f"vault/{kept['id']}/restore", {"mailbox": "INBOX"})
        assert status == 403 and "recalled" in refusal["detail"]
        undo = as_user(provider, user, "POST", "undo", {"since_us": 1})[1]
        assert end_of(provider, undo["id"])["counts"]["restored"] == 0
        provider.ctl("vault", "restore", user, "--all")
    assert [filled(provider, user) for user in (shop.boss, tidy)] == [{"INBOX": 1}, {}]

    provider.ctl("user", "quota", shop.clerk, "1")
    assert run(provider, "put-back", found) == {"put_back": 3}
    assert run(provider, "put-back", found) == {}
    assert [filled(provider, user) for user in (shop.boss, shop.clerk, tidy)] == [
        {"INBOX": 2, "Archive": 1},
        {"INBOX": 1},
        {},
    ]
    with provider.imap(shop.boss) as client:
        assert list(fetch_all(client, "Archive").values()) == list(before.values())
        assert client.search(None, "ANSWERED") == ("OK", [b"1"])
    assert as_user(provider, tidy, "POST", f"vault/{deleted['id']}/restore", {"mailbox": "INBOX"})[0] == 200

    assert run(provider, "recall", found)["copies"] == 1
    assert [filled(provider, user) for user in (shop.boss, shop.clerk, tidy)] == [{"INBOX": 1}, {}, {}]


def test_a_client_that_still_shows_a_recalled_mail_cannot_read_it(provider, shop):
    provider.deliver(PHISH, to=shop.boss)
    user = Jmap(provider, shop.boss)
    blob = user.call("Email/get", ids=user.call("Email/query")["ids"])["list"][0]["blobId"]
    with provider.imap(shop.boss) as client:
        client.select()
        assert "Click here" in str(client.fetch("1", "(BODY.PEEK[])"))
        run(provider, "recall", search(provider, shop.domain, "from:bank"))
        provider.settle()
        assert "Click here" not in str(client.fetch("1", "(BODY.PEEK[])"))
    assert user.try_download(blob).status == 404
    assert user.call("Email/import", emails={"a": {"blobId": blob, "mailboxIds": {user.mailbox("Sent"): True}}})[
        "notCreated"
    ]


def test_terms_match_deleted_mail_as_they_match_other_mail(provider, shop):
    for user in shop.boss, shop.clerk:
        provider.deliver(b"To: Staff <staff@example.net>\r\nDate: 3 Feb 2026 10:00 +0000\r\n" + PHISH, to=user)
    with provider.imap(shop.clerk) as client:
        expunge(client)
    matching = ["from:YOUR BANK", "subject:FÄLLIG", "to:staff@", "date:2026-02-03", "text:click here", "rechnung"]
    assert places(search(provider, shop.domain, *matching, "--deleted")) == [
        (shop.boss, "INBOX"),
        (shop.clerk, "INBOX"),
    ]
    assert places(search(provider, shop.domain, *matching)) == [(shop.boss, "INBOX")]
    for term in "from:staff", "from:click", "subject:bank", "to:bank", "text:absent":
        assert search(provider, shop.domain, term, "--deleted")["hits"] == 0, term
    assert search(provider, shop.domain, " subject: ihre \t rechnung ")["hits"] == 1
    for term, reason in ("subjet:rechnung", "unknown prefix"), ("from:bank subject:rechnung", "second prefix"):
        assert reason in provider.ctl("mail", "search", shop.domain, term, check=False).stderr
    assert search(provider, shop.domain, 'subject:"ihre rechnung"')["hits"] == 1
    provider.deliver(b"Subject: wrapped\r\n\r\nplease pay\r\ntoday\r\n", to=shop.boss)
    assert search(provider, shop.domain, "text:pay today")["hits"] == 1
    for term in "message-id:x", "from:*@bank.test", "AND", "date:>2026-01-01", "from:a,subject:b":
        assert provider.ctl("mail", "search", shop.domain, term, check=False).returncode, term
    for terms in ["from:"], [" "], ["from:a\nfrom:b"], ["a"] * 33:
        assert shop.ask("POST", "/v1/mail-searches", {"scope": shop.domain, "terms": terms})[0] == 422


def test_the_mail_of_a_folder_that_was_just_deleted_is_found(provider, shop):
    with provider.imap(shop.boss) as client:
        client.create("Old")
        client.append("Old", None, None, b"Subject: gone\r\n\r\n")
        client.select("Old")
        for _ in range(12):
            client.copy("1:*", "Old")
        client.select("INBOX")
        assert client.delete("Old")[0] == "OK"
    assert search(provider, shop.domain, "subject:gone", "--deleted")["hits"] == 1


def test_moved_and_copied_mail_is_recalled_or_reported(provider, shop):
    provider.add_domain(branch := f"branch.{shop.domain}")
    provider.ctl("tenant", "add", shop.name, branch, "--take-over")
    provider.add_user(far := f"far@{branch}")
    for owner in shop.clerk, far:
        control.succeed(provider.data, "PUT", f"/v1/users/{owner}/shares/{shop.boss}", {"access": "full"})
    provider.deliver(PHISH, to=shop.boss)
    found = search(provider, shop.domain, "from:bank")

    with provider.imap(shop.boss) as client:
        client.select()
        for folder in ("Archive", f'"Other Users/{shop.clerk}/Junk"', f'"Other Users/{far}/INBOX"'):
            assert client.copy("1", folder)[0] == "OK"
        assert client.xatom("MOVE", "1", "Trash")[0] == "OK"
    # It has the size of the hit, and other bytes.
    provider.deliver(PHISH.replace(b"Click", b"Press"), to=shop.boss)

    assert run(provider, "recall", found, code=1) == {"recalled": 2, "copies": 1, "newer": 1, "refused": 1}
    assert [filled(provider, user) for user in (shop.boss, shop.clerk, far)] == [{"INBOX": 1}, {}, {"INBOX": 1}]
    assert f"{far} has a copy" in provider.ctl("mail", "recall", found["search"], check=False).stdout
    run(provider, "put-back", found)
    assert filled(provider, shop.boss) == {"INBOX": 1, "Archive": 1, "Trash": 1}
    assert filled(provider, shop.clerk) == {"Junk": 1}


def test_put_back_shows_mail_to_no_new_reader(provider, shop):
    with provider.imap(shop.boss) as client:
        for folder in "Team", '"Recalled mail"':
            client.create(folder)
            assert client.setacl(folder, shop.clerk, "lrs")[0] == "OK"
        for folder in "Team/HR", "Team/Pay":
            client.create(folder)
            assert client.deleteacl(folder, shop.clerk)[0] == "OK"
            client.append(folder, None, None, PHISH)
        found = search(provider, shop.domain, "from:bank")
        assert run(provider, "recall", found) == {"recalled": 2}
        client.rename("Team/HR", "Personnel")
        client.create("Team/HR")
        client.delete("Team/Pay")
        assert run(provider, "put-back", found) == {"put_back": 2}
        assert filled(provider, shop.boss) == {"Personnel": 1, "Recalled mail 2": 1}
        assert shop.clerk not in str(client.getacl('"Recalled mail 2"'))


@pytest.mark.parametrize("command", ["remove", "delete-data"])
def test_a_recall_outlasts_the_account(provider, shop, command):
    account = provider.ctl_json("user", "show", shop.clerk)["account"]
    for subject in "before", "after":
        provider.deliver(message(subject, "ann@example.net"), to=shop.clerk)
    before = search(provider, shop.domain, "subject:before")
    run(provider, "recall", before)
    provider.ctl("user", command, shop.clerk)
    provider.settle()
    after = shop.do("POST", "/v1/mail-searches", {"scope": shop.domain, "terms": ["subject:after"], "deleted": True})
    counts = end_of(provider, after["id"])["counts"]
    assert (counts["hits"], counts["withheld"]) == (1, 0)
    assert run(provider, "recall", after) == {"recalled": 1}

    provider.ctl("vault", "restore", account, "--all", "--to", shop.boss)
    assert filled(provider, shop.boss) == {}
    assert run(provider, "put-back", before, code=1) == {"lost": 1}
    provider.ctl("vault", "restore", account, "--all", "--to", shop.boss)
    assert filled(provider, shop.boss) == {"INBOX": 1}


def test_a_hit_is_exported_after_its_user_has_restored_it(provider, shop, tmp_path):
    provider.deliver(PHISH, to=shop.boss)
    found = search(provider, shop.domain, "from:bank")
    for number in range(2):
        with provider.imap(shop.boss) as client:
            expunge(client)
        assert provider.ctl_json("mail", "export", found["search"], str(tmp_path / f"gone{number}"))["exported"] == 1
        provider.ctl("vault", "restore", shop.boss, "--all")
        assert provider.ctl_json("mail", "export", found["search"], str(tmp_path / f"back{number}"))["exported"] == 1


def test_white_space_in_a_subject_does_not_hide_a_mail(provider, shop):
    for subject in "Pay\r\n\tnow", "=?utf-8?q?Pay=0Anow?=", "Pay   now", "Paynow":
        provider.deliver(message(subject, "ann@example.net"), to=shop.boss)
    assert search(provider, shop.domain, "subject:pay now")["hits"] == 3


def test_queued_and_quarantined_copies_are_counted(provider, shop, firm):
    for customer in shop, firm:
        with provider.submission(customer.boss) as client:
            content = message("Salaries", customer.boss)
            send_with(client, [customer.clerk, outsider()], content, customer.boss, ["HOLDFOR=3600"])
            send_with(client, outsider(), message("Lunch", customer.boss), customer.boss, ["HOLDFOR=3600"])
        provider.deliver(message("Salaries", "ann@example.net", fields="X-Hold: 1\r\n"), to=customer.clerk)
    done = provider.ctl("mail", "search", f"tenant:{shop.name}", "subject:salaries")
    assert "leaves 2 queued and 1 quarantined copies" in done.stderr
    assert search(provider, "all", "subject:salaries")["waiting"] == {"queued": 4, "quarantined": 2, "complete": True}


def test_an_export_has_checksums_and_says_what_it_lacks(provider, shop, tmp_path):
    for user in shop.boss, shop.clerk:
        provider.deliver(PHISH, to=user)
    provider.ctl("user", "remove", shop.clerk)
    found = search(provider.settle(), shop.domain, "text:click", "--deleted")
    assert provider.ctl_json("mail", "export", found["search"], str(tmp_path / "all.zip"))["exported"] == 2
    with zipfile.ZipFile(tmp_path / "all.zip") as archive:
        sums = dict(line.split("  ")[::-1] for line in archive.read("SHA256SUMS").decode().splitlines())
        assert sums == {name: hashlib.sha256(archive.read(name)).hexdigest() for name in archive.namelist()[:-1]}
        manifest = json.loads(archive.read("manifest.json"))
        assert manifest["complete"] and all(archive.read(hit["file"]).endswith(PHISH) for hit in manifest["messages"])
    assert provider.ctl("mail", "export", found["search"], str(tmp_path / "all.zip"), check=False).returncode

    run(provider, "recall", found)
    provider.ctl("vault", "purge", shop.boss, "--all")
    assert provider.ctl("mail", "export", found["search"], str(tmp_path / "part.zip"), check=False).returncode == 1
    with zipfile.ZipFile(tmp_path / "part.zip") as archive:
        manifest = json.loads(archive.read("manifest.json"))
    assert (manifest["complete"], manifest["left_out"]) == (False, 1)
    assert run(provider, "put-back", found, code=1) == {"put_back": 1, "lost": 1}


@pytest.mark.settings({"content.vault": "no"})
def test_a_recall_can_be_reversed_without_a_vault(server):
    server.deliver(PHISH)
    found = search(server, "all", "from:bank")
    assert (run(server, "recall", found), count(server, ALICE)) == ({"recalled": 1}, 0)
    assert (run(server.restart(), "put-back", found), count(server, ALICE)) == ({"put_back": 1}, 1)


@pytest.mark.alarms
@pytest.mark.embedded("it removes a file of content")
def test_unreadable_mail_makes_the_result_incomplete(server):
    server.deliver(noise("contract", 600_000))
    largest_file(server.settle().data / "content").unlink()
    done = server.restart().ctl("mail", "search", "all", "text:lottery", check=False)
    assert done.returncode == 1 and "incomplete (unreadable messages: 1" in done.stderr
    found = server.ctl_json("mail", "search", "all", "subject:contract", check=False)
    assert (found["hits"], found["complete"]) == (1, False)
    assert (run(server, "recall", found, code=1), count(server, ALICE)) == ({"recalled": 1, "unsearched": 1}, 0)


@pytest.mark.settings({"tests.feature_level": 8})
def test_what_an_older_node_would_ignore_waits_for_level_9(server):
    for command in (
        "mail search all from:x",
        "dkim rotate example.org",
        "alias set all@example.org users:@example.org",
    ):
        assert "feature level 9" in server.ctl(*command.split(), check=False).stderr


def test_a_recall_and_its_reversal_reach_every_page(provider, shop):
    """A scan reads 200 messages at once, hits are written 100 at a time, and put back 20 at a time."""
    copies = 205
    with Imap(provider.port("imap"), shop.boss) as client:
        client.append([b"X-Number: %d\r\n%s" % (number, PHISH) for number in range(copies)])
    provider.deliver(message("Lunch", "ann@example.net"), to=shop.boss)

    found = search(provider, shop.domain, "from:bank@example.net")
    assert found["hits"] == len(found["messages"]) == copies
    path = f"/v1/mail-searches/{found['search']}/hits?limit=200"
    first = control.get(provider.data, path)
    second = control.get(provider.data, f"{path}&after={first['next']}")
    assert first["hits"] + second["hits"] == found["messages"] and not second["next"]

    run(provider, "recall", found)
    assert filled(provider, shop.boss) == {"INBOX": 1}
    run(provider, "put-back", found)
    assert filled(provider, shop.boss) == {"INBOX": copies + 1}
