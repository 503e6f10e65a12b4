"""Reads the program's own tables and calls, so that a table test fails for a path without a row."""

import re

from support.on_demand import ROOT


def sources(place):
    paths = [ROOT / place] if place.endswith(".c") else (ROOT / place).rglob("*.[ch]")
    return [path for path in paths if not re.search("_(test|fuzz)$", path.stem)]


def names_in(place, pattern):
    names = {name for path in sources(place) for name in re.findall(pattern, path.read_text())}
    assert names, f"the table of {place} has another form"
    return names


def callers_of(functions):
    """The C files, below src and without their suffix, that call a function which matches this pattern."""
    call = re.compile(rf"\b(?:{functions})\(")
    found = {
        str(path.relative_to(ROOT / "src").with_suffix(""))
        for path in sources("src")
        if path.suffix == ".c" and call.search("".join(re.findall(r"\n\t.*", path.read_text())))
    }
    return {name for name in found if not name.startswith("testing/")}
