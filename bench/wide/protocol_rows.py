"""The rows of POP3 and ManageSieve, and of delivery and submission."""

from typing import Any

from support.server import PASSWORD
from wide.row import MESSAGES, SHARERS, Action, Row
from wide.site import TEAM
from wide.steps import deliver, make, managesieve, pop3, python
from wide.things import FAR
from wide.trial import Trial

USER, PASS = pop3("USER {address}"), pop3(f"PASS {PASSWORD}")
AUTHENTICATE = managesieve('AUTHENTICATE "PLAIN" "{proof}"')


def in_pop3(line: str, variant: str = "", *, lines: bool = False, **row: Any) -> Row:
    row.setdefault("before", [USER, PASS])
    return Row(f"POP3 {line.split()[0]}", pop3(line, lines=lines), variant, **row)


def in_managesieve(line: str) -> Row:
    return Row(f"ManageSieve {line.split()[0]}", managesieve(line), before=[make("script"), AUTHENTICATE])


def submit(trial: Trial) -> Action:
    client = trial.enter_context(trial.site.server.submission(trial["address"]))
    sender, content = trial["address"], trial["outgoing"]
    return lambda: client.sendmail(sender, FAR, content)


POP3 = [
    in_pop3("CAPA", lines=True),
    Row(
        "POP3 STLS",
        python(lambda trial: trial.pop3.stls(trial.site.server.tls_context())),
        before=[pop3("CAPA", lines=True)],
    ),
    Row("POP3 USER", USER),
    # A login fixes the list of all messages for the session.
    Row("POP3 PASS", PASS, before=[USER], all_of=MESSAGES),
    in_pop3("AUTH PLAIN {proof}", before=[], all_of=MESSAGES),
    in_pop3("STAT"),
    *(in_pop3(f"{verb} 9", "one") for verb in ("LIST", "UIDL")),
    *(in_pop3(verb, "all", lines=True, all_of=MESSAGES) for verb in ("LIST", "UIDL")),
    in_pop3("RETR 9", lines=True),
    in_pop3("TOP 9 5", lines=True),
    in_pop3("DELE 1"),
    in_pop3("NOOP"),
    in_pop3("RSET", before=[USER, PASS, pop3("DELE 1")]),
    in_pop3("QUIT", "after one DELE", before=[USER, PASS, pop3("DELE 1")]),
]
MANAGESIEVE = [
    Row("ManageSieve AUTHENTICATE", AUTHENTICATE),
    Row(
        "ManageSieve STARTTLS",
        python(lambda trial: trial.managesieve.start_tls(trial.site.server.tls_context())),
        before=[managesieve("NOOP")],
    ),
    *map(in_managesieve, ("CAPABILITY", "NOOP", "UNAUTHENTICATE", "LOGOUT", "LISTSCRIPTS")),
    in_managesieve('HAVESPACE "more" 100'),
    in_managesieve('CHECKSCRIPT "keep;"'),
    in_managesieve('PUTSCRIPT "more" "keep;"'),
    in_managesieve('GETSCRIPT "{script}"'),
    in_managesieve('SETACTIVE "{script}"'),
    in_managesieve('RENAMESCRIPT "{script}" "more"'),
    in_managesieve('DELETESCRIPT "{script}"'),
]
TRANSPORT = [
    Row("LMTP delivery", deliver()),
    Row("LMTP delivery", deliver("alias0@example.org"), "to an alias"),
    Row("LMTP delivery", deliver(TEAM), "to the team", all_of=SHARERS),
    Row("SMTP submission", submit),
]
ROWS = [*POP3, *MANAGESIEVE, *TRANSPORT]
