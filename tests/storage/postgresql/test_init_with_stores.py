"""`holdfastctl init --stores` refuses a file with which the node would not work."""

import subprocess

import pytest

from support.engines import S3
from support.findings import wait_for_finding
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, connection_to


def test_it_takes_an_untidy_file_but_no_relative_path_or_other_content_store(tmp_path, postgresql, capfd):
    for folder in ("one", "two"):
        (tmp_path / folder).mkdir()
    file = tmp_path / "stores.yaml"
    with postgresql.keyspace() as name, NameServer() as names:
        stores = "engine:\n  kind: postgresql\nbackup:\n  required: no\n"
        stores += f"postgresql:\n  connection: {connection_to(name, postgresql)}\n  password_file: "
        one, two = (NewServer(tmp_path / folder, names, PATIENT_POSTGRESQL) for folder in ("one", "two"))

        def complaint(node, text):
            file.write_text(text)
            with pytest.raises(subprocess.CalledProcessError):
                node.init("--stores", file)
            assert not node.config.exists()
            return capfd.readouterr().err

        assert "must be an absolute path" in complaint(one, stores + "password\n")
        stores += f"{postgresql.password_file}\n"
        file.write_text(f"\ufeff---\n{stores}...\n", newline="\r\n")
        one.init("--stores", file)
        with one.start(), two:
            until(lambda: one.ctl_json("nodes")["nodes"])
            # Nothing listens at this endpoint, and a node starts all the same.
            bucket = S3.settings(tmp_path, "") | {"s3.endpoint": "http://127.0.0.1:9"}
            two.settings |= bucket
            assert "keeps it in the database" in complaint(two, stores)
            two.settings = {key: value for key, value in two.settings.items() if key not in bucket}
            two.init("--stores", file)
            two.settings |= bucket
            two.start()
            wait_for_finding(one, "keep content in different stores")
