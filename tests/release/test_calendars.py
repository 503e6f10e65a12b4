"""docs/guides/calendars.md, under real systemd, with vdirsyncer and a browser as its clients."""

import base64
import json
import re
import shlex

import pytest
from nspawn import booted

from support.browser import chromium
from support.debian import inside
from support.packages import ROOT
from support.patience import until
from support.smtp_peer import Peer

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]

HOST, PASSWORD = "mail.example.org", "a long password"
ALICE, RENAMED, COLLEAGUE, GUEST = "alice@example.org", "smith@example.org", "o'brien@example.org", "guest@example.net"
VICTIM, MAIN_ALIAS = "victim@example.org", "juergen@example.org"
SET_UP, MANAGE = "/usr/share/holdfast/calendars/set-up", "/usr/share/holdfast/calendars/manage"
CERTIFICATE = "/etc/holdfast/tls/fullchain.pem"
CURL = f"curl -sS --cacert {CERTIFICATE} --interface 127.0.0.77"
DAV = f"https://{HOST}/SOGo/dav"
RELAY_PORT = 2525
CONTACT = "BEGIN:VCARD\r\nVERSION:3.0\r\nUID:plumber\r\nFN:Pat Plumber\r\nN:Plumber;Pat;;;\r\nEND:VCARD\r\n"
SHARE = (
    '<acl-query xmlns="urn:inverse:params:xml:ns:inverse-dav"><set-roles user="{}"><PublicViewer/></set-roles>'
    "</acl-query>"
)


def meeting(hour):
    guests = "".join(f"ATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{one}\r\n" for one in (COLLEAGUE, GUEST))
    return (
        "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:test\r\nBEGIN:VEVENT\r\nUID:budget\r\nDTSTAMP:20270101T000000Z\r\n"
        f"DTSTART:20370105T{hour}0000Z\r\nDTEND:20370105T{hour}3000Z\r\nSEQUENCE:{hour}\r\nSUMMARY:Budget\r\n"
        f"ORGANIZER:mailto:{ALICE}\r\n{guests}END:VEVENT\r\nEND:VCALENDAR\r\n"
    )


def appointment(hour: int) -> str:
    return re.sub(r"(ORGANIZER|ATTENDEE).*\n", "", meeting(hour))


class Office:
    def __init__(self, machine):
        self.machine, self.run = machine, machine.run

    def ctl(self, *words):
        return json.loads(self.run(f"holdfastctl --json {shlex.join(words)}", PASSWORD))

    def add(self, address):
        account = self.ctl("user", "add", address)["account"]
        until(lambda: self.dav(address, "PROPFIND", f"{account}/Calendar/personal/")[0] == 207, 60, 1)
        return account

    def dav(self, user, method, path, body="", *, password=PASSWORD, header="Depth: 1", kind=None):
        kind = kind or ("text/calendar" if body.startswith("BEGIN:VCALENDAR") else "application/xml")
        options = ["-u", f"{user}:{password}", "-X", method, "-H", f"Content-Type: {kind}", "-H", header]
        options += ["--data-binary", "@-"] if body else []
        said = self.run(f"{CURL} -w '%{{http_code}}' {shlex.join(options)} {DAV}/{path}", body)
        return int(said[-3:]), said[:-3]

    def sync(self, device, user):
        """Returns all that the device has afterwards."""
        config = f'[general]\nstatus_path = "/root/{device}-status"\n'
        for kind, suffix in (("caldav", "ics"), ("carddav", "vcf")):
            self.run(f"mkdir -p {device}/{kind}/personal")
            config += (
                f'[pair {kind}]\na = "{kind}_here"\nb = "{kind}_there"\ncollections = ["personal"]\n'
                f'[storage {kind}_here]\ntype = "filesystem"\npath = "/root/{device}/{kind}"\nfileext = ".{suffix}"\n'
                f'[storage {kind}_there]\ntype = "{kind}"\nurl = "https://{HOST}/"\nusername = "{user}"\n'
                f'password = "{PASSWORD}"\nverify = "{CERTIFICATE}"\n'
            )
        self.run("cat >config; vdirsyncer -c config discover </dev/null; vdirsyncer -c config sync", config)
        return self.run(f"find {device} -type f -exec cat {{}} +")

    def page(self, user: str, path: str) -> str:
        return self.run(f"{CURL} {shlex.join(['-u', f'{user}:{PASSWORD}', f'https://{HOST}/SOGo/so/{path}'])}")

    def busy_times(self, user: str, account: str, other: str, kind: str = "text/calendar") -> str:
        question = (
            "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nMETHOD:REQUEST\r\nBEGIN:VFREEBUSY\r\nUID:when\r\n"
            f"DTSTART:20370105T000000Z\r\nDTEND:20370106T000000Z\r\nORGANIZER:mailto:{user}\r\n"
            f"ATTENDEE:mailto:{other}\r\nEND:VFREEBUSY\r\nEND:VCALENDAR\r\n"
        )
        return self.dav(user, "POST", f"{account}/Calendar/personal/", question, kind=kind)[1]

    def main_address(self, account: str) -> str:
        return self.sql(f"SELECT mail FROM holdfast_staff WHERE c_uid = '{account}'")

    def messages(self, user: str) -> int:
        return self.ctl("user", "show", user)["used"]["count"]

    def sql(self, statement):
        return self.run("cd /; runuser -u sogo -- psql -At holdfast_calendars", statement).strip()


def set_up(office):
    guide = (ROOT / "docs/guides/calendars.md").read_text()
    office.run(f"holdfastctl init example.org {HOST}")
    office.run(f"sed -i '/^outbound:/a\\  relay: 127.0.0.1:{RELAY_PORT}' /etc/holdfast/holdfast.conf")
    office.run("systemctl enable --now holdfast")
    assert "_caldavs._tcp.example.org. IN SRV" in office.run("\n".join(re.findall(r"^    (.*)", guide, re.MULTILINE)))


def check_invitation(office, relay, alice, colleague):
    office.run("mkdir -p phone/{caldav,carddav}/personal; cat >phone/caldav/personal/budget.ics", meeting(10))
    office.run("cat >phone/carddav/personal/plumber.vcf", CONTACT)
    office.sync("phone", ALICE)
    laptop = office.sync("laptop", ALICE)
    assert "SUMMARY:Budget" in laptop and "Pat Plumber" in laptop
    assert "SUMMARY:Budget" in office.dav(COLLEAGUE, "GET", f"{colleague}/Calendar/personal/budget.ics")[1]
    assert office.dav(COLLEAGUE, "GET", f"{alice}/Calendar/personal/budget.ics")[0] in {403, 404}
    until(lambda: relay.mails)
    recipients, content = relay.mails[0]
    assert GUEST in recipients and b"DKIM-Signature" in content and b"text/calendar" in content


def check_free_busy(office: Office, colleague: str) -> None:
    user = "busy@example.org"
    account = office.add(user)
    calendar = f"{account}/Calendar/personal/"
    for hour, kind in ((13, "PUBLIC"), (14, "CONFIDENTIAL"), (15, "PRIVATE")):
        details = f"CLASS:{kind}\r\nLOCATION:Budget room\r\nDESCRIPTION:Budget cuts\r\nORGANIZER:mailto:{user}"
        event = meeting(hour).replace("UID:budget", f"UID:{kind}").replace(f"ORGANIZER:mailto:{ALICE}", details)
        assert office.dav(user, "PUT", f"{calendar}{kind}.ics", event.replace(COLLEAGUE, "x@example.net"))[0] == 201

    def check_times() -> None:
        times = office.busy_times(COLLEAGUE, colleague, user)
        assert all(f"20370105T{hour}0000Z/" in times for hour in (13, 14, 15))
        assert "Budget" not in times and GUEST not in times
        in_browser = office.page(COLLEAGUE, f"{account}/freebusy.ifb/ajaxRead?sday=20370105&eday=20370105")
        assert len(json.loads(in_browser)["20370105"]) == 3 and "Budget" not in in_browser

    check_times()
    for method, path in (("PROPFIND", calendar), ("GET", f"{calendar}PUBLIC.ics")):
        assert office.dav(COLLEAGUE, method, path)[0] in {403, 404}
    assert office.dav(user, "POST", calendar, SHARE.format(colleague))[0] == 204
    check_times()


def check_senders(office: Office, relay: Peer) -> None:
    for user, alias in (("d'arcy@example.org", "darcy@example.org"), ("jörg@example.org", "joerg@example.org")):
        account = office.add(user)
        office.machine.wait_for(f"holdfastctl health >health || true; grep 'ASCII alias.*'{shlex.quote(user)} health")
        office.ctl("alias", "set", alias, user)
        office.run(f"{MANAGE} save all")
        organiser = office.main_address(account)
        event = meeting(16).replace("budget", account).replace(ALICE, organiser)
        assert office.dav(user, "PUT", f"{account}/Calendar/personal/own.ics", event)[0] == 201
        until(lambda alias=alias: any(f"<{alias}>".encode() in content for _, content in relay.mails))


def check_browser(user, account):
    login = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
    with chromium(1400, HOST) as browser:
        browser.execute_cdp_cmd("Network.enable", {})
        browser.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": {"Authorization": f"Basic {login}"}})
        browser.get(f"https://{HOST}/")
        assert f"{account}/Calendar" in browser.current_url
        browser.get(f"https://{HOST}/SOGo/so/{account}/Calendar/view#!/calendar/day/20370105")
        until(lambda: "Budget" in browser.find_element("tag name", "body").text)


def check_logins(office, alice):
    event, forged = f"{alice}/Calendar/personal/budget.ics", f"x-webobjects-remote-user: {alice}"
    assert office.dav(COLLEAGUE, "GET", event, header=forged)[0] in {403, 404}
    assert office.dav(ALICE, "GET", event, header="Sec-Fetch-Site: cross-site")[0] == 403
    assert office.dav(ALICE, "GET", event, password="wrong")[0] == 401
    office.machine.wait_for("journalctl -u holdfast | grep failed | grep peer=127.0.0.77")
    local = f"curl -s -o /dev/null -w '%{{http_code}}' -H '{forged}'"
    gate = "--unix-socket /run/holdfast-calendars/gate.sock"
    assert office.run(f"{local} {gate} http://localhost/SOGo/dav/{event}") == "401"
    assert office.run(f"{local} http://127.0.0.1:20000/SOGo/dav/{event} || true") == "000"


def check_lockdown(office: Office, alice: str, colleague: str) -> str:
    """Returns the path of an event that the victim has shared again after the lockdown."""

    def share() -> None:
        for user in (alice, colleague):
            assert office.dav(VICTIM, "POST", f"{victim}/Calendar/personal/", SHARE.format(user))[0] == 204

    victim = office.add(VICTIM)
    event = f"{victim}/Calendar/personal/own.ics"
    assert office.dav(VICTIM, "PUT", event, appointment(12))[0] == 201
    share()
    office.run(f"holdfastctl user lockdown {VICTIM} --keep-shares; {MANAGE} save all")
    assert office.dav(VICTIM, "GET", event)[0] == 401
    assert office.dav(COLLEAGUE, "GET", event)[0] == 200

    office.run("systemctl stop holdfast-calendars-sync")
    for command in ("lockdown", "password", "enable"):
        office.run(f"holdfastctl user {command} {VICTIM}", PASSWORD)
    office.run("systemctl start holdfast-calendars-sync")
    until(lambda: office.dav(COLLEAGUE, "GET", event)[0] in {403, 404}, 60, 1)
    share()
    office.run(f"{MANAGE} save all")
    assert office.dav(COLLEAGUE, "GET", event)[0] == 200
    return event


def check_rename(office, relay, alice, colleague):
    office.run(f"holdfastctl user rename {ALICE} {RENAMED}")
    until(lambda: office.sql(f"SELECT alias_1 FROM holdfast_staff WHERE c_uid = '{alice}'") == ALICE, 60, 1)
    before = len(relay.mails)
    assert office.dav(RENAMED, "PUT", f"{alice}/Calendar/personal/budget.ics", meeting(11))[0] == 204
    assert "T110000Z" in office.dav(COLLEAGUE, "GET", f"{colleague}/Calendar/personal/budget.ics")[1]
    until(lambda: len(relay.mails) > before)


def check_reused_address(office: Office) -> None:
    first, second, guest = "n3@example.org", "n4@example.org", "bob@example.org"
    own, invited = (f"{office.add(user)}/Calendar/personal/secret.ics" for user in (first, guest))
    event = meeting(10).replace("budget", "secret").replace(COLLEAGUE, guest).replace(ALICE, "N3@exam\r\n ple.org")
    assert office.dav(first, "PUT", own, event)[0] == 201
    office.run(f"{MANAGE} save all; holdfastctl user rename {first} {second}; holdfastctl alias remove {first}")
    successor = office.add(first)

    def read(user: str, path: str) -> str:
        return re.sub(r"\r?\n ", "", office.dav(user, "GET", path)[1])

    # The copy still has the former address.
    for command in ("true", f"{MANAGE} restore {guest}"):
        office.run(command)
        assert second in read(guest, invited) and first not in read(guest, invited).lower()
    assert office.dav(guest, "PUT", invited, read(guest, invited).replace("NEEDS-ACTION", "ACCEPTED", 1))[0] == 204
    assert "ACCEPTED" in read(second, own)
    moved = read(second, own).replace("20370105", "20370106").replace("SEQUENCE:10", "SEQUENCE:11")
    assert office.dav(second, "PUT", own, moved)[0] == 204
    assert "20370106" in read(guest, invited)

    office.run(f"holdfastctl user remove {second}")
    office.add(second)
    assert "@removed.invalid" in read(guest, invited) and second not in read(guest, invited)
    assert office.dav(guest, "DELETE", invited)[0] == 204
    assert "secret" not in office.dav(first, "PROPFIND", f"{successor}/Calendar/personal/")[1]
    assert office.messages(first) == office.messages(second) == 0


def check_outboxes(office: Office) -> None:
    user, other = "olga@example.org", "otto@example.org"
    account, others = office.add(user), office.add(other)
    assert office.dav(other, "PUT", f"{others}/Calendar/personal/own.ics", appointment(12))[0] == 201
    for name in (user, "Olga%40example.org"):
        assert "T120000Z/" in office.busy_times(user, name, other)
    assert "T120000Z/" in office.busy_times(user, account, other, "Text/Calendar; charset=utf-8")
    for name in (other, others):
        assert "your own calendar" in office.busy_times(user, name, other)


def check_hidden_calendar(office: Office) -> None:
    user = "hanna@example.org"
    account = office.add(user)
    calendar = f"{account}/Calendar/hidden/"

    def set_transparency(value: str) -> None:
        change = (
            '<propertyupdate xmlns="DAV:" xmlns:C="urn:ietf:params:xml:ns:caldav"><set><prop>'
            f"<C:schedule-calendar-transp><C:{value}/></C:schedule-calendar-transp></prop></set></propertyupdate>"
        )
        assert office.dav(user, "PROPPATCH", calendar, change)[0] == 207

    assert office.dav(user, "MKCALENDAR", calendar)[0] == 201
    set_transparency("transparent")
    assert office.dav(user, "PUT", f"{calendar}own.ics", appointment(12))[0] == 201
    office.run(f"{MANAGE} save {user}")
    assert office.dav(user, "DELETE", calendar)[0] == 204
    office.run(f"{MANAGE} restore {user}")
    assert office.dav(user, "GET", f"{calendar}own.ics")[0] == 200
    times = office.busy_times(user, account, user)
    assert "VFREEBUSY" in times and "T120000Z/" not in times

    set_transparency("opaque")
    office.run(f"{MANAGE} restore {user}")
    assert "T120000Z/" in office.busy_times(user, account, user)


def check_handover(office: Office) -> None:
    leaver, heir, organiser = "lena@example.org", "hugo@example.org", "oscar@example.org"
    leavers, heirs, organisers = (office.add(user) for user in (leaver, heir, organiser))

    def invite(hour: int) -> None:
        event = meeting(hour).replace(ALICE, organiser).replace(COLLEAGUE, leaver).replace(GUEST, heir)
        assert office.dav(organiser, "PUT", f"{organisers}/Calendar/personal/both.ics", event)[0] in {201, 204}

    invite(10)
    private = appointment(15).replace("budget", "own")
    assert office.dav(leaver, "PUT", f"{leavers}/Calendar/personal/own.ics", private)[0] == 201
    assert office.dav(leaver, "PUT", f"{leavers}/Contacts/personal/own.vcf", CONTACT, kind="text/vcard")[0] == 201
    assert office.dav(heir, "POST", f"{heirs}/Calendar/personal/", SHARE.format(organisers))[0] == 204
    office.run(f"holdfastctl user remove {leaver}; {MANAGE} save all")
    invite(11)
    office.run(f"{MANAGE} restore {heir} --from {leavers}")
    assert "T110000Z" in office.dav(heir, "GET", f"{heirs}/Calendar/personal/both.ics")[1]
    for module, item in (("Calendar", "own.ics"), ("Contacts", "own.vcf")):
        assert office.dav(heir, "GET", f"{heirs}/{module}/personal/{item}")[0] == 404
        named = f"c_path2 = '{heirs}' AND c_foldername = '{module} ({leaver})'"
        path = f"{heirs}/{module}/{office.sql(f'SELECT c_path4 FROM sogo_folder_info WHERE {named}')}/{item}"
        assert office.dav(heir, "GET", path)[0] == 200
        assert office.dav(organiser, "GET", path)[0] in {403, 404}
    times = office.busy_times(organiser, organisers, heir)
    assert "T110000Z/" in times and "T150000Z/" not in times
    invite(12)
    assert "T120000Z" in office.dav(heir, "GET", f"{heirs}/Calendar/personal/both.ics")[1]


def check_main_address(office: Office) -> str:
    """Returns the account of a user whose main address is not the first of his aliases."""
    user = "jürgen@example.org"
    account = office.add(user)
    for alias in (MAIN_ALIAS, "accounts@example.org"):
        office.run(f"holdfastctl alias set {alias} {user}; {MANAGE} save all")
        assert office.main_address(account) == MAIN_ALIAS
    return account


def check_spellings(office: Office) -> None:
    user, organiser = "gina@example.org", "olaf@example.org"
    office.run("holdfastctl domain add example.com; holdfastctl domain-alias set example.com example.org")
    office.run(r"holdfastctl pattern set example.org '(\w+)\.smith' '$1@example.org'")
    account, path = office.add(user), f"{office.add(organiser)}/Calendar/personal/spellings.ics"
    office.run(f"holdfastctl alias set team@example.org {user} {organiser}")
    office.run(f"holdfastctl alias set sales@example.org {user}; {MANAGE} save all")

    def invite(*addresses: str) -> None:
        lines = "".join(f"ATTENDEE:mailto:{address}\r\n" for address in addresses)
        event = appointment(10).replace("END:VEVENT", f"ORGANIZER:mailto:{organiser}\r\n{lines}END:VEVENT")
        assert office.dav(organiser, "PUT", path, event)[0] in {201, 204}

    def guests() -> list[str]:
        event = re.sub(r"\r?\n ", "", office.dav(organiser, "GET", path)[1])
        return re.findall(r"^ATTENDEE.*mailto:(\S+)", event, re.MULTILINE | re.IGNORECASE)

    invite("sales+eu@example.com", "gina@example.com")
    office.run(f"holdfastctl alias remove sales@example.org; {MANAGE} save all")
    assert guests() == [user, "gina@example.com"]
    # A user of that name takes precedence over the domain alias.
    office.add("gina@example.com")
    assert guests() == [user, user]
    office.run(f"holdfastctl user remove gina@example.com; {MANAGE} save all")

    spellings = ["gina@example.com", "Gina+work@example.org", "gina+work@example.com", "gina.smith@example.org"]
    spellings += ['"gina"@example.org', "gina@example.org."]
    others = ["team@example.org", "gina@example.net", "regina@example.org"]
    others += ["a(b@example.org", "SRS0=a=b=c=d@example.org"]
    invite(*spellings, *others)
    office.run(f"{MANAGE} save all")
    assert guests() == spellings + others
    office.run(f"holdfastctl user remove {user}")
    office.add(user)
    # The copy still has the former spellings.
    for command in ("true", f"{MANAGE} restore {organiser}"):
        office.run(command)
        assert guests() == [f"{account}@removed.invalid"] * len(spellings) + others


def check_restore(office, alice):
    contact = f"{alice}/Contacts/personal/plumber.vcf"
    office.run(f"{MANAGE} save all; holdfastctl backup run")
    assert office.dav(RENAMED, "DELETE", contact)[0] == 204
    assert f"items of {RENAMED}" in office.run(f"{MANAGE} restore {RENAMED}")
    assert "full address" in office.run(f"! {MANAGE} restore smith 2>&1")
    assert "Pat Plumber" in office.dav(RENAMED, "GET", contact)[1]

    office.run(f"{SET_UP} --remove; systemctl stop holdfast; rm -r /var/lib/holdfast/*")
    office.run("cd /; runuser -u postgres -- dropdb holdfast_calendars")
    assert "Shares are not restored" in office.run(f"holdfastctl restore; systemctl start holdfast; {SET_UP}")
    assert "Shares are not restored" not in office.run(f"{SET_UP}; {MANAGE} save all")
    restored = office.sync("new", RENAMED)
    assert "T110000Z" in restored and "Pat Plumber" in restored


def check_database_outages(office: Office, alice: str) -> None:
    def recovers() -> None:
        event = f"{alice}/Calendar/personal/budget.ics"
        until(lambda: all(office.dav(RENAMED, "GET", event)[0] == 200 for _ in range(10)), 60, 1)

    office.run("systemctl restart postgresql")
    recovers()
    # PostgreSQL treats a killed backend as a crash, and ends all connections.
    office.run("kill -KILL " + office.sql("SELECT max(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()"))
    recovers()
    office.run("systemctl stop postgresql")
    office.machine.wait_for("holdfastctl health >health || true; grep 'calendar service is down' health")
    office.run("systemctl start postgresql")
    recovers()


def check_empty_copy(office: Office) -> None:
    user = "erin@example.org"
    event = f"{office.add(user)}/Calendar/personal/own.ics"
    assert office.dav(user, "PUT", event, appointment(12))[0] == 201
    office.run(f"{MANAGE} save {user}")
    assert office.dav(user, "DELETE", event)[0] == 204
    advice = office.run(f"{MANAGE} save {user}; ! {MANAGE} restore {user} 2>&1")
    office.run(f"{MANAGE} restore {user} {advice[advice.index('--copy') :]}")
    assert office.dav(user, "GET", event)[0] == 200


def check_removal(office, alice):
    office.run(f"holdfastctl user remove {RENAMED}")
    office.add(ALICE)
    assert not office.sync("successor", ALICE)
    assert office.dav(ALICE, "GET", f"{alice}/Calendar/personal/budget.ics")[0] in {403, 404}
    remains = f"SELECT count(*) FROM sogo_store JOIN sogo_folder_info USING (c_folder_id) WHERE c_path2 = '{alice}'"
    office.run(f"{MANAGE} save all")
    assert office.sql(remains) == "2"

    office.run("echo 'tests.clock_ahead: 100 d' >>/etc/holdfast/holdfast.conf; systemctl restart holdfast")
    office.run("holdfastctl clock accept")
    office.machine.wait_for(
        f"holdfastctl task submit erase; {MANAGE} save all; {MANAGE} copies {alice} >copies; [ ! -s copies ]"
    )
    office.run(f"{MANAGE} save all")
    assert office.sql("SELECT count(*) FROM sogo_store WHERE c_name = 'plumber.vcf'") == "0"


def check_tenants(office: Office, colleague: str) -> None:
    office.run("holdfastctl tenant add shop shop.example")
    account = office.ctl("user", "add", "ann@shop.example")["account"]
    office.run(SET_UP)
    assert office.dav("ann@shop.example", "PROPFIND", f"{account}/")[0] == 403
    assert "shop" not in office.sql("SELECT mail FROM holdfast_staff")
    staff = office.page(COLLEAGUE, f"{colleague}/Contacts/allContactSearch?search=example")
    assert VICTIM in staff and "shop" not in staff
    times = office.busy_times(COLLEAGUE, colleague, "ann@shop.example")
    assert "Invalid Calendar User" in times and "VFREEBUSY" not in times


def live_through(machine, relay):
    office = Office(machine)
    set_up(office)
    alice, colleague = office.add(ALICE), office.add(COLLEAGUE)
    check_invitation(office, relay, alice, colleague)
    check_free_busy(office, colleague)
    check_browser(COLLEAGUE, colleague)
    check_senders(office, relay)
    check_logins(office, alice)
    shared = check_lockdown(office, alice, colleague)
    check_rename(office, relay, alice, colleague)
    check_reused_address(office)
    check_outboxes(office)
    check_hidden_calendar(office)
    check_handover(office)
    with_aliases = check_main_address(office)
    check_spellings(office)
    check_restore(office, alice)
    assert office.main_address(with_aliases) == MAIN_ALIAS
    assert office.dav(VICTIM, "GET", shared)[0] == 200
    assert office.dav(COLLEAGUE, "GET", shared)[0] in {403, 404}
    check_database_outages(office, alice)
    check_empty_copy(office)
    check_removal(office, alice)
    check_tenants(office, colleague)


def test_from_the_set_up_to_a_restore(system):
    system.apt("install systemd systemd-sysv dbus vdirsyncer /root/holdfast.deb")
    scripts = "".join((ROOT / f"etc/{name}/set-up").read_text() for name in ("calendars", "webmail"))
    packages = " ".join(re.findall(r"^apt-get install (.*)", scripts, re.MULTILINE))
    system.run(f"apt-get -d install {packages}", online=True)
    system.path("/usr/sbin/policy-rc.d").unlink()
    system.write("/etc/hosts", f"127.0.0.1 localhost mail {HOST}\n")
    # Without the capability, systemd cannot bring up the loopback device of SOGo's private network.
    capability = "--capability=CAP_NET_ADMIN"
    with inside(system.network), Peer(port=RELAY_PORT) as relay, booted(system, capability) as machine:
        live_through(machine, relay)
        machine.run("dpkg --remove holdfast")
        assert not machine.run("find /etc/systemd -name 'holdfast-calendars*'")
        assert not machine.run("systemctl list-units --no-legend --state=active 'holdfast-calendars*'")
