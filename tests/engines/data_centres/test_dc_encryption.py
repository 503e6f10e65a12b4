"""A key is retired in two data centres."""

import pytest

from support.backups import key_file, noise
from support.centres import Centres
from support.sending import fetch_whole

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]


def test_one_centre_encrypts_the_accounts_of_both(cassandra_2x3_no_hints, tmp_path):
    old, new = (key_file(tmp_path / name, name).read_text() for name in ("old", "new"))
    keys, contents = tmp_path / "keys", [noise("small", 2000), noise("large", 700_000)]

    def start_with(text, **more):
        keys.write_text(text)
        centres.start_both(content__key_file=keys, **more)

    with Centres(tmp_path, cassandra_2x3_no_hints) as centres:
        start_with(old, content__accept_plain="yes")
        users = [centres.add_user(home) for home in ("dc1", "dc2")]
        for user, server in zip(users, centres.servers, strict=True):
            for content in contents:
                server.deliver(content, user)

        start_with(new + old, content__accept_plain="yes")
        assert centres.one.ctl_json("store", "retire-key", "old", seconds=300)["counts"]["encrypted_objects"] >= 4
        assert centres.two.ctl_json("store", "retire-key", "old", seconds=300)["counts"]["encrypted_objects"] == 0

        start_with(new)
        for server in centres.servers:
            for user in users:
                server.deliver(contents[0], user)
                with server.imap(user) as client:
                    client.select()
                    assert all(fetch_whole(client, str(n)).endswith(one) for n, one in enumerate(contents, 1))
