"""tools/untested, on a small program with real coverage."""

import runpy
import signal
import subprocess
import types

import pytest

from support.on_demand import ROOT, install

tool = types.SimpleNamespace(**runpy.run_path(str(ROOT / "tools/untested")))
PROGRAM = r"""
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *op_fail(const char *text) { return text; }

static const char *check(int n)
{
	/* ü: if (n) op_fail( */ if (n == 1 || n == 2)
		return op_fail(") ? {");
	if (n > 50) {
		if (n == 51)
			return op_fail("nested");
	}
	if (!(n != 3 && n != 4)) {
		n++;
		return op_fail("negated");
	}
	if (n == 60)
		return NULL;
	return n != 5 ? NULL : op_fail("conditional");
}

static const char *allow(int n)
{
	if (n != 6)
		return NULL;
	return op_fail("last");
}

int main(int count, char **words)
{
	if (!fork())
		_exit(check(atoi(words[1])) || allow(atoi(words[1])));
	wait(NULL);
	raise(SIGKILL);
}
"""


@pytest.mark.ci
def test_the_counts_of_children_and_killed_runs_add_up(tmp_path, capfd):
    def untested_after(*numbers, takes_all=False):
        for number in numbers:
            assert subprocess.call([program, str(number)], env={}) == -signal.SIGKILL
        tool.report(tool.read_branches(counts, [program]), None, takes_all)
        return [line.partition(": never ")[2] for line in capfd.readouterr().out.splitlines()[:-1]]

    install("packages", "coverage")
    source, program, counts = tmp_path / "a.c", tmp_path / "a", tmp_path / "counts"
    source.write_text(PROGRAM)
    subprocess.run(["clang-14", *tool.compiler_options(counts), source, "-o", program], check=True)

    assert untested_after(0, 1, 3) == [
        "true: n == 2",
        "true: n == 51",
        "false: n != 4",
        "false: n != 5",
        "false: n != 6",
    ]
    assert untested_after(2, 4, 5, 6) == ["true: n == 51"]
    assert untested_after(takes_all=True)[:4] == ["true: n > 50", "false: n == 51", "true: n == 51", "true: n == 60"]

    # A new refusal is listed before any test has run the changed function.
    source.write_text(PROGRAM.replace("n != 6", "n != 6 && n != 7"))
    subprocess.run(["clang-14", *tool.compiler_options(counts), source, "-o", program], check=True)
    assert untested_after() == ["true: n == 51", "false: n != 6", "false: n != 7"]


def test_the_changed_lines_are_the_added_ones():
    diff = "--- a/a.c\n+++ b/a.c\n@@ -1 +1 @@\n@@ -5,2 +4,0 @@\n--- /dev/null\n+++ b/b.c\n@@ -0,0 +7,2 @@ f(+9)\n"
    assert tool.changed_lines(diff) == {("a.c", 1), ("b.c", 7), ("b.c", 8)}


@pytest.mark.ci
def test_a_file_that_is_not_yet_tracked_has_changed(tmp_path):
    (tmp_path / "src").mkdir()
    (tmp_path / "src/new.c").write_text("int a;\nint b;\n")
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    empty = subprocess.check_output(["git", "write-tree"], cwd=tmp_path, text=True).strip()
    assert tool.lines_since(empty, tmp_path) == {("src/new.c", 1), ("src/new.c", 2)}
