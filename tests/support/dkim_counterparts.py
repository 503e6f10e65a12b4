"""dkimpy and OpenDKIM, as independent signers and verifiers. Both are given their keys and make no DNS lookups."""

import base64
import os
import pathlib
import pickle
import re
import subprocess

from support.on_demand import unpacked

ROOT = pathlib.Path(__file__).parents[2] / "build-counterparts/dkim"


def environment():
    unpacked("dkim")
    return {
        "PATH": f"{ROOT}/usr/sbin:{os.environ['PATH']}",
        "LD_LIBRARY_PATH": ":".join(map(str, [*ROOT.glob("usr/lib/*-linux-gnu"), ROOT / "usr/lib"])),
        "PYTHONPATH": str(ROOT / "usr/lib/python3/dist-packages"),
    }


def openssl(*arguments, text=None):
    return subprocess.run(["openssl", *arguments], input=text, capture_output=True, check=True).stdout


class Key:
    def __init__(self, algorithm="rsa", bits=2048):
        self.algorithm = algorithm
        is_rsa = algorithm == "rsa"
        self.pem = (
            openssl("genrsa", "-traditional", str(bits)) if is_rsa else openssl("genpkey", "-algorithm", "ed25519")
        )
        public = openssl("pkey", "-pubout", "-outform", "DER", text=self.pem)
        self.record = f"v=DKIM1; k={algorithm}; p=" + base64.b64encode(public if is_rsa else public[-32:]).decode()
        self.for_dkimpy = (
            self.pem if is_rsa else base64.b64encode(openssl("pkey", "-outform", "DER", text=self.pem)[-32:])
        )


class Dkimpy:
    def __init__(self):
        # -P keeps this folder's modules from hiding those of dkimpy.
        command = ["/usr/bin/python3", "-P", pathlib.Path(__file__).with_name("dkimpy_worker.py")]
        self.process = subprocess.Popen(command, env=environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate(timeout=60)

    def call(self, name, *arguments, **options):
        pickle.dump((name, arguments, options), self.process.stdin)
        self.process.stdin.flush()
        return pickle.load(self.process.stdout)

    def verifies(self, message, keys, index=0):
        """`keys` maps record names to their text."""
        return self.call("verify", message, keys, index)

    def sign(self, message, key, domain, selector="s", canon="relaxed/relaxed", **options):
        """The message with a new signature."""
        options.setdefault("signature_algorithm", f"{key.algorithm}-sha256".encode())
        options.update(domain=domain.encode(), selector=selector.encode(), privkey=key.for_dkimpy)
        return self.call("sign", message, canonicalize=canon.encode().split(b"/"), **options) + message

    def seal(self, message, key, domain, results):
        """The message with the sealer's results and a new ARC set, under the selector "s"."""
        message = f"Authentication-Results: {domain}; {results}\r\n".encode() + message
        name = domain.encode()
        fields = self.call("seal", message, selector=b"s", domain=name, privkey=key.for_dkimpy, srv_id=name)
        assert fields
        return fields + message


def run_opendkim(folder, message, settings):
    (folder / "message").write_bytes(message)
    (folder / "opendkim.conf").write_text("".join(f"{name} {value}\n" for name, value in settings.items()))
    command = ["opendkim", "-x", folder / "opendkim.conf", "-t", folder / "message", "-vv"]
    done = subprocess.run(command, env=environment(), capture_output=True, timeout=60)
    return (done.stdout + done.stderr).decode(errors="replace")


def opendkim_verifies(folder, message, keys):
    (folder / "keys").write_text("".join(f"{name} {text}\n" for name, text in keys.items()))
    said = run_opendkim(folder, message, {"Mode": "v", "TestPublicKeys": folder / "keys"})
    assert re.search("verification.*(succeeded|failed)", said), said
    return "succeeded" in said


def opendkim_sign(folder, message, key, domain, canon):
    """The message with a new signature, under the selector "s"."""
    (folder / "key.pem").write_bytes(key.pem)
    settings = {"Mode": "s", "Domain": domain, "Selector": "s", "KeyFile": folder / "key.pem", "RequireSafeKeys": "no"}
    settings.update(Canonicalization=canon, SignatureAlgorithm=f"{key.algorithm}-sha256")
    said = run_opendkim(folder, message, settings)
    field = re.search(r"hname='DKIM-Signature' hvalue='([^']*)'", said.replace("\r", ""))
    assert field, said
    return b"DKIM-Signature: " + field[1].replace("\n", "\r\n").encode() + b"\r\n" + message
