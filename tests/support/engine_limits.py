"""Leaves a test out of a run with --engine when it asks for something that this engine does not have.

Each rule looks at the request, never at an error, so that it cannot hide a fault."""

import itertools
import os

import pytest

# tools/count-tests counts a test as failed if it was skipped with other first words.
LEFT_OUT = "left to ./test ci and the embedded store: "
engine = "rocksdb"


def require_embedded(reason, also=None):
    """Like the marker `embedded`, for a helper or a fixture."""
    if engine not in ("rocksdb", also):
        pytest.skip(LEFT_OUT + reason)


def check_settings(settings):
    if settings.get("content.store") == "file":
        require_embedded("a database cannot have content.store: file")


def check_command(words):
    for word, following in itertools.pairwise(words):
        if word in ("backup", "restore") and isinstance(following, os.PathLike):
            require_embedded("a database has no checkpoints")


def check_listing(event, arguments):
    """An audit hook. These folders would look empty, so the test might pass without having checked anything."""
    is_listing = event in ("pathlib.Path.glob", "pathlib.Path.rglob")
    if is_listing and arguments[0].parts[-2:] in (("data", "rows"), ("data", "content")):
        require_embedded("it uses the store's files")
