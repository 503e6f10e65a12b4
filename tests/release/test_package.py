"""The Debian package, built from a clone of the last commit, through its life on a fresh system.

systemd does not run there. The test starts the unit's command with the unit's user and capability, and policy-rc.d
records and denies what the maintainer scripts request."""

import contextlib
import email.utils
import imaplib
import os
import pathlib
import re
import shutil
import signal
import smtplib
import ssl
import subprocess
import sys

import pytest

from support.debian import ENVIRONMENT, checked, inside
from support.name_server import NameServer
from support.patience import until
from support.pebble import Pebble
from support.sending import message

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]

ROOT = pathlib.Path(__file__).resolve().parents[2]
NEXT_VERSION = """
dpkg-deb --raw-extract /root/holdfast.deb /root/next
sed -i 's/^Version: .*/&+next/' /root/next/DEBIAN/control
dpkg-deb -Znone --build /root/next /root/next.deb
"""
AS_RELEASE_0_9_0 = """
dpkg-deb --raw-extract /root/holdfast.deb /root/old
sed -i 's/^Version: .*/Version: 0.9.0/' /root/old/DEBIAN/control
dpkg-deb -Znone --build /root/old /root/holdfast.deb
"""
AS_THE_UNIT = (
    "umask 077; exec setpriv --reuid holdfast --regid holdfast --init-groups --no-new-privs "
    "--inh-caps +net_bind_service --ambient-caps +net_bind_service /usr/sbin/holdfastd"
)
# Another domain's server. It prints its address, and then the first mail that it receives.
REMOTE = """
from support.patience import until
from support.smtp_peer import Remote
with Remote() as remote:
    print(remote.address, flush=True)
    until(lambda: remote.mails)
    print(remote.mails[0].content.decode())
"""
REPLY = """
printf 'From: friend@example.net\\nSubject: Re: Hello\\n\\nThe reply.\\n' | curl --crlf --upload-file - \\
    smtp://mail.example.org/mx.example.net --mail-from friend@example.net --mail-rcpt postmaster@example.org
"""
# It runs in the PID namespace of the server, which is process 1 there.
SYSTEMCTL = """#!/bin/sh
[ "$*" = "is-active --quiet holdfast" ] || { [ "$*" = "reload holdfast" ] && kill -HUP 1; }
"""
RENEWAL = """
mkdir -m 0700 /root/lineage
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=renewed \\
    -addext subjectAltName=DNS:mail.example.org -keyout /root/lineage/privkey.pem -out /root/lineage/fullchain.pem
PATH=/root/bin:$PATH RENEWED_LINEAGE=/root/lineage /usr/share/holdfast/certbot-hook
"""


def succeeds(system, script):
    return subprocess.run(system.command(script), env=ENVIRONMENT, capture_output=True).returncode == 0


@contextlib.contextmanager
def running(system, variables=""):
    """Yields the server's process id."""
    log = system.path("/root/server.log")
    command = system.command(f"{variables}\n{AS_THE_UNIT}")
    with (
        log.open("w") as output,
        subprocess.Popen(command, env=ENVIRONMENT, stdout=output, stderr=output, start_new_session=True) as parent,
    ):
        try:
            until(lambda: parent.poll() is not None or succeeds(system, "holdfastctl ready"))
            assert parent.poll() is None, log.read_text()
            pid = pathlib.Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text().strip()
            yield pid
            checked(["kill", "-TERM", pid])
            assert parent.wait(60) == 0, log.read_text()
        finally:
            if parent.poll() is None:
                os.killpg(parent.pid, signal.SIGKILL)


def requests_of(system, apt_arguments):
    """What the maintainer scripts ask of the service."""
    system.write("/root/requests", "")
    system.apt(apt_arguments)
    return re.findall(r"holdfast\S* (\S+)", system.path("/root/requests").read_text())


def install(system):
    system.write("/usr/sbin/policy-rc.d", '#!/bin/sh\necho "$*" >>/root/requests\nexit 101\n', 0o755)
    system.path("/run/systemd/system").mkdir(parents=True)
    system.run("echo 127.0.0.1 localhost mail.example.org >>/etc/hosts")
    assert requests_of(system, "install /root/holdfast.deb") == []
    assert list(system.path("/etc").rglob("holdfast.service")) == []
    system.run("""
        cd /usr/share
        ls man/man8/holdfast{d,ctl}.8.gz man/man5/holdfast.conf.5.gz zsh/vendor-completions/_holdfastctl
        ls doc/holdfast/README.md doc/holdfast/docs/start/one-server.md
        test ! -e /usr/sbin/sendmail
        . bash-completion/completions/holdfastctl && complete -p holdfastctl
        for program in $(sed -n 's/^Exec[A-Za-z]*=\\([^ ]*\\).*/\\1/p' /lib/systemd/system/holdfast*.service); do
            test -x "$program"
        done""")


def guide_command(start, password):
    """The command of the installation guide that starts like this, with the password in place of the prompt."""
    guide = (ROOT / "docs/guides/install.md").read_text()
    command = re.search(rf"^    ({start}(?:.*\\\n)*.*)", guide, re.M)[1]
    return command.replace("--user postmaster@example.org", f"--user 'postmaster@example.org:{password}'")


def send_and_get_a_reply(system, password):
    command = [*system.network, sys.executable, "-c", REMOTE]
    with (
        inside(system.network),
        NameServer(['example.net. TXT "v=spf1 ip4:127.0.0.1 -all"', "example.net. A 127.0.0.1"], strips=True) as names,
        subprocess.Popen(command, cwd=ROOT / "tests", stdout=subprocess.PIPE, text=True) as remote,
    ):
        resolver = f"HOLDFAST__DNS__RESOLVERS=127.0.0.1:{names.port} HOLDFAST__DNS__TRUST_ANCHOR=off"
        with running(system, f"export {resolver} HOLDFAST__OUTBOUND__RELAY={remote.stdout.readline()}"):
            system.run(guide_command("curl [^\n]*smtps:", password))
            sent = remote.stdout.read()
            assert sent.startswith("DKIM-Signature:") and "d=example.org" in sent
            system.run(REPLY)


def assert_the_reply_is_there(system, password):
    with running(system):
        assert "The reply." in system.run(guide_command("curl [^\n]*imaps:", password))


def renew_the_certificate(system):
    system.write("/root/bin/systemctl", SYSTEMCTL, 0o755)
    with running(system) as pid:
        checked(["nsenter", "--target", pid, "--all", "--root", "--wd", "bash", "-ec", RENEWAL], env=ENVIRONMENT)
        greeting = "openssl s_client -connect 127.0.0.1:993 -CAfile /root/lineage/fullchain.pem -verify_return_error"
        until(lambda: succeeds(system, greeting), 30)
    assert system.run("stat -c '%a %U %G' /etc/holdfast/tls/privkey.pem") == "640 root holdfast\n"


def test_install_send_read_renew_upgrade_and_remove(system):
    system.run(NEXT_VERSION + AS_RELEASE_0_9_0)
    install(system)
    said = system.run("holdfastctl init example.org mail.example.org")
    assert "v=DKIM1" in said
    password = re.search(r"with the password (\S+)$", said, re.M)[1]
    send_and_get_a_reply(system, password)
    assert_the_reply_is_there(system, password)
    renew_the_certificate(system)

    with running(system):
        assert "compatibility_level: 8" in system.run("! dpkg --install /root/next.deb 2>&1")
        assert system.run("holdfastctl ready >/dev/null; dpkg-query --show holdfast").endswith("\t0.9.0\n")
    system.run("echo compatibility_level: 8 >>/etc/holdfast/holdfast.conf")
    assert requests_of(system, "install /root/next.deb") == ["try-restart"]
    assert system.run("dpkg-query --show holdfast").endswith("+next\n")
    assert_the_reply_is_there(system, password)

    assert set(requests_of(system, "remove holdfast")) == {"stop"}
    assert not system.path("/usr/sbin/holdfastd").exists()
    system.apt("install /root/next.deb")
    assert_the_reply_is_there(system, password)

    data = "find /var/lib/holdfast -type f -user holdfast -exec sha256sum {} + | sort"
    before = system.run(data)
    system.apt("purge holdfast")
    assert not system.path("/etc/holdfast/holdfast.conf").exists()
    assert "/rows/" in before and system.run(data) == before


# ---- A company's first day ----

HOST = "mail.example.org"
RSPAMD = """
redis-server --bind 127.0.0.1 --save '' --dir /tmp &
install -d -o _rspamd /run/rspamd
exec rspamd --no-fork -u _rspamd -g _rspamd
"""
# As ProtectSystem=strict does, this lets the server write only where the unit says.
STRICT = r"""
for path in /tmp $(sed -n 's|^StateDirectory=|/var/lib/|p; s|^ReadWritePaths=-||p' /lib/systemd/system/holdfast.service)
do mount --bind $path $path; done
mount -o remount,bind,ro /
export HOLDFAST__TLS__CHECK_INTERVAL=1s
"""
LETTER = (
    "Dear Alice, here are twenty different words, so that the classifier of the spam filter has enough to learn.\r\n"
)


@contextlib.contextmanager
def spam_filter(system):
    with subprocess.Popen(system.command(RSPAMD), env=ENVIRONMENT, stdout=subprocess.DEVNULL) as process:
        try:
            until(lambda: succeeds(system, "curl -f http://127.0.0.1:11333/ping http://127.0.0.1:11334/ping"), 600)
            yield
        finally:
            process.kill()


def get_the_certificate(system, names, pebble, records):
    """Runs the command of the timer's service. Returns a TLS context that trusts the authority."""
    shutil.copy(pebble.ca_file, system.path("/root/pebble.pem"))
    with system.path("/etc/holdfast/acme.ini").open("a") as file:
        file.write(pebble.options())
    unit = system.path("/lib/systemd/system/holdfast-certificate.service").read_text()
    command = "REQUESTS_CA_BUNDLE=/root/pebble.pem " + re.search("^ExecStart=(.*)", unit, re.M)[1]
    assert "Waiting for" in system.run(command)
    names.add(f"{HOST}. A 127.0.0.1", f"1.0.0.127.in-addr.arpa. PTR {HOST}.", *records)
    system.run(command)
    until(lambda: len(re.findall(r"example.org +ok ", system.run("holdfastctl certificate"))) == 4)
    system.run("holdfastctl domain dns example.org --check")
    return ssl.create_default_context(cadata=pebble.root())


@contextlib.contextmanager
def phone(trust, user, password):
    trust.check_hostname = False  # the name is not in this machine's DNS
    with imaplib.IMAP4_SSL("127.0.0.1", ssl_context=trust) as client:
        assert ("DNS", HOST) in client.sock.getpeercert()["subjectAltName"]
        client.login(user, password)
        yield client


def send_from_outside(to, subject):
    fields = (
        f"To: {to}\r\nDate: {email.utils.formatdate()}\r\nMessage-ID: {email.utils.make_msgid(domain='far.test')}\r\n"
    )
    with smtplib.SMTP("127.0.0.1", 25, "mx.far.test", timeout=120) as client:
        client.sendmail("ann@far.test", to, message(subject, "ann@far.test", LETTER, fields))


def work_through_the_day(system, trust):
    for name in ("alice", "bob"):
        system.run(f"echo a long password | holdfastctl user add {name}@example.org")
    password = re.search(r"hfa-[a-z0-9-]+", system.run("holdfastctl user phone alice@example.org"))[0]
    system.run(r"printf 'To: root\nSubject: From cron\n\nThe job has failed.\n' | sendmail -i root")
    until(lambda: "Filed in" in system.run("holdfastctl find-mail --recipient postmaster --subject cron"))

    # A lost mail: one was misaddressed, and the user has moved another to Junk, which teaches rspamd.
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        send_from_outside("alcie@example.org", "Order")
    for subject in ("Newsletter", "Contract"):
        send_from_outside("alice@example.org", subject)
    until(lambda: "Unknown recipient" in system.run("holdfastctl find-mail --sender ann@far.test"))
    with phone(trust, "alice@example.org", password) as client:
        assert client.select()[1] == [b"2"]
        assert b"X-Spam-Score" in client.fetch("1", "(BODY.PEEK[HEADER])")[1][0][1]
        assert client.xatom("MOVE", "1", "Junk")[0] == "OK"
    until(lambda: " mail-learned " in system.path("/root/server.log").read_text(), 120)

    with phone(trust, "alice@example.org", password) as client:
        client.select()
        client.store("1", "+FLAGS", r"(\Deleted)")
        client.expunge()
    found = system.run("holdfastctl find-mail --subject contract")
    assert re.search(r"Filed in INBOX\. Spam score .*Deleted from INBOX on .* by alice@example.org with", found), found
    system.run("holdfastctl undo alice@example.org --since 1h --folder INBOX")

    system.run("holdfastctl user leave alice@example.org --forward bob@example.org --share-with bob@example.org")
    send_from_outside("alice@example.org", "Are you there?")
    with pytest.raises(imaplib.IMAP4.error), phone(trust, "alice@example.org", password):
        pass


def assert_bob_has_everything(trust):
    with phone(trust, "bob@example.org", "a long password") as client:
        assert client.select()[1] == [b"1"]
        # Undo has taken back both the move and the deletion.
        assert client.select('"Other Users/alice@example.org/INBOX"', readonly=True)[1] == [b"2"]


def commands_to_restore():
    page = (ROOT / "docs/start/one-server.md").read_text()
    return re.search(r"After the loss of the machine.*?\n\n(.*?)\n\n", page, re.S)[1].splitlines()


def test_a_companys_first_day(system, tmp_path):
    system.apt("install /root/holdfast.deb /root/holdfast-sendmail.deb certbot rspamd redis-server")
    system.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    system.write("/etc/mailname", "example.org\n")
    with inside(system.network):
        names = NameServer(['far.test. TXT "v=spf1 ip4:127.0.0.1 -all"', "far.test. A 127.0.0.1"], strips=True)
        pebble = Pebble(tmp_path / "pebble", names, http_port=80)
        names.port = 53
        with names, pebble:
            said = system.run(f"holdfastctl init example.org {HOST}")
            records = [line.replace(" IN ", " ", 1) for line in said.splitlines() if " IN " in line]
            with spam_filter(system), running(system, STRICT):
                trust = get_the_certificate(system, names, pebble, records)
                work_through_the_day(system, trust)
                assert_bob_has_everything(trust)
                assert "complete" in system.run("holdfastctl backup list")
                system.run("holdfastctl health; holdfastctl backup run")
            system.run("find /var/lib/holdfast -mindepth 1 -delete; chown -R root: /var/backups/holdfast")
            owners, restore, _, take_over = commands_to_restore()
            system.run(f"{owners}\n{restore}")
            with running(system, STRICT):
                assert_bob_has_everything(trust)
                system.run(take_over)
