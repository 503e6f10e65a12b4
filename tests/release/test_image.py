"""The Containerfile's own commands in a Debian root, and that root as a read-only container."""

import json
import shutil

import pytest
from nspawn import contained

from support.debian import checked
from support.image import build_image

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("fresh", ["trixie"], indirect=True)
def test_the_first_start_needs_two_variables_and_one_volume(fresh, tmp_path):
    image, described = build_image(fresh, tmp_path)
    image.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    checked(["cp", "-a", image.path(described["VOLUME"]), tmp_path / "volume"])
    checked(
        [
            *image.network,
            "sh",
            "-c",
            "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start",
        ]
    )
    user = described["USER"].partition(":")[0]
    options = [
        "--read-only",
        f"--user={user}",
        f"--bind={tmp_path}/volume:{described['VOLUME']}",
    ]
    options += [
        "--kill-signal=TERM",
        f"--setenv={described['ENV']}",
        *json.loads(described["CMD"]),
    ]
    ctl = f"{described['ENV']} setpriv --reuid {user} holdfastctl"
    curl = "curl -sSk --user 'alice@example.org:a long password'"

    with contained(image, *options) as container:
        assert (
            container.process.wait() == 78
            and "MAIL_DOMAIN" in container.log.read_text()
        )
    options = [
        "--setenv=MAIL_DOMAIN=example.org",
        "--setenv=MAIL_HOST=mail.example.org",
        *options,
    ]
    with contained(image, *options) as container:
        container.wait_for(f"{ctl} ready")
        saved = "/var/lib/holdfast/etc/postmaster-password"
        password = container.run(f"cat {saved}").strip()
        assert saved in container.log.read_text() and password not in container.log.read_text()
        container.run(f"curl -sSk --user 'postmaster@example.org:{password}' imaps://127.0.0.1")
        container.run(f"{ctl} user add alice@example.org", "a long password")
        envelope = "--mail-from alice@example.org --mail-rcpt alice@example.org"
        container.run(
            f"{curl} smtps://127.0.0.1 {envelope} -T -",
            "From: alice@example.org\r\n\r\nKept\r\n",
        )
    with contained(image, *options) as container:
        container.wait_for(f"{curl} 'imaps://127.0.0.1/INBOX;MAILINDEX=1' | grep Kept")
        assert "Its password is in" not in container.log.read_text()
    shutil.rmtree(image.root)
