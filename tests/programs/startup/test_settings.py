"""The configuration file, as holdfastd tells what is wrong with it."""

import pathlib
import subprocess

import pytest

from support.server import HOLDFASTD

ROOT = pathlib.Path(__file__).parents[3]
EX_CONFIG = 78


def check(tmp_path, text):
    file = tmp_path / "holdfast.conf"
    file.write_text(text)
    done = subprocess.run([HOLDFASTD, "--config", file, "--check"], capture_output=True, text=True, timeout=30)
    # The examples have well-known ports, which this host may use.
    lines = [line for line in done.stderr.splitlines(keepends=True) if "another program listens" not in line]
    return done.returncode, "".join(lines).replace(str(file), "FILE")


def test_the_sample_is_right(tmp_path):
    sample = subprocess.run([HOLDFASTD, "--sample"], capture_output=True, text=True, check=True).stdout
    assert check(tmp_path, "user: root\n" + sample) == (0, "")


def test_settings_for_tests_are_accepted_and_not_in_the_sample(tmp_path):
    assert "#clock_" not in subprocess.run([HOLDFASTD, "--sample"], capture_output=True, text=True, check=True).stdout
    assert check(tmp_path, "user: root\ntests:\n  clock_ahead: 1 min\n") == (0, "")


def test_the_sample_that_is_shipped_is_the_one_printed():
    sample = subprocess.run([HOLDFASTD, "--sample"], capture_output=True, text=True, check=True).stdout
    with (ROOT / "etc/holdfast.conf").open(encoding="utf-8") as shipped:
        assert shipped.read() == sample, "print it again: holdfastd --sample > etc/holdfast.conf"


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("log:\n  levle: info\n", 'FILE:2: unknown setting "log.levle"'),
        ("logs:\n  level: info\n", 'FILE:1: unknown section "logs"'),
        ("content:\n  grace: 1 s\n", "FILE:2: content.grace must be between 2 h and 365 d (got 1 s)"),
        ("log:\n  level: loud\n", 'FILE:2: log.level: "loud" must be one of debug, info, warning, error'),
        ("log:\n  level: info\n  level: info\n", 'FILE:3: "log.level" is set twice'),
        ("net:\n  handshake_timeout: soon\n", "FILE:2: net.handshake_timeout: "),
        ("log: &a\n  level: info\n", "FILE:1: YAML anchors and tags are not supported"),
        ("user: root\ntls:\n  certificate: /nonexistent/file.pem\n  key: /nonexistent/key.pem\n", "FILE:3: tls.certificate: "),
        ("user: root\nadmin:\n  listen_tls: 127.0.0.1:1\n", "FILE:3: admin.listen_tls: requires tls.certificate"),
        (
            "user: root\nsmtp:\n  listen: 127.0.0.1:99999\n",
            'FILE:3: smtp.listen: "127.0.0.1:99999" is not address:port with a port up to 65535',
        ),
        ("user: root\npop3:\n  listen: 127.0.0.1:1, 127.0.0.1:65536\n", 'FILE:3: pop3.listen: "127.0.0.1:65536" is not'),
        ("user: root\nadmin:\n  listen: 127.0.0.1:99999\n", 'FILE:3: admin.listen: "127.0.0.1:99999" is not'),
        ("user: root\nimap:\n  listen: banana\n", 'FILE:3: imap.listen: "banana" is not address:port'),
        ("user: root\nimap:\n  listen: 127.0.0.1:imap\n", 'FILE:3: imap.listen: "127.0.0.1:imap" is not address:port'),
        ("user: root\nlmtp:\n  listen: '127.0.0.1:24 127.0.0.1:25'\n", "FILE:3: lmtp.listen: listen on "),
        ("user: root\nadmin:\n  listen: banana\n", 'FILE:3: admin.listen: "banana" is not address:port'),
        ("user: root\nimap:\n  listen_tls: 127.0.0.1:993\n", "FILE:3: imap.listen_tls: requires tls.certificate and tls.key"),
        (
            "user: root\ntls:\n  self_sign: yes\npop3:\n  listen_tls: 127.0.0.1:995\n",
            "FILE:5: pop3.listen_tls: requires tls.certificate and tls.key",
        ),
        ("user: root\ntls:\n  certificate: /etc/hostname\n", "FILE:3: tls.certificate: requires tls.key"),
        ("user: root\ntls:\n  key: /etc/hostname\n", "FILE:3: tls.key: requires tls.certificate"),
        (
            "user: root\ntls:\n  certificate: /etc/hostname\n  key: /etc/hostname\n  self_sign: yes\n",
            "FILE:3: tls.certificate: ",
        ),
        ("user: root\nserver:\n  name: mail example.org\n", "FILE:3: server.name: must not contain spaces or control characters"),
        ('user: root\nserver:\n  name: "mail\\texample.org"\n', "FILE:3: server.name: must not contain spaces or control characters"),
        ('user: root\nserver:\n  name: "mail\\r\\nexample.org"\n', "FILE:3: server.name: must not contain spaces or control characters"),
        pytest.param("user: no-such-user\n", "FILE:1: user: ", marks=pytest.mark.ci),
        (
            "user: root\ncassandra:\n  user: mail\n  password_file: /nonexistent/file\n",
            "FILE:4: cassandra.password_file: ",
        ),
        (
            "user: root\nengine:\n  kind: cassandra\nconsistency:\n  data_centre: dc1\ncontent:\n  store: file\n",
            "FILE:7: content.store: file cannot be shared between nodes",
        ),
    ],
)
def test_a_fault_is_one_line_with_its_place(tmp_path, text, complaint):
    code, said = check(tmp_path, text)
    assert code == EX_CONFIG
    assert said.startswith(complaint)
    assert said.count("\n") == 1


def test_a_certificate_that_will_be_made_is_no_fault(tmp_path):
    tls = f"tls:\n  certificate: {tmp_path}/certificate.pem\n  key: {tmp_path}/key.pem\n  self_sign: yes\n"
    assert check(tmp_path, f"user: root\n{tls}imap:\n  listen_tls: '127.0.0.1:993, [::1]:993'\n") == (0, "")
    assert not (tmp_path / "certificate.pem").exists()


def test_a_file_that_is_not_there_is_a_fault(tmp_path):
    done = subprocess.run(
        [HOLDFASTD, "--config", tmp_path / "none", "--check"], capture_output=True, text=True, timeout=30
    )
    assert done.returncode == EX_CONFIG
    assert "cannot be read" in done.stderr


def test_a_check_that_finds_nothing_says_so(tmp_path):
    file = tmp_path / "holdfast.conf"
    file.write_text("user: root\n")
    done = subprocess.run([HOLDFASTD, "--config", file, "--check"], capture_output=True, text=True, timeout=30)
    assert (done.returncode, done.stderr, done.stdout) == (0, "", f"{file} is valid\n")


def test_a_fault_is_all_that_a_check_says(tmp_path):
    file = tmp_path / "holdfast.conf"
    file.write_text("log:\n  level: loud\n")
    done = subprocess.run([HOLDFASTD, "--config", file, "--check"], capture_output=True, text=True, timeout=30)
    assert (done.returncode, done.stdout) == (EX_CONFIG, "")


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("imap:\n  listen: 0.0.0.0:143\n", "imap.listen is reachable from other machines, but without tls.certificate no user"),
        ("admin:\n  listen: '[::]:80'\n", "admin.listen is reachable from other machines, so tokens"),
        ("imap:\n  listen: 127.0.0.1:143, [::1]:143\n", ""),
    ],
)
def test_what_is_doubtful_is_a_warning(tmp_path, text, warning):
    code, said = check(tmp_path, f"user: root\n{text}")
    assert code == 0
    assert said.startswith(f"warning: {warning}") if warning else said == ""


def test_an_unknown_option_is_a_usage_error():
    done = subprocess.run([HOLDFASTD, "--chekc"], capture_output=True, text=True, timeout=30)
    assert done.returncode == 64


def on_cassandra(consistency="", rest=""):
    return f"user: root\nengine:\n  kind: cassandra\nconsistency: {{data_center: dc1, {consistency}}}\n{rest}"


REPLICATED = "cassandra:\n  replication: dc1=3, dc2=3\n"
STALE = f"{REPLICATED}imap:\n  risk_stale_mailboxes: yes\n"


@pytest.mark.parametrize(
    "text",
    [
        on_cassandra("read_consistency: local-quorum, write_consistency: each-quorum, serial_consistency: local-serial"),
        on_cassandra("read_consistency: LOCAL_QUORUM, read_fallback_consistency: Local-One"),
        on_cassandra(rest="content:\n  store: cassandra\ncassandra:\n  remote_data_centres: yes\n"),
        on_cassandra("preset: multi-dc", REPLICATED),
        on_cassandra("write_consistency: each-quorum", REPLICATED),
        on_cassandra("preset: pop3-multi-dc", REPLICATED),
    ],
)
def test_the_spellings_of_dovecot_and_cassandra_are_accepted(tmp_path, text):
    assert check(tmp_path, text) == (0, "")


@pytest.mark.parametrize(
    ("text", "code", "message"),
    [
        (on_cassandra("read_consistency: one"), 0, "read_consistency (one) and consistency.write_consistency (local_"),
        (on_cassandra("delete_fallback_consistency: one"), 0, "delete_fallback_consistency (one) do not overlap"),
        (on_cassandra(rest=REPLICATED), 0, "several data centres, but consistency.preset is single-dc"),
        (on_cassandra("preset: multi-dc", STALE), 0, "imap.risk_stale_mailboxes is on"),
        (on_cassandra(rest="cassandra:\n  replication: dc10=3\n"), 0, "is dc1, which cassandra.replication does not name"),
        (on_cassandra("data_centre: dc2"), EX_CONFIG, '"consistency.data_centre" is set twice'),
        ("user: root\ncontent:\n  store: cassandra\n", EX_CONFIG, "FILE:3: content.store: cassandra requires engine"),
    ],
)
def test_doubtful_cassandra_settings_get_one_line(tmp_path, text, code, message):
    status, said = check(tmp_path, text)
    assert (status, said.count("\n")) == (code, 1)
    assert message in said
