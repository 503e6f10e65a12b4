#include "programs/holdfastctl/init/ctl_init_host.h"

#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <netinet/in.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text_file.h"
#include "programs/runtime/listeners.h"

#define HTTP_PORT 80

static bool is_installed(struct arena *arena, const char *program)
{
	struct slice rest = slice_from_cstr(getenv("PATH")), folder;
	while (slice_split(&rest, ':', &folder))
		if (access(arena_printf(arena, SLICE_FMT "/%s", SLICE_ARG(folder), program),
			    X_OK) == 0)
			return true;
	return false;
}

/* Returns the path of a file of rspamd, whose directory is beside ours, as /etc/rspamd is beside
 * /etc/holdfast. */
static const char *rspamd_file(struct arena *arena, const struct init_plan *plan, const char *name)
{
	return arena_printf(
		arena, "%s/rspamd/%s", dirname(arena_printf(arena, "%s", plan->folder)), name);
}

void init_look_around(struct op *op, struct init_plan *plan)
{
	struct arena *arena = &op->arena;
	char *sendmail = realpath("/usr/sbin/sendmail", NULL);
	plan->folder = dirname(arena_printf(arena, "%s", plan->config_path));
	plan->has_rspamd = is_installed(arena, "rspamd") &&
			   access(rspamd_file(arena, plan, "local.d"), F_OK) == 0;
	plan->has_redis = is_installed(arena, "redis-server");
	plan->has_sendmail = slice_ends_with(slice_from_cstr(sendmail), SLICE("/holdfastctl"));
	free(sendmail);
}

/* ---- rspamd ---- */

static bool restart_rspamd(void)
{
	static char words[][16] = {"systemctl", "try-restart", "rspamd"};
	char *const arguments[] = {words[0], words[1], words[2], NULL};
	pid_t child;
	int status;
	return posix_spawnp(&child, words[0], NULL, NULL, arguments, environ) == 0 &&
	       waitpid(child, &status, 0) == child && status == 0;
}

static struct error *give_rspamd_redis(struct op *op, const struct init_plan *plan, FILE *out)
{
	const char *path = rspamd_file(&op->arena, plan, "local.d/classifier-bayes.conf");
	if (!plan->has_redis || access(path, F_OK) == 0 ||
		access(rspamd_file(&op->arena, plan, "local.d/redis.conf"), F_OK) == 0)
		return NULL;
	TRY(init_write_file(op, plan, path, "servers = \"127.0.0.1\";", 0644));
	fprintf(out, "Wrote %s.\n", path);
	(void)fflush(out);
	if (!restart_rspamd())
		fputs("Restart rspamd, so that it reads that file.\n", out);
	return NULL;
}

struct error *init_prepare_rspamd(struct op *op, const struct init_plan *plan)
{
	if (!plan->has_rspamd) {
		if (!getenv("HOLDFAST__RSPAMD__URL"))
			puts("rspamd is not installed, so mail is not checked for spam.");
		return NULL;
	}
	puts(plan->has_redis ? "rspamd checks the mail, and learns from what users move into and "
			       "out of Junk."
			     : "rspamd checks the mail. To let it learn, install redis-server and "
			       "set rspamd.learn_url.");
	return give_rspamd_redis(op, plan, stdout);
}

void init_restore_rspamd(struct op *op, const struct config *config, const char *config_path)
{
	struct init_plan plan = {.config_path = config_path, .user = "root"};
	if (!config_path || !strstr(config_value(config, "rspamd.learn_url"), "//127.0.0.1:"))
		return;
	init_look_around(op, &plan);
	struct error *err = plan.has_rspamd ? give_rspamd_redis(op, &plan, stderr) : NULL;
	if (err)
		fprintf(stderr, "rspamd will not learn: %s\n", error_chain(&op->arena, err));
}

/* ---- Ports ---- */

/* Returns the target that a link in /proc/PID/fd has for the socket listening on the port, or NULL
 * if there is no such socket. */
static const char *find_listening_socket(struct op *op, const char *table_path, unsigned port)
{
	enum { LOCAL = 1, STATE = 3, INODE = 9, COLUMN_COUNT };
	struct slice rest, line, word;
	if (text_file_read(op, table_path, MIB(64), &rest))
		return NULL;
	while (slice_split(&rest, '\n', &line)) {
		struct slice columns[COLUMN_COUNT] = {0};
		for (size_t i = 0; i < COLUMN_COUNT && slice_split(&line, ' ', &word);)
			if (word.len)
				columns[i++] = word;
		if (slice_equal(columns[STATE], SLICE("0A")) &&
			slice_ends_with(columns[LOCAL], slice_printf(&op->arena, ":%04X", port)))
			return arena_printf(
				&op->arena, "socket:[" SLICE_FMT "]", SLICE_ARG(columns[INODE]));
	}
	return NULL;
}

/* Returns the name of the program that listens on the port, or NULL if none does. */
static const char *find_holder(struct op *op, unsigned port)
{
	const char *socket = find_listening_socket(op, "/proc/net/tcp", port);
	const char *holder = "Another program";
	glob_t links;
	socket = socket ? socket : find_listening_socket(op, "/proc/net/tcp6", port);
	if (!socket || glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, NULL, &links) != 0)
		return socket ? holder : NULL;
	for (size_t i = 0; i < links.gl_pathc; i++) {
		char target[64] = "";
		struct slice name;
		if (readlink(links.gl_pathv[i], target, sizeof(target) - 1) < 0 ||
			strcmp(target, socket) != 0)
			continue;
		const char *process = dirname(dirname(links.gl_pathv[i]));
		if (!text_file_read(op, arena_printf(&op->arena, "%s/comm", process), 256, &name))
			holder = arena_cstr(&op->arena, slice_trim(name));
		break;
	}
	globfree(&links);
	return holder;
}

struct error *init_report_ports(struct op *op, const struct config *config)
{
	struct listen_endpoint *all;
	size_t count;
	const char *reported = "";
	TRY(listeners_resolve(op, config, &all, &count));
	for (size_t i = 0; i < count; i++) {
		const struct endpoint *endpoint = &all[i].endpoint;
		if (endpoint->path || strcmp(all[i].setting, reported) == 0 ||
			endpoint_try(endpoint) != EADDRINUSE)
			continue;
		unsigned port = ntohs(((const struct sockaddr_in *)&endpoint->address)->sin_port);
		const char *holder = find_holder(op, port);
		reported = all[i].setting;
		printf("\nWarning: %s listens on port %u. Stop it first, or change %s.\n",
			holder ? holder : "Another program", port, reported);
	}
	return NULL;
}

void init_explain_certificate(struct op *op, const struct init_plan *plan)
{
	if (!plan->acme_path)
		return;
	const char *holder = find_holder(op, HTTP_PORT);
	printf("The certificate is self-signed until DNS leads here and port 80 is reachable. The "
	       "server\n"
	       "then gets one from Let's Encrypt, whose terms you accept by keeping %s.\n",
		plan->acme_path);
	if (!is_installed(&op->arena, "certbot"))
		puts("That requires certbot: apt-get install certbot");
	if (holder && !plan->shared_name)
		printf("%s listens on port 80, so choose the webroot method in that file.\n",
			holder);
}
