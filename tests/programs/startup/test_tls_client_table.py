"""Each TLS client but those of outgoing mail, with certificates that are nearly right."""

import shutil
import socket
import subprocess

import pytest

from support import certificates, control, importing, sieve
from support.jmap import Jmap
from support.logins import jmap_status, log_in
from support.patience import until
from support.server import Server
from support.smtp_peer import Peer
from support.sources import callers_of
from support.tls_endpoint import Endpoint

pytestmark = [pytest.mark.ci, pytest.mark.embedded("it names stores of its own")]

ALICE = "alice@example.org"
# The host that the client is given, the certificate's names, its days of validity, and a common name.
FLAWS = {
    "none, by address": ("127.0.0.1", "IP:127.0.0.1", 2),
    "none, by name": ("localhost", "DNS:localhost", 2),
    "another address": ("127.0.0.1", "IP:127.0.0.2, DNS:localhost", 2),
    "another name": ("localhost", "IP:127.0.0.1, DNS:localhost.test, DNS:*.localhost", 2),
    "only the common name": ("localhost", "DNS:other.test", 2, "localhost"),
    "expired": ("127.0.0.1", "IP:127.0.0.1", -1),
    "untrusted": ("127.0.0.1", "IP:127.0.0.1", 2),
}
ATTACHMENT = "Subject: a\r\nContent-Type: application/pdf\r\nContent-Disposition: attachment\r\n\r\ntext\r\n"


class Site(Server):
    """One authority is in its CA files, and one is the system's. An untrusted certificate is from the other one."""

    listens_on = "127.0.0.1"

    def __init__(self, folder, authorities, flaw):
        super().__init__(folder)
        self.authorities, self.flaw, self.endpoints = authorities, flaw, {}
        self.ca = authorities / "own/ca.pem"
        self.secret = self.file("secret", "a user:a long enough secret\n")

    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def endpoint(self, name, scheme="https", has_ca_file=True):
        issuer = self.authorities / ("own" if has_ca_file != (self.flaw == "untrusted") else "system")
        made = Endpoint(scheme, FLAWS[self.flaw][0], issuer / f"{self.flaw}.pem", issuer / "key.pem", self.listens_on)
        self.endpoints[name] = self.own_stores.enter_context(made)
        return made

    def set(self, prefix, **values):
        self.settings |= {prefix + name: value for name, value in values.items()}

    def launch(self, wait=False):
        """libldap verifies the machine's name in the place of localhost."""
        mount = 'mount --bind "$0" /etc/ssl/certs; hostname localhost; exec "$@"'
        self.start(wait, ["unshare", "--mount", "--uts", "sh", "-ec", mount, self.authorities / "system"])

    def begin(self):
        self.set("", domains="example.org")
        self.launch(wait=True)
        self.add_user(ALICE)

    def post(self, path, body):
        control.succeed(self.data, "POST", f"/v1/{path}", body)


@pytest.fixture(scope="module")
def authorities(tmp_path_factory):
    top = tmp_path_factory.mktemp("authorities")
    for folder in (certificates.make(top / name, "other.test") for name in ("own", "system")):
        hashed = subprocess.check_output(["openssl", "x509", "-noout", "-hash", "-in", folder / "ca.pem"], text=True)
        (folder / f"{hashed.strip()}.0").symlink_to("ca.pem")
        shutil.copy(folder / "ca.pem", folder / "ca-certificates.crt")
        for flaw, (_, *terms) in FLAWS.items():
            (folder / f"{flaw}.pem").write_bytes(certificates.sign(folder, *terms))
    return top


# ---- The clients. Those that do not hinder each other share a server. ----

ROWS = {}


def row(*files):
    return lambda function: ROWS.setdefault(function, files) and function


def bucket(site, prefix):
    site.set(prefix, endpoint=site.endpoint(prefix).url, bucket="mail", ca_file=site.ca)
    site.set(prefix, access_key="key", secret_file=site.secret)


@row("events/consumer/webhook", "events/extension/services", "front/jmap/push/service", "search/indexer/tika")
def listeners(site):
    hooks = [f"{name} {site.endpoint(name, name).url}/a {site.secret} delivered\n" for name in ("https", "amqps")]
    site.set("webhook.", hooks=site.file("hooks", "".join(hooks)), ca_file=site.ca)
    call = f'holdfast.http("GET", "{site.endpoint("Lua", has_ca_file=False).url}")'
    site.set("extensions.", scripts=site.file("a.lua", f'holdfast.listener("delivered", function() {call} end)'))
    site.set("jmap.", push_ca_file=site.ca, push_allow_private="yes")
    site.set("search.", tika=site.endpoint("Tika", has_ca_file=False).url)
    site.set("oidc.", issuer=site.endpoint("OpenID discovery").url, audience="holdfast", ca_file=site.ca)
    site.set("oidc.", validation="introspection", client_id="holdfast", client_secret_file=site.secret)

    site.begin()
    assert jmap_status(site, "Bearer token") == 503
    site.settle().deliver(ATTACHMENT)
    subscription = {"deviceClientId": "phone", "url": site.endpoint("push").url + "/a"}
    assert Jmap(site, ALICE).call("PushSubscription/set", create={"a": subscription})["created"]


@row("mta/scan/rspamd", "users/auth/oidc_provider", "search/index/opensearch/opensearch", "jobs/backup/store")
def services(site):
    site.set("rspamd.", url=site.endpoint("rspamd").url, ca_file=site.ca)
    provider = site.endpoint("introspection").url
    site.set("oidc.", issuer=provider, audience="holdfast", ca_file=site.ca)
    site.set("oidc.", validation="introspection", introspection_url=provider)
    site.set("oidc.", client_id="holdfast", client_secret_file=site.secret)
    site.set("search.", index="opensearch")
    site.set("opensearch.", hosts=site.endpoint("OpenSearch").url, ca_file=site.ca)
    bucket(site, "backup.s3_")

    site.begin()
    assert jmap_status(site, "Bearer token") == 503
    with site.smtp() as client:
        client.ehlo("client.test")
        client.mail("sender@example.net")
        client.rcpt(ALICE)
        client.data(ATTACHMENT)


@row(
    "programs/holdfastd/health_notice",
    "programs/holdfastctl/users/ctl_james",
    "jobs/migrate/imap/source",
    "jobs/migrate/domain/credentials",
)
def monitor_and_imports(site):
    ping = site.endpoint("ping", has_ca_file=False)
    site.set("health.", ping_url=ping.url, mail_interval="100 ms")
    site.set("import.", give_up="0 ms")
    site.begin()
    until(lambda: ping.received)

    def run(*command):
        site.ctl(*map(str, command), text="secret\n", check=False)

    run("user", "import-james", site.endpoint("James").url, "--ca-file", site.ca)
    site.add_domain("example.com")
    for user in ("bob@example.org", "carol@example.com"):
        site.add_user(user)
    old, new = site.endpoint("import", "imaps"), site.endpoint("export", "imap")
    run("import", "imap", old.host, "old", ALICE, "--port", old.port, "--ca", site.ca)
    run("export", "imap", "bob@example.org", new.host, "new", "--port", new.port, "--ca", site.ca, "--starttls")
    oauth = "--microsoft", "tenant", "--client-id", "id", "--token-url", site.endpoint("token", has_ca_file=False).url
    run("import", "domain", "example.com", old.host, "--port", old.port, "--ca", site.ca, *oauth)


@row("jobs/migrate/imap/import_mailbox")
def uidls(site):
    """The import reads them after the mail. It gets that from this server, whose own certificate is right."""
    pop3, own = site.endpoint("UIDLs", "pop3"), site.authorities / "own"
    right = "none, by name" if pop3.host == "localhost" else "none, by address"
    site.set("tls.", certificate=own / f"{right}.pem", key=own / "key.pem", self_sign="no")
    site.begin()
    site.add_user("bob@example.org")
    options = "--starttls", "--ca", site.ca, "--folder", "INBOX", "--keep-uids", "--pop3-port", str(pop3.port)
    task = importing.run(site, "bob@example.org", site.port("imap"), *options, name=ALICE, host=pop3.host)
    assert task["counts"]["failed"] and "UIDLs are not kept" in str(task)


@row("users/directory/moving/old_server")
def old_server(site):
    schemes = {"imap": "imaps", "pop3": "pop3", "managesieve": "sieve"}
    site.settings |= sieve.listening(site)
    site.set("move.", **{name: site.endpoint(name, scheme).url for name, scheme in schemes.items()})
    site.set("move.", ca_file=site.ca, master_user="master", master_password_file=site.secret)
    site.set("move.", mail_host=site.endpoint("mail", "smtps").address, mail_tls="implicit")
    site.set("outbound.", ca_file=site.ca)

    site.begin()
    site.ctl("move", "mark", ALICE)
    assert {log_in(site, ALICE, protocol=name) for name in schemes} == {"temporary"}
    site.deliver(ATTACHMENT)


@row("mta/transport/relay_login")
def relay_token(site):
    relay = site.own_stores.enter_context(Peer(extensions=["AUTH XOAUTH2"]))
    site.set("outbound.", enabled="yes", ca_file=site.ca, relay=f"127.0.0.1:{relay.port}")
    site.set("outbound.relay_", tls="none", insecure_auth="yes", user="user", password_file=site.secret)
    site.set("outbound.relay_oauth_", url=site.endpoint("token").url, client_id="id")
    site.begin()
    site.post(f"users/{ALICE}/test-mail", {"to": "far@example.net"})


@row("wire/ldap/link")
def directory(site):
    urls = " ".join(site.endpoint(scheme, scheme).url for scheme in ("ldaps", "ldap"))
    site.set("ldap.", urls=urls, base="dc=example,dc=org", ca_file=site.ca)
    site.set("", domains="example.org")
    site.launch(wait=True)
    assert log_in(site, ALICE) == "temporary"


@row("storage/bus/rabbitmq/rabbitmq_connect")
def bus(site):
    site.set("bus.", hosts=site.endpoint("bus").address, tls="yes", tls_ca=site.ca)
    site.launch()


@row("storage/bucket/blob_s3")
def content(site):
    site.set("content.", store="s3")
    bucket(site, "s3.")
    site.launch()


@row()
def fallback_content(site):
    site.set("content.", fallback_store="s3")
    bucket(site, "fallback_s3.")
    site.launch()


@row("wire/s3/credentials")
def web_identity(site):
    url = site.endpoint("STS").url
    site.set("content.", store="s3")
    site.set("s3.", endpoint=url, bucket="mail", ca_file=site.ca, sts_endpoint=url, web_identity_token_file=site.secret)
    site.launch()


@row("wire/cql/cql_tls")
def cassandra(site):
    site.settings |= {"engine.kind": "cassandra", "consistency.data_centre": "dc1"}
    site.set("cassandra.", contact_points=site.endpoint("Cassandra").address, tls="yes", tls_ca=site.ca)
    site.launch()


@row("wire/postgresql/link")
def database(site):
    url = f"{site.endpoint('PostgreSQL', 'postgresql').url}/mail?sslmode=verify-full&sslrootcert={site.ca}"
    site.settings |= {"engine.kind": "postgresql", "postgresql.connection": url}
    site.launch()


WITHOUT_ROW = {
    "is a layer below the rows": "wire/http/curl_setup wire/http/http wire/http/confined_child wire/imap/client "
    "base/tls_client wire/remote/remote wire/s3/transfer wire/tls/authorities",
    "makes no TLS connection": "net/pem_file programs/holdfastctl/ctl_client programs/holdfastctl/mail/sendmail",
    "only reads the client's own certificate": "storage/bus/rabbitmq/rabbitmq_identity",
    "is in test_certificate_table.py": "mta/transport/sts_fetch wire/smtp/link",
}


def test_every_client_has_a_row():
    libraries = (
        "TLS_(?:client_)?method|curl_easy_init|amqp_ssl_socket_new|ldap_initialize|PQconnect\\w*|redisInitiateSSL\\w*"
    )
    layers = "curl_handle_new|http_client_new|https_send|imap_client_open|remote_trust_new|s3_new|tunnel_open"
    layers += "|tls_client_context_new"
    tried = {file for files in ROWS.values() for file in files}
    assert callers_of(f"{libraries}|{layers}") == tried | set(" ".join(WITHOUT_ROW.values()).split())


def try_clients(site, clients, is_right):
    def waiting():
        return [name for name, one in site.endpoints.items() if not (any if is_right else len)(one.received)]

    with site:
        try:
            clients(site)
            until(lambda: not waiting(), 30, every=0.02, shows=lambda: f"{waiting()}\n{site.log_text()}")
        finally:
            if site.is_running():
                site.kill()
    assert is_right or not {name: one.received for name, one in site.endpoints.items() if any(one.received)}


@pytest.mark.parametrize("flaw", FLAWS)
@pytest.mark.parametrize("clients", ROWS)
def test_only_the_right_certificate_gets_a_request(tmp_path, authorities, clients, flaw):
    # libldap falls back to the common name.
    is_right = flaw.startswith("none") or (clients, flaw) == (directory, "only the common name")
    try_clients(Site(tmp_path, authorities, flaw), clients, is_right)


# libpq and libldap choose their own groups.
@pytest.mark.parametrize("clients", [listeners, old_server, bus, content, cassandra])
def test_the_client_hello_fits_one_packet(tmp_path, authorities, clients, monkeypatch):
    """This configuration gives any OpenSSL a key share as large as the post-quantum one of 3.5."""
    site = Site(tmp_path, authorities, "none, by address")
    large = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nGroups = ffdhe8192:X25519\n"
    monkeypatch.setenv("OPENSSL_CONF", str(site.file("openssl.cnf", large)))
    try_clients(site, clients, True)
    assert not {name: one.hello_sizes for name, one in site.endpoints.items() if max(one.hello_sizes) > 1000}


class SiteWithSilentAddress(Site):
    """The name localhost has two addresses. The first drops each SYN, because its backlog is full."""

    silent, listens_on = "127.0.0.2", "127.42.0.1"

    def silence(self, port):
        self.own_stores.enter_context(socket.create_server((self.silent, port), backlog=0))
        self.own_stores.enter_context(socket.create_connection((self.silent, port)))

    def endpoint(self, *arguments, **options):
        made = super().endpoint(*arguments, **options)
        self.silence(made.port)
        return made

    def launch(self, wait=False):
        hosts = self.file("hosts", f"{self.silent} localhost s3.test\n{self.listens_on} localhost s3.test\n")
        self.settings |= dict.fromkeys(["bus.timeout", "ldap.timeout", "postgresql.connect_timeout"], "1 s")
        mount = 'mount --bind "$0" /etc/hosts; hostname localhost; exec "$@"'
        self.start(wait, ["unshare", "--mount", "--uts", "sh", "-ec", mount, hosts])


@pytest.mark.parametrize(
    ("clients", "flaw"),
    [(clients, flaw) for clients in (database, bus) for flaw in ("none, by name", "another name")]
    + [pytest.param(clients, "none, by name", marks=pytest.mark.full) for clients in (cassandra, directory)],
)
def test_the_second_address_is_tried_and_verified(tmp_path, authorities, clients, flaw):
    try_clients(SiteWithSilentAddress(tmp_path, authorities, flaw), clients, flaw.startswith("none"))


def test_the_second_address_of_redis_and_of_a_bucket_is_tried(tmp_path, authorities):
    """libcurl does not look localhost up."""
    with SiteWithSilentAddress(tmp_path, authorities, "none, by name") as site:
        redis = site.endpoint("Redis")
        site.set("redis.", address=redis.address)
        bucket(site, "backup.s3_")
        store = site.endpoints["backup.s3_"]
        site.set("backup.s3_", endpoint=f"http://s3.test:{store.port}")
        site.launch(wait=True)
        until(lambda: b"*" in redis.received and b"G" in store.received, 30, shows=site.log_text)
        site.kill()
