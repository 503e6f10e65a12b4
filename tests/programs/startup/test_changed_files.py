"""A reload takes up each changed file, or names it as waiting for a restart."""

import contextlib
import http.client
import os
import pathlib
import re

import pytest

from support import certificates
from support.findings import findings
from support.name_server import free_port

BUCKETS = ("s3.", "fallback_s3.", "backup.s3_")
SERVICES = ("ldap", "rspamd", "redis", "bus", "opensearch", "postgresql", "cassandra")
TRUSTING = ("outbound", "ldap", "oidc", "rspamd", "smime", "opensearch", "move", "webhook")
# The kind of content of every setting that names a file.
EXAMPLES = {
    **{f"{name}.password_file": "secret" for name in SERVICES},
    **dict.fromkeys(["outbound.relay_password_file", "oidc.client_secret_file", "move.master_password_file"], "secret"),
    **{f"{name}.ca_file": "ca.pem" for name in TRUSTING},
    **dict.fromkeys(["jmap.push_ca_file", "bus.tls_ca", "cassandra.tls_ca", "tls.client_ca"], "ca.pem"),
    **dict.fromkeys(["bus.tls_certificate", "cassandra.tls_certificate"], "certificate.pem"),
    **dict.fromkeys(["bus.tls_key", "cassandra.tls_key"], "key.pem"),
    **{stem + name: kind for stem in BUCKETS for name, kind in (("secret_file", "secret"), ("ca_file", "ca.pem"))},
    **{stem + name: "comment" for stem in BUCKETS for name in ("credentials_file", "web_identity_token_file")},
    **dict.fromkeys(["rules.file", "templates.file", "webhook.hooks", "outbound.routes_file"], "comment"),
    **dict.fromkeys(["content.key_file", "backup.key_file"], "keys"),
    **dict.fromkeys(["admin.token_file", "net.web_server_secret_file"], "secret"),
    "tls.client_crl": "crl.pem",
    "dns.trust_anchor": "anchor",
}
NEED_RESTART = {"webhook.hooks", "outbound.routes_file", "dns.trust_anchor"}


def waiting(said):
    return set(re.findall(r"\w+\.\w+", re.search(r"waits_for_restart(.*)", said)[1]))


def write_examples(folder, version):
    authority = certificates.make(folder / version, "store.example")
    certificates.write_revocation_list(authority)
    digits = os.urandom(32).hex()
    texts = {"secret": digits, "comment": f"# {version}", "keys": f"{version} {digits}"}
    if (folder / "content.key_file").exists():  # the store still needs the former keys
        texts["keys"] += "\n" + (folder / "content.key_file").read_text()
    texts["anchor"] = f". IN DS 1 8 2 {digits}"
    for name, kind in EXAMPLES.items():
        (folder / name).write_text(texts[kind] + "\n" if kind in texts else (authority / kind).read_text())


def test_every_file_setting_has_an_example():
    """The reference is generated from the settings tables."""
    reference = (pathlib.Path(__file__).parents[3] / "docs/reference/settings.md").read_text()
    assert set(re.findall(r"^\| `([\w.]+)` \| file \|", reference, re.M)) == set(EXAMPLES)


@pytest.mark.embedded("it replaces the stores' files")
def test_a_reload_applies_each_changed_file_or_reports_it(bare_server):
    folder = bare_server.folder
    write_examples(folder, "first")
    bare_server.settings = {name: folder / name for name in EXAMPLES}
    bare_server.settings |= {"outbound.relay": f"127.0.0.1:{free_port()}", "outbound.relay_user": "ann"}
    bare_server.settings["tls.client_ports"] = bare_server.port("imap_tls")
    assert not waiting(bare_server.start().reload())

    write_examples(folder, "second")
    for _ in range(2):
        said = bare_server.reload()
        assert waiting(said) == NEED_RESTART and "file-not-reloaded" not in said
    assert "key second" in bare_server.ctl("store", "status").stdout

    # The files of the section tls fail the whole reload instead.
    checked = {name for name, kind in EXAMPLES.items() if kind.endswith(("secret", ".pem")) and name[:4] != "tls."}
    for name in checked:
        (folder / name).write_text("\ninvalid")
    assert set(re.findall(r"file-not-reloaded.*?setting\W+([\w.]+)", bare_server.reload())) == checked
    assert "old content is still in use" in str(findings(bare_server))

    write_examples(folder, "third")
    bare_server.settings["cassandra.user"] = "another"
    assert waiting(bare_server.reload()) == NEED_RESTART | {"cassandra.user", "cassandra.password_file"}
    assert "old content" not in str(findings(bare_server))


def test_the_admin_token_is_replaced_kept_and_revoked(bare_server):
    file, port, old, new = bare_server.folder / "token", free_port(), "o" * 20, "n" * 20

    def works(token):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as api:
            api.request("GET", "/v1/domains", headers={"Authorization": f"Bearer {token}"})
            return {200: True, 401: False}[api.getresponse().status]

    file.write_text(old)
    bare_server.settings = {"admin.token_file": file, "admin.listen": f"127.0.0.1:{port}", "admin.failure_delay": 0}
    bare_server.start()
    assert works(old)
    for content in (new, "short"):
        file.write_text(content)
        bare_server.reload()
        assert works(new) and not works(old) and not works("short")

    for content, valid in (
        (f"# {new}\r\n{old}\r\n\r\n  # for the monitor\r\n", [old]),
        (f"# {old}\n# {new}\n", []),
        (f"{old}\n{new}\n", []),
        (f"# {old}\n", []),
        (f"#{old}\n", []),
        ("#monitor\n", []),
        (f"# {old}\n{new}", [new]),
    ):
        file.write_text(content)
        bare_server.reload()
        assert list(filter(works, [old, new, f"# {old}", f"# {new}", f"#{old}"])) == valid, content

    assert bare_server.log_text().count("admin-token-doubtful") == 1 and "several lines" in bare_server.log_text()
    for count, content in enumerate((f";{old}", f"//{old}", f"{new}\t#January", "revoked on 4 January"), 1):
        file.write_text(content)
        bare_server.reload()
        assert bare_server.log_text().count("the whole line is a valid token") == count and works(content)
    assert old not in bare_server.log_text() and new not in bare_server.log_text()

    file.write_text(new)
    bare_server.reload()
    assert works(new)
    file.unlink()
    bare_server.reload()
    assert not works(new)
    file.write_text(new)
    bare_server.reload()
    assert works(new)

    # A mistake in the configuration does not hold up a revocation.
    file.write_text("\n")
    bare_server.settings["admin.misspelt"] = "yes"
    assert "reload-failed" in bare_server.reload()
    assert not works(new) and not works("")
    del bare_server.settings["admin.misspelt"]
    bare_server.restart()
    assert not works(new) and not works("")
