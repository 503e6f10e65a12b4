"""The client's side of JMAP push: an EventSource, a WebSocket and a push service. openssl does the cryptography."""

import base64
import hmac
import http.client
import http.server
import json
import queue
import ssl
import subprocess
import threading

import websocket

from support.jmap import CORE

WAIT_S = 30
# What precedes the point in the DER form of a public P-256 key.
KEY_PREFIX = bytes.fromhex("3059301306072a8648ce3d020106082a8648ce3d030107034200")


class Events:
    """An open EventSource."""

    def __init__(self, user, types="*", closeafter="no", ping=0, last_id=None):
        self.connection = http.client.HTTPConnection("127.0.0.1", user.server.port("jmap"), timeout=WAIT_S)
        headers = {"Authorization": user.authorization} | ({"Last-Event-ID": last_id} if last_id else {})
        self.connection.request(
            "GET", f"/jmap/events?types={types}&closeafter={closeafter}&ping={ping}", headers=headers
        )
        self.response = self.connection.getresponse()
        assert self.response.status == 200, self.response.read()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def next(self):
        """The fields of the next event, with its data parsed; None at the end of the stream."""
        fields = {}
        while line := self.response.readline().decode().rstrip("\n"):
            name, _, value = line.partition(": ")
            fields[name] = json.loads(value) if name == "data" else value
        return fields or None

    def is_revoked(self):
        """The journal's entry for the revocation may come first. If that is still unsent, the server resets."""
        try:
            return self.next() is None or self.next() is None
        except ConnectionResetError:
            return True

    def changed(self):
        event = self.next()
        assert (event["event"], event["data"]["@type"]) == ("state", "StateChange")
        return event["data"]["changed"]


class Socket:
    """An open WebSocket. `login` is a subprotocol that replaces the Authorization header."""

    def __init__(self, user, login=None, **options):
        options.setdefault("url", user.session["capabilities"]["urn:ietf:params:jmap:websocket"]["url"])
        self.raw = websocket.create_connection(
            timeout=WAIT_S,
            subprotocols=["jmap", login] if login else ["jmap"],
            header=[] if login else [f"Authorization: {user.authorization}"],
            **options,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.raw.shutdown()

    def send(self, kind, **members):
        self.raw.send(json.dumps({"@type": kind, **members}))

    def receive(self):
        return json.loads(self.raw.recv())

    def echo(self):
        """Proves that the server has processed all earlier messages, and has sent nothing else."""
        self.send("Request", id="echo", using=[CORE], methodCalls=[["Core/echo", {"a": 1}, "c"]])
        response = self.receive()
        assert (response["@type"], response.get("requestId")) == ("Response", "echo"), response
        assert response["methodResponses"] == [["Core/echo", {"a": 1}, "c"]]

    def close_code(self):
        opcode, data = self.raw.recv_data()
        # The journal's entry for a revocation changes the account's state.
        if b"StateChange" in data:
            opcode, data = self.raw.recv_data()
        assert opcode == websocket.ABNF.OPCODE_CLOSE, data
        return int.from_bytes(data[:2], "big")

    def is_revoked(self):
        """As Events.is_revoked."""
        try:
            return self.close_code() == 1001
        except ConnectionResetError:
            return True


class PushService:
    """Takes POSTs over HTTPS. `statuses` holds the replies to the next ones; later ones get 201."""

    def __init__(self, certificates):
        self.posts = queue.Queue()
        self.statuses = []
        service = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response(service.statuses.pop(0) if service.statuses else 201)
                self.send_header("Content-Length", "0")
                self.end_headers()
                service.posts.put((self.headers, body))

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificates / "certificate.pem", certificates / "key.pem")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.origin = f"https://127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    def take(self):
        """The headers and the body of the next POST."""
        return self.posts.get(timeout=WAIT_S)

    def message(self):
        return json.loads(self.take()[1])

    def create(self, user, **properties):
        """The id of a new subscription."""
        subscription = {"deviceClientId": "phone", "url": f"{self.origin}/push/secret", **properties}
        return user.call("PushSubscription/set", create={"s": subscription})["created"]["s"]["id"]

    def subscribe(self, user, **properties):
        """The id of a new, verified subscription."""
        made = self.create(user, **properties)
        verify(user, self.message())
        return made


def verify(user, message):
    assert message["@type"] == "PushVerification"
    update = {message["pushSubscriptionId"]: {"verificationCode": message["verificationCode"]}}
    assert list(user.call("PushSubscription/set", update=update)["updated"]) == list(update)


def to_base64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def from_base64url(text):
    return base64.urlsafe_b64decode(text + "==")


def openssl(folder, command, data=None):
    return subprocess.run(["openssl", *command.split()], cwd=folder, input=data, check=True, capture_output=True).stdout


def hkdf(salt, secret, info):
    return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\1", "sha256")


class Device:
    """The keys of a subscriber (RFC 8291)."""

    def __init__(self, folder):
        self.folder = folder
        openssl(folder, "ecparam -name prime256v1 -genkey -out device.pem")
        self.point = openssl(folder, "pkey -in device.pem -pubout -outform DER")[len(KEY_PREFIX) :]
        self.auth = bytes(range(16))
        self.keys = {"p256dh": to_base64url(self.point), "auth": to_base64url(self.auth)}

    def decrypt(self, body):
        """GCM as counter mode, without its tag, which the unit test with the RFC's example covers."""
        salt, sender, record = body[:16], body[21:86], body[86:-16]
        (self.folder / "sender.der").write_bytes(KEY_PREFIX + sender)
        shared = openssl(self.folder, "pkeyutl -derive -inkey device.pem -peerkey sender.der -peerform DER")
        secret = hkdf(self.auth, shared, b"WebPush: info\0" + self.point + sender)
        key = hkdf(salt, secret, b"Content-Encoding: aes128gcm\0")[:16]
        nonce = hkdf(salt, secret, b"Content-Encoding: nonce\0")[:12]
        plain = openssl(self.folder, f"enc -d -aes-128-ctr -K {key.hex()} -iv {nonce.hex()}00000002", record)
        assert plain.endswith(b"\2")
        return json.loads(plain[:-1])


def vapid_claims(folder, authorization, key):
    """The claims of an Authorization header, whose signature must be by this key (RFC 8292)."""
    token, _, named = authorization.removeprefix("vapid t=").partition(", k=")
    assert named == key
    signed, _, signature = token.rpartition(".")
    pair = from_base64url(signature).hex()
    (folder / "pair").write_text(f"asn1=SEQUENCE:pair\n[pair]\nr=INTEGER:0x{pair[:64]}\ns=INTEGER:0x{pair[64:]}\n")
    (folder / "vapid.der").write_bytes(KEY_PREFIX + from_base64url(key))
    openssl(folder, "asn1parse -genconf pair -out pair.der")
    openssl(folder, "dgst -sha256 -verify vapid.der -keyform DER -signature pair.der", signed.encode())
    return json.loads(from_base64url(signed.split(".")[1]))


def deliver(user, server=None):
    (server or user.server).deliver("Subject: Hello\r\n\r\nHello\r\n", to=user.address)


def share(owner, folder, sharee, rights="lr"):
    with owner.server.imap(owner.address) as client:
        assert client.setacl(folder, sharee, rights)[0] == "OK"
