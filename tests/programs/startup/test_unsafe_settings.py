"""Settings with which a backup would be lost together with the mail, or a revoked certificate would be accepted."""

import subprocess

import pytest

from support import certificates
from support.bucket import Bucket
from support.server import HOLDFASTD


def faults_of(server, settings):
    server.settings |= settings
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    done = subprocess.run(command, capture_output=True, text=True)
    return done.stderr if done.returncode else ""


def test_a_backup_is_outside_the_data_directory(bare_server):
    assert not faults_of(bare_server, {"backup.directory": f"{bare_server.data}-backup"})
    for folder in bare_server.data, bare_server.data / "backup":
        assert "outside the data directory" in faults_of(bare_server, {"backup.directory": folder})


@pytest.mark.embedded("it has a content store of its own")
def test_a_backup_is_outside_the_bucket_of_the_content(bare_server, tmp_path):
    with Bucket(tmp_path) as bucket:
        same = {f"backup.s3_{name[3:]}": value for name, value in bucket.settings.items() if name[:3] == "s3."}
        assert not faults_of(bare_server, bucket.settings | same | {"backup.s3_bucket": "other"})
        assert "must not be the bucket of the content" in faults_of(bare_server, same)


def test_a_file_without_a_revocation_list_is_not_taken_for_an_empty_list(bare_server, tmp_path):
    folder = certificates.make(tmp_path / "tls", "client")
    settings = {"tls.certificate": folder / "certificate.pem", "tls.key": folder / "key.pem"}
    settings |= {"tls.client_ports": bare_server.port("imap_tls"), "tls.client_ca": folder / "ca.pem"}
    assert not faults_of(bare_server, settings | {"tls.client_crl": certificates.write_revocation_list(folder)})
    assert "cannot read a revocation list" in faults_of(bare_server, {"tls.client_crl": folder / "ca.pem"})
