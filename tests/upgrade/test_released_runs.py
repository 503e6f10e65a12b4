"""The runs that 0a08e81 has written can be restored and continued."""

import pathlib
import subprocess

import pytest

from support.backups import ALICE, BOB, ONLY_LAST, back_up, backing_up, new_server, noise, offline, restored, runs
from support.engine_limits import require_embedded
from support.server import Server
from support.vault import fetch_all


@pytest.fixture
def settings(tmp_path):
    subprocess.run(["tar", "xf", pathlib.Path(__file__).parent / "0a08e81/runs.tar.xz", "-C", tmp_path], check=True)
    return backing_up(tmp_path, **ONLY_LAST)


def assert_restores(folder, settings):
    with restored(folder, settings) as new:
        for user in (ALICE, BOB):
            [mail] = fetch_all(new.imap(user)).values()
            assert mail.endswith(noise(user, 30_000))


def test_they_are_restored_and_continued(tmp_path, settings):
    assert_restores(tmp_path / "before", settings)
    require_embedded("the released data is RocksDB's")
    with Server(tmp_path, settings) as upgraded:
        upgraded.use_clock().set_error(31 * 86400)  # a younger run 2 would stay as the way back
        upgraded.start().ctl("clock", "accept")
        assert back_up(upgraded)["run"] == 3 and runs(upgraded) == [3]
    # The mail is reused. Everything else now has a copy.
    packs = sorted((tmp_path / "backup/packs").iterdir())
    assert [path.name[:8] for path in packs if path.stat().st_size > 10_000] == ["00000001", "00000002"]
    for path in packs[2:]:
        path.unlink()
    assert_restores(tmp_path / "after", settings)


@pytest.mark.parametrize(
    ("part", "said"), [("000", "000.000000 is missing"), ("001", f"{ALICE}: run 1 has this account")]
)
def test_a_restore_without_a_segment_ends_and_names_it(tmp_path, settings, part, said):
    next(tmp_path.glob(f"backup/runs/00000002.*.{part}.000000")).unlink()
    done = offline(new_server(tmp_path / "new", settings), "restore", check=False)
    assert done.returncode == 1 and said in done.stderr, done.stderr
