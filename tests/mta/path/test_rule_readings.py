"""Rules where a mail or a client is not what their author had in mind."""

import pytest

from support.sending import incoming, message

TYPE = "Content-Type: application/octet-stream"
DISPOSITION = "Content-Disposition: attachment"


@pytest.mark.parametrize(
    "fields",
    [
        f"{DISPOSITION}; filename=my invoice.exe",
        f"{DISPOSITION}; filename=my invoice.exe; size=3",
        f"{DISPOSITION}; filename=invoice(1).exe",
        f"{DISPOSITION}; filename=a;b.exe",
        f"{DISPOSITION}; filename='invoice.exe'",
        f'{DISPOSITION}; filename="invoice".exe',
        f'{DISPOSITION}; filename="invoice.exe\\"; size="3"',
        f"{DISPOSITION} filename=invoice.exe",
        f"{DISPOSITION}; filename=a.pdf; filename=b.exe",
        f"{DISPOSITION}; filename=a.exe; filename*=utf-8''b.pdf",
        f"{DISPOSITION}; filename*=a%2Eexe",
        f"{DISPOSITION}; filename*=utf-8''a.exe%00.pdf",
        f"{DISPOSITION}; filename*0=a.e; filename*1=xe",
        f"{DISPOSITION}; filename==?utf-8?Q?a?=\r\n =?utf-8?Q?=2Eexe?=",
        f'{DISPOSITION}; filename="a.exe::$DATA"',
        f"{DISPOSITION}; filename=a.pdf\r\n{DISPOSITION}; filename=b.exe",
        f"{DISPOSITION}; name=a.exe",
        "Content-Disposition: filename=a.exe",
        f"{TYPE}; name=a.pdf\r\n{TYPE}; name=my file.exe",
    ],
)
def test_every_reading_of_a_file_name_is_tested(site, fields):
    [alice] = site.users(1)
    site.use_one("data", "attachment_name: '*.exe'")
    assert site.send(alice, incoming(fields=f"{fields}\r\n")).startswith("550 ")
    harmless = fields.replace("exe", "pdf").replace("a.e;", "a.p;")
    assert site.send(alice, incoming(fields=f"{harmless}\r\nX-Name: name=a.exe\r\n")).startswith("250 ")


def test_a_greylisting_rule_does_not_look_up_a_user_who_has_logged_in(site):
    """The server's resolver does not answer, so the lookup would defer the mail."""
    alice, bob = site.users(2)
    site.use_one("rcpt", "reverse_dns: no", "greylist: 5m")
    failed = site.metric("rules_failed_total")
    assert site.send(bob, message(author=alice), sender=alice, client=site.submission(alice)).startswith("250 ")
    assert site.send_lmtp([bob])[0].startswith("250 ") and site.metric("rules_failed_total") == failed
