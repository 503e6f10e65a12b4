"""Checks the Spin models: each configuration is searched exhaustively
without a violation, and removing a safeguard from it violates the expected property."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

CONFIGURATIONS = {
    "epochs": ("epochs.pml", ""),
    "replication": ("mail.pml", "MAILS=2 FAILOVERS=0 DESTROY=1"),
    "failover": ("mail.pml", "MAILS=2"),
    "failover-destroy": ("mail.pml", "MAILS=2 CHANGES=0 DESTROY=1"),
    "rejoin": ("mail.pml", "MAILS=1 REJOIN=1 DESTROY=1"),
    "old-home-survives": ("mail.pml", "MAILS=1 CHANGES=0 REJOIN=1 DESTROY=2"),
    "out-survives": ("mail.pml", "MAILS=1 FAILOVERS=2 DESTROY=2"),
    "move": ("mail.pml", "MAILS=1 MOVE=1 FAILOVERS=0 DESTROY=1"),
    "move-failover": ("mail.pml", "MAILS=1 CHANGES=0 MOVE=1 DESTROY=1"),
    "collection": ("mail.pml", "MAILS=1 COLLECT=1 REJOIN=1"),
    "mutual-collection": ("mail.pml", "MAILS=1 COLLECT=1 FAILOVERS=3"),
    "mutual-failback": ("mail.pml", "MAILS=1 CHANGES=0 FAILOVERS=3 FAILBACK=1"),
    "terms-managed": ("terms.pml", "MANAGED=1"),
    "terms-asynchronous": ("terms.pml", "MANAGED=0"),
}

# The flag that removes a safeguard: the configuration, and the property that then fails.
SAFEGUARDS = {
    "NO_COMMIT_IN_HOME": ("epochs", "uid_unique"),
    "NO_NEW_VALIDITY": ("epochs", "uid_unique"),
    "NO_RESIDUES": ("epochs", "uid_unique"),
    "NO_VALIDITY_COUNTER": ("epochs", "uid_unique"),
    "NO_CLOSE_BEFORE_MOVE": ("epochs", "no_loss"),
    "NO_CLOSE_OF_SUCCESSOR": ("epochs", "no_loss"),
    "NO_CLOSED_ROW_KEPT": ("epochs", "no_loss"),
    "NO_EARLIER_ROWS": ("replication", "visible_after_takeover"),
    "NO_LOG_FIRST": ("replication", "no_loss"),
    "NO_STRICT_PROJECTIONS": ("replication", "reads_exact"),
    "NO_CONTENT_RESEND": ("replication", "no_loss"),
    "NO_RETRY_RESEND": ("replication", "no_loss"),
    "NO_CLOSE_BEFORE_LAST_PASS": ("failover", "no_loss"),
    "NO_TAKEN": ("failover", "no_duplicate"),
    "NO_TAKEN_PER_GENERATION": ("mutual-failback", "no_loss"),
    "NO_DIGEST": ("failover", "reads_exact"),
    "NO_TAKEOVER_OF_STALLED_MOVE": ("move", "converges"),
    "NO_REJOIN_BEFORE_MERGE_RECORD": ("old-home-survives", "no_loss"),
    "NO_ALL_IN_FOR_SAFE": ("old-home-survives", "no_loss"),
    "NO_EXCEPTION": ("out-survives", "no_loss"),
    "NO_GC_APPLIED": ("collection", "content_kept"),
    "NO_GC_ACCOUNT_HOME": ("collection", "content_kept"),
    "NO_GC_ACCOUNT_HOME_BEFORE": ("collection", "content_kept"),
    "NO_GC_ACCOUNT_HOME_AFTER": ("collection", "content_kept"),
    "NO_GC_STATES": ("mutual-collection", "content_kept"),
    "NO_GC_STATES_AFTER": ("mutual-collection", "content_kept"),
    "NO_KNOWN_XID": ("terms-managed", "noticed"),
    "NO_NEWER_TIMELINE": ("terms-managed", "not_locked_out"),
    "NO_PAUSE": ("terms-asynchronous", "no_needless_renewal"),
}

DEFAULT_TIER = {"epochs", "replication"}


def cases(names):
    return [pytest.param(name, marks=[] if name in DEFAULT_TIER else [pytest.mark.full]) for name in names]


def run(folder, *command):
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def search(folder, configuration, removed="", optimisation="-O0"):
    """Returns the verifier's report. Its exit status is 0 even after a violation or a cut-off."""
    model, flags = CONFIGURATIONS[configuration]
    shutil.copy(Path(__file__).with_name(model), folder)
    run(folder, "spin", *(f"-D{flag}" for flag in f"{flags} {removed}".split()), "-a", model)
    run(folder, "gcc", optimisation, "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=2000", "-o", "pan", "pan.c")
    report = run(folder, "./pan", "-m1000", "-w22", "-n")
    print(report)
    return report


@pytest.mark.parametrize("configuration", cases(CONFIGURATIONS))
def test_search_is_exhaustive_and_clean(tmp_path, configuration):
    report = search(tmp_path, configuration, optimisation="-O0" if configuration in DEFAULT_TIER else "-O1")
    assert "Full statespace search" in report
    assert "errors: 0\n" in report
    assert not re.search(r"not completed|too small|out of memory|MEMLIM|truncated", report)
    # A model that blocks early would be clean too.
    assert float(re.search(r"(\S+) states, stored", report)[1]) > 10_000


@pytest.mark.soak
@pytest.mark.parametrize("flag", SAFEGUARDS)
def test_removing_a_safeguard_gives_a_counterexample(tmp_path, flag):
    configuration, violated = SAFEGUARDS[flag]
    assert f"assertion violated {violated} " in search(tmp_path, configuration, flag)


def test_every_flag_of_the_models_is_tested():
    models = "".join(model.read_text() for model in Path(__file__).parent.glob("*.pml"))
    assert set(re.findall(r"\bNO_[A-Z_]+", models)) == set(SAFEGUARDS)
