"""Moves an untidy site from real Postfix and Dovecot with the commands of docs/guides/leaving-dovecot.md. Postfix
itself shows where the mail for each address belongs."""

import collections
import imaplib
import os
import pathlib
import re
import smtplib
import subprocess

import pytest

from support import name_server, old_servers
from support.moving import subject_of, subjects
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.postfix import Postfix
from support.remembered import mail
from support.ruled import Ruled
from support.server import HOLDFASTCTL, PASSWORD, counterpart
from support.smtp_peer import Peer

GUIDE = pathlib.Path(__file__).parents[3] / "docs/guides/leaving-dovecot.md"
HOST, DOMAINS = "old.example.org", ["example.org", "example.com", "shop.example"]
# The scheme of the hash, and the extra fields.
USERS = {
    "ann@example.org": ("SHA512-CRYPT", "userdb_quota_rule=*:storage=1G"),
    "bob@example.org": ("SSHA256", "allow_nets=127.0.0.0/8"),
    "cram@example.org": ("CRAM-MD5", ""),
    "gone@example.org": ("MD5-CRYPT", "nologin"),
    "ann@example.com": ("BLF-CRYPT", ""),
    "till@shop.example": ("PLAIN", ""),
}
DISABLED = "gone@example.org"
VIRTUAL = """# Grown over the years
example.net\tanything
Sales@Example.org   ann@example.org,
# on leave: carl@example.org
\tbob@example.org  partner@far.example
all@example.org sales@example.org, cram@example.org, ann@example.com
bob@example.org bob@example.org, bob@far.example
ann@example.com ann@example.org
left@example.org left@far.example
former@example.org gone@example.org
abuse@example.org root
postmaster@example.org ann@example.org

@example.net @example.org
boss@example.net ann@example.org
till@shop.example till@shop.example
@shop.example till@shop.example
""" + "".join(f"list{number}@example.com cram@example.org\n" for number in range(400))
ALIASES = "# See man 5 aliases\npostmaster:    root\nroot: ann@example.org,\n  admin@far.example\nwww: root\n"
ALIASES += "named: Bob Berg <bob@example.org>, cram@example.org (Carl, at home)\n"
ADDRESSES = [
    *USERS,
    *(f"{name}@example.org" for name in ("SALES", "all", "left", "former", "abuse", "postmaster", "ann+tag")),
    *(f"{name}@example.net" for name in ("ann", "bob", "sales", "boss")),
    *(f"{name}@{HOST}" for name in ("postmaster", "root", "www", "named")),
    "list399@example.com",
    "whoever@shop.example",
]


class Site:
    def __init__(self, folder, old, outside):
        self.folder, self.old, self.outside = folder, old, outside
        self.passwords = {user: f"first of {user}" for user in USERS}
        for name in ("dovecot", "postfix", "opendkim/keys/example.org"):
            (folder / name).mkdir(parents=True)
        (folder / "dovecot/users").write_text("# Do not edit\n" + "".join(map(self.write_user, USERS)))
        (folder / "postfix/virtual").write_text(VIRTUAL)
        (folder / "aliases").write_text(ALIASES)
        subprocess.run(["openssl", "genrsa", "-out", folder / "opendkim/keys/example.org/mail.private"], check=True)
        root, environment = name_server.counterpart("postfix")
        (folder / "main.cf").write_text(f"compatibility_level = 3.6\nmyhostname = {HOST}\nmail_owner = daemon\n"
                                        f"setgid_group = mail\nmeta_directory = {folder}\n")  # fmt: skip
        os.utime(folder / "main.cf", (1e9, 1e9))
        for program, table in (("postmap", "postfix/virtual"), ("postalias", "aliases")):
            subprocess.run([root / "usr/sbin" / program, "-c", folder, folder / table], env=environment, check=True)

    def write_user(self, user, fields=None):
        scheme, usual = USERS[user]
        command = [*counterpart("dovecot", "doveadm"), "-O", "pw", "-s", scheme, "-p", self.passwords[user]]
        stored = subprocess.check_output(command, text=True).strip()
        line = f"{user}:{stored}::::::{usual if fields is None else fields}\n"
        (self.old.folder / "users" / user).write_text(line)
        return line

    def postfix(self):
        return Postfix(
            {"far.example": self.outside.port},
            myhostname=HOST,
            mydestination=HOST,
            recipient_delimiter="+",
            alias_maps=f"hash:{self.folder}/aliases",
            local_recipient_maps="$alias_maps",
            virtual_alias_maps=f"hash:{self.folder}/postfix/virtual",
            virtual_mailbox_domains=" ".join(DOMAINS),
            virtual_mailbox_maps=f"inline:{{ {', '.join(f'{user}=x' for user in USERS)} }}",
            virtual_transport=f"lmtp:inet:127.0.0.1:{self.old.port('lmtp')}",
        )

    def arrived(self, stage, read_inbox):
        """Who has the mail of this stage for each address."""
        found = [(user, content) for user in USERS for content in read_inbox(user)]
        found += [(to, content) for recipients, content in self.outside.mails for to in recipients]
        result = collections.defaultdict(list)
        for who, content in sorted(found):
            when, _, address = subject_of(content).partition(" ")
            if when == stage:
                result[address].append(who)
        return result

    def old_inbox(self, user):
        return [path.read_bytes() for path in self.old.maildir(user).glob("[cn][ue][rw]/*")]


def send_to_all(port, stage):
    with smtplib.SMTP("127.0.0.1", port, "client.far.example", source_address=("127.0.0.9", 0)) as client:
        for address in ADDRESSES:
            client.sendmail("sender@far.example", [address], mail(f"{stage} {address}"))
        with pytest.raises(smtplib.SMTPRecipientsRefused, match="550"):
            client.sendmail("sender@far.example", ["nobody@example.org"], mail("refused"))


def commands():
    section = GUIDE.read_text().partition("## The commands for a site")[2].partition("###")[0]
    return re.findall(r"^    (\S.*)$", section, re.MULTILINE)


@pytest.mark.full
def test_every_address_and_password_keeps_working(tmp_path):
    with (
        old_servers.running(old_servers.Dovecot, master_checks_user=True) as old,
        Peer() as outside,
        NameServer() as names,
    ):
        site = Site(old.folder / "etc", old, outside)
        with site.postfix() as postfix:
            send_to_all(postfix.port, "before")
            until(lambda: postfix.log_text().count(": removed") >= len(ADDRESSES) and is_idle(postfix))
            assert "status=bounced" not in postfix.log_text()
        expected = site.arrived("before", site.old_inbox)
        assert sorted(expected) == sorted(ADDRESSES)
        settings = old.settings() | {
            "move.store_passwords": "yes",
            "outbound.relay": f"127.0.0.1:{outside.port}",
            "smtp.mx_checks": "no",
            "auth.failure_delay": "0",
        }
        with NewServer(tmp_path, names, settings) as new:
            new.init("--no-acme")
            move_site(site, new.start(), expected)


@pytest.mark.full
def test_relaying_through_postfix_names_the_entries_to_remove_there(tmp_path):
    pam, pat = users = "pam@example.org", "pat@example.org"
    entries = {pam: f"{pam} {pat}", "@example.org": pat, pat: pat, "team@example.org": pam}
    with old_servers.running(old_servers.Dovecot) as old:
        postfix = Postfix(
            {"far.example": 9},
            virtual_mailbox_domains="example.org",
            virtual_mailbox_maps=f"inline:{{ {pam}=x, {pat}=x }}",
            virtual_transport=f"lmtp:inet:127.0.0.1:{old.port('lmtp')}",
        )
        relay = {"move.mail_host": f"127.0.0.1:{postfix.port}", "move.mail_protocol": "smtp"}
        with Ruled(tmp_path, old.settings() | relay) as new:
            new.begin()
            for user in users:
                old.add_user(user)
                new.add_user(user, PASSWORD)
            table = "".join(f"{name} {targets}\n" for name, targets in entries.items())
            said = new.ctl("alias", "import", "-", text=table).stderr
            named = re.findall(r"applies the entry for \*?(\S+) too", said)
            assert named == [pam, "@example.org"]
            left = ", ".join(f"{name}={targets}" for name, targets in entries.items() if name not in named)
            postfix.parameters["virtual_alias_maps"] = f"inline:{{ {left} }}"
            with postfix:
                new.ctl("move", "mark", "example.org")
                for name in ("pam", "random", "team"):
                    assert new.send(f"{name}@example.org", mail(name)).startswith("250")
                until(lambda: not new.ctl_json("queue", "list")["recipients"] and is_idle(postfix))
                new.ctl("move", "example.org")
                new.ctl("move", "finish", "example.org")
            assert [sorted(subjects(new.imap(user))) for user in users] == [["pam", "team"], ["pam", "random", "team"]]


def is_idle(postfix):
    queues = ("incoming", "active", "deferred")
    return not [path for name in queues for path in (postfix.folder / name).rglob("*") if path.is_file()]


def move_site(site, new, expected):
    def run(line, check=True):
        script = line.replace("/etc/", f"{site.folder}/").replace("holdfastctl", f'"{HOLDFASTCTL}" --data "{new.data}"')
        environment = os.environ | {"DOMAINS": " ".join(DOMAINS)}
        done = subprocess.run(["sh", "-c", script], env=environment, capture_output=True, text=True, timeout=600)
        assert not check or done.returncode == 0, line + done.stdout + done.stderr
        return done.stdout + done.stderr

    def check(stage):
        send_to_all(new.port("smtp"), stage)
        until(lambda: not new.ctl_json("queue", "list")["recipients"])
        for user in USERS.keys() - {DISABLED}:
            new.imap(user, site.passwords[user], tls=True).logout()
            new.submission(user, site.passwords[user]).quit()
        for user, password in ((DISABLED, site.passwords[DISABLED]), ("ann@example.org", "first of ann@example.org")):
            with pytest.raises(imaplib.IMAP4.error):
                new.imap(user, password, tls=True)

    users, virtual, aliases, keys, dry_run, mark, unmark, move, finish = commands()
    said = run(users)
    assert "bob@example.org is imported without allow_nets" in said and "cram@example.org cannot log in" in said
    for line in (virtual, aliases, keys):
        run(line)
    assert new.ctl_json("dkim", "show", "example.org", "mail")["state"] == "active"
    said = run(dry_run, check=False)
    assert "no password" in said and f"{DISABLED}: " in said
    site.passwords["ann@example.org"] = "changed after the export"
    site.write_user("ann@example.org")
    run(mark)
    run(unmark)
    site.write_user(DISABLED, fields="")
    check("marked")
    new.ctl("move", "bob@example.org")
    check("split")
    run(move)
    check("moved")
    run(finish)
    new.settings = {name: value for name, value in new.settings.items() if not name.startswith("move.")}
    new.restart()
    check("finished")

    inboxes = {}
    for user in USERS:
        new.ctl("export", "maildir", user, new.folder / user)
        inboxes[user] = [path.read_bytes() for path in (new.folder / user).glob("[cn][ue][rw]/*")]
    for stage in ("before", "marked", "split", "moved", "finished"):
        assert site.arrived(stage, inboxes.get) == expected, stage
