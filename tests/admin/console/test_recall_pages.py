"""A recall, a diagnosis, a rotation and a group of all users, in Chromium."""

from support.console import MARKUP, admin
from support.patience import until
from support.provider import count
from support.sending import message


def test_a_mail_is_recalled_from_the_log_and_put_back(site, console, domain, new_user):
    users = [new_user(domain), new_user(domain)]
    for user in users:
        site.deliver(
            message(f"Prize {MARKUP}", "Bank <prize@example.net>", fields="Message-ID: <1@example.net>\r\n"), to=user
        )
    until(lambda: len(admin(site, "GET", "/v1/mail-log?sender=prize")["events"]) == 2)
    console.open("find?sender=prize")
    console.press(console.all("button[id^=recall-]")[0].get_attribute("id"))
    console.shows("2 found, 0 read")
    console.look("recall")
    console.do("recall")
    console.shows("Recalled 2 messages", "body")
    assert [count(site, user) for user in users] == [0, 0]
    console.do("put-back")
    console.shows("Put back 2 messages", "body")
    assert [count(site, user) for user in users] == [1, 1]

    console.open("recall")
    console.do("search-mail", scope=domain, terms="from:prize\nsubject:absent")
    console.shows("0 found")


def test_the_button_finds_a_mail_whatever_the_form_of_its_fields(site, console, domain, new_user):
    user = new_user(domain)
    forms = [
        ('"Doe, John" <odd@example.net>', "Tab\r\n\tfolded"),
        ("<odd@example.net>", "=?utf-8?q?Two=0Alines?="),
        ("Bank<odd@example.net>", "Fwd: mail from: your bank"),
        ("odd@example.net (help@example.com)", "Long" + " word" * 120),
    ]
    for number, (author, subject) in enumerate(forms):
        site.deliver(message(subject, author, fields=f"Message-ID: <odd{number}@example.net>\r\n"), to=user)
    until(lambda: len(admin(site, "GET", f"/v1/mail-log?recipient={user}")["events"]) == len(forms))
    for number in range(len(forms)):
        console.open(f"find?recipient={user}")
        console.press(console.all("button[id^=recall-]")[number].get_attribute("id"))
        console.shows("1 found, 0 read")


def test_a_domain_is_diagnosed_and_gets_new_keys_and_a_group(site, console, domain):
    console.open(f"domains/{domain}/diagnosis")
    console.shows("The likeliest cause")
    console.open(f"domains/{domain}/dkim")
    console.do("rotate-keys")
    console.shows("not found yet")
    console.open("aliases")
    console.do("add-everyone", address=f"all@{domain}")
    assert admin(site, "GET", f"/v1/aliases/all@{domain}")["writers"] == "members"
