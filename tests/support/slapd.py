"""A real OpenLDAP server on loopback, and a Holdfast that uses it."""

import base64
import contextlib
import itertools
import json
import socket
import subprocess

from support import control
from support.name_server import counterpart, free_port
from support.patience import until
from support.server import PASSWORD, Server
from support.sieve import listening

SUFFIX = "dc=test"
ORG, NET = f"ou=org,{SUFFIX}", f"ou=net,{SUFFIX}"
ADMIN, READER = f"cn=admin,{SUFFIX}", f"cn=reader,{SUFFIX}"
NUMBERS = itertools.count()

# Active Directory's attributes, as far as slapd can imitate them.
TEXT = "EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15"
INTEGER = "EQUALITY integerMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.27"
ATTRIBUTES = {
    **dict.fromkeys(["mailQuota", "proxyAddresses", "userPrincipalName", "sAMAccountName", "objectCategory"], TEXT),
    **dict.fromkeys(["userAccountControl", "mDBOverHardQuotaLimit", "pwdLastSet", "accountExpires"], INTEGER),
    **dict.fromkeys(["nsAccountLock", "krbPrincipalExpiration"], TEXT),
}
CLASSES = ["user", "group"]
EXAMPLE_OID = "1.3.6.1.4.1.32473"


def ldif(dn, attributes):
    pairs = [("dn", dn)]
    for name, values in attributes.items():
        pairs += [(name, value) for value in (values if isinstance(values, list) else [values])]
    return "".join(f"{name}:: {base64.b64encode(value.encode()).decode()}\n" for name, value in pairs) + "\n"


class Slapd:
    """Only READER may search. A bind with an empty password succeeds, as it does in Active Directory."""

    def __init__(self, folder, certificates=None):
        self.folder = folder
        self.root, self.environment = counterpart("slapd")
        self.port, self.tls_port = free_port(), free_port()
        self.url, self.tls_url = f"ldap://127.0.0.1:{self.port}", f"ldaps://127.0.0.1:{self.tls_port}"
        self.has_tls = certificates is not None
        self.process = None
        (folder / "db").mkdir(parents=True)
        (folder / "password").write_text("reader secret\n")
        (folder / "slapd.conf").write_text("\n".join(self.configuration(certificates)) + "\n")

    def configuration(self, certificates):
        for name in ("core", "cosine", "inetorgperson", "nis", "misc"):
            yield f"include {self.root}/etc/ldap/schema/{name}.schema"
        for number, (name, rules) in enumerate(ATTRIBUTES.items()):
            yield f"attributetype ( {EXAMPLE_OID}.1.{number} NAME '{name}' {rules} )"
        for number, name in enumerate(CLASSES):
            yield f"objectclass ( {EXAMPLE_OID}.2.{number} NAME '{name}' SUP top STRUCTURAL )"
        if certificates:
            yield f"TLSCertificateFile {certificates}/certificate.pem"
            yield f"TLSCertificateKeyFile {certificates}/key.pem"
        yield from (f"modulepath {self.root}/usr/lib/ldap", "moduleload back_mdb", "allow bind_anon_dn", "loglevel 0")
        yield from ("database mdb", f"suffix {SUFFIX}", f"directory {self.folder}/db", "dbnosync")
        yield from (f"rootdn {ADMIN}", "rootpw admin", "access to attrs=userPassword by * auth")
        yield f'access to * by dn.exact="{READER}" read by * auth'

    def __enter__(self):
        self.start()
        self.add(SUFFIX, objectClass=["dcObject", "organization"], dc="test", o="Test")
        self.add(ORG, objectClass="organizationalUnit", ou="org")
        self.add(NET, objectClass="organizationalUnit", ou="net")
        self.add(READER, objectClass="person", cn="reader", sn="reader", userPassword="reader secret")
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        urls = f"{self.url} {self.tls_url} ldaps://127.0.0.2:{self.tls_port}" if self.has_tls else self.url
        command = [self.root / "usr/sbin/slapd", "-d", "0", "-f", self.folder / "slapd.conf", "-h", urls]
        self.process = subprocess.Popen(command, env=self.environment)
        until(self.listens)

    def listens(self):
        assert self.process.poll() is None, "slapd has ended"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self):
        self.process.kill()
        self.process.wait()

    @contextlib.contextmanager
    def stopped(self):
        self.stop()
        try:
            yield
        finally:
            self.start()

    def send(self, text):
        command = [self.root / "usr/bin/ldapmodify", "-a", "-x", "-H", self.url, "-D", ADMIN, "-w", "admin"]
        done = subprocess.run(command, input=text, env=self.environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def add(self, dn, **attributes):
        self.send(ldif(dn, attributes))
        return dn

    def replace(self, dn, **attributes):
        for name, values in attributes.items():
            first, _, rest = ldif(dn, {name: values}).partition("\n")
            self.send(f"{first}\nchangetype: modify\nreplace: {name}\n{rest}")

    def delete(self, dn):
        self.send(f"dn: {dn}\nchangetype: delete\n")

    def user(self, base=ORG, domain="example.org", **attributes):
        """The address and the DN of a new user."""
        name = f"user{next(NUMBERS)}"
        usual = {"objectClass": ["inetOrgPerson", "extensibleObject"], "cn": name, "sn": name, "uid": name}
        attributes = {**usual, "mail": f"{name}@{domain}", "userPassword": PASSWORD, **attributes}
        return f"{name}@{domain}", self.add(f"cn={name},{base}", **attributes)

    def group(self, members, name=None, **attributes):
        """The address and the DN of a new group."""
        name = name or f"group{next(NUMBERS)}"
        usual = {"objectClass": ["groupOfNames", "extensibleObject"], "cn": name, "member": members}
        attributes = {**usual, "mail": f"{name}@example.org", **attributes}
        return attributes["mail"], self.add(f"cn={name},{ORG}", **attributes)

    def settings(self):
        return {
            "ldap.urls": self.url,
            "ldap.start_tls": "no",
            "ldap.base": ORG,
            "ldap.bind_dn": READER,
            "ldap.password_file": self.folder / "password",
            "ldap.cache_time": "0",
            "ldap.timeout": "30 s",
        }


@contextlib.contextmanager
def serving(folder, slapd, settings=None):
    """A running server with the domains example.org and example.net, and the local user alice."""
    with Server(folder, {**slapd.settings(), "auth.failure_delay": "0", **(settings or {})}) as server:
        server.settings |= listening(server)
        server.start()
        server.add_domain("example.org")
        server.add_domain("example.net")
        server.add_user("alice@example.org")
        yield server


def rcpt(server, address):
    """The reply code to RCPT TO."""
    with server.smtp() as client:
        client.ehlo("client.example")
        client.mail("")
        return client.rcpt(address)[0]


def login(server, name, password=PASSWORD):
    """OK, or the response code of IMAP's refusal."""
    secret = base64.b64encode(f"\0{name}\0{password}".encode())
    with socket.create_connection(("127.0.0.1", server.port("imap")), 30) as client, client.makefile("rb") as lines:
        client.sendall(b"a AUTHENTICATE PLAIN " + secret + b"\r\n")
        words = next(line for line in lines if line.startswith(b"a ")).decode().split()
    return "OK" if words[1] == "OK" else words[2].strip("[]")


def count(server, address):
    """The user's messages."""
    return json.loads(control.succeed(server.data, "GET", f"/v1/users/{address}"))["used"]["count"]
