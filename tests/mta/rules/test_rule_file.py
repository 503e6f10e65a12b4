"""Checking and reloading the rules file, the dry run and the trace."""

import pathlib
import re
import subprocess

import pytest

from support.ruled import Ruled
from support.sending import incoming
from support.server import HOLDFASTD

GUIDE = pathlib.Path(__file__).parents[3] / "docs/guides/rules.md"


def check(folder, rules, **settings):
    server = Ruled(folder, settings, rules)
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    return subprocess.run(command, capture_output=True, text=True, timeout=60)


def test_check_names_the_file_the_line_and_the_fault(tmp_path):
    done = check(tmp_path, "- name: a\n  stage: helo\n  if:\n    sender: x\n  then: reject\n")
    assert done.returncode != 0
    assert f"{tmp_path}/rules.yaml: line 4: sender: not available at the helo stage, only at: mail," in done.stderr


def test_check_refuses_a_missing_file_and_a_bad_redis_address(tmp_path):
    assert "must be HOST:PORT" in check(tmp_path, "", **{"redis.address": "redis://cache"}).stderr
    server = Ruled(tmp_path)
    server.rules_file.unlink()
    with pytest.raises(RuntimeError, match=r"cannot read .*rules\.yaml"):
        server.start()


def test_the_examples_in_the_guide_are_valid(tmp_path):
    examples = re.findall(r"```yml\n(- name: .*?)```", GUIDE.read_text(), re.DOTALL)
    assert len(examples) >= 4
    done = check(tmp_path, "".join(examples), **{"outbound.enabled": "yes"})
    assert done.returncode == 0, done.stderr


def test_a_bad_file_keeps_the_old_rules(plain):
    [user] = plain.users(1)
    plain.use("- {name: first, stage: mail, then: {reject: First}}")
    plain.rules_file.write_text("- {name: second, stage: mail, then: refuse}")
    assert re.search(r'reload-failed.*rules\.yaml: line 1: unknown action \\?"refuse', plain.reload())
    assert plain.send(user).startswith("550 5.7.1 First")
    assert "the last reload failed" in plain.ctl("health", check=False).stdout
    plain.use("")
    assert plain.send(user).startswith("250 ")


def test_a_session_outlives_a_reload(plain):
    [user] = plain.users(1)
    plain.use("- {name: early, stage: mail, then: log}")
    with plain.smtp() as client:
        client.ehlo()
        client.mail("ann@example.net")
        client.rcpt(user)
        plain.use("- {name: late, stage: data, then: junk}")
        reply = client.data(incoming())[1].decode()
    assert plain.traced(reply) == ["early at mail: log", f"late at data for {user}: junk"]


def test_the_dry_run_shows_what_the_trace_shows_and_has_no_effect(plain, tmp_path):
    one, two, archive = plain.users(3)
    plain.use(f"""
        - {{name: hello, stage: helo, if: {{helo: "*.example.net"}}, then: log}}
        - {{name: once, stage: data, if: {{rate_over: {{per: server, messages: 1, period: 1h}}}}, then: defer}}
        - {{name: offers, stage: data, if: {{header: {{name: Subject, contains: offer}}, recipient: {one}}},
            then: [{{copy: {archive}}}, junk]}}
        - {{name: scored, stage: data, if: {{spam_score_over: 5}}, then: store}}
        """)
    (tmp_path / "sample").write_text("Subject: An offer\n\nText\n")
    sample = ["rules", "test", "--from", "ann@example.net", "--to", one, "--to", two, tmp_path / "sample"]
    for _ in range(2):
        trial = plain.ctl_json(*sample, "--to", "nobody@example.org")
        assert [(row["recipient"], row["result"], row["detail"]) for row in trial["outcomes"]] == [
            ("nobody@example.org", "reject", "Unknown recipient"),
            (one, "deliver", "Junk"),
            (archive, "copy", "Junk"),
            (two, "deliver", "INBOX"),
        ]
    assert [(row["rule"], row["actions"]) for row in trial["fired"]] == [("hello", "log"), ("offers", "copy, junk")]
    assert re.search(rf"{two} +data +store +quarantine", plain.ctl(*sample, "--spam-score", "5.5").stdout)
    assert plain.counts(one, two, archive) == [0, 0, 0] and plain.metric("repository_stored_total") == 0
    assert [rule["fired"] for rule in plain.ctl_json("rules", "list")["rules"]] == [0] * 5  # with the drop lists

    reply = plain.send([one, two], incoming("An offer"))
    assert plain.traced(reply) == ["hello at helo: log", f"offers at data for {one}: copy, junk"]
    assert plain.ctl_json(*sample)["outcomes"][0]["result"] == "defer"


@pytest.mark.parametrize(("stage", "action"), [("mail", "reject"), ("data", "reject"), ("data", "discard")])
def test_mail_that_reached_no_mailbox_has_a_trace(plain, stage, action):
    plain.use_one(stage, "", action)
    [step] = plain.traced(plain.send(plain.users(1)))
    assert f" at {stage}" in step and step.endswith(action)


def test_a_discarded_mail_is_found_by_its_message_id(plain):
    plain.use_one("data", "", "discard")
    assert plain.send(plain.users(1), incoming(fields="Message-ID: <lost@example.net>\r\n")).startswith("250 ")
    assert plain.traced("lost@example.net")[0].endswith("discard")
