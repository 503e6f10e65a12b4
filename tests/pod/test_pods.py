"""The chart's pods on a real kubelet, over PostgreSQL with a synchronous standby."""

import contextlib
import http.client
import json
import re
import socket
import ssl

import pytest

from pod.cluster import HEAD, empty_cluster
from pod.node import BALANCER
from pod.outside import issue, start_postgresql
from pod.release import TIMEOUT, USER
from pod.traffic import ANN, flowing_mail, sent_subjects, subjects
from support.debian import checked
from support.on_demand import ROOT
from support.patience import until
from support.reports import attached, report
from support.sending import message

# The first test also waits for the image's build.
pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]

POD = "holdfast-both-0"
EVENT = "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nMETHOD:REQUEST\r\nBEGIN:VEVENT\r\nUID:one\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """One installation serves all the tests, because the guest takes minutes to start."""
    with empty_cluster(tmp_path_factory.mktemp("pod"), start_postgresql, HEAD) as made:
        made.install(ROOT / "deploy", "postgresql-values.yaml")
        yield made


def received(release, subject):
    return until(lambda: [mail for mail in release.inbox() if subjects([mail]) == [subject]], every=2)[0]


def processes(release):
    """The fields of /proc/PID/status in POD, by the name of the process."""
    texts = release.shell(POD, "for file in /proc/[0-9]*/status; do cat $file || continue; echo; done").split("\n\n")
    found = (dict(re.findall(r"(\w+):\t(.*)", text)) for text in texts if text)
    return {status["Name"]: status for status in found}


def get(release, address, port, path):
    with contextlib.closing(http.client.HTTPSConnection(address, port, timeout=TIMEOUT, context=release.tls)) as client:
        client.request("GET", path)
        return client.getresponse().status


def endpoints(release, service):
    """The addresses that get its clients."""
    label = f"--selector=kubernetes.io/service-name={service}"
    slices = json.loads(release.kubectl("get", "endpointslices", label, "--output=json"))["items"]
    return {one["addresses"][0] for item in slices for one in item["endpoints"] or [] if one["conditions"]["ready"]}


def test_the_schema_job_completes_the_backup_runs_and_health_is_well(release):
    release.kubectl("wait", "jobs", "--all", "--for=condition=Complete", "--timeout=5m")
    release.shell(POD, "holdfastctl backup run")
    assert any((release.folder / "s3/example-backup/backup/runs").iterdir())
    release.wait_until_well()


def test_the_server_has_no_privileges_and_writes_only_its_volumes(release):
    server = processes(release)["holdfastd"]
    assert server["Uid"].split() == server["Gid"].split() == ["2525"] * 4
    assert (int(server["CapBnd"], 16), server["NoNewPrivs"], server["Seccomp_filters"]) == (0, "1", "1")

    modes = {line.split()[1]: line.split()[3][:2] for line in release.shell(POD, "cat /proc/mounts").splitlines()}
    assert [modes[path] for path in ("/", "/etc/holdfast", "/var/lib/holdfast", "/tmp")] == ["ro", "ro", "rw", "rw"]
    assert not any("serviceaccount" in path for path in modes)
    secrets = release.shell(POD, "cd /etc/holdfast; stat -Lc %a:%g tls/privkey.pem postgresql.password hook.key")
    assert secrets.split() == ["440:2525"] * 3


def test_the_services_lead_to_each_listener_and_keep_the_clients_address(release):
    assert endpoints(release, "holdfast") == endpoints(release, "holdfast-admin") == set(release.addresses())
    greetings = {25: b"220 ", 587: b"220 ", 465: b"220 ", 143: b"* OK", 993: b"* OK", 4190: b'"IMPLEMENTATION"'}
    for port, greeting in greetings.items():
        plain = socket.create_connection((BALANCER, port), TIMEOUT)
        with release.tls.wrap_socket(plain) if port in (465, 993) else plain as connection:
            assert connection.recv(1000).startswith(greeting), port
    assert get(release, BALANCER, 443, "/.well-known/jmap") == 401

    release.deliver(message("From outside", ANN))
    assert b"spf=pass" in received(release, "From outside")


def test_mail_to_one_pod_is_read_through_the_other(release):
    first, second = release.addresses()
    for writer, reader in ((first, second), (second, first)):
        release.deliver(message(f"Through {writer}", ANN), writer, 2525)
        assert f"Through {writer}" in subjects(release.inbox(reader, 2993))


def test_each_kind_of_child_works_under_the_runtimes_seccomp_profile(release, tmp_path):
    # These children are seen while their peer delays its reply. No other test sends to example.net, so its MTA-STS
    # policy is not cached.
    seen, outside = {}, release.outside
    outside.web.before_policy = lambda: seen.update(processes(release))
    outside.mx.script["END"] = lambda _: seen.update(processes(release))
    release.submit(ANN, message("Verified", USER), release.pods()[POD]["status"]["podIP"], 2465)
    until(lambda: "holdfast-tls" in seen, shows=release.state)
    outside.mx.script.clear()
    outside.web.before_policy = lambda: None
    assert "Verified" in sent_subjects(release) and not outside.mx.plain_mails
    until(lambda: '"tls":"mta-sts"' in release.kubectl("logs", POD), every=2, shows=release.state)
    # One filter is the runtime's, and the other the child's own.
    assert [seen[f"holdfast-{kind}"]["Seccomp_filters"] for kind in ("dns", "https", "tls")] == ["2"] * 3

    release.deliver(message("Invitation", ANN, EVENT, "Content-Type: text/calendar\r\n"))
    assert until(lambda: outside.web.changes, shows=release.state)[0]["ical_uid"] == "one"

    release.deliver(attached(report("dmarc"), From=ANN))
    until(lambda: "198.51.100.7" in release.shell(POD, "holdfastctl domain reports example.org"), every=3)

    issue(outside.tls, tmp_path, f"email:{ANN}")
    sign = f"openssl cms -sign -text -signer fullchain.pem -inkey privkey.pem -from {ANN} -subject Signed"
    release.deliver(checked(sign.split(), cwd=tmp_path, input="Text\n").replace("\n", "\r\n").encode())
    assert b"X-SMIME-Status: Good signature" in received(release, "Signed")

    logs = "".join(release.kubectl("logs", pod) for pod in release.pods())
    assert [line for line in logs.splitlines() if "child-failed" in line] == []


def test_a_renewed_certificate_is_served_without_a_restart(release, tmp_path):
    containers, addresses = release.containers(), release.addresses()
    issue(release.outside.tls, tmp_path, "DNS:mail.example.org")
    files = ["--cert", tmp_path / "fullchain.pem", "--key", tmp_path / "privkey.pem"]
    secret = release.kubectl("create", "secret", "tls", "holdfast-tls", *files, "--dry-run=client", "--output=json")
    release.kubectl("replace", "--filename=-", given=secret)

    renewed = (tmp_path / "fullchain.pem").read_text()
    listeners = [(address, port) for address in addresses for port in (2993, 2465, 2443, 8443)]
    until(lambda: all(ssl.get_server_certificate(one, timeout=TIMEOUT) == renewed for one in listeners), 180, 5)
    assert release.containers() == containers


def test_without_the_database_pods_leave_the_service_and_are_not_restarted(release):
    containers = release.containers()
    release.outside.database.stop()
    try:
        until(lambda: not endpoints(release, "holdfast"), every=3)
        assert [get(release, address, 8443, "/health") for address in endpoints(release, "holdfast-admin")] == [200] * 2
    finally:
        release.outside.database.start()

    release.wait_for_ready(2)
    release.wait_until_well()
    assert release.containers() == containers


def test_no_mail_is_refused_or_lost_while_a_pod_is_deleted(release):
    containers, node_id = release.containers(), release.shell(POD, "cat /var/lib/holdfast/NODE")
    with flowing_mail(release) as failures:
        release.kubectl("delete", "pod", POD)
        release.wait_for_ready(2)

    assert failures == []
    assert len(release.containers() - containers) == 1
    assert release.shell(POD, "cat /var/lib/holdfast/NODE") == node_id
    release.wait_until_well()


def test_no_mail_is_refused_or_lost_during_an_upgrade(release):
    containers = release.containers()
    with flowing_mail(release) as failures:
        release.upgrade("--set", f"config.server.operator={USER}")

    assert failures == []
    assert not release.containers() & containers
    assert all(USER in release.shell(pod, "cat /etc/holdfast/holdfast.conf") for pod in release.pods())
    release.wait_until_well()
