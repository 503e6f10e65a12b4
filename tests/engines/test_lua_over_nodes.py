"""A Lua listener that reads and changes its message, in a cluster."""

import pytest

from support.nodes import PATIENT_DATABASE, nodes_over
from support.patience import until
from support.sending import message
from support.undoing import Account

SCRIPT = """
holdfast.listener("delivered", function(event)
  event:flag("Bytes" .. #event:parts()[1]:content())
  event:move("Filed")
end)
"""


@pytest.mark.full
def test_a_listeners_change_shows_on_both_nodes_and_can_be_undone(database, tmp_path):
    (tmp_path / "file.lua").write_text(SCRIPT)
    settings = {"extensions__scripts": tmp_path / "file.lua", **PATIENT_DATABASE}
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **settings) as nodes:
        account = Account(nodes.servers[0])
        account.mark()
        nodes.servers[1].deliver(message("Long", body="12345678\r\n" * 10_000), account.address)
        until(lambda: account.state().get("Filed") == [("Long", "Bytes100000")])
        account.undo(by="lua")
        until(lambda: account.state()["INBOX"] == [("Long", "")])
