"""A small JMAP client for tests, over plain HTTP."""

import base64
import http.client
import json
import urllib.parse
from dataclasses import dataclass

from support.server import PASSWORD

CORE = "urn:ietf:params:jmap:core"
MAIL = "urn:ietf:params:jmap:mail"


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)


def basic(user, password=PASSWORD):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def fetch(server, method, path, body=None, headers=None):
    """One request on a connection of its own. A header whose value is None is left out."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port("jmap"), timeout=120)
    try:
        connection.request(
            method, path, body, {name: value for name, value in (headers or {}).items() if value is not None}
        )
        response = connection.getresponse()
        return Reply(response.status, response.headers, response.read())
    finally:
        connection.close()


class Jmap:
    def __init__(self, server, user, password=PASSWORD, token=None):
        self.server = server
        self.address = user
        self.extensions = []  # the other capabilities that requests use
        self.authorization = f"Bearer {token}" if token else basic(user, password)
        self.session = self.read_session()
        self.account = self.session["primaryAccounts"][MAIL]

    def http(self, method, path, body=None, headers=None):
        """The raw reply to an authenticated request."""
        return fetch(self.server, method, path, body, {"Authorization": self.authorization, **(headers or {})})

    def read_session(self):
        """Reads the session again, as after a change of sharing."""
        reply = self.http("GET", "/jmap/session")
        assert reply.status == 200, reply
        self.session = reply.json()
        return self.session

    def post(self, body):
        """The raw reply to an API request, which is given as bytes or as a JSON value."""
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        return self.http("POST", "/jmap/api", data, {"Content-Type": "application/json"})

    def request(self, calls, using=None, **extra):
        """The whole Response. Each call is [name, arguments, id]."""
        standard = [uri for uri in self.session["capabilities"] if uri.startswith("urn:ietf:")]
        using = standard + self.extensions if using is None else using
        reply = self.post({"using": using, "methodCalls": calls, **extra})
        assert reply.status == 200, reply
        return reply.json()

    def first_response(self, name, arguments):
        if not name.startswith(("Core/", "PushSubscription/")):
            arguments = {"accountId": self.account, **arguments}
        return self.request([[name, arguments, "c"]])["methodResponses"][0]

    def call(self, name, /, **arguments):
        response = self.first_response(name, arguments)
        assert response[0] == name, response
        return response[1]

    def error(self, name, /, **arguments):
        response = self.first_response(name, arguments)
        assert response[0] == "error", response
        return response[1]

    def upload(self, data, type="application/octet-stream", account=None):
        """The upload's description: accountId, blobId, type and size."""
        reply = self.http("POST", f"/jmap/upload/{account or self.account}", data, {"Content-Type": type})
        assert reply.status in (200, 201), reply
        return reply.json()

    def try_download(self, blob_id, account=None, name="blob", type="application/octet-stream", headers=None):
        """The raw reply."""
        blob, name, type = (urllib.parse.quote(text, safe="") for text in (blob_id, name, type))
        return self.http("GET", f"/jmap/download/{account or self.account}/{blob}/{name}?type={type}", headers=headers)

    def download(self, blob_id, account=None):
        reply = self.try_download(blob_id, account)
        assert reply.status == 200, reply
        return reply.body

    def mailbox(self, name, account=None):
        """The id of the one mailbox with this name. The inbox is found in any case."""
        mailboxes = self.call("Mailbox/get", accountId=account or self.account)["list"]
        is_inbox = name.upper() == "INBOX"
        [found] = [
            one["id"] for one in mailboxes if (one["name"].upper() == "INBOX" if is_inbox else one["name"] == name)
        ]
        return found
