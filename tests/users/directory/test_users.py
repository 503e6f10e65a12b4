"""Users of another server, taken over with the hashes of their passwords: by whatever made the hash they sign in with
the password that they had, and with SCRAM from then on."""

import concurrent.futures
import json
import os
import pty
import select
import socket
import subprocess

import pytest

from support import control
from support.patience import until
from support.scram import Scram, ScramError
from support.server import HOLDFASTCTL, Server, counterpart

SCHEMES = ["SHA512-CRYPT", "BLF-CRYPT", "SSHA256", "PBKDF2", "ARGON2I", "PLAIN"]


@pytest.fixture(scope="module")
def moved(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("moved"), {"auth.failure_delay": "0 ms", "password.offer_scram": "yes"}) as made:
        made.start()
        yield made
        assert made.alarms() == []


def hash_of(password, scheme="SHA512-CRYPT"):
    """As the other server has it."""
    command = [*counterpart("dovecot", "doveadm"), "-O", "pw", "-s", scheme, "-p", password]
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=30).stdout.strip()


def run(server, text, *options):
    """What `user import` has said: the counts, what it complained of, its exit code."""
    done = server.ctl("user", "import", "-", *options, text=text, as_json=True, check=False)
    return json.loads(done.stdout), done.stderr.splitlines(), done.returncode


def may_sign_in(server, user, password):
    client = server.imap(user=None)
    try:
        client.login(user, password)
        client.logout()
    except client.error:
        return False
    return True


def knows_scram(server, user, password):
    client = server.imap(user=None)
    scram = Scram(user, password)
    try:
        client.authenticate("SCRAM-SHA-256", scram.step)
        client.logout()
    except (client.error, ScramError):
        return False
    return True


def test_users_sign_in_with_the_passwords_that_they_had(moved):
    lines = [f"{scheme.lower()}@old.example:{hash_of('old door', scheme)}:5000:5000::/var/mail::\n" for scheme in SCHEMES]
    counts, said, code = run(moved, "# of the old server\n\n" + "".join(lines), "--domains")
    assert (counts, said, code) == ({"added": len(SCHEMES), "there_already": 0, "failed": 0}, [], 0)
    for scheme in SCHEMES:
        user = f"{scheme.lower()}@old.example"
        assert knows_scram(moved, user, "old door") == (scheme == "PLAIN")
        assert not may_sign_in(moved, user, "old dooR")
        assert may_sign_in(moved, user, "old door")
        assert knows_scram(moved, user, "old door")
        assert may_sign_in(moved, user, "old door") and not may_sign_in(moved, user, "old dooR")
    assert moved.folders("ssha256@old.example").keys() >= {"INBOX", "Sent", "Trash"}


def test_scram_is_not_offered_until_most_have_signed_in(moved):
    assert "AUTH=SCRAM-SHA-256" in moved.imap(user=None).capabilities
    moved.settings["password.offer_scram"] = "no"
    moved.reload()
    assert {name for name in moved.imap(user=None).capabilities if "AUTH" in name} == {"AUTH=PLAIN", "AUTH=LOGIN"}
    moved.settings["password.offer_scram"] = "yes"
    moved.reload()


def test_what_is_there_is_not_added_twice(moved):
    text = f"Twice@again.example:{hash_of('one')}\ntwice@again.example:{hash_of('two')}\n"
    assert run(moved, text, "--domains")[0] == {"added": 1, "there_already": 1, "failed": 0}
    assert run(moved, text)[::2] == ({"added": 0, "there_already": 2, "failed": 0}, 0)
    assert may_sign_in(moved, "twice@again.example", "one")
    assert run(moved, text.replace("Twice", "twice"))[0]["there_already"] == 2
    assert may_sign_in(moved, "twice@again.example", "one")


def relay(listener, server, word):
    """Passes requests on to the server, and its responses back until a request has had this word."""
    asked = b""
    while word not in asked:
        with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as there:
            there.connect(str(server.data / "control"))
            while data := (source := select.select([client, there], [], [])[0][0]).recv(1 << 16):
                if source is client:
                    asked += data
                    there.sendall(data)
                elif word in asked:
                    break
                else:
                    client.sendall(data)


def test_an_import_that_was_cut_off_is_repeated(bare_server):
    bare_server.start()
    count = 3000
    text = "".join(f"u{number}@example.org:{{SHA}}F3b7u27tvEObPPhSl7hkm5pyqj4=\n" for number in range(count))
    path = str(bare_server.folder / "relay")
    command = [HOLDFASTCTL, "--socket", path, "--json", "user", "import", "-", "--domains"]
    with socket.create_server(path, family=socket.AF_UNIX) as listener, concurrent.futures.ThreadPoolExecutor() as pool:
        listener.settimeout(60)
        relaying = pool.submit(relay, listener, bare_server, b"u1500@")
        importing = pool.submit(subprocess.run, command, input=text, capture_output=True, text=True, timeout=120)
        until(lambda: control.request(bare_server.data, "GET", "/v1/users/u1500@example.org")[0] == 200)
        bare_server.kill()
    relaying.result()
    assert importing.result().returncode == 69 and "run it again" in importing.result().stderr
    bare_server.start()
    counts, said, code = run(bare_server, text)
    assert counts["added"] > 0 and counts["there_already"] > 1000 and counts["added"] + counts["there_already"] == count
    assert (said, code) == ([], 0)
    assert len(bare_server.ctl_json("user", "list")["users"]) == count
    assert may_sign_in(bare_server, f"u{count - 1}@example.org", "hold fast")


def test_a_line_that_cannot_be_is_told_with_its_number_and_the_others_go_on(moved):
    moved.add_domain("faults.example")
    moved.ctl("alias", "set", "alias@faults.example", "good@faults.example")
    good = hash_of("good")
    lines = [
        f"good@faults.example:{good}",
        "locked@faults.example:!:19000:0:99999:7:::",
        "cram@faults.example:{CRAM-MD5}f16f9cd57afad6931bff9508ef68ea2d",
        "dear@faults.example:$6$rounds=999999999$ab$" + good.rpartition("$")[2],
        f"nodomain:{good}",
        f"one@missing.example:{good}",
        f"two@missing.example:{good}",
        f"quota@faults.example:{good}::::::userdb_quota_rule=*:storage=lots",
        "nothing",
        f"alias@faults.example:{good}",
        f"spa ce@faults.example:{good}",
        f"good+more@faults.example:{good}",
        f"last@faults.example:{good}",
    ]
    counts, said, code = run(moved, "\n".join(lines))
    assert counts == {"added": 5, "there_already": 0, "failed": 8} and code == 1
    told = {int(line.replace("warning: ", "").split()[2].rstrip(":")): line for line in said}
    assert [number for number, line in told.items() if "warning: " in line] == [2, 3, 4]
    assert not may_sign_in(moved, "cram@faults.example", "good") and moved.folders("cram@faults.example")
    assert sorted(told) == [2, 3, 4, 5, 6, 8, 9, 10, 11, 12]
    assert "CRAM-MD5" in told[3] and "too much time" in told[4] and "has no domain; use --domain" in told[5]
    assert "missing.example" in told[6] and "--domains" in told[6] and "alias" in told[10]
    assert may_sign_in(moved, "last@faults.example", "good")


def test_a_file_of_one_domain_names_its_users_alone(moved, tmp_path):
    passwords = tmp_path / "passwd"
    passwords.write_text(f"carol:{hash_of('carol')}:1:1::/home/carol::userdb_quota_rule=*:storage=2M:messages=7\n")
    moved.ctl("user", "import", passwords, "--domain", "one.example", "--domains")
    assert moved.ctl_json("user", "show", "carol@one.example")["quota"] == {"bytes": 2 * 1024 * 1024, "count": 7}
    missing = moved.ctl("user", "import", tmp_path / "none", check=False)
    assert missing.returncode == 66 and "cannot read" in missing.stderr


def test_one_holdfast_gives_its_users_to_another(moved, tmp_path):
    moved.add_domain("from.example")
    moved.add_user("dave@from.example", "that of dave")
    moved.add_user("off@from.example", "that of off")
    moved.ctl("user", "quota", "dave@from.example", "1000001", "3")
    moved.ctl("user", "disable", "off@from.example")
    run(moved, f"erin@from.example:{hash_of('of erin')}\n")
    exported = moved.ctl("user", "export", "from.example").stdout
    assert [line.split(":")[0] for line in exported.splitlines()] == [f"{name}@from.example" for name in ("dave", "erin", "off")]
    with Server(tmp_path) as other:
        other.start()
        assert run(other, exported, "--domains")[0]["added"] == 3
        assert may_sign_in(other, "dave@from.example", "that of dave") and may_sign_in(other, "erin@from.example", "of erin")
        assert not may_sign_in(other, "off@from.example", "that of off")
        assert other.ctl_json("user", "show", "dave@from.example")["quota"] == {"bytes": 1000001, "count": 3}
        assert other.ctl_json("user", "show", "off@from.example")["enabled"] is False


def test_an_address_that_looks_like_a_comment_moves_too(moved):
    moved.add_domain("sign.example")
    moved.add_user("#team@sign.example")
    exported = moved.ctl("user", "export", "sign.example").stdout
    assert run(moved, exported)[0] == {"added": 0, "there_already": 1, "failed": 0}


@pytest.mark.alarms
def test_a_hash_that_cannot_be_checked_is_its_user_s_trouble_alone(server):
    """A sign-in that fails by an error is neither counted nor made to wait."""
    assert run(server, "odd@odd.example:$y$j9T$z$" + "a" * 43, "--domains")[0]["added"] == 1
    assert not may_sign_in(server, "odd@odd.example", "guess")
    client = server.imap(user=None)
    with pytest.raises(client.error, match="AUTHENTICATIONFAILED"):
        client.login("other@odd.example", "guess")


def test_a_long_list_is_printed_part_by_part(moved):
    """More than the server answers at a time, and more than are held here."""
    count = 2050
    scheme = "{SHA}F3b7u27tvEObPPhSl7hkm5pyqj4="
    text = "".join(f"u{number}@long.example:{scheme}\n" for number in range(count))
    assert run(moved, text, "--domains")[0]["added"] == count
    wanted = sorted(f"u{number}@long.example" for number in range(count))
    assert [user["address"] for user in moved.ctl_json("user", "list", "long.example")["users"]] == wanted
    title, *rows = moved.ctl("user", "list", "long.example").stdout.splitlines()
    assert title.split()[:2] == ["USER", "ENABLED"] and [row.split()[0] for row in rows] == wanted
    assert len({len(row) for row in rows}) == 1


def test_how_far_it_is_shows_on_a_terminal(moved):
    here, there = pty.openpty()
    command = [HOLDFASTCTL, "--data", moved.data, "user", "import", "-", "--domains"]
    text = f"seen@progress.example:{hash_of('x')}\n"
    subprocess.run(command, input=text.encode(), stdout=subprocess.DEVNULL, stderr=there, check=True, timeout=30)
    assert b"1 users" in os.read(here, 1000)
    os.close(here)
    os.close(there)
