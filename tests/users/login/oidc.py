"""The OpenID provider of tests/users/login: npm's oidc-provider on loopback."""

import contextlib
import http.client
import json
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).parents[3]
CLIENT_ID, CLIENT_SECRET = "mail client", "s3cret:+/%"


class Provider:
    def __init__(self, issuer):
        self.issuer = issuer

    def do(self, action, **arguments):
        with contextlib.closing(
            http.client.HTTPConnection(self.issuer.removeprefix("http://"), timeout=60)
        ) as connection:
            connection.request("POST", f"/test/{action}", json.dumps(arguments))
            return json.load(connection.getresponse())

    def token(self, email, claims=None, **options):
        usual = {"format": "jwt", "alg": "RS256", "audience": "holdfast", "scope": "mail"}
        return self.do("token", claims={"email": email} | (claims or {}), **(usual | options))

    @contextlib.contextmanager
    def failing(self, mode):
        self.do("mode", mode=mode)
        try:
            yield
        finally:
            self.do("mode", mode="up")


@contextlib.contextmanager
def running_provider(log):
    subprocess.run([ROOT / "tools/install-oidc-provider"], check=True)
    # A script from the command line finds its modules in the working directory.
    command = ["node", "--input-type=module", "-e", (ROOT / "tests/users/login/provider/provider.js").read_text()]
    folder = ROOT / "build-counterparts/oidc-provider"
    with (
        log.open("w") as errors,
        subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=errors) as process,
    ):
        try:
            issuer = next((line for line in process.stdout if line.startswith(b"http://")), None)
            assert issuer, log.read_text()
            yield Provider(issuer.decode().strip())
        finally:
            process.kill()
