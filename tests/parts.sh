# The parts of ./test, one function each. Sourced by ./test, which sets $tier, $scratch, $results, $cores,
# $server_build, $single_build and $options.
# shellcheck shell=bash disable=SC2154

# add NAME PASSED FAILED
add() {
	printf '%s %s %s\n' "$2" "$3" "$1" >>"$results"
	printf '== %s: %s passed, %s failed\n' "$1" "$2" "$3"
}

# step NAME COMMAND...: a preparation; only its failure is counted.
step() {
	"${@:2}" || { add "$1" 0 1 && return 1; }
}

# check NAME COMMAND...: counts as one test.
check() {
	if "${@:2}"; then add "$1" 1 0; else add "$1" 0 1; fi
}

is_deep() { [[ $tier == full || $tier == soak ]]; }

# ---- Builds ----

# configure DIRECTORY OPTIONS...
configure() {
	[ -e "$1/build.ninja" ] || meson setup "$@" >"$1.log" 2>&1 || { tail -n 30 "$1.log" && return 1; }
}

# compile DIRECTORY [TARGET...]: parts that run side by side take turns.
compile() {
	flock "$1/lock" ninja -C "$@" >"$1.log" 2>&1 || { grep -v '^\[' "$1.log" | tail -n 60 && return 1; }
}

# -O1 compiles much faster than -O2. -g1 gives a sanitizer report its functions and lines.
# shellcheck disable=SC2120
build_asan() {
	# After ./test has built it all, a part at the lowest priority must not make the others wait for the lock.
	[ ! -e "$scratch/is-built" ] || return 0
	configure build-asan -Dwerror=true -Db_sanitize=address,undefined -Doptimization=1 -Dc_args=-g1 &&
		compile build-asan "$@"
}

# For single tests: neither optimised nor instrumented, so it compiles, links and starts fastest.
build_debug() {
	configure build-debug -Dwerror=true -Dbuildtype=debug -Dc_args=-g1 && compile build-debug "$@"
}

# build_tsan TARGET...: not optimised, so it compiles in a third of the time.
build_tsan() {
	configure build-tsan -Dwerror=true -Db_sanitize=thread -Dbuildtype=debug -Dc_args=-g1 -Db_lundef=false &&
		compile build-tsan "$@"
}

# The same build that ./run makes.
# shellcheck disable=SC2120
build_release() {
	configure build -Dbuildtype=release && compile build src/holdfastd src/holdfastctl "$@"
}

build_server() {
	if [ "$server_build" = build ]; then build_release test-programs; else build_asan; fi
}

build_clang() {
	CC=clang-14 CXX=clang++-14 configure build-clang -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false \
		-Dc_args="-fsanitize=fuzzer-no-link -g1" -Dbuildtype=debug -Dwerror=true && compile build-clang
}

# shellcheck disable=SC2120
install_counterparts() {
	tools/install-counterparts cyrus dovecot mailman nsd postfix postgresql dkim sieve sieve-connect redis rspamd slapd "$@" &&
		{ ! is_deep || tools/install-counterparts patroni; }
}

install_engines() {
	local script
	tools/install-python && install_counterparts rabbitmq || return
	for script in cassandra/cluster {opensearch,tika,rabbitmq,s3}/server; do
		"tests/engines/$script" install || return
	done
}

# ---- Runners ----

# meson_suite NAME DIRECTORY ARGUMENTS...
meson_suite() {
	local name=$1 directory=$2 passed failed
	shift 2
	rm -f "$directory/meson-logs/$name"*.json
	meson test -C "$directory" --no-rebuild --print-errorlogs "$@" --logbase "$name"
	local status=$?
	read -r passed failed < <(tools/count-tests "$directory/meson-logs/$name"*.json)
	((status == 0 || failed > 0)) || failed=1
	add "$name" "${passed:-0}" "${failed:-1}"
}

# python_tests NAME BUILD MARKERS ARGUMENTS...
python_tests() {
	local name=$1 build=$2 markers=$3 passed failed
	local report=$scratch/$name.xml recalled=$scratch/$name.recalled resume=()
	shift 3
	step "python packages" tools/install-python || return
	rm -f "$report" "$recalled"
	[ -z "${remembered_part:-}" ] || resume=(--resume "$scratch/snapshot" "$remembered_part" "$recalled")
	HOLDFAST_BUILD=$PWD/$build build-venv/bin/pytest -q -m "$markers" --durations=12 "$@" "${resume[@]}" --junitxml="$report"
	local status=$?
	if [ -s "$recalled" ]; then
		add "$name, files that have passed before" "$(<"$recalled")" 0
		((status != 5)) || return 0 # no test was left to run
	fi
	read -r passed failed < <(tools/count-tests "$report")
	# An interrupted run reports only the tests that it reached.
	((status == 0 || failed > 0)) || failed=1
	add "$name" "${passed:-0}" "${failed:-1}"
}

# The pytest markers of this tier. Browsers and mail programs are parts of their own.
tier_markers() {
	if is_deep; then echo "not browser and not clients and not soak"; else echo "not full or representative"; fi
}

# simulate NAME ARGUMENTS...
simulate() {
	local name=$1 said errors=$scratch/errors-$BASHPID
	shift
	said=$("${simulation_build:-build-asan}/tests/simulation/simulation" "$@" 2>"$errors")
	local status=$?
	# ASan warns about fibers in every scenario.
	sed -i '/makecontext\/swapcontext/d' "$errors"
	cat "$errors" >&2
	printf '%s\n' "$said"
	if [[ ${said##*$'\n'} =~ ([0-9]+)\ passed,\ ([0-9]+)\ failed ]] && ((status == 0 || BASH_REMATCH[2] > 0)); then
		add "$name" "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
		((BASH_REMATCH[2] > 0)) || return 0
	else
		add "$name" 0 1
	fi
	# As a single test, it is being debugged with a seed that is known.
	[ "$name" = simulation ] || keep_failed_simulation "$said" "$errors" "$@"
}

# keep_failed_simulation OUTPUT ERROR-FILE ARGUMENTS...: the next edit changes the seed, and would hide the failure.
keep_failed_simulation() {
	local record
	mkdir -p build-results/failures
	record=$(mktemp -d "build-results/failures/simulation-$(date +%Y%m%d-%H%M%S)-XXXX") || return
	echo "./test --asan tests/simulation ${*:3}" >"$record/command"
	cat - "$2" <<<"$1" >"$record/output"
}

# in_shards COUNT NAME BUILD MARKERS ARGUMENTS...: python_tests in COUNT processes, each with files of its own.
in_shards() {
	local count=$1 name=$2 index jobs=()
	shift 2
	if ((count < 2)); then
		python_tests "$name" "$@"
		return
	fi
	for ((index = 0; index < count; index++)); do
		python_tests "$name-$index" "$@" --shard="$index/$count" &
		jobs+=($!)
	done
	for index in "${!jobs[@]}"; do
		wait "${jobs[index]}" || add "$name-$index, which did not finish" 0 1
	done
}

# ignoring PATH...: the options that leave these, and the tests of the part `manual`, out of a pytest run.
ignoring() {
	[ $# -eq 0 ] || printf -- '--ignore=%s\n' "$@"
	tools/test-results manual-tests | sed 's/^/--ignore=/'
}

# ---- Parts ----

# These server tests wait for half of their time, so two processes share a core.
part_basic() {
	echo "Compiling; the first time, this takes a few minutes"
	step "release build" build_release all && step "python packages" tools/install-python || return
	meson_suite unit build --suite unit
	simulation_build=build simulate_each_kind "fixed seeds" 1 40
	in_shards $((cores < 6 ? cores * 2 : 12)) basic build "not full and not ci" --basic tests \
		--ignore=tests/{engines,release,runner,admin/interrupted,programs/deploy,storage/postgresql}
}

part_style() {
	local name
	for name in layers levels bytes format docs; do check "check-$name" "tools/check-$name"; done
	check wrap-docs tools/wrap-docs --check
}

part_unit() {
	step "ASan build" build_asan && meson_suite unit build-asan --suite unit
}

part_seeds() {
	step "ASan build" build_asan && step "fuzz targets" compile build-asan fuzz-targets &&
		meson_suite seeds build-asan --suite seeds
}

part_transcripts() {
	step "ASan build" build_asan && python_tests transcripts build-asan "" tests/front/sessions/test_transcripts.py
}

# The same code gets the same scenarios wherever it is tested, whatever its documents say. Without git, it is random.
content_seed() {
	if [ -s "$scratch/snapshot" ]; then tools/test-results seed "$scratch/snapshot"; else echo "$SRANDOM"; fi
}

# simulate_each_kind NAME SEED SCENARIOS: the costlier kinds get a share of that number.
simulate_each_kind() {
	simulate "simulation, $1" --seed "$2" --scenarios "$3"
	simulate "queue simulation, $1" --queue --seed "$2" --scenarios $(($3 / 10))
	simulate "failover simulation, $1" --failover --seed "$2" --scenarios $(($3 / 5))
	simulate "filing simulation, $1" --filing --seed "$2" --scenarios $(($3 / 4))
	simulate "sharing simulation, $1" --sharing --seed "$2" --scenarios $(($3 / 10))
}

part_simulation() {
	local seed
	local -A scenarios=([ci]=40 [full]=100 [soak]=5000)
	step "ASan build" build_asan || return
	simulate_each_kind "fixed seeds" 1 20
	[ "$tier" != quick ] || return 0
	if [ "$tier" = soak ]; then seed=$SRANDOM; else seed=$(content_seed); fi
	simulate_each_kind "seed $seed" "$seed" "${scenarios[$tier]}"
}

# The tests of the checkers themselves, which must find known bugs, and the other tests that are marked `soak`.
part_checkers() {
	step "ASan build" build_asan && prepare_server_tests && step engines install_engines || return
	simulate "simulation, planted bugs" --planted
	python_tests checkers build-asan soak tests --ignore=tests/pod --ignore=tests/upkeep
}

part_upkeep() {
	step "ASan build" build_asan && prepare_server_tests && step engines install_engines &&
		python_tests upkeep build-asan soak tests/upkeep
}

# over_engine ENGINE: the server tests of the tier ci.
over_engine() {
	prepare_server_tests && python_tests "$1" "$server_build" "not full" tests --ignore=tests/engines --engine "$1"
}

part_postgresql() { over_engine postgresql; }
part_cassandra() { step engines install_engines && over_engine cassandra; }

prepare_server_tests() {
	step "server build" build_server && step "sample mails" tools/install-mail-samples &&
		step counterparts install_counterparts && step "OpenID provider" tools/install-oidc-provider
}

# The server tests are several parts, so that they can run side by side.
transfer_folders() {
	printf '%s\n' tests/{format,jobs,mta,operation,storage/postgresql}
}

# One process for every two cores, because a test's servers and clients use more than one.
server_shards() {
	echo $((cores < 16 ? cores / 2 : 8))
}

part_server() {
	local folders others
	mapfile -t folders < <(transfer_folders)
	mapfile -t others < <(ignoring tests/{engines,release,admin/interrupted,programs/deploy} "${folders[@]}")
	prepare_server_tests && in_shards "$(server_shards)" server "$server_build" "$(tier_markers)" tests "${others[@]}"
}

part_transfer() {
	local folders others
	mapfile -t folders < <(transfer_folders)
	mapfile -t others < <(ignoring)
	prepare_server_tests && in_shards $(($(server_shards) / 2)) transfer "$server_build" "$(tier_markers)" \
		"${folders[@]}" "${others[@]}" --deselect operation/test_year.py::test_400_days
}

# The transcripts, and one in sixteen files of the parts `server` and `transfer`. Each change of the code draws another
# share, and the tier soak runs them all.
part_sanitized() {
	local others transcripts=tests/front/sessions/test_transcripts.py
	mapfile -t others < <(ignoring tests/{engines,release,admin/interrupted,programs/deploy} $transcripts)
	part_transcripts && prepare_server_tests && python_tests sanitized build-asan "not full" tests "${others[@]}" \
		--shard="$(($(content_seed) % 16))/16"
}

# In the full tier, this includes the tests of these files that need a browser or a mail program.
part_manual() {
	local files markers="not soak"
	mapfile -t files < <(tools/test-results manual-tests)
	is_deep || markers=$(tier_markers)
	step "tests of the manual" test ${#files[@]} -gt 0 && prepare_server_tests &&
		python_tests manual "$server_build" "$markers" "${files[@]}"
}

# On the release build, because ASan keeps freed memory for a while, which looks like growth. The operation report
# is made from what it prints.
part_year() {
	prepare_server_tests && step "release build" build_release &&
		python_tests year build "" tests/operation/test_year.py -k 400_days --capture=tee-sys
}

# These include their tests with a browser, so that no cluster starts twice.
engine_markers() {
	if is_deep; then echo "not soak"; else tier_markers; fi
}

part_engines() {
	step "server build" build_server && step engines install_engines &&
		python_tests engines "$server_build" "$(engine_markers)" tests/engines --ignore=tests/engines/data_centres
}

# Six Cassandra nodes need the machine for themselves.
part_centres() {
	step "server build" build_server && step engines install_engines &&
		python_tests centres "$server_build" "$(engine_markers)" tests/engines/data_centres
}

# TSan needs address space randomisation switched off on recent kernels. The time limits are tripled, because this
# unoptimised build runs at the lowest priority.
part_threads() {
	local chosen=(mailbox session periodic) targets
	targets=("${chosen[@]/#/src/test_}")
	[ "$tier" != soak ] || chosen=(--suite concurrent) targets=(concurrent-tests)
	step "TSan build" build_tsan "${targets[@]}" && meson_suite threads build-tsan "${chosen[@]}" -t 3 --wrapper "setarch -R"
}

part_lint() {
	step "python packages" tools/install-python || return
	check check-scripts tools/check-scripts
	check check-python tools/check-python
	check check-javascript tools/check-javascript
	check check-go tools/check-go
	check site build-venv/bin/mkdocs build

	step "ASan build" build_asan || return
	check check-manual tools/check-manual build-asan/docs/man/*.[58]
	if [ "$tier" = soak ]; then
		check check-tidy tools/check-tidy build-asan --analyze-all
		check check-cppcheck tools/check-cppcheck build-asan
	else
		check check-tidy tools/check-tidy build-asan
	fi
}

# Some warnings need the optimiser. They are no errors in this build, which users make too.
part_optimised() {
	step "release build" build_release && check "release build" awk '/warning: / { print; found = 1 } END { exit found }' build.log
}

part_release() {
	step "release build" build_release &&
		python_tests release build "$(tier_markers)" tests/release/test_{run,smoke}.py
}

# On the release build, because it starts the server thousands of times. The part `checkers` runs it under ASan.
part_interrupted() {
	local markers="not full"
	! is_deep || markers="not soak"
	step "release build" build_release tests/admin/interrupted/holdfastd-interrupted tests/storage/damage/rocksdb_rows &&
		in_shards $((cores < 8 ? cores + 1 : 8)) interrupted build "$markers" tests/admin/interrupted
}

part_deploy() {
	step "server build" build_server && step counterparts tools/install-counterparts prometheus &&
		{ ! is_deep || step "Helm and Compose" tools/install-deploy-tools; } &&
		python_tests deploy "$server_build" "$(tier_markers)" tests/programs/deploy
}

# It tests the last commit, not the working tree.
part_package() {
	step packages tools/install-packages full && mkdir -p build-debian &&
		python_tests package build-debian "" tests/release --ignore=tests/release/test_{run,smoke}.py
}

# The image is that of the last commit, and the chart that of the working tree. The tests install what they use.
part_pod() { python_tests pod build-pod "" tests/pod; }

part_browser() {
	local others
	mapfile -t others < <(ignoring tests/engines)
	step "server build" build_server && step packages tools/install-packages full &&
		step counterparts tools/install-counterparts roundcube && step clients tools/install-jmap-clients &&
		python_tests browser "$server_build" browser tests "${others[@]}"
}

part_clients() {
	local others
	mapfile -t others < <(ignoring tests/engines)
	step "server build" build_server && step packages tools/install-packages full &&
		step clients tools/install-jmap-clients &&
		python_tests clients "$server_build" clients tests "${others[@]}"
}

# qemu-user implements no seccomp filters, so those tests run only natively.
part_arm64() {
	step packages tools/install-packages arm64 && step "arm64 libraries" tools/configure-arm64 &&
		step "arm64 build" compile build-arm64 && meson_suite arm64 build-arm64 --suite unit --no-suite seccomp -t 4
}

part_clang() {
	step packages tools/install-packages full && check "clang build" build_clang
}

part_fuzz() {
	local passed failed
	step packages tools/install-packages full && step "clang build" build_clang || return
	read -r passed failed < <(tools/fuzz build-clang "${HOLDFAST_FUZZ_SECONDS:-7200}")
	add fuzz "${passed:-0}" "${failed:-1}"
}

# long_nemesis_runs TURN SEED: two of the six runs. Three turns cover all of them.
long_nemesis_runs() {
	local name=test_what_is_promised_holds_under_faults
	local cassandra=tests/engines/test_nemesis.py::$name
	local postgresql=tests/storage/postgresql/test_nemesis_over_postgresql.py::$name
	case $(($1 % 3)) in
	0) printf '%s\n' "${cassandra}[$2]" "${postgresql}[True-1]" ;;
	1) printf '%s\n' "${cassandra}[1]" "${postgresql}[False-$2]" ;;
	2) printf '%s\n' "${postgresql}[True-$2]" "${postgresql}[False-1]" ;;
	esac
}

# Other parts run all six for a short time. The turn moves on only after a pass.
part_nemesis() {
	local turn runs file=build-results/nemesis-turn seed=${HOLDFAST_NEMESIS_SEED:-$((SRANDOM % 1000000000 + 2))}
	if [ -s $file ]; then turn=$(<$file); else turn=$(content_seed); fi
	mapfile -t runs < <(long_nemesis_runs "$turn" "$seed")
	step "ASan build" build_asan && step engines install_engines || return
	HOLDFAST_NEMESIS_SEED=$seed HOLDFAST_NEMESIS_SECONDS=${HOLDFAST_NEMESIS_SECONDS:-600} \
		python_tests nemesis build-asan "" "${runs[@]}"
	awk '$2 { exit 1 }' "$results" && turn=$((turn + 1))
	mkdir -p build-results && echo $((turn % 3)) >$file
}

# ---- Single tests ----

# unit_path PATH[::CASE]: the unit tests of a file or folder, or the seeds of a fuzz target.
unit_path() {
	local path=${1%%::*} pattern='' found names targets
	[[ $1 != *::* ]] || pattern=${1#*::}
	[ ${#options[@]} -eq 0 ] || pattern="*${options[1]}*"
	step build "build_$single_build" build.ninja || return
	found=$(tools/find-unit-tests "build-$single_build" "$path") || { add "$1" 0 1 && return; }
	mapfile -t names < <(cut -d' ' -f1 <<<"$found")
	mapfile -t targets < <(cut -d' ' -f2 <<<"$found")
	step build "build_$single_build" "${targets[@]}" &&
		HOLDFAST_TEST_CASE=$pattern meson_suite selected "build-$single_build" "${names[@]}"
}

# run_path PATH: every test of a file or folder, whatever its tier. The tests install and build what else they use.
run_path() {
	case ${1%/} in
	src | src/*) unit_path "$1" ;;
	tests/simulation)
		step build "build_$single_build" tests/simulation/simulation &&
			simulation_build=build-$single_build simulate simulation "${options[@]}"
		;;
	*)
		step build "build_$single_build" src/holdfastd src/holdfastctl &&
			HOLDFAST_BUILD_ON_DEMAND=1 python_tests selected "build-$single_build" "" --durations=3 "$1" "${options[@]}"
		;;
	esac
}
