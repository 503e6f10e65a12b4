"""Each use of verified TLS for outgoing mail, with certificates that are nearly right."""

import hashlib
import shutil
import ssl

import pytest

from support import certificates
from support.name_server import txt
from support.patience import until
from support.sending import submit
from support.transport import Client

MX = "mx.example.net"
BOTH = f"DNS:{MX}, DNS:mta-sts.example.net"
# The names, and the days of validity.
FLAWS = {
    "none": (BOTH, 2),
    "another name": ("DNS:example.org, DNS:mx.example.net.test, DNS:m*.example.net, IP:127.0.0.1", 2),
    "expired": (BOTH, -1),
    "untrusted": (BOTH, 2),
}


@pytest.fixture(scope="module", params=FLAWS)
def flawed(request, good, tmp_path_factory):
    folder = tmp_path_factory.mktemp("flawed")
    shutil.copytree(good, folder, dirs_exist_ok=True)
    if request.param == "untrusted":
        certificates.make(folder, MX)

    signed = certificates.sign(folder, *FLAWS[request.param])
    (folder / "certificate.pem").write_bytes(signed + (folder / "ca.pem").read_bytes())
    return request.param == "none", folder


@pytest.mark.parametrize("use", ["starttls", "implicit", "MTA-STS", "DANE-TA", "REQUIRETLS"])
def test_mail_goes_only_to_the_right_certificate(request, tmp_path, names, peer, good, flawed, use):
    is_right, peer.certificates = flawed
    peer.implicit, peer.extensions = use == "implicit", ["REQUIRETLS"]
    outbound = {"ca_file": good / "ca.pem", "mx_port": peer.port}
    if use in ("starttls", "implicit"):
        outbound |= {"relay": f"{MX}:{peer.port}", "relay_tls": use}
    elif use == "MTA-STS":
        outbound |= {"mta_sts_port": request.getfixturevalue("web").server_port, "mta_sts_allow_private": "yes"}
    elif use == "DANE-TA":
        digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert((good / "ca.pem").read_text())).hexdigest()
        names.add(f"_{peer.port}._tcp.{MX}. TLSA 2 0 1 {digest}")

    with Client(tmp_path, names, **outbound) as client:
        answer = client.send(requires_tls=use == "REQUIRETLS")
    assert peer.clients and (answer["outcome"] == "delivered") == len(peer.mails) == is_right, answer


def test_a_policy_comes_only_from_the_right_certificate(tmp_path, names, peer, good, web, flawed):
    is_right, folder = flawed
    web.socket.context.load_cert_chain(folder / "certificate.pem", folder / "key.pem")
    outbound = {"ca_file": good / "ca.pem", "mx_port": peer.port, "mta_sts_port": web.server_port}
    with Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
        assert client.send()["tls"] == ("mta-sts" if is_right else "opportunistic")


@pytest.mark.parametrize(
    "head",
    [
        "404 Not Found\r\nContent-Type: text/plain",
        "301 Moved\r\nContent-Type: text/plain",
        "200 OK\r\nContent-Type: text/html",
    ],
)
def test_a_policy_comes_only_from_the_right_response(tmp_path, names, peer, good, web, head):
    web.head = head
    outbound = {"ca_file": good / "ca.pem", "mx_port": peer.port, "mta_sts_port": web.server_port}
    with Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
        assert client.send()["tls"] == "opportunistic"


def test_an_invalid_policy_does_not_replace_the_stored_one(site, names, peer, web):
    def attempt():
        before = site.log_text().count("queue-result")
        submit(site, "bob@example.net")
        until(lambda: site.log_text().count("queue-result") > before)

    site.start().add_domain("example.org")
    site.add_user("alice@example.org")
    attempt()

    web.head += "\r\n\r\nversion: STSv2"
    names.replace("_mta-sts.example.net", "TXT", txt("v=STSv1; id=2"))
    attempt()

    site.stop()
    peer.certificates = None
    site.start()
    attempt()
    assert len(peer.mails) == 2 and "the policy is not valid" in site.log_text()
