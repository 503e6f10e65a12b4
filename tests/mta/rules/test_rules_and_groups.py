"""Rules with groups that are large, or missing."""

import pytest

from support.backups import health
from support.on_demand import ROOT
from support.ruled import Ruled
from support.sending import incoming


def test_lua_keeps_no_copy_of_the_text_for_each_member(tmp_path):
    with Ruled(tmp_path, {"extensions.scripts": ROOT / "etc/lua/calendar.lua"}) as server:
        # ASan would otherwise keep what is freed.
        server.start(prefix=["env", "ASAN_OPTIONS=quarantine_size_mb=1"]).add_domain("example.org")
        server.ctl("alias", "set", "all@example.org", *server.users(150))

        def peak_mib(actions):
            server.use_one("data", "", f"{actions}, discard")
            server.peak_kib(begins=True)
            assert server.send("all@example.org", incoming(body="The year went well.\r\n" * 13000)).startswith("250")
            return server.peak_kib() // 1024

        usual = peak_mib("log")
        assert peak_mib("{lua: calendar-attachment}, {lua: calendar-headers}") < usual + 30


@pytest.mark.parametrize(("stage", "group"), [("login", "sales"), ("data", "sales@example.org")])
def test_health_names_a_group_that_does_not_exist(tmp_path, stage, group):
    with Ruled(tmp_path) as server:
        server.begin().use_one(stage, f"group: {group}")
        assert group in health(server)
        server.ctl("alias", "set", "sales@example.org", *server.users(2))
        assert group not in health(server)
