"""A certificate authority of a test's own."""

import pathlib
import subprocess

from support.clock import Clock


def make(folder, name, prefix=()):
    """In `folder`: ca.pem, and certificate.pem with key.pem by it, for 127.0.0.1 and for `name`."""
    folder = pathlib.Path(folder)
    folder.mkdir(exist_ok=True)
    (folder / "names").write_text(f"subjectAltName = IP:127.0.0.1, DNS:{name}\n")
    for command in (
        f"req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca-{folder.name[:40]} -days 2"
        " -addext keyUsage=keyCertSign,cRLSign",  # Python 3.13 requires it
        f"req -newkey rsa:2048 -nodes -keyout key.pem -out request.pem -subj /CN={name}",
        "x509 -req -in request.pem -CA ca.pem -CAkey ca.key -out certificate.pem -days 2 -extfile names",
    ):
        subprocess.run([*prefix, "openssl", *command.split()], cwd=folder, check=True, capture_output=True)
    return folder


def sign(folder, names, days=2, common_name=None):
    """Another certificate for the key in `folder`, with these alternative names. It ends in `days`, or has ended."""
    (folder / "names").write_text(f"subjectAltName = {names}\n")
    command = f"openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -days {max(days, 1)} -extfile names"
    command += f" -subj /CN={common_name}" if common_name else ""

    # An expired certificate is signed in the past, because OpenSSL 3.5 refuses an end before the start.
    prefix = []
    if days < 0:
        clock = Clock(folder)
        clock.set_error((days - 1) * 86400)
        prefix = clock.prefix
    return subprocess.run(prefix + command.split(), cwd=folder, check=True, capture_output=True).stdout


def write_revocation_list(folder, *revoked):
    """Writes crl.pem of the authority in `folder`, with these certificate files on it."""
    (folder / "index").write_text("")
    (folder / "ca.conf").write_text("[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\n")
    common = "openssl ca -config ca.conf -cert ca.pem -keyfile ca.key".split()
    for arguments in (*(["-revoke", name] for name in revoked), "-gencrl -crldays 2 -out crl.pem".split()):
        subprocess.run(common + arguments, cwd=folder, check=True, capture_output=True)
    return folder / "crl.pem"
