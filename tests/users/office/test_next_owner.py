"""The next owner of an address inherits nothing that named the former one.

REFERRERS has a row for everything stored that can name a user or an alias. Each row makes a colleague refer to the
address, and says whether a user gets anything through that. Settings that name an address are the operator's: see
`test_user_removal.py` for `admin.users`.
"""

import pytest

from support.ruled import NUMBERS


def gets_mail(recipient_of):
    def check(office, colleague, user):
        [before] = office.counts(user)
        office.send(recipient_of(colleague))
        return office.settle().counts(user) != [before]

    return check


def opens_folder(office, colleague, user):
    with office.imap(user) as client:
        return client.select(f'"Other Users/{colleague}/INBOX"', readonly=True)[0] == "OK"


def may_send_as(office, colleague, user):
    return office.send(user, sender=colleague, client=office.submission(user)).startswith("250")


def is_delegate(office, colleague, user):
    return user in office.ctl("delegate", "list", colleague).stdout


def script(source):
    return lambda office, colleague, name, _: put_script(office, colleague, source.format(name))


def put_script(office, user, source):
    office.api("PUT", f"/v1/users/{user}/sieve/main", {"source": source, "activate": True})


def command(*words):
    def refer(office, colleague, name, is_group):
        values = {"colleague": colleague, "local": colleague.partition("@")[0], "name": name}
        office.ctl(*(word.format(**values, identifier="$" * is_group + name) for word in words))

    return refer


def own(colleague):
    return colleague


# name: (how the colleague refers to the address, what that gives a user, whether an alias can be named)
REFERRERS = {
    "group": (command("alias", "set", "g.{colleague}", "{colleague}", "{name}"), gets_mail("g.{}".format), True),
    "alias": (command("alias", "set", "g.{colleague}", "{name}"), gets_mail("g.{}".format), True),
    "pattern": (command("pattern", "set", "example.org", "p.{local}", "{name}"), gets_mail("p.{}".format), True),
    "forward": (command("forward", "set", "{colleague}", "{name}"), gets_mail(own), True),
    "redirect": (script('redirect "{}";'), gets_mail(own), True),
    "redirect by a variable": (script('require "variables"; set "a" "{}"; redirect "${{a}}";'), gets_mail(own), True),
    "notify": (script('require "enotify"; notify "mailto:{}";'), gets_mail(own), True),
    "ACL": (command("acl", "set", "{colleague}", "INBOX", "{identifier}", "read"), opens_folder, True),
    "share": (command("share", "grant", "{colleague}", "{identifier}"), opens_folder, True),
    "send as": (command("share", "grant", "{colleague}", "{identifier}", "--send-as"), may_send_as, True),
    "delegation": (command("delegate", "grant", "{colleague}", "{name}"), is_delegate, False),
}


def occupy(office, name, kind):
    """Gives the address to a new user or alias, and returns the user who reads its mail."""
    if kind == "user":
        office.add_user(name)
        return name
    [member] = office.users(1)
    if kind == "renamed user":
        office.ctl("user", "rename", member, name)
        return name
    office.ctl("alias", "set", name, member)
    return member


@pytest.mark.parametrize(
    ("predecessor", "end", "successor"),
    [
        *((former, "remove", next_one) for former in ("user", "alias") for next_one in ("user", "alias")),
        ("alias", "empty", "user"),
        ("alias", "empty", "renamed user"),
        ("alias", "remove its only user", "alias"),
    ],
)
def test_the_next_owner_inherits_nothing(office, predecessor, end, successor):
    name = f"name{next(NUMBERS)}@example.org"
    rows = {key: row for key, row in REFERRERS.items() if row[2] or predecessor == "user"}
    colleagues = dict(zip(rows, office.users(len(rows)), strict=True))

    def granted(user):
        return {key for key, (_, gives, _) in rows.items() if gives(office, colleagues[key], user)}

    first = occupy(office, name, predecessor)
    for key, (refer, _, _) in rows.items():
        refer(office, colleagues[key], name, predecessor == "alias")
    assert granted(first) == set(rows)

    ends = {"remove": (predecessor, "remove", name), "empty": ("alias", "remove-member", name, first)}
    office.ctl(*ends.get(end, ("user", "remove", first)))
    reader = occupy(office, name, successor)
    office.ctl("vacation", "set", colleagues["redirect by a variable"], "--text", "Away")
    assert granted(reader) == set()
    assert office.counts(colleagues["forward"], colleagues["redirect"]) == [1, 1]


def test_a_redirect_reaches_the_next_owner_only_once_it_is_written_anew(office):
    colleague, deputy = office.users(2)
    redirect = f'redirect "Deputy <{deputy}>";'
    put_script(office, colleague, redirect)
    office.ctl("user", "remove", deputy)
    office.add_user(deputy)
    office.ctl("vacation", "set", colleague, "--text", "Away")
    put_script(office, colleague, f"if false {{ stop; }} {redirect}")
    assert not gets_mail(own)(office, colleague, deputy)

    put_script(office, colleague, "keep;")
    put_script(office, colleague, redirect)
    assert gets_mail(own)(office, colleague, deputy)


def test_a_redirect_follows_a_renamed_user_and_an_edited_alias(office):
    colleague, deputy, member = office.users(3)
    office.ctl("alias", "set", team := f"team.{colleague}", member)
    put_script(office, colleague, f'redirect "{deputy}"; redirect "{team}";')
    office.ctl("user", "rename", deputy, f"new.{deputy}")
    office.ctl("alias", "remove-member", team, member)
    office.ctl("alias", "add-member", team, member)
    office.send(colleague)
    assert office.settle().counts(colleague, f"new.{deputy}", member) == [0, 1, 1]


@pytest.mark.parametrize("end", [None, "alias remove", "user add", "domain remove"])
def test_an_emptied_group_keeps_its_policy_and_folders_until_its_address_is_given_up(office, end):
    owner, member, successor = office.users(3)
    office.add_domain(domain := f"d{next(NUMBERS)}.test")
    office.ctl("alias", "set", group := f"staff@{domain}", member)
    office.ctl("alias", "policy", group, "--writers", "users")
    office.ctl("acl", "set", owner, "INBOX", f"${group}", "read")
    office.ctl("alias", "remove-member", group, member)
    if end == "alias remove":
        office.ctl("alias", "remove", group)
    elif end == "user add":
        office.add_user(group)
        office.ctl("user", "remove", group)
    elif end == "domain remove":
        office.ctl("domain", "remove", domain)
        office.add_domain(domain)
    office.ctl("alias", "set", group, successor)
    assert opens_folder(office, owner, successor) == (not end)
    assert office.send(group)[:3] == ("250" if end else "550")


def test_a_refused_user_does_not_open_the_emptied_group_at_its_address(office):
    office.ctl("tenant", "add", tenant := f"t{next(NUMBERS)}", domain := f"{tenant}.test")
    office.ctl("domain", "hosted", domain, "here")
    office.add_user(member := f"ann@{domain}")
    office.api("PUT", f"/v1/tenants/{tenant}/limits", {"max_users": 1})
    office.ctl("alias", "set", group := f"staff@{domain}", member)
    office.ctl("alias", "policy", group, "--writers", "users")
    office.ctl("alias", "remove-member", group, member)
    assert "limit" in office.ctl("user", "add", group, text="a long password 1\n", check=False).stderr
    office.ctl("alias", "add-member", group, member)
    assert office.send(group).startswith("550")


@pytest.mark.parametrize("heir", ["catch-all", "next domain"])
def test_the_mail_of_a_group_does_not_leak_through_its_emptied_member(office, heir):
    member, other, forwarder, reader = office.users(4)
    office.add_domain(domain := f"d{next(NUMBERS)}.test")
    office.ctl("alias", "set", inner := f"inner@{domain}", member)
    office.ctl("alias", "set", board := f"board.{other}", inner, other)
    office.ctl("forward", "set", forwarder, inner)
    office.ctl("alias", "remove-member", inner, member)
    if heir == "catch-all":
        office.ctl("alias", "set", f"*@{domain}", reader)
    else:
        office.ctl("domain", "remove", domain)
        office.add_domain(domain)
        office.add_user(reader := inner)
    assert office.send(board).startswith("250") and office.send(forwarder).startswith("250")
    assert office.settle().counts(other, forwarder, reader) == [1, 1, 0]
