"""DMARC and TLS reports on today, as mail."""

import email.message
import email.policy
import pathlib
import time

SEEDS = pathlib.Path(__file__).parents[1] / "corpora/fuzz/sender_report"


def report(kind, domain="example.org"):
    text = (SEEDS / kind).read_text().replace("example.org", domain).replace("1700000000", str(int(time.time())))
    return text.replace("2023-11-14", time.strftime("%Y-%m-%d", time.gmtime()))


def attached(content, subtype="xml", **fields):
    mail = email.message.EmailMessage(email.policy.SMTP)
    for name, value in {"From": "reports@big.test", "Subject": "Report", **fields}.items():
        mail[name] = value
    mail.set_content("This is a report.")
    mail.add_attachment(content if isinstance(content, bytes) else content.encode(), "application", subtype)
    return mail.as_bytes()
