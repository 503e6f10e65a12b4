"""A real Samba domain controller that serves only LDAP, on a loopback address of its own."""

import contextlib
import os
import signal
import socket
import subprocess

from support.patience import until
from support.relay import Link, Relay
from support.server import PASSWORD, counterpart
from support.slapd import NUMBERS, ldif

DOMAIN = "DC=ad,DC=test"
STAFF = f"OU=Staff,{DOMAIN}"
ADMIN, ADMIN_PASSWORD = "Administrator@ad.test", "Admin-passw0rd"


def run(program, *arguments, text=None):
    done = subprocess.run(
        [*counterpart("samba", program), *arguments], input=text, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


class Samba:
    def __init__(self, folder):
        self.folder = folder
        self.config = folder / "etc/smb.conf"
        # Its port is always 389.
        self.host = f"127.39.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"
        self.url = f"ldap://{self.host}"
        self.process = None

    def __enter__(self):
        options = {
            "interfaces": f"{self.host}/8",
            "bind interfaces only": "yes",
            "netbios name": "dc",
            "vfs objects": "dfs_samba4 acl_xattr xattr_tdb",
            "log file": self.folder / "log",
            **{name: self.folder / name.split()[0] for name in ("pid directory", "ncalrpc dir")},
        }
        self.config.parent.mkdir()
        (self.folder / "empty.conf").touch()
        run(
            *("samba-tool", "domain", "provision", "--realm=ad.test", "--domain=AD", "--host-name=dc"),
            *(f"--host-ip={self.host}", "--dns-backend=NONE", f"--adminpass={ADMIN_PASSWORD}"),
            *(f"--targetdir={self.folder}", f"--configfile={self.folder}/empty.conf"),
            *(f"--option={name}={value}" for name, value in options.items()),
        )
        self.tool("domain", "passwordsettings", "set", "--complexity=off", "--min-pwd-age=0")
        (self.folder / "password").write_text(ADMIN_PASSWORD + "\n")
        only_ldap = ["server services=ldap", "ldap server require strong auth=no", "tls enabled=no"]
        command = [*counterpart("samba", "samba"), "-i", "-M", "single", "-s", self.config]
        with (self.folder / "output").open("w") as output:
            self.process = subprocess.Popen(
                command + [f"--option={option}" for option in only_ldap],
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        until(self.listens)
        self.send(ldif(STAFF, {"objectClass": "organizationalUnit"}))
        return self

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()

    def listens(self):
        assert self.process.poll() is None, (self.folder / "output").read_text()
        with socket.socket() as probe:
            return probe.connect_ex((self.host, 389)) == 0

    def tool(self, *arguments):
        return run("samba-tool", *arguments, "-s", self.config)

    def send(self, text):
        run("ldapmodify", "-a", "-x", "-H", self.url, "-D", ADMIN, "-w", ADMIN_PASSWORD, text=text)

    def replace(self, dn, **attributes):
        for name, values in attributes.items():
            first, _, rest = ldif(dn, {name: values}).partition("\n")
            self.send(f"{first}\nchangetype: modify\nreplace: {name}\n{rest}")

    def add(self, kind, **attributes):
        """The name, the address and the DN of a new entry."""
        name = f"{kind}{next(NUMBERS)}"
        usual = {"objectClass": kind, "mail": f"{name}@example.org"}
        if kind != "contact":
            usual["sAMAccountName"] = name
        self.send(ldif(f"CN={name},{STAFF}", usual | attributes))
        return name, f"{name}@example.org", f"CN={name},{STAFF}"

    def user(self, **attributes):
        name, address, dn = self.add("user", **attributes)
        self.tool("user", "setpassword", name, f"--newpassword={PASSWORD}")
        self.replace(dn, userAccountControl="512")
        return name, address, dn

    def settings(self):
        return {
            "ldap.urls": self.url,
            "ldap.preset": "active-directory",
            "ldap.start_tls": "no",
            "ldap.base": STAFF,
            "ldap.bind_dn": ADMIN,
            "ldap.password_file": self.folder / "password",
            "ldap.cache_time": "0",
            "ldap.timeout": "30 s",
        }


def take_element(read):
    """The tag and the content of a BER element."""
    tag, size = read(2)
    return tag, read(int.from_bytes(read(size - 128), "big") if size > 127 else size)


def element(tag, content):
    return bytes([tag, 0x84]) + len(content).to_bytes(4, "big") + content


def with_short_ranges(tag, content):
    """Makes a search ask for two values of `member` at a time."""
    if tag in (0x30, 0x63):
        rest, parts = bytearray(content), []

        def read(count):
            taken = bytes(rest[:count])
            del rest[:count]
            return taken

        while rest:
            parts.append(with_short_ranges(*take_element(read)))
        content = b"".join(parts)
    elif tag == 4 and content.split(b";")[0] == b"member":
        first = int(content.partition(b"=")[2].partition(b"-")[0] or 0)
        content = b"member;range=%d-%d" % (first, first + 1)
    return element(tag, content)


class RangingLink(Link):
    def pass_requests(self):
        with self.client.makefile("rb") as stream:
            while stream.peek(1):
                self.server.sendall(with_short_ranges(*take_element(stream.read)))


@contextlib.contextmanager
def ranging_proxy(samba):
    """The URL of a proxy through which long lists come in ranges. Windows does so unasked, but Samba does not."""
    with Relay((samba.host, 389), link=RangingLink) as relay:
        yield f"ldap://127.0.0.1:{relay.port}"
