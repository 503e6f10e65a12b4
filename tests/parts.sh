# The parts of ./test, one function each. Sourced by ./test, which sets $tier, $scratch, $results, $single_build and
# $options.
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
	configure build-asan -Db_sanitize=address,undefined -Doptimization=1 -Dc_args=-g1 && compile build-asan "$@"
}

# For single tests: neither optimised nor instrumented, so it compiles, links and starts fastest.
build_debug() {
	configure build-debug -Dbuildtype=debug -Dc_args=-g1 && compile build-debug "$@"
}

# build_tsan TARGET...: not optimised, so it compiles in a third of the time.
build_tsan() {
	configure build-tsan -Db_sanitize=thread -Dbuildtype=debug -Dc_args=-g1 -Db_lundef=false &&
		compile build-tsan "$@"
}

# The same build that ./run makes.
build_release() {
	configure build -Dbuildtype=release && compile build src/holdfastd src/holdfastctl
}

build_clang() {
	CC=clang-14 CXX=clang++-14 configure build-clang -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false \
		-Dc_args="-fsanitize=fuzzer-no-link -g1" -Dbuildtype=debug && compile build-clang
}

# shellcheck disable=SC2120
install_counterparts() {
	tools/install-counterparts cyrus dovecot nsd postfix postgresql dkim sieve sieve-connect redis rspamd slapd "$@" &&
		{ [ "$tier" != full ] || tools/install-counterparts patroni; }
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
	local report=$scratch/$name.xml
	shift 3
	step "python packages" tools/install-python || return
	rm -f "$report"
	HOLDFAST_BUILD=$PWD/$build build-venv/bin/pytest -q -m "$markers" --durations=12 "$@" --junitxml="$report"
	local status=$?
	read -r passed failed < <(tools/count-tests "$report")
	# An interrupted run reports only the tests that it reached.
	((status == 0 || failed > 0)) || failed=1
	add "$name" "${passed:-0}" "${failed:-1}"
}

# The pytest markers of this tier. Browsers and mail programs are parts of their own.
tier_markers() {
	if [ "$tier" = full ]; then echo "not browser and not clients"; else echo "not full or representative"; fi
}

# simulate NAME ARGUMENTS...
simulate() {
	local name=$1 said
	shift
	# ASan warns about fibers in every scenario.
	said=$("build-${simulation_build:-asan}/tests/simulation/simulation" "$@" 2> >(grep -v "makecontext/swapcontext" >&2))
	local status=$?
	printf '%s\n' "$said"
	if [[ ${said##*$'\n'} =~ ([0-9]+)\ passed,\ ([0-9]+)\ failed ]] && ((status == 0 || BASH_REMATCH[2] > 0)); then
		add "$name" "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
	else
		add "$name" 0 1
	fi
}

# ---- Parts ----

part_style() {
	local name
	for name in layers format docs; do check "check-$name" "tools/check-$name"; done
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

# Each commit gets other scenarios, and the same ones wherever it is tested. Without git, the seed is random.
commit_seed() {
	{ git rev-parse 'HEAD^{tree}' 2>"$scratch/git" || head -c 16 /dev/urandom; } | cksum | cut -d' ' -f1
}

# Fixed seeds; beyond the quick tier also the commit's seed; in the full tier also planted bugs, which must be found.
part_simulation() {
	local fresh fixed=20
	step "ASan build" build_asan || return
	[ "$tier" = quick ] || fixed=150
	[ "$tier" != full ] || fixed=2000
	simulate "simulation, fixed seeds" --seed 1 --scenarios $fixed
	simulate "queue simulation, fixed seeds" --queue --seed 1 --scenarios $((fixed / 10))
	simulate "failover simulation, fixed seeds" --failover --seed 1 --scenarios $((fixed / 5))
	[ "$tier" != quick ] || return 0
	fresh=$(commit_seed)
	simulate "simulation, seed $fresh" --seed "$fresh" --scenarios $((fixed / 3))
	simulate "queue simulation, seed $fresh" --queue --seed "$fresh" --scenarios $((fixed / 15))
	simulate "failover simulation, seed $fresh" --failover --seed "$fresh" --scenarios $((fixed / 10))
	[ "$tier" != full ] || simulate "simulation, planted bugs" --planted
}

prepare_server_tests() {
	step "ASan build" build_asan && step "sample mails" tools/install-mail-samples &&
		step counterparts install_counterparts && step "OpenID provider" tools/install-oidc-provider
}

# The server tests are two parts, so that they can run side by side.
transfer_folders() {
	printf '%s\n' "$1"tests/{format,mta,operation,storage/postgresql}
}

part_server() {
	local others
	mapfile -t others < <(transfer_folders --ignore=)
	prepare_server_tests && python_tests server build-asan "$(tier_markers)" tests \
		--ignore=tests/engines --ignore=tests/release --ignore=tests/programs/deploy "${others[@]}"
}

part_transfer() {
	local folders
	mapfile -t folders < <(transfer_folders "")
	prepare_server_tests && python_tests transfer build-asan "$(tier_markers)" "${folders[@]}" \
		--deselect operation/test_year.py::test_400_days
}

# On the release build, because ASan keeps freed memory for a while, which looks like growth.
part_year() {
	prepare_server_tests && step "release build" build_release &&
		python_tests year build "" tests/operation/test_year.py -k 400_days
}

part_engines() {
	step "ASan build" build_asan && step engines install_engines &&
		python_tests engines build-asan "$(tier_markers)" tests/engines --ignore=tests/engines/data_centres
}

# Six Cassandra nodes need the machine for themselves.
part_centres() {
	step "ASan build" build_asan && step engines install_engines &&
		python_tests centres build-asan "$(tier_markers)" tests/engines/data_centres
}

# TSan needs address space randomisation switched off on recent kernels. The time limits are tripled, because this
# unoptimised build runs at the lowest priority.
part_threads() {
	local chosen=(mailbox session periodic) targets
	targets=("${chosen[@]/#/src/test_}")
	[ "$tier" != full ] || chosen=(--suite concurrent) targets=(concurrent-tests)
	step "TSan build" build_tsan "${targets[@]}" && meson_suite threads build-tsan "${chosen[@]}" -t 3 --wrapper "setarch -R"
}

part_lint() {
	step "ASan build" build_asan && step "python packages" tools/install-python || return
	check check-scripts tools/check-scripts
	check check-python tools/check-python
	check check-javascript tools/check-javascript
	check check-manual tools/check-manual build-asan/docs/man/*.[58]
	if [ "$tier" = full ]; then
		check check-tidy tools/check-tidy build-asan --analyze-all
		check check-cppcheck tools/check-cppcheck build-asan
	else
		check check-tidy tools/check-tidy build-asan
	fi
}

part_optimised() {
	check "release build" build_release
}

part_release() {
	step "release build" build_release &&
		python_tests release build "$(tier_markers)" tests/release/test_{run,smoke}.py
}

part_deploy() {
	step "ASan build" build_asan && step counterparts tools/install-counterparts prometheus &&
		{ [ "$tier" != full ] || step "Helm and Compose" tools/install-deploy-tools; } &&
		python_tests deploy build-asan "$(tier_markers)" tests/programs/deploy
}

# It tests the last commit, not the working tree.
part_package() {
	step packages tools/install-packages full && mkdir -p build-debian &&
		python_tests package build-debian "" tests/release --ignore=tests/release/test_{run,smoke}.py
}

part_browser() {
	step "ASan build" build_asan && step packages tools/install-packages full && step engines install_engines &&
		step counterparts tools/install-counterparts roundcube && step clients tools/install-jmap-clients &&
		python_tests browser build-asan browser tests
}

part_clients() {
	step "ASan build" build_asan && step packages tools/install-packages full && step clients tools/install-jmap-clients &&
		python_tests clients build-asan clients tests
}

part_clang() {
	step packages tools/install-packages full && check "clang build" build_clang
}

part_fuzz() {
	local passed failed
	step packages tools/install-packages full && step "clang build" build_clang || return
	read -r passed failed < <(tools/fuzz build-clang "${HOLDFAST_FUZZ_SECONDS:-600}")
	add fuzz "${passed:-0}" "${failed:-1}"
}

part_nemesis() {
	step "ASan build" build_asan && step engines install_engines &&
		HOLDFAST_NEMESIS_SECONDS=${HOLDFAST_NEMESIS_SECONDS:-600} \
			python_tests nemesis build-asan "" tests/engines/test_nemesis.py tests/storage/postgresql/test_nemesis_over_postgresql.py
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
			simulation_build=$single_build simulate simulation "${options[@]}"
		;;
	*)
		step build "build_$single_build" src/holdfastd src/holdfastctl &&
			HOLDFAST_BUILD_ON_DEMAND=1 python_tests selected "build-$single_build" "" --durations=3 "$1" "${options[@]}"
		;;
	esac
}
