"""Imports of a site from Postfix's tables, passwd-files, and the databases of PostfixAdmin and mailcow."""

import imaplib
import json
import pathlib
import re
import subprocess

import pytest

from support import name_server, postgresql
from support.patience import until
from support.server import PASSWORD

ROOT = pathlib.Path(__file__).parents[3]
PLAIN = "{PLAIN}" + PASSWORD


def recipients(server, address):
    steps = server.ctl_json("address", "resolve", address)["steps"]
    return sorted(step["address"] for step in steps if step["rule"] in ("user", "outside"))


def import_table(server, text, *options):
    done = server.ctl("alias", "import", "-", *options, text=text, check=False, as_json=True)
    report = json.loads(done.stdout)
    assert done.returncode == bool(report["failed"])
    return report


def may_log_in(server, user, password=PASSWORD):
    try:
        server.imap(user, password).logout()
    except imaplib.IMAP4.error:
        return False
    return True


def test_a_virtual_table(office):
    office.ctl("user", "import", "-", "--domains", text=f"ann@v.example:{PLAIN}\nbob@v.example:{PLAIN}\n")
    table = """v2.example  anything
Team@V.example\tann@v.example,
# Bob joined in May
    bob@v.example  late@v3.example
ann@v.example ann@v.example
bob@v.example bob@v.example, Bob@far.example
@v2.example @v.example
@v.example ann@v.example  # for now
late@v3.example bob@v.example
bob@v3.example @v.example
team@v.example nobody@far.example
/^x.*@v.example$/ ann@v.example
empty@v.example
carl@v.example carl@v.example, ann@v.example
"""
    preview, report = (import_table(office, table, "--domains", *more) for more in (["--dry-run"], []))
    assert [row["result"] for row in preview["rows"]] == [row["result"] for row in report["rows"]]
    failed = {row["line"]: row["detail"] for row in report["rows"] if row["result"] == "failed"}
    assert sorted(failed) == [11, 12, 13, 14]
    assert "line 2" in failed[11] and "pattern set" in failed[12] and "import the users first" in failed[14]
    bob = ["Bob@far.example", "bob@v.example"]
    assert recipients(office, "bob@v3.example") == recipients(office, "bob@v2.example") == bob
    assert recipients(office, "team@v2.example") == sorted([*bob, "ann@v.example"])
    assert recipients(office, "whoever@v.example") == ["ann@v.example"]
    assert import_table(office, table, "--domains")["added"] == 0


def test_an_aliases_file(office):
    office.ctl("user", "import", "-", "--domains", text=f"ann@a.example:{PLAIN}\n")
    table = 'postmaster:root\r\nroot : \\ann, ann@localhost\r\n"list": "|/bin/list post, now", ann\r\n'
    report = import_table(office, table + "nobody: /dev/null\nall: :include:/etc/all\n", "--domain", "a.example")
    assert [row["result"] for row in report["rows"]] == ["added"] * 3 + ["failed"] * 2
    assert report["warnings"] == ["line 3: list@a.example no longer leads to |/bin/list post, now"]
    assert recipients(office, "postmaster@a.example") == recipients(office, "list@a.example") == ["ann@a.example"]
    for text, words in (("# nothing\n", "no entries"), ("\0" * 12 + "a\x15\x06\0", "without .db")):
        assert words in office.ctl("alias", "import", "-", text=text, check=False).stderr


def add_users(server, domain, *names):
    users = [f"{name}@{domain}" for name in names]
    server.ctl("user", "import", "-", "--domains", text="".join(f"{user}:{PLAIN}\n" for user in users))
    return users


def remedies(text):
    return re.findall("`(.*?)`", text)


def test_a_disabled_users_forward_is_named_with_a_remedy(office):
    [boss], gone = add_users(office, "left.example", "boss"), "gone@left.example"
    office.ctl("user", "import", "-", text=f"{gone}:{PLAIN}::::::nologin\n")
    table = f"{gone} leaver@far.example, {boss}\n{boss} {boss}, boss@far.example\n"
    preview, report = import_table(office, table, "--dry-run"), import_table(office, table)
    assert preview == report and "suspended" in report["rows"][0]["detail"]
    [warning] = report["warnings"]
    assert f"{gone} is disabled" in warning and import_table(office, table)["warnings"] == [warning]
    assert "leaver@far.example" not in recipients(office, gone)
    for command in remedies(warning):
        office.ctl(*command.split())
    assert office.send(gone).startswith("250")
    until(lambda: office.counts(gone, boss) == [0, 1])
    assert "leaver@far.example" in office.ctl("queue", "list").stdout
    assert not may_log_in(office, gone)
    sheet = f"address,password,active,goto\noff@left.example,{PASSWORD},0,\noff@left.example,,1,off@far.example\n"
    assert "off@left.example is disabled" in office.ctl("user", "import", "-", "--dry-run", text=sheet).stderr


@pytest.mark.parametrize("form", [f"USER:{PLAIN}", f"email,password\nUSER,{PASSWORD}"], ids=["passwd", "csv"])
def test_a_mailbox_whose_address_is_an_alias_here(office, form):
    [postmaster], abuse = office.users(1), f"abuse{len(form)}@example.org"
    office.ctl("alias", "set", abuse, postmaster)
    done = office.ctl("user", "import", "-", text=form.replace("USER", abuse), check=False)
    assert done.returncode == 1 and remedies(done.stderr) == [f"alias remove {abuse}"]
    office.ctl(*remedies(done.stderr)[0].split())
    office.ctl("user", "import", "-", text=form.replace("USER", abuse))
    assert may_log_in(office, abuse)


def test_names_and_comments_are_no_targets(office):
    ann, bob = add_users(office, "n.example", "ann", "bob")
    entries = {
        f"{bob} (Bob Berg)": [bob],
        f"(a, (b \\) c)) ann({bob})": [ann],
        f"Bob Berg <{bob}>": [bob],
        f'ann, "Berg, <Bob>" < {bob} >': [ann, bob],
        f"Ann<{ann}> Bob <{bob}>": [ann, bob],
        f"ann # was Bob <{bob}> :-(": [ann],
        f"|/bin/log (x <y, Bob <{bob}>": [bob],
        "ann (open": [],
        f"Bob <{bob}": [],
    }
    report = import_table(office, "".join(f"n{i}: {text}\n" for i, text in enumerate(entries)), "--domain", "n.example")
    assert report["warnings"] == ["line 7: n6@n.example no longer leads to |/bin/log (x <y"]
    assert [recipients(office, f"n{i}@n.example") for i in range(len(entries))] == list(entries.values())
    assert all("not closed" in row["detail"] for row in report["rows"][-2:])


def test_two_users_copy_each_other(office):
    erin, frank = add_users(office, "c.example", "erin", "frank")
    assert import_table(office, f"{erin} {erin}, {frank}\n{frank} {frank}, {erin}\n")["added"] == 2
    assert all(office.send(user).startswith("250") for user in (erin, frank))
    until(lambda: office.counts(erin, frank) == [2, 2])
    office.ctl("user", "rename", erin, "erin2@c.example")
    assert recipients(office, frank) == recipients(office, erin) == ["erin2@c.example", frank]


def test_a_name_with_a_detail_gets_a_rule(office):
    ann, bob, carl = add_users(office, "d.example", "ann", "bob", "carl")
    report = import_table(office, "ann+shop bob\nlist+one bob, carl\nann+own ann\n", "--domain", "d.example")
    assert [row["result"] for row in report["rows"]] == ["failed", "failed", "skipped"]
    office.ctl("alias", "set", "list@d.example", ann)
    office.use("\n".join(rule for row in report["rows"] for rule in remedies(row["detail"])))
    try:
        assert all(office.send(f"{name}@d.example").startswith("250") for name in ("ann+shop", "list+one", "ann+own"))
        assert office.counts(ann, bob, carl) == [1, 2, 1]
    finally:
        office.use("")


def test_a_targets_detail_is_named_with_a_sieve_test(office, tmp_path):
    ann, bob = add_users(office, "t.example", "ann", "bob")
    report = import_table(office, "tag ann+tag, Far+tag@far.example\nbob ann+bob\n", "--domain", "t.example")
    assert "ann+" not in str(report["rows"]) and "Far+tag@far.example" in recipients(office, "tag@t.example")
    *details, diverted = report["warnings"]
    assert f"the mailbox {bob} no longer gets its mail" in diverted
    first, second = (remedies(warning)[0] for warning in details)
    script = f'require ["envelope", "fileinto"]; if anyof({first}, {second}) {{ fileinto "Archive"; }}'
    (tmp_path / "script").write_text(script)
    office.ctl("sieve", "put", ann, "main", tmp_path / "script", "--activate")
    assert all(office.send(address).startswith("250") for address in ("tag@t.example", bob, ann))
    until(lambda: office.counts(ann) + office.counts(ann, folder="Archive") == [1, 2])


def test_only_what_needs_attention_is_printed(office):
    [ann] = add_users(office, "q.example", "ann")
    members = [f"m{number}@far.example" for number in range(150)]
    table = f"big@q.example {' '.join(members)}\n{ann} {' '.join(members[:12])}\n"
    preview, done = (office.ctl("alias", "import", "-", *more, text=table, check=False) for more in (["--dry-run"], []))
    assert "and to 147 more" in preview.stdout and len(preview.stdout) < 1000
    assert done.stdout == "Rows: 1 added, 0 there already, 0 skipped, 1 failed.\n"
    assert f"line 2: {ann}: " in done.stderr and "accounts.max_outside_forwards" in done.stderr
    assert recipients(office, "big@q.example") == sorted(members)


def test_nobody_is_left_out_or_let_in(office):
    lines = [
        f"docker@p.example|{PLAIN}|userdb_quota_rule=*:bytes=5M userdb_mail=maildir:/x",
        f"office@p.example:{PLAIN}::::::allow_nets=10.0.0.0/8",
        f"locked@p.example:!{PLAIN}",
        f"barred@p.example|{PLAIN}|nologin",
        "cram@p.example:{CRAM-MD5}f16f9cd57afad6931bff9508ef68ea2d",
        "none@p.example:::::::",
        "daemon:*:19000:0:99999:7:::",
    ]
    done = office.ctl("user", "import", "-", "--domains", "--domain", "p.example", text="\n".join(lines), check=False)
    said = done.stderr.splitlines()
    assert len(said) == 4 and "office@p.example is imported without allow_nets" in said[0] and "line 7" in said[3]
    users = [f"{name}@p.example" for name in ("docker", "office", "locked", "barred", "cram", "none")]
    assert [may_log_in(office, user) for user in users] == [True, True, False, False, False, False]
    assert not may_log_in(office, "none@p.example", "no password")
    assert all(office.send(user).startswith("250") for user in users)
    assert office.ctl_json("user", "show", users[0])["quota"]["bytes"] == 5 << 20
    office.ctl("user", "enable", "locked@p.example")
    office.ctl("user", "password", "cram@p.example", text=PASSWORD)
    assert may_log_in(office, "locked@p.example") and may_log_in(office, "cram@p.example")


def test_a_folder_of_dkim_keys(office, tmp_path):
    for name in ("k1.example/mail", "k2.example/a", "k2.example/b", "unknown.example/mail"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        subprocess.run(["openssl", "genrsa", "-out", f"{tmp_path / name}.private", "1024"], check=True)
    for domain in ("k1.example", "k2.example"):
        office.add_domain(domain)
        office.ctl("dkim", "generate", domain, "--selector", "generated", "--bits", "2048")
    done = office.ctl("dkim", "import-all", tmp_path, check=False, as_json=True)
    assert [key["result"][:6] for key in json.loads(done.stdout)["keys"]] == ["active", "pendin", "pendin", "failed"]
    assert done.returncode == 1 and "unknown.example/mail.private" in done.stderr
    assert office.ctl_json("dkim", "show", "k1.example", "mail")["state"] == "active"
    assert "has this selector already" in office.ctl("dkim", "import-all", tmp_path, check=False).stdout
    assert office.ctl("dkim", "import-all", tmp_path / "k1.example", check=False).returncode == 66


# The columns that the query reads, with the types that the two products give them.
DATABASE = """
CREATE TABLE domain (domain {key}, backupmx {flag}, active {flag});
CREATE TABLE mailbox (username {key}, password {key}, name varchar(255), quota bigint, domain {key}, active {flag});
CREATE TABLE alias (address {key}, goto text, domain {key}, active {flag});
CREATE TABLE alias_domain (alias_domain {key}, target_domain {key}, active {flag});
INSERT INTO domain VALUES ('{d}', '0', '1'), ('off.{d}', '0', '0'), ('backup.{d}', '1', '1');
INSERT INTO mailbox VALUES ('ann@{d}', '{hash}', 'Berg, Zoë "Z"', 10240000, '{d}', '1'),
  ('bob@{d}', '{hash}', NULL, 0, '{d}', '1'), ('gone@{d}', '{hash}', '', 0, '{d}', '{no_login}'),
  ('ann@off.{d}', '{hash}', '', 0, 'off.{d}', '1');
INSERT INTO alias VALUES ('ann@{d}', 'ann@{d}', '{d}', '1'),
  ('bob@{d}', 'bob@{d},bob@far.example,bob#{d}@autoreply.{d}', '{d}', '1'),
  ('team@{d}', 'ann@{d},gone@{d}', '{d}', '1'), ('old@{d}', 'bob@{d}', '{d}', '0'), ('@{d}', 'ann@{d}', '{d}', '1'),
  ('void@{d}', 'null@localhost', '{d}', '1'), ('x@backup.{d}', 'ann@{d}', 'backup.{d}', '1');
INSERT INTO alias_domain VALUES ('also.{d}', '{d}', '1'), ('not.{d}', '{d}', '0');
"""
KINDS = {
    "postfixadmin": {"key": "varchar(255) CHARACTER SET latin1", "flag": "tinyint(1)", "no_login": 0},
    "mailcow": {"key": "varchar(255)", "flag": "tinyint(1)", "no_login": 2},
    "postgresql": {"key": "varchar(255)", "flag": "boolean", "no_login": 0},
}


def ask_mariadb(folder, statements, options):
    subprocess.run([ROOT / "tools/install-counterparts", "mariadb"], check=True)
    root, environment = name_server.counterpart("mariadb")
    common = ["--no-defaults", f"--socket={folder}/socket"]
    command = [root / "usr/sbin/mariadbd", *common, f"--basedir={root}/usr", f"--datadir={folder}", "--user=root"]
    command += ["--skip-networking", "--skip-grant-tables", "--character-set-server=utf8mb4"]
    with subprocess.Popen(command, env=environment) as server:
        try:
            until((folder / "socket").exists)
            return subprocess.check_output(
                [root / "usr/bin/mariadb", *common, *options],
                input=f"CREATE DATABASE postfix; USE postfix; {statements}",
                env=environment,
                text=True,
            )
        finally:
            server.kill()


def ask_postgresql(statements, options):
    with postgresql.PostgreSQL() as server:
        target = f"host={server.address} port={postgresql.PORT} user=postgres"
        return postgresql.run("psql", "-Xq", *options, "-d", target, "-c", statements).stdout


@pytest.mark.full
@pytest.mark.parametrize("kind", KINDS)
def test_the_query_of_the_guide(office, kind, tmp_path):
    guide, domain = (ROOT / "docs/guides/leaving-dovecot.md").read_text(), f"{kind}.example"
    stored = subprocess.check_output(["openssl", "passwd", "-6", PASSWORD], text=True).strip()
    statements = DATABASE.format(d=domain, hash=stored, **KINDS[kind]) + re.search("```sql(.*?)```", guide, re.S)[1]
    options = re.search(f"{'psql' if kind == 'postgresql' else 'mariadb'} (--.*) postfix <", guide)[1].split()
    rows = ask_postgresql(statements, options) if kind == "postgresql" else ask_mariadb(tmp_path, statements, options)
    done = office.ctl("user", "import", "-", "--domains", text=rows, check=False)
    vacation, void = done.stderr.splitlines()
    assert f"vacation reply of bob@{domain}" in vacation and "null@localhost" in void
    assert [may_log_in(office, f"{name}@{domain}") for name in ("ann", "bob", "gone")] == [True, True, False]
    [ann] = office.api("GET", f"/v1/users?details=1&contains=ann@{domain}")["users"]
    assert (ann["name"], ann["quota"]["bytes"]) == ('Berg, Zoë "Z"', 10240000)
    assert recipients(office, f"team@also.{domain}") == [f"ann@{domain}", f"gone@{domain}"]
    assert recipients(office, f"bob@{domain}") == ["bob@far.example", f"bob@{domain}"]
    assert recipients(office, f"old@{domain}") == [f"ann@{domain}"]
    domains = [one["name"] for one in office.ctl_json("domain", "list")["domains"] if one["name"].endswith(domain)]
    assert sorted(domains) == [f"also.{domain}", domain]
