"""Every finding that advises a command which changes something has a test that follows the advice.

Such a test causes the finding, runs the command as it is printed, and checks that the finding ends and the data is
back. `support.advice.follow` does the middle step. The texts come from the source, so new advice needs a row here.
"""

import re

import pytest

from support.advice import COMMAND
from support.on_demand import ROOT
from support.sources import sources

READS_ONLY = re.compile(
    r"(health|check|trace|usage|journal|find-mail|blobs audit|domain dns|import report|"
    r"[\w-]+ (list|show|status|check))\b"
)
# The commands that the tests' own functions stand for.
HELPERS = {
    "run_task": "task submit",
    "back_up": "backup run",
    "restored": "restore",
    "advised_command": "gc --only-copy",
}

BACKUP = "jobs/backup/test_restorable.py::test_"
DISKS = "jobs/backup/test_rotated_disks.py::test_"
CONTENT = "jobs/backup/test_damaged_content.py::test_"
DAMAGE = "jobs/backup/test_known_damage.py::test_"
OWNERSHIP = "jobs/backup/test_ownership.py::test_"
COPIES = "storage/recovery/test_copies.py::test_"
ADVICE = "operation/test_advice_followed.py::test_"

# The source file, words of the finding, and the tests that run its commands.
FOLLOWED = [
    ("base/suspects.c", "the server crashed", "storage/crash/test_one_mail.py::test_a_mail_is_deferred_after_three"),
    ("jobs/backup/prune.c", "cannot be removed", BACKUP + "a_key_that_may_not_delete"),
    ("jobs/backup/prune.c", "archive class", BACKUP + "an_archived_run_is_thawed"),
    ("jobs/backup/prune.c", "cannot be read", OWNERSHIP + "a_rebuilt_server_with_a_new_key"),
    ("jobs/backup/prune.c", "not this installation's", BACKUP + "the_runs_of_another_store"),
    ("jobs/backup/survey.c", "by another installation", BACKUP + "the_runs_of_another_store"),
    ("jobs/backup/survey.c", "was restored from", BACKUP + "the_runs_of_another_store"),
    ("jobs/backup/survey.c", "cannot be read", BACKUP + "a_take_over_resumes_the_runs"),
    ("jobs/backup/survey.c", "packs but no run", BACKUP + "a_take_over_resumes_the_runs"),
    ("jobs/backup/survey.c", "does not remember", DISKS + "a_rollback_is_noticed_on_either_disk"),
    ("jobs/backup/survey.c", "left a note", COPIES + "a_clone_that_writes_a_run_first"),
    ("jobs/backup/survey.c", "has gone", DISKS + "an_empty_destination"),
    ("jobs/backup/take.c", "put its key", ADVICE + "a_full_run_does_without_a_lost_key"),
    ("jobs/task/backup_watch.c", "archive class", BACKUP + "archived_packs_are_reported"),
    ("jobs/task/backup_watch.c", "only a sample", BACKUP + "damage_in_a_sample"),
    ("jobs/task/backup_watch.c", "verify has found damage", BACKUP + "damage_in_a_sample"),
    ("jobs/task/damage.c", "damaged or missing", CONTENT + "the_advice_for_damage_that_a_client_has_met"),
    ("jobs/task/schedule.c", "has failed", "operation/test_notices.py::test_a_periodic_task_that_has_failed"),
    ("mail/gc/orphan_guard.c", "looks orphaned", "storage/stores/test_file_store.py::test_more_orphans_are_kept"),
    ("mail/store/account/known_damage.c", "accept-risk", DAMAGE + "mail_is_deferred_while_backups_cannot_save_it"),
    ("mail/store/account/known_damage.c", "--accept-loss", DAMAGE + "rows_that_the_scrub_finds_lost"),
    (
        "mail/store/account/known_damage.c",
        "give that mail up",
        CONTENT + "restore_account_brings_back_every_kind",
        DAMAGE + "damaged_content_is_a_finding_until_it_is_purged",
    ),
    (
        "mta/limits/brake.c",
        "the brake holds",
        "mta/internet/test_brake.py::test_unknown_recipients_hold",
        "mta/internet/test_brake.py::test_the_thiefs_mail_stays_held",
    ),
    ("node/clock_guard.c", "has jumped", OWNERSHIP + "a_clock_that_was_a_year_ahead"),
    (
        "programs/holdfastd/dns_watch.c",
        "hosted elsewhere",
        "users/tenants/test_tenant_domains.py::test_a_tenant_is_told",
    ),
    ("programs/holdfastd/ring_watch.c", "lack changes", "engines/test_accept_loss.py::test_an_account_that_goes_back"),
    (
        "programs/holdfastd/site_watch.c",
        "does not answer",
        "engines/data_centres/test_dc_stored.py::test_a_cut_converges",
    ),
    ("programs/holdfastd/site_watch.c", "has returned", "engines/data_centres/test_dc_stored.py::test_a_cut_converges"),
    ("programs/holdfastd/clone_monitor.c", "delete what was sent", COPIES + "a_rollback_renews_and_holds_once"),
    (
        "programs/runtime/storage.c",
        "waiting for PostgreSQL",
        "storage/postgresql/test_database_terms.py::test_a_node_that_waits_for_a_lost_primary",
    ),
    (
        "storage/bucket/blob_owner.c",
        "the adopted",
        "engines/test_s3_installation.py::test_an_adopted_store_with_unknown",
    ),
    ("storage/copies/clone_state.c", "a copy, because", COPIES + "a_renamed_copy_leaves_the_bucket"),
    ("storage/copies/clone_state.c", "origin is damaged", ADVICE + "a_take_over_replaces_a_damaged_record"),
    ("storage/copies/clone_state.c", "by `schema import`", ADVICE + "either_take_over_ends_the_finding_of_an_import"),
    ("storage/copies/clone_state.c", "are paused", COPIES + "an_identical_clone_pauses_both_sides"),
    ("storage/copies/clone_state.c", "has not been renewed", DISKS + "health_says_whether_uidvalidity"),
    ("storage/copies/token.c", "refuses", "storage/stores/test_limited_bucket.py::test_the_advice_makes_room"),
]

# The source file, words of the text, and why no test follows it.
NOT_FOLLOWED = [
    ("programs/runtime/start_step.c", "is damaged", "It is a refusal to start, so health never shows it."),
    ("storage/blob/blob_file.c", "no trace of it", "The command gives the mail up, so no data comes back."),
    ("storage/engine/rocksdb/rocksdb.c", "write-ahead log", "It is a refusal to start, so health never shows it."),
    ("users/auth/oidc.c", "another owner", "It is the reason for a refused login, so health never shows it."),
]

# These files give their advice in errors, reports and help texts, and never to health.
WITHOUT_FINDINGS = {
    "admin/admin_login.c",
    "admin/mail/admin_domain_dns.c",
    "admin/mail/admin_trace.c",
    "admin/system/admin_backup.c",
    "admin/system/admin_store.c",
    "admin/users/admin_domain_imports.c",
    "admin/users/admin_domains.c",
    "admin/users/admin_quotas.c",
    "admin/users/admin_disable.c",
    "admin/users/admin_tenants.c",
    "base/config/removed.c",
    "jobs/backup/losses.c",
    "jobs/backup/restore.c",
    "jobs/backup/restore_content.c",
    "jobs/backup/restore_target.c",
    "jobs/backup/unused_store.c",
    "jobs/copy/procedure.c",
    "jobs/copy/source.c",
    "jobs/copy/target.c",
    "jobs/lifecycle/tenant.c",
    "jobs/migrate/move/move.c",
    "jobs/task/encrypt_kind.c",
    "jobs/task/gc_purged_kind.c",
    "jobs/task/kinds.c",
    "jobs/task/move_kind.c",
    "mail/image/read.c",
    "mail/store/account/mover.c",
    "programs/holdfastd/blank_store.c",
    "programs/runtime/data_directory.c",
    "programs/runtime/store_check.c",
    "storage/cluster/data_centres.c",
    "storage/cluster/features.c",
    "storage/copies/store_record.c",
    "storage/engine/cassandra/cassandra_schema.c",
    "storage/engine/postgresql/pool.c",
    "storage/engine/postgresql/schema.c",
    "storage/engine/rocksdb/rocksdb_changes.c",
}


def texts_of(path):
    """Its string constants, joined as the compiler does, without the help of settings."""
    literal = r'"(?:[^"\\\n]|\\.)*"'
    source = re.sub(rf"/\*.*?\*/|'\\?\"'|({literal})", lambda found: found[1] or "", path.read_text(), flags=re.S)
    source = source.replace("\\\n", "")
    headers = (ROOT / "src/storage/copies/clone_state.h").read_text()
    definition = rf"^#define (\w+)\s+((?:{literal}\s*?)+)$"
    macros = dict(re.findall(definition, headers + source, re.M))
    source = re.sub(r"\.help =.*", "", re.sub(definition, "", source, flags=re.M))
    source = re.sub(rf"{literal}|\b[A-Z_]+\b", lambda found: macros.get(found[0], found[0]), source)
    source = source.replace("SLICE_FMT", '"%s"')
    for group in re.findall(rf"(?:{literal}\s*)+", source):
        yield "".join(piece[1:-1] for piece in re.findall(literal, group))


def changing_commands(text):
    return [found.strip() for found in COMMAND.findall(text) if not READS_ONLY.match(found.strip())]


@pytest.fixture(scope="module")
def advice():
    """(file, text) for all advice of the server that names a command which changes something."""
    files = {str(path.relative_to(ROOT / "src")): path for path in sources("src")}
    return [
        (name, text)
        for name, path in files.items()
        if not name.startswith(("programs/holdfastctl/", "testing/"))
        and re.search("holdfastctl|TAKE_OVER", path.read_text())
        for text in texts_of(path)
        if changing_commands(text)
    ]


def test_all_advice_has_a_row(advice):
    rows = FOLLOWED + NOT_FOLLOWED
    lacking = [
        (name, text)
        for name, text in advice
        if name not in WITHOUT_FINDINGS and not any(name == file and words in text for file, words, *_ in rows)
    ]
    assert not lacking, "\n".join(map(str, lacking))


def test_no_row_is_stale(advice):
    for file, words, *_ in FOLLOWED + NOT_FOLLOWED:
        assert any(name == file and words in text for name, text in advice), (file, words)
    assert WITHOUT_FINDINGS <= {name for name, _ in advice}
    reporting = re.compile(r"HEALTH_SIGNAL|health_(raise|report_add)")
    assert not [name for name in WITHOUT_FINDINGS if reporting.search((ROOT / "src" / name).read_text())]


def words_of(test):
    file, start = test.split("::")
    [body] = re.findall(rf"^def {start}\w*\(.*?(?=^[^\s)]|\Z)", (ROOT / "tests" / file).read_text(), re.M | re.S)
    body = re.sub(r"\b(\w+)\(", lambda call: f"{HELPERS.get(call[1], '')} {call[0]}", body)
    return set(re.findall(r"[\w-]+", body))


def test_each_test_names_the_commands_of_its_advice(advice):
    """A placeholder is in capitals."""
    lacking = []
    for file, words, *tests in FOLLOWED:
        typed = set().union(*map(words_of, tests))
        for command in (
            one for name, text in advice if name == file and words in text for one in changing_commands(text)
        ):
            if not {word for word in command.split() if not word.isupper()} <= typed:
                lacking.append((file, words, command))
    assert not lacking, "\n".join(map(str, lacking))
