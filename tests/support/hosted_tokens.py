"""Stand-ins for the token endpoints of Microsoft and Google, on loopback."""

import base64
import http.server
import json
import secrets
import subprocess
import threading
import time
import urllib.parse


class Endpoint(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        is_form = self.headers["Content-Type"] == "application/x-www-form-urlencoded"
        status, answer = self.server.tokens.answer(form if is_form else {})
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Tokens:
    def __init__(self):
        self.valid = {}  # the user that each token is for; None: every user
        self.issued = self.outages = 0
        self.lifetime = 3599
        self.listener = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Endpoint)
        self.listener.tokens = self
        self.url = f"http://127.0.0.1:{self.listener.server_address[1]}/token"

    def __enter__(self):
        threading.Thread(target=self.listener.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown()
        self.listener.server_close()

    def is_valid(self, token, user):
        return self.valid.get(token, "") in (None, user)

    def answer(self, form):
        if self.outages:
            self.outages -= 1
            return 503, {"error": "temporarily_unavailable"}
        return self.judge(form)

    def issue(self, user):
        token = secrets.token_urlsafe(1500)
        self.valid[token] = user
        self.issued += 1
        return 200, {"token_type": "Bearer", "expires_in": self.lifetime, "access_token": token}


class Microsoft(Tokens):
    CLIENT, SECRET = ("00001111-aaaa-2222-bbbb-3333cccc4444", "q8Q~client+secret&of=the%app")

    def judge(self, form):
        wanted = {"grant_type": "client_credentials", "scope": "https://outlook.office365.com/.default"}
        if form == wanted | {"client_id": self.CLIENT, "client_secret": self.SECRET}:
            return self.issue(None)
        return 401, {"error": "invalid_client", "error_description": "AADSTS7000215: Invalid client secret provided."}


class Google(Tokens):
    ACCOUNT = "import@project.iam.gserviceaccount.com"

    def __init__(self, folder):
        super().__init__()
        self.folder, self.lock = folder, threading.Lock()
        subprocess.run(["openssl", "genrsa", "-out", folder / "google.pem", "2048"], check=True, capture_output=True)
        key = {"type": "service_account", "client_email": self.ACCOUNT, "token_uri": self.url}
        self.key = json.dumps(key | {"private_key": (folder / "google.pem").read_text()}, indent=2)

    def is_signed(self, text, signature):
        with self.lock:
            (self.folder / "signature").write_bytes(signature)
            command = ["openssl", "dgst", "-sha256", "-prverify", "google.pem", "-signature", "signature"]
            return subprocess.run(command, cwd=self.folder, input=text.encode(), capture_output=True).returncode == 0

    def judge(self, form):
        if form.get("grant_type") != "urn:ietf:params:oauth:grant-type:jwt-bearer":
            return 400, {"error": "unsupported_grant_type"}
        header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in form["assertion"].split("."))
        claims = json.loads(claims)
        wanted = {"iss": self.ACCOUNT, "aud": self.url, "scope": "https://www.googleapis.com/auth/gmail.imap_admin"}
        is_timely = claims["iat"] - 60 <= time.time() < claims["exp"] <= claims["iat"] + 3600
        is_signed = json.loads(header)["alg"] == "RS256" and self.is_signed(
            form["assertion"].rpartition(".")[0], signature
        )
        if is_timely and is_signed and wanted.items() <= claims.items():
            return self.issue(claims["sub"])
        return 400, {"error": "invalid_grant", "error_description": "Invalid JWT Signature."}
