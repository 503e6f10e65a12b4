"""The guide's SQL, typed by an administrator who is no superuser, as at a provider."""

import re

from support.on_demand import ROOT
from support.postgresql import SECRET, PostgreSQL
from support.probes import mail, view
from support.server import Server

GUIDE = ROOT / "docs/guides/postgresql.md"


def test_an_administrator_without_superuser_rights_sets_the_database_up(tmp_path):
    statements = re.findall(r"^ {4}([A-Z]+ .*;)$", GUIDE.read_text(), re.M)
    with PostgreSQL() as database:
        database.sql("DROP ROLE holdfast")
        database.sql("CREATE ROLE administrator CREATEROLE CREATEDB")
        database.sql("ALTER ROLE postgres SET role = administrator")
        assert database.sql("SELECT rolsuper FROM pg_roles WHERE rolname = current_user") == "f"
        for statement in statements:
            database.sql(statement.replace("...", SECRET))

        with Server(tmp_path, database.settings("holdfast")) as server:
            server.write_configuration()
            server.ctl("--config", server.config, "schema", "create")
            server.start().add_domain("example.org")
            server.add_user("alice@example.org")
            server.deliver(mail("first"))
            assert view(server, "alice@example.org").texts == ["first"]
