"""./test itself, in a small checkout whose parts only note that they ran."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from support import claims

ROOT = pathlib.Path(__file__).parents[2]
COPIED = "test .gitignore tests/parts.sh tests/pytest.ini tools/test-results tools/count-tests"
COPIED += " tests/support/runner.py tests/support/resume.py"
# Builds and installations do nothing. The parts `server`, `simulation` and `nemesis` stay as they are.
PARTS = """
build_asan() { mkdir -p build-asan; }
build_debug() { :; }
prepare_server_tests() { :; }
install_engines() { :; }
for name in $(declare -F | sed -n 's/^declare -f part_//p' | grep -vxE 'server|simulation|nemesis'); do
    eval "part_$name() { echo $name >>build-ran; add $name 1 0; }"
done
"""
SIMULATION = """#!/bin/sh
echo "$*" >>build-simulated
if [ -e build-fails ]; then echo "seed 17: mail was lost" >&2; echo "0 passed, 1 failed"; exit 1; fi
echo "1 passed, 0 failed"
"""
NEMESIS = """
import os, pytest
SEED = int(os.environ.get("HOLDFAST_NEMESIS_SEED", 5))
@pytest.mark.nemesis
@pytest.mark.parametrize("run", {runs})
def test_what_is_promised_holds_under_faults(run, tmp_path):
    print(str(run).replace(str(SEED), "random"), file=open("build-nemeses", "a"))
    (tmp_path / "history-1.jsonl").write_text("operations")
    assert not os.path.exists("build-fails")
"""


class Checkout:
    def __init__(self, root):
        self.root = root
        for name in COPIED.split():
            shutil.copy(ROOT / name, self.write(name, ""))
        self.write("tests/parts.sh", (ROOT / "tests/parts.sh").read_text() + PARTS)
        for name in ("install-packages", "install-python"):
            self.write(f"tools/{name}", "#!/bin/sh\n")
        self.write("build-venv/bin/pytest", f'#!/bin/sh\nexec {sys.executable} -m pytest "$@"\n')
        self.write("build-asan/tests/simulation/simulation", SIMULATION)
        self.write("tests/test_plain.py", "def test_it(): pass\n")
        reader = r"def test_it(): open('docs/read.md').close(); open(b'build-\xff', 'w').close()"
        self.write("tests/test_reader.py", reader + "\n")
        self.write("tests/engines/test_nemesis.py", NEMESIS.format(runs="[1, SEED]"))
        runs = '["True-1", "False-1", f"True-{SEED}", f"False-{SEED}"]'
        self.write("tests/storage/postgresql/test_nemesis_over_postgresql.py", NEMESIS.format(runs=runs))
        for name in ("docs/read.md", "docs/other.md", "src/a.c"):
            self.write(name, "first")
        self.git("init")

    def git(self, *arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *arguments], cwd=self.root, check=True, capture_output=True)

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def take(self, name):
        lines = (self.root / name).read_text().splitlines()
        (self.root / name).unlink()
        return lines

    def test(self, *arguments, code=0, **variables):
        of_outer_run = ("HOLDFAST_", "remembered_part")
        environment = {name: value for name, value in os.environ.items() if not name.startswith(of_outer_run)}
        environment |= {"PATH": f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}", **variables}
        done = subprocess.run(["./test", *arguments], cwd=self.root, env=environment, capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def repeated(self, *parts, **variables):
        said = self.test("full", *parts, **variables)
        return [part for part in parts if f"== {part} has passed before" not in said]

    def failures(self):
        return sorted((self.root / "build-results/failures").iterdir())


@pytest.fixture
def checkout(tmp_path):
    made = Checkout(tmp_path)
    made.git("commit", "--allow-empty", "-m", "Start")
    return made


@pytest.mark.full
def test_the_full_tier_repeats_the_parts_whose_input_changed(checkout):
    parts = ["style", "unit", "server"]
    assert checkout.repeated(*parts) == parts
    assert checkout.repeated(*parts) == []
    for name, text, expected in [
        ("docs/other.md", "second", ["style"]),
        ("docs/read.md", "second", ["style", "server"]),
        ("tests/test_plain.py", "def test_other(): pass\n", ["style", "server"]),
        ("tests/engines/test_nemesis.py", "", ["style"]),
        ("tests/test_new.py", "def test_it(): pass\n", ["style", "server"]),
        ("src/a.c", "second", parts),
    ]:
        checkout.write(name, text)
        assert checkout.repeated(*parts) == expected, name
    assert checkout.repeated("unit", HOLDFAST_FUZZ_SECONDS="1") == ["unit"]


@pytest.mark.full
def test_a_part_that_failed_or_whose_input_changed_meanwhile_is_not_remembered(checkout):
    checkout.write("tests/test_plain.py", "import os\ndef test_it(): assert not os.path.exists('build-fails')\n")
    marker = checkout.write("build-fails", "")
    checkout.test("full", "server", code=1)
    marker.unlink()
    assert checkout.repeated("server") == ["server"]

    checkout.write("tests/test_plain.py", "def test_it(): open('src/a.c', 'w').write('edited')\n")
    checkout.test("full", "server")
    checkout.write("src/a.c", "first")
    assert checkout.repeated("server") == ["server"]


@pytest.mark.full
def test_a_part_goes_on_with_the_files_that_have_not_passed(checkout):
    def write(name, head="", last="pass"):
        note = f"print('{name}', file=open('build-files', 'a'))"
        checkout.write(f"tests/test_{name}.py", f"import os\n{head}\ndef test_one(): {note}\ndef test_two(): {last}\n")

    def ran(code=0):
        checkout.write("build-files", "")
        total = checkout.test("full", "server", code=code).splitlines()[-1]
        assert code or total == "10 passed, 0 failed"
        return checkout.take("build-files")

    write("a")
    write("b", head="import test_a")
    write("c", last="assert not os.path.exists('build-fails')")
    write("d", last="os.path.exists('build-stops') and os.kill(os.getpid(), 2)")
    failure, stop = checkout.write("build-fails", ""), checkout.write("build-stops", "")
    assert ran(code=1) == ["a", "b", "c", "d"]
    stop.unlink()
    assert ran(code=1) == ["c", "d"]
    failure.unlink()
    assert ran() == ["c"]
    # test_reader.py was left out of the run that passed, and still depends on its document.
    checkout.write("docs/read.md", "second")
    assert "1 passed, 9 deselected" in checkout.test("full", "server")
    write("a", head="# edited")
    assert ran() == ["a", "b"]
    checkout.write("tests/test_empty.py", "")
    assert ran() == []
    checkout.write("src/a.c", "second")
    assert ran() == ["a", "b", "c", "d"]


SHARED_SERVER = """
import os, subprocess, pytest
@pytest.fixture(scope="session")
def shared():
    subprocess.run(["./build-holdfastd"], check=True)
    yield
    assert not os.path.exists("build-leaks")
"""


@pytest.mark.full
@pytest.mark.parametrize("mishap", ["build-leaks", "build-stops"])
def test_a_file_has_not_passed_until_the_server_that_it_shares_has_stopped_well(checkout, mishap):
    checkout.write("build-holdfastd", "#!/bin/sh\n")
    checkout.write("tests/shared/conftest.py", SHARED_SERVER)
    for name, fixture in {"a": "shared", "b": "", "c": "shared"}.items():
        note = f"print('{name}', file=open('build-files', 'a'))"
        checkout.write(f"tests/shared/test_{name}.py", f"def test_one({fixture}): {note}\n")
    stop = "import os\ndef test_one(): os.path.exists('build-stops') and os.kill(os.getpid(), 2)\n"
    checkout.write("tests/test_z.py", stop)
    cause = checkout.write(mishap, "")
    checkout.test("full", "server", code=1)
    assert checkout.take("build-files") == ["a", "b", "c"]
    cause.unlink()
    checkout.test("full", "server")
    assert checkout.take("build-files") == ["a", "c"]
    checkout.write("tests/test_z.py", stop + "# edited\n")
    assert "1 passed, 5 deselected" in checkout.test("full", "server")


@pytest.mark.full
def test_the_seed_follows_the_code_and_not_the_documents(checkout):
    def seed():
        return re.search(r"simulation, seed (\d+)", checkout.test("simulation"))[1]

    first = seed()
    checkout.write("docs/other.md", "second")
    assert seed() == first
    checkout.write("src/a.c", "second")
    assert seed() != first


def test_a_failed_simulation_fails_later_runs_until_it_is_explained(checkout):
    marker = checkout.write("build-fails", "")
    checkout.test("quick", "simulation", code=1)
    marker.unlink()
    first, *others = checkout.failures()
    assert "tests/simulation" in (first / "command").read_text() and "seed 17" in (first / "output").read_text()
    assert f"unexplained {first.name}" in checkout.test("quick", "simulation", code=1)
    checkout.test("explain", first.name, others[0].name, code=1)
    checkout.test("explain", *(other.name for other in others), "The disk was full.")
    checkout.test("unit", code=1)
    checkout.git("commit", "--allow-empty", "-m", f"Fix it\n\nExplains: {first.name}")
    checkout.test("unit")


@pytest.mark.full
def test_the_long_nemesis_runs_rotate_and_a_failure_keeps_its_turn_and_history(checkout):
    runs = []
    for _ in range(3):
        checkout.test("nemesis")
        runs += checkout.take("build-nemeses")
    assert sorted(runs) == ["1", "False-1", "False-random", "True-1", "True-random", "random"]

    marker = checkout.write("build-fails", "")
    checkout.test("nemesis", code=1, HOLDFAST_NEMESIS_SEED="77")
    failed = checkout.take("build-nemeses")
    marker.unlink()
    assert "unexplained nemesis-" in checkout.test("nemesis", code=1)
    assert checkout.take("build-nemeses") == failed
    record, _ = checkout.failures()
    assert (record / "command").read_text().startswith("HOLDFAST_NEMESIS_SEED=77 ./test")
    assert (record / "files/history-1.jsonl").read_text() == "operations"


@pytest.mark.full
def test_more_cores_run_the_same_tests(checkout):
    def outcome(cores):
        shutil.rmtree(checkout.root / "build-results", ignore_errors=True)
        said = checkout.test("full", OMP_NUM_THREADS=str(cores))  # nproc prints this
        assert ("== server-1: 1 passed" in said) == (cores == 4)
        return sorted(checkout.take("build-ran")), said.splitlines()[-1]

    ran, total = outcome(2)
    assert outcome(4) == (ran, total)
    defined = re.findall(r"^part_(\w+)\(\)", (ROOT / "tests/parts.sh").read_text(), re.M)
    # The part `server` includes the transcripts.
    checkout.test("soak")
    assert {*ran, *checkout.take("build-ran")} == set(defined) - {"server", "simulation", "nemesis", "transcripts"}


def test_the_linters_come_first_in_ci_and_a_newcomer_gets_one_part(checkout):
    checkout.test("ci")
    assert checkout.take("build-ran")[:2] == ["style", "lint"]
    checkout.test()
    assert checkout.take("build-ran") == ["basic"]


def test_a_failure_is_printed_at_once_and_its_threads_do_not_hang_the_run(checkout):
    failing = "def test_one(): threading.Thread(target=threading.Event().wait).start(); assert 1 == 2"
    later = "def test_two(capfd):\n    with capfd.disabled(): print('the next test')"
    checkout.write("tests/test_plain.py", f"import threading\n{failing}\n{later}\n")
    said = checkout.test("server", code=1)
    assert said.index("assert 1 == 2") < said.index("the next test")
    assert said.endswith("2 passed, 1 failed\n")


def test_a_failure_in_a_thread_fails_its_test(checkout):
    failing = "def test_one(): thread = threading.Thread(target=lambda: 1 / 0); thread.start(); thread.join()"
    checkout.write("tests/test_plain.py", f"import threading\n{failing}\n")
    assert checkout.test("server", code=1).endswith("1 passed, 1 failed\n")


def test_an_ordinary_user_is_not_asked_for_the_packages_of_ci(checkout):
    checkout.write("build-bin/id", "#!/bin/sh\necho 1000\n")
    checkout.write("tools/install-packages", '#!/bin/sh\necho "$@"; exit 1\n')
    path = f"{checkout.root}/build-bin:{os.environ['PATH']}"
    assert "needs root and Debian 12" in checkout.test("ci", code=64, PATH=path)
    assert checkout.test("tests/test_plain.py", code=1, PATH=path) == "build basic\n"


@pytest.mark.parametrize("words", ["nothing", "tests/absent.py", "unit -k word", "src/a.c -x", "-k word"])
def test_a_wrong_command_is_refused(checkout, words):
    assert "see ./test --help" in checkout.test(*words.split(), code=64)


def test_two_processes_never_get_the_same_port():
    ports = claims.Ports(range(32710, 32760), [0, 3], 2, lambda port: True)
    base = ports.take()
    probe = f"from support import claims; exit(claims.claim({base}) or claims.claim({base + 3}))"
    assert subprocess.run([sys.executable, "-c", probe], cwd=ROOT / "tests").returncode == 0
    assert not {base, base + 3} & {(other := ports.take()), other + 3}
