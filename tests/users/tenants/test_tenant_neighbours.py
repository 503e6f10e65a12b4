"""Mail to a neighbour leaves one tenant and enters another."""

import pytest

from support.on_demand import ROOT
from support.patience import until
from support.provider import count, outsider, running_provider, send, send_as_stranger
from support.sending import inbox, message, send_with, statuses

REWORD = 'require "editheader"; deleteheader "Subject"; addheader "Subject" "Please pay";'


@pytest.fixture(scope="module")
def shared_provider(tmp_path_factory):
    """It has the manual's DLP rule."""
    folder = tmp_path_factory.mktemp("provider")
    manual = (ROOT / "docs/guides/rules.md").read_text()
    (folder / "rules.yaml").write_text(manual[manual.index("- name: dlp\n") :].partition("```")[0])
    with running_provider(folder, {"rules.file": folder / "rules.yaml"}) as server:
        yield server


def script(customer, user, source):
    customer.do("PUT", f"/v1/users/{user}/sieve/main", {"source": source, "activate": True})


def status_of_bounce(server, user):
    [report] = inbox(server, user, 1)
    return [block["Status"] for block in statuses(report).values()]


@pytest.mark.parametrize("way", ["directly", "by an alias", "by a second script", "by deleting the mark"])
def test_a_script_cannot_reword_a_neighbours_mail(provider, shop, firm, way):
    target = {"directly": firm.clerk, "by an alias": shop.alias("out", firm.clerk)}.get(way, shop.clerk)
    shop.script(f'{REWORD} redirect "{target}";')
    unmark = 'require "editheader"; deleteheader "X-Sieve-Edited-By";' * (way == "by deleting the mark")
    script(shop, shop.clerk, f'{unmark} redirect "{firm.clerk}";')
    assert not send(provider, firm.boss, shop.boss)
    assert status_of_bounce(provider, firm.boss) == ["5.7.26"] and count(provider, firm.clerk) == 0


def test_unedited_mail_and_a_tenants_own_mail_pass(provider, shop, firm):
    shop.script(f'redirect "{firm.clerk}";')
    assert not send(provider, firm.boss, shop.boss)
    assert inbox(provider, firm.clerk, 1)
    shop.script(f'{REWORD} redirect "{firm.clerk}";')
    assert not send(provider, shop.clerk, shop.boss)
    # Without a DMARC policy, the same bytes would be accepted from outside too.
    send_as_stranger(provider, shop.boss)
    assert len(inbox(provider, firm.clerk, 3)) == 3


def test_the_manuals_dlp_rule_covers_neighbours(provider, shop, firm):
    provider.ctl("dlp", "set", shop.domain, "secret", "top secret")
    with provider.submission(shop.boss) as client:
        for to in firm.boss, shop.alias("out", firm.clerk), shop.clerk:
            send_with(client, to, message("top secret", shop.boss), shop.boss)
    assert len(provider.ctl_json("repository", "list", "dlp")["mails"]) == 2
    assert [count(provider, user) for user in (firm.boss, firm.clerk, shop.clerk)] == [0, 0, 1]


@pytest.mark.parametrize("listed", ["the sender", "the forwarder"])
@pytest.mark.parametrize("way", ["script", "group"])
def test_what_a_neighbour_passes_on_meets_the_drop_lists(provider, shop, firm, listed, way):
    shop.script(f'redirect "{firm.boss}"; redirect "{firm.clerk}";')
    to = shop.boss if way == "script" else shop.alias("all", firm.boss, firm.clerk)
    provider.ctl("drop-list", "add", shop.clerk if listed == "the sender" else to, firm.boss)
    assert not send(provider, shop.clerk, to)
    assert status_of_bounce(provider, shop.clerk) == ["5.7.1"]
    until(lambda: count(provider, firm.clerk) == 1)
    assert count(provider, firm.boss) == 0


def test_a_neighbours_group_is_one_recipient(provider, shop, firm):
    group = firm.alias("info", firm.boss, firm.clerk, outsider(), outsider())
    shop.script(f'redirect "{group}";')
    for sent, to in enumerate((group, shop.alias("partners", group), shop.boss), 1):
        assert not send(provider, shop.clerk, to)
        assert shop.shown()["sent_today"] == sent


@pytest.mark.parametrize("is_of_domain", [False, True])
def test_the_mail_log_names_a_drop_list_only_to_those_who_may_read_it(provider, shop, firm, is_of_domain):
    def refusal(read, to):
        [text] = until(lambda: [one["text"] for one in read()["events"] if one["recipient"] == to])
        assert text.startswith("Refused")
        return text

    def as_operator(*words):
        return lambda: provider.ctl_json("find-mail", "--sender", shop.clerk, *words)

    def as_tenant(customer):
        return lambda: customer.do("GET", "/v1/mail-log")

    theirs, ours = (firm.domain, shop.domain) if is_of_domain else (firm.boss, shop.boss)
    alias = shop.alias("partner", firm.boss)
    provider.ctl("drop-list", "add", shop.clerk, theirs)
    for to in firm.boss, alias:
        assert send(provider, shop.clerk, to)
        assert f"drop list of {theirs})" in refusal(as_operator(), to)
        assert "drop" not in refusal(as_tenant(shop), to)
        assert "drop" not in refusal(as_operator("--domain", shop.domain), to)
    assert f"drop list of {theirs})" in refusal(as_tenant(firm), firm.boss)

    provider.ctl("drop-list", "add", shop.clerk, ours)
    assert send(provider, shop.clerk, shop.boss)
    assert f"drop list of {ours})" in refusal(as_tenant(shop), shop.boss)


def test_a_bounce_names_no_member_of_a_neighbours_group(provider, shop, firm):
    board = firm.alias("board", firm.boss, firm.clerk)
    provider.ctl("drop-list", "add", shop.clerk, firm.boss)
    assert not send(provider, shop.clerk, shop.alias("partners", board, shop.boss))
    [report] = inbox(provider, shop.clerk, 1)
    assert list(statuses(report)) == [board] and firm.boss not in str(report)
    assert firm.boss not in str(provider.settle() and shop.do("GET", "/v1/mail-log"))
