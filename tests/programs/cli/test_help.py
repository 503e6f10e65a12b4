"""holdfastctl's help, suggestions and shell completion."""

import concurrent.futures
import json
import re
import shlex
import subprocess

import pytest

from support.server import HOLDFASTCTL, Server


def run(*arguments, **more):
    return subprocess.run([HOLDFASTCTL, *arguments], capture_output=True, text=True, timeout=30, check=False, **more)


def commands():
    return re.findall(r"^holdfastctl ([a-z-]+(?: [a-z][a-z-]*(?= |$))?)", run("help", "all").stdout, re.M)


def test_the_overview_describes_each_group_on_one_line():
    groups = re.findall(r"^  ([a-z][a-z-]*) +[A-Z].+$", run("help", "commands").stdout, re.M)
    assert sorted(groups) == sorted({command.split()[0] for command in commands()})


def test_the_first_help_is_short_and_says_where_the_rest_is():
    text = run("--help").stdout
    assert 15 < len(re.findall(r"^  [a-z]", text, re.M)) < 25
    assert "holdfastctl help commands" in text


def test_every_command_that_makes_a_request_has_help():
    requesting = {line.split(" ", 2)[2] for line in run("requests").stdout.splitlines()}
    known = set(commands()) | {command.split()[0] for command in commands()}
    assert len(requesting) > 50
    assert requesting - known == {"audit"}
    assert run("audit", "--help").stdout.startswith("holdfastctl blobs audit\n")


@pytest.mark.parametrize("words", [["user", "add", "--help"], ["help", "user", "add"], ["-h", "user", "add", "x"]])
def test_a_command_has_its_own_help(words):
    lines = run(*words).stdout.splitlines()
    assert lines[0] == "holdfastctl user add ADDRESS"
    assert lines[-1] == "    Example: holdfastctl user add alice@example.org"


@pytest.mark.full
def test_every_example_is_accepted(tmp_path):
    """No server runs here, so each example stops at the missing socket or file."""
    examples = re.findall(r"Example: holdfastctl (.*?)(?: > .*)?$", run("help", "all").stdout, re.M)
    assert len(examples) == len(commands())

    def attempt(example):
        words = [str(tmp_path) + word if word.startswith("/") else word for word in shlex.split(example)]
        return run(*words, "--data", tmp_path, input="a long password\n", cwd=tmp_path)

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = list(pool.map(attempt, examples))
    for example, done in zip(examples, results, strict=True):
        assert done.returncode >= 0, example
        assert not re.search("usage:|unknown|Sanitizer", done.stderr), (example, done.stderr)


def test_backup_help_creates_no_backup(shared_server, tmp_path):
    done = run("--data", shared_server.data, "backup", "help", cwd=tmp_path)
    assert done.returncode == 0
    assert "holdfastctl backup verify FOLDER" in done.stdout
    assert list(tmp_path.iterdir()) == []


def test_version():
    assert re.fullmatch(r"holdfastctl \d+\.\d+\.\d+\+\w+\n", run("--version").stdout)


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        (["stauts"], 'did you mean "status"?'),
        (["users", "list"], 'did you mean "user"?'),
        (["vault", "serach", "x"], 'did you mean "vault search"?'),
        (["user", "frobnicate"], "see `holdfastctl user --help`"),
        (["x" * 200], "see `holdfastctl --help`"),
    ],
)
def test_a_mistyped_command_gets_advice(words, advice):
    done = run(*words)
    assert done.returncode == 64
    assert done.stderr.endswith(advice + "\n")


BASH = 'COMP_WORDS=(holdfastctl "$@"); COMP_CWORD=$#; _holdfastctl; printf "%s\\n" "${COMPREPLY[@]}"'
# zsh provides these functions only inside an interactive completion.
ZSH_SETUP = 'compdef() { :; }; _files() { :; }; compadd() { shift; print -l -- ${(M)@:#$PREFIX*}; }\n'
ZSH = 'words=(holdfastctl "$@"); CURRENT=$#words; PREFIX=$words[-1]; _holdfastctl'


@pytest.mark.parametrize("shell", ["bash", "zsh"])
@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["vau"], ["vault"]),
        (["--data", "/x", "user", "e"], ["enable", "export"]),
        (["vault", "list", "a@example.org", "--s"], ["--socket", "--since"]),
        (["backup", "/x", "--f"], ["--full"]),
        (["--data", "va"], []),
    ],
)
def test_completion(shell, words, expected):
    script = run("completion", shell).stdout
    script = script + BASH if shell == "bash" else ZSH_SETUP + script + ZSH
    done = subprocess.run([shell, "-c", script, shell, *words], capture_output=True, text=True, check=True)
    assert done.stdout.split() == expected


def test_control_characters_are_escaped_in_tables_and_logs(tmp_path):
    with Server(tmp_path, {"log.format": "json"}).start() as server:
        name = "gr\u00fc\u202e\u2066n"
        server.ctl("token", "create", name, "read")
        assert "\\u202e\\u2066n" in server.ctl("token", "list").stdout

        user = "a\u009b\u202e@example.org"
        client = server.imap(None)
        client.send(b"a LOGIN {%d+}\r\n%s wrong\r\n" % (len(user.encode()), user.encode()))
        assert client.readline().startswith(b"a NO")
        client.shutdown()
        [line, *_] = [line for line in server.log_text().splitlines() if "a\\u009b\\u202e" in line]
        assert user in json.loads(line).values()
        assert not re.search("[\u0080-\u009f\u202e]", server.log_text())


@pytest.mark.parametrize(
    ("words", "found"),
    [
        ("reset password", "holdfastctl user password"),
        ("block sender", "holdfastctl drop-list add"),
        ("out of office", "holdfastctl user leave"),
        ("smarthost", "outbound.relay"),
        ("quota", "holdfastctl user quota"),
        ("backup", "\nbackup.keep_daily\n"),
        ("backup encrypt", "\nbackup.key_file\n"),
    ],
)
def test_everyday_words_find_their_command(words, found):
    assert found in run("help", *words.split()).stdout


def test_a_second_word_narrows_a_group_and_no_match_is_no_unknown_command():
    assert "holdfastctl backup prune" not in run("help", "backup", "encrypt").stdout
    assert "no command or setting matches" in run("help", "spam", "hemlock").stderr
    assert 'did you mean "backup"' in run("help", "bakcup").stderr


@pytest.mark.parametrize("command", ["help", "config"])
def test_a_search_needs_all_its_words(shared_server, command):
    said = shared_server.ctl(command, "size", "message").stdout
    assert "smtp.max_message" in said and "smtp.max_hops" not in said and "rocksdb.cache" not in said


def test_each_option_of_init_has_a_line():
    usage, *lines = run("init", "--help").stdout.splitlines()
    assert set(re.findall(r"--[a-z-]+", usage)) - {line.split()[0] for line in lines} <= {"--no-acme"}


def test_a_date_that_is_not_set_is_a_dash(shared_server):
    shared_server.ctl("vacation", "set", "alice@example.org", "--text", "Away.")
    assert re.search(r"^to +-$", shared_server.ctl("vacation", "show", "alice@example.org").stdout, re.M)
