"""The SMTP client without the queue, through its driver program."""

import json
import subprocess

from support.on_demand import built

DRIVER = built("src/test_transport_driver")
MAIL = b"Subject: test\r\n\r\n.dot\r\nbody\r\n"


class Client:
    """Keyword arguments are outbound.* settings."""

    def __init__(self, folder, names, **outbound):
        settings = names.settings() | {f"outbound.{name}": value for name, value in outbound.items()}
        self.file = folder / "mail"
        self.process = subprocess.Popen(
            [DRIVER, *(f"{name}={value}" for name, value in settings.items())],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()
        assert self.process.returncode == 0

    def send_all(self, to, content=MAIL, sender="alice@example.org", **more):
        self.file.write_bytes(content)
        print(json.dumps({"to": to, "sender": sender, "file": str(self.file), **more}), file=self.process.stdin)
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def send(self, to="bob@example.net", **more):
        return self.send_all([to], **more)[0]
