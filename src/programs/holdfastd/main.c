/* The entry point of holdfastd. It loads and checks the settings, sets the limits of the process,
 * and starts the server. The main thread then only waits for signals, and checks for renewed
 * certificates. So a reload or a stop runs as ordinary code, and not in a signal handler. A reload
 * that the server refuses is undone. The exit code tells the service manager whether the
 * configuration or the store was at fault. */

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <unistd.h>

#include "admin/system/admin_config.h"
#include "programs/holdfastd/config_warnings.h"
#include "base/crash.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/listeners.h"
#include "programs/holdfastd/notify.h"
#include "programs/holdfastd/preflight.h"
#include "base/config/reference.h"
#include "programs/holdfastd/server.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/random.h"
#include "base/sync.h"
#include "net/renewal.h"
#include "net/session/framer_guard.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/version.h"
#include "programs/runtime/memory_plan.h"
#include "programs/runtime/storage.h"
#include "storage/engine/rocksdb/rocksdb.h"

/* Debian 12's headers predate this prctl. */
#ifndef PR_FUTEX_HASH
#define PR_FUTEX_HASH 78
#define PR_FUTEX_HASH_SET_SLOTS 1
#endif
#define FUTEX_SLOTS 2048UL

enum task { TASK_SERVE, TASK_CHECK, TASK_SAMPLE, TASK_MANUAL };

struct command_line {
	enum task task;
	const char *config_path;
	const char *data;
};

static const char usage[] =
	"holdfastd: the Holdfast mail server\n"
	"  --config FILE   read settings from FILE (default: /etc/holdfast/holdfast.conf, if "
	"present)\n"
	"  --data DIR      use DIR as the data directory (overrides the setting data)\n"
	"  --check         validate the configuration and exit\n"
	"  --sample        print a configuration file with the default of every setting\n"
	"  --manual        print holdfast.conf(5) as scdoc source\n"
	"  --version       print the version\n";

static void read_command_line(int argc, char **argv, struct command_line *ret_line)
{
	static const struct option options[] = {
		{"config", required_argument, NULL, 'c'},
		{"data", required_argument, NULL, 'd'},
		{"check", no_argument, NULL, 'k'},
		{"sample", no_argument, NULL, 's'},
		{"manual", no_argument, NULL, 'm'},
		{"version", no_argument, NULL, 'v'},
		{"help", no_argument, NULL, 'h'},
		{0},
	};
	for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
		switch (option) {
		case 'c':
			ret_line->config_path = optarg;
			break;
		case 'd':
			ret_line->data = optarg;
			break;
		case 'k':
			ret_line->task = TASK_CHECK;
			break;
		case 's':
			ret_line->task = TASK_SAMPLE;
			break;
		case 'm':
			ret_line->task = TASK_MANUAL;
			break;
		case 'v':
			printf("holdfastd %s\n", program_version);
			exit(EXIT_SUCCESS);
		case 'h':
			fputs(usage, stdout);
			exit(EXIT_SUCCESS);
		default:
			exit(EX_USAGE);
		}
	}
	if (optind == argc)
		return;
	fprintf(stderr, "holdfastd: unexpected argument \"%s\"\n", argv[optind]);
	exit(EX_USAGE);
}

static struct error *load_settings(
	struct op *op, struct config *config, const struct command_line *line, const char *path)
{
	TRY(config_load(op, config, path));
	if (line->data)
		app_config.data = line->data;
	TRY(memory_plan_make(op, config));
	storage_derive_settings(config);
	TRY(preflight_settings(op, config));
	TRY(server_check(op, config, line->task == TASK_SERVE));
	return line->task == TASK_CHECK ? preflight_host(op, config) : NULL;
}

static int complain(struct op *op, const struct error *err)
{
	fprintf(stderr, "%s\n", error_chain(&op->arena, err));
	return err->kind == ERR_INVALID ? EX_CONFIG : EXIT_FAILURE;
}

/* Reports settings that are valid but doubtful. */
static void advise(struct op *op, const struct config *config, bool is_starting)
{
	const char *lines[CONFIG_WARNINGS_MAX];
	size_t count = config_warnings(op, config, lines);
	const char *busy = is_starting ? NULL : preflight_busy_port(op, config);
	if (busy)
		fprintf(stderr, "warning: %s\n", busy);
	for (size_t i = 0; i < count; i++) {
		if (is_starting)
			log_warn(op, "doubtful-setting", FIELD_TEXT("what", lines[i]));
		else
			fprintf(stderr, "warning: %s\n", lines[i]);
	}
}

static atomic_bool has_failed;

/* Shuts down as for SIGTERM, but with a failing exit code. */
static void stop_because(const char *reason)
{
	has_failed = true;
	kill(getpid(), SIGTERM);
}

static void reload(struct config *config, struct server *server)
{
	AUTO_OP(op, "reload");
	const char *waiting;
	notify_manager("RELOADING=1");
	struct error *err = config_reload(&op, config, &waiting);
	if (!err) {
		app_apply_settings();
		err = server_reload(&op, server);
		if (err) {
			config_take_back(&op, config);
			app_apply_settings();
		}
	}
	memory_plan_apply(config);
	storage_derive_settings(config);
	waiting = server_reloaded(&op, server, err ? NULL : waiting);
	if (err)
		log_error(&op, "reload-failed", FIELD_ERROR(&op, err));
	else
		log_info(&op, "reloaded", FIELD_TEXT("waits_for_restart", waiting));
	notify_manager("READY=1");
}

static void run_until_told(const sigset_t *signals, struct config *config, struct server *server)
{
	for (;;) {
		uint64_t wait_ms = net_renewal_interval_ms();
		const struct timespec wait = {
			(time_t)(wait_ms / 1000), (long)(wait_ms % 1000 * 1000000)};
		int signal =
			wait_ms ? sigtimedwait(signals, NULL, &wait) : sigwaitinfo(signals, NULL);
		if (signal == SIGHUP)
			reload(config, server);
		else if (signal > 0)
			return;
		else if (wait_ms)
			server_renew_certificates(server);
	}
}

/* Called before any other thread starts. They all inherit the mask, so only the main thread
 * receives these signals. */
static void block_signals(sigset_t *ret_signals)
{
	sigemptyset(ret_signals);
	sigaddset(ret_signals, SIGTERM);
	sigaddset(ret_signals, SIGINT);
	sigaddset(ret_signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, ret_signals, NULL);
	signal(SIGPIPE, SIG_IGN);
}

/* The kernel ignores a limit of 0 if it pipes dumps to a program. A limit of 1 stops those too, and
 * unlike PR_SET_DUMPABLE, it outlasts the change of user. */
static bool forbid_core_dumps(void)
{
	return setrlimit(RLIMIT_CORE, &(struct rlimit){1, 1}) == 0 ||
	       setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}) == 0;
}

/* Shells and container runtimes start programs with a soft limit of 1,024 files, for the sake of
 * select(2), which we do not use. */
static void raise_file_limit(struct op *op, const struct config *config)
{
	struct rlimit limit = {0};
	const uint64_t connections =
		strtoull(config_value(config, "net.max_connections"), NULL, 10);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
		limit.rlim_cur = limit.rlim_max;

	/* RocksDB's table files may use an eighth of the limit, which is half of the descriptors
	 * that base/shortage.h reserves for the stores. */
	if (!config_is_set(config, "rocksdb.open_files"))
		rocksdb_limits.open_files = MIN_OF(rocksdb_limits.open_files, limit.rlim_cur / 8);

	if (limit.rlim_cur < connections)
		log_warn(op, "doubtful-setting",
			FIELD_TEXT("what", arena_printf(&op->arena,
						   "net.max_connections is %llu, but the process "
						   "may open only %llu files; raise the hard limit "
						   "(ulimit -Hn, LimitNOFILE or --ulimit nofile)",
						   (unsigned long long)connections,
						   (unsigned long long)limit.rlim_cur)));
}

/* Tests for a read-only file system by opening a file for writing. After an error, ext4 refuses
 * writes without showing that in the mount's flags. */
static bool is_read_only(struct op *op, const char *data)
{
	int lock = open(arena_printf(&op->arena, "%s/LOCK", data), O_RDWR | O_CLOEXEC);
	if (lock < 0)
		return errno == EROFS;
	close(lock);
	return false;
}

static int serve(struct op *op, struct config *config)
{
	sigset_t signals;
	struct server *server;
	block_signals(&signals);
	crash_report_install(program_version);
	framer_guard_enable();
	admin_config_use(config);
	raise_file_limit(op, config);
	if (!app_config.dumps_core && !forbid_core_dumps())
		return complain(
			op, op_fail(op, ERR_INVALID, "core_dumps: cannot turn them off: %m"));
	struct error *err = server_start(op, config, stop_because, &server);
	if (err) {
		const int code = complain(op, err);
		return code == EXIT_FAILURE && is_read_only(op, app_config.data) ? EX_IOERR : code;
	}
	notify_watchdog_start();
	thread_end_start_up();
	log_info(op, "ready", FIELD_TEXT("data", app_config.data),
		FIELD_TEXT("listen", listeners_describe(&op->arena, config)));
	notify_manager("READY=1");
	run_until_told(&signals, config, server);
	notify_manager("STOPPING=1");
	log_info(op, "stopping");
	server_stop(server);
	notify_watchdog_stop();
	log_info(op, "stopped");
	return has_failed ? EX_IOERR : EXIT_SUCCESS;
}

static int run(struct op *op, struct config *config, const struct command_line *line)
{
	if (line->task == TASK_SAMPLE) {
		reference_print_sample(config, stdout);
		return EXIT_SUCCESS;
	}
	if (line->task == TASK_MANUAL) {
		reference_print_manual(config, stdout);
		return EXIT_SUCCESS;
	}
	const char *path = config_find(line->config_path);
	struct error *err = load_settings(op, config, line, path);
	if (err)
		return complain(op, err);
	if (line->task == TASK_CHECK) {
		if (path)
			printf("%s is valid\n", path);
		else
			printf("%s does not exist; the defaults are valid\n", config_usual_path);
		const char *unusable = preflight_as_user(op, config, path);
		if (unusable)
			fprintf(stderr, "warning: %s\n", unusable);
		advise(op, config, false);
		return EXIT_SUCCESS;
	}
	app_apply_settings();
	advise(op, config, true);
	return serve(op, config);
}

/* Limits glibc's malloc arenas. Freed memory returns to the arena that it came from, so each arena
 * can grow to the size of all caches, and the default allows eight arenas per CPU. */
static void bound_arenas(void)
{
	long processors = sysconf(_SC_NPROCESSORS_ONLN);
	mallopt(M_ARENA_MAX, (int)MAX_OF(processors, 2L));
	/* The thresholds are fixed, because glibc would raise them to the size of the largest
	 * message, whose copies would then stay resident. */
	mallopt(M_MMAP_THRESHOLD, MIB(2));
	mallopt(M_TRIM_THRESHOLD, MIB(8));
}

/* Recent kernels give each process its own futex hash table, sized by the number of CPUs: 16 slots
 * on two. With hundreds of workers, every wake-up then walks a long chain. Kernels that reject the
 * call use one large global table. */
static void widen_futex_hash(void)
{
	(void)prctl(PR_FUTEX_HASH, (unsigned long)PR_FUTEX_HASH_SET_SLOTS, FUTEX_SLOTS, 0UL, 0UL);
}

int main(int argc, char **argv)
{
	uint64_t seed;
	bound_arenas();
	widen_futex_hash();
	random_bytes(&seed, sizeof(seed));
	hash_map_set_seed(seed);
	AUTO_OP(op, "holdfastd");
	struct command_line line = {0};
	read_command_line(argc, argv, &line);
	struct config *config = server_config_new();
	int code = run(&op, config, &line);
	config_free(config);
	return code;
}
