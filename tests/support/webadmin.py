"""A client that calls James's WebAdmin routes as a shell script with curl would."""

import http.client
import json

from support import control


class WebAdmin:
    content_type = "application/x-www-form-urlencoded"

    def __init__(self, server, token=None):
        self.server = server
        self.token = token

    @classmethod
    def of(cls, server, role="admin", **fields):
        made = control.succeed(server.data, "POST", "/v1/tokens", {"name": f"james-{role}", "role": role, **fields})
        return cls(server, json.loads(made)["token"])

    def send(self, method, path, body=None, **headers):
        """The connection, with the response still to be read."""
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port("admin"), timeout=60)
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        if body is not None:
            headers["Content-Type"] = self.content_type
        connection.request(method, path, body if body is None or isinstance(body, bytes) else json.dumps(body), headers)
        return connection

    def call(self, method, path, body=None, **headers):
        """The status and the body."""
        connection = self.send(method, path, body, **headers)
        with connection.getresponse() as response:
            text = response.read()
        connection.close()
        reply = json.loads(text) if text and response.headers["Content-Type"] == "application/json" else text or None
        if response.status >= 400 and reply and not path.startswith("/healthcheck"):
            assert reply["statusCode"] == response.status
            assert reply["message"]
        if response.status == 201 and reply:
            assert response.headers["Location"] == f"/tasks/{reply['taskId']}"
        return response.status, reply

    def status(self, method, path, body=None):
        return self.call(method, path, body)[0]

    def do(self, method, path, body=None):
        status, reply = self.call(method, path, body)
        assert status < 300, reply
        return reply

    def get(self, path):
        return self.do("GET", path)

    def task(self, method, path, body=None, ends="completed"):
        """The final report of the task that the request starts."""
        report = self.get(f"/tasks/{self.do(method, path, body)['taskId']}/await")
        assert report["status"] == ends, report
        return report
