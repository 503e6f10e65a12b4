"""Writes the sample mail with the released server, and records what that server reads back.

    write_with_release.py RELEASE OUTPUT            a data directory and a backup, as archives in OUTPUT
    write_with_release.py RELEASE OUTPUT SETTINGS   likewise with SETTINGS (JSON), or the keyspace that they name

RELEASE is the folder that build-release has made."""

import json
import os
import pathlib
import sys
import tarfile
import tempfile
import time

import sample_mail


def released_server(release, folder, settings):
    """The release's own test support starts it: today's may use settings that it does not know."""
    os.environ["HOLDFAST_BUILD"] = str(release / "build")
    sys.path.insert(0, str(release / "tests"))
    from support.server import Server

    return Server(folder, settings)


def fill(server):
    sample_mail.fill(server)
    # The messages of the deleted folder reach the vault in the background.
    end = time.monotonic() + 60
    while len(server.ctl_json("vault", "list", sample_mail.ALICE)["messages"]) < 3:
        assert time.monotonic() < end
        time.sleep(0.1)


def pack(folder, archive):
    def anonymous(entry):
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ""
        return None if pathlib.Path(entry.name).name.startswith("LOG") else entry

    with tarfile.open(archive, "w:xz") as tar:
        tar.add(folder, arcname=".", filter=anonymous)


def write_embedded(server, output):
    server.start()
    fill(server)
    server.ctl("backup", server.folder / "backup")
    expected = {"backup": sample_mail.read(server)}
    sample_mail.fill_more(server)
    expected["data"] = sample_mail.read(server)
    server.kill()
    pack(server.data, output / "data.tar.xz")
    pack(server.folder / "backup", output / "backup.tar.xz")
    return expected


def write_cassandra(server):
    server.write_configuration()
    server.ctl("--config", server.config, "schema", "create", seconds=300)
    server.start()
    fill(server)
    sample_mail.fill_more(server)
    expected = {"data": sample_mail.read(server)}
    server.kill()
    return expected


def main(release, output, settings="{}"):
    output, settings = pathlib.Path(output), json.loads(settings)
    output.mkdir(exist_ok=True)
    release = pathlib.Path(release).resolve()
    with tempfile.TemporaryDirectory() as folder, released_server(release, folder, settings) as server:
        expected = write_cassandra(server) if "engine.kind" in settings else write_embedded(server, output)
    expected["written_at"] = int(time.time())
    (output / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
