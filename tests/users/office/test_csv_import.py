"""`user import` of CSV from spreadsheets and SQL clients."""

import base64
import csv
import json

import pytest

from support.console import call
from support.server import PASSWORD


def run(server, text, *options):
    done = server.ctl("user", "import", "-", *options, text=text, check=False, as_json=True)
    report = json.loads(done.stdout)
    assert done.returncode == bool(report["failed"])
    return report


@pytest.mark.parametrize(("encoding", "separator"), [("utf-8-sig", ","), ("cp1252", ";"), ("utf-16", "\t")])
def test_a_spreadsheet_gives_users_with_names_and_aliases(office, tmp_path, encoding, separator):
    user, password = f"{encoding}@example.org", 'Win;ter, "garden":42'
    with open(tmp_path / "staff.txt", "w", encoding=encoding, newline="") as file:
        rows = [["Staff"], [], ["Name", "E-Mail", "Password", "Quota", "Aliases", "Room"]]
        rows += [["Berg, Zoë", f"{user.upper()}\u00a0", password, "2 GB", f"a.{user}\nb.{user}", "12"], [""] * 6]
        csv.writer(file, delimiter=separator).writerows(rows)
    assert "Berg, Zoë" in office.ctl("user", "import", file.name, "--dry-run").stdout
    assert office.send(user).startswith("550")
    assert '"Room" is ignored' in office.ctl("user", "import", file.name).stderr
    assert office.send(f"b.{user}").startswith("250") and office.imap(user, password).select()[1] == [b"1"]
    [listed] = office.api("GET", f"/v1/users?details=1&contains={user}")["users"]
    assert (listed["name"], listed["quota"]["bytes"]) == ("Berg, Zoë", 2 << 30)
    assert office.ctl_json("user", "import", file.name)["there_already"] == 1


def test_a_bad_row_stops_no_other_and_the_preview_agrees(office):
    rows = {
        "first,long enough": "new user",
        "short,1": "at least 8",
        "FIRST,another one": "line 2 has",
        "none,": "needs a password",
        "far@far.example,long enough": "does not exist",
        "small,long enough,500": "needs a unit",
        "shifted,long,enough,1G,x": "more cells",
        "hashed,{PLAIN}long enough": "password_hash",
        "first,,,last": "set a forward",
        "both,,,first last lsat": "leads to last@",
        "last,long enough": "new user",
    }
    text = "\n".join(["user,password,quota,members", *rows])
    preview, report = (run(office, text, "--domain", "example.org", *more) for more in (["--dry-run"], []))
    assert preview == report and (report["added"], report["failed"]) == (3, 8)
    assert report["warnings"] == ["line 11: mail to lsat@example.org reaches nobody"]
    for words, row in zip(rows.values(), report["rows"], strict=True):
        assert words in row["detail"]
    assert office.ctl_json("alias", "show", "both@example.org")["accounts"] == 2
    broken = office.ctl("user", "import", "-", text='email,password\na,b\nc,"d\n', check=False)
    assert broken.returncode and "line 3" in broken.stderr


def test_the_output_of_sql_queries(office):
    [model] = office.users(1)
    [stored] = [line.split(":")[1] for line in office.ctl("user", "export").stdout.split() if line.startswith(model)]
    users = "username\tpassword_hash\tquota\tactive\n"
    users += f"a@sql.example\t{stored}\t1024000\t1\nb@sql.example\t{stored}\tNULL\t0\nc@sql.example\t{{OTP}}x\t0\t1\n"
    report = run(office, users, "--domains")
    assert report["added"] == 3 and "c@sql.example cannot log in" in report["warnings"][0]
    aliases = "address,goto,active\na@sql.example,a@sql.example,t\n@sql.example,a@sql.example,t\n"
    assert run(office, aliases + "off@sql.example,b@sql.example,f\n")["skipped"] == 2
    assert office.send("off@sql.example").startswith("250") and office.imap("a@sql.example").select()[1] == [b"1"]
    assert not office.ctl_json("user", "show", "b@sql.example")["enabled"]


def test_a_domains_administrator_stays_in_the_domain(office):
    office.add_domain("own.example")
    token = office.api("POST", "/v1/tokens", {"name": "own", "role": "admin", "domain": "own.example"})["token"]
    text = f"email,password,alias,hash\na,{PASSWORD}\nb@example.org,{PASSWORD}\nc,{PASSWORD},c@example.org\n"
    body = {"file": base64.b64encode(f"{text}d,,,{{PLAIN}}{PASSWORD}".encode()).decode()}
    report = call(office.port("admin"), f"Bearer {token}", "POST", "/v1/user-sheet", body)[1]
    assert [row["result"] for row in report["rows"]] == ["added", "failed", "failed", "failed"]


def test_a_passwd_file_keeps_a_short_password_with_a_warning(office):
    done = office.ctl("user", "import", "-", text="# user, password\nbrief@example.org:{PLAIN}1\n")
    assert "brief@example.org" in done.stderr and office.imap("brief@example.org", "1").noop()[0] == "OK"


def test_one_persons_address_or_alias_is_not_silently_anothers(office):
    head = "address,name,password,aliases\n"
    run(office, head + "hans@example.org,Hans Berg,a long password,h@example.org\n")
    rows = "hans@example.org,Hans Neu,a long password,neu@example.org\nhal@example.org,,a long password,h@example.org\n"
    report = run(office, head + rows)
    assert "belongs to Hans Berg" in report["rows"][0]["detail"] and "somebody else" in report["warnings"][0]
    assert office.send("neu@example.org").startswith("550")


def test_the_files_of_google_workspace_and_microsoft_365(office):
    google = (
        "First Name [Required],Last Name [Required],Email Address [Required],Password [Required],"
        "Password Hash Function [UPLOAD ONLY],New Primary Email [UPLOAD ONLY],Status [READ ONLY],Home Address\n"
        "Gus,Berg,gus@example.org,long enough,,,Active,1 Main St\n"
        "Sue,Berg,sue@example.org,long enough,,,Suspended,\n"
        "Eve,Berg,eve@example.org,****,,,Active,\n"
        "Max,Berg,max@example.org,5f4dcc3b5aa765d61d8327deb882cf99,MD5,,Active,\n"
    )
    details = [row["detail"] for row in run(office, google)["rows"]]
    assert details[:2] == ["new user", "new user, disabled"]
    assert "needs a password" in details[2] and "is a hash" in details[3]
    microsoft = (
        "Username,First name,Last name,Display name,Alternate email address,Address,City,Password\n"
        "mia@example.org,Mia,Berg,Mia Berg,mia@far.example,1 Main St,Redmond,long enough\n"
    )
    [row] = run(office, microsoft)["rows"]
    assert (row["address"], row["name"], row["result"]) == ("mia@example.org", "Mia Berg", "added")


def test_a_table_names_each_mailbox_that_loses_its_mail(office):
    news, copied, root = office.users(3)
    table = f"{news} {root}\n{copied} {copied}, {root}\n"
    for options in (["--dry-run"], []):
        [warning] = office.ctl("alias", "import", "-", *options, text=table).stderr.splitlines()
        assert f"the mailbox {news} no longer gets its mail, which goes to {root}" in warning
