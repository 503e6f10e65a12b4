/* Writes the configuration of a new server, with its certificate and admin token. */

#include "holdfastctl/init/ctl_init_config.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "base/random.h"
#include "base/text_file.h"
#include "net/tls.h"

#define CONFIG_MAX MIB(16)
#define TOKEN_LENGTH 40

const char *init_secret(struct arena *arena, size_t length)
{
	static const char alphabet[32] = "abcdefghijkmnpqrstuvwxyz23456789";
	char *text = arena_alloc(arena, length + 1);
	random_bytes(text, length);
	for (size_t i = 0; i < length; i++)
		text[i] = alphabet[(unsigned char)text[i] % sizeof(alphabet)];
	text[length] = '\0';
	return text;
}

/* The installed file has only comments, empty sections, `user` and `data`. */
static bool has_settings(struct slice text)
{
	struct slice line;
	while (slice_split(&text, '\n', &line)) {
		bool is_usual = slice_starts_with(line, SLICE("user:")) ||
				slice_equal(line, SLICE("data: /var/lib/holdfast"));
		line = slice_trim(line);
		if (line.len && line.ptr[0] != '#' && !slice_ends_with(line, SLICE(":")) &&
			!is_usual)
			return true;
	}
	return false;
}

static struct error *make_way(struct op *op, const struct init_plan *plan)
{
	struct slice text;
	const char *path = plan->config_path;
	if (access(path, F_OK) != 0 && errno == ENOENT)
		return NULL;
	TRY(text_file_read(op, path, CONFIG_MAX, &text));
	if (!has_settings(text))
		return unlink(path) == 0 ? NULL : file_fail(op, "replace", path);
	const char *old = arena_printf(&op->arena, "%s.old", path);
	if (!plan->is_forced)
		return op_fail(op, ERR_EXISTS,
			"%s already has settings; --force replaces it and keeps it as %s", path,
			old);
	if (renameat2(AT_FDCWD, path, AT_FDCWD, old, RENAME_NOREPLACE) != 0)
		return file_fail(op, "create", old);
	return NULL;
}

/* The server reads the file through its group, and cannot change it. */
static struct error *share(
	struct op *op, const struct init_plan *plan, const char *path, mode_t mode)
{
	const struct passwd *user = getpwnam(plan->user);
	if (geteuid() == 0 && user && chown(path, 0, user->pw_gid) != 0)
		return file_fail(op, "change the group of", path);
	return chmod(path, mode) == 0 ? NULL : file_fail(op, "change the mode of", path);
}

static struct error *write_new(struct op *op, const struct init_plan *plan, const char *path,
	const char *text, mode_t mode)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return file_fail(op, "create", path);
	bool is_written = dprintf(fd, "%s\n", text) > 0 && fsync(fd) == 0;
	struct error *err = is_written ? NULL : file_fail(op, "write", path);
	close(fd);
	return err ? err : share(op, plan, path, mode);
}

static struct error *make_folder(struct op *op, const struct init_plan *plan, const char *path)
{
	if (mkdir(path, 0755) == 0)
		return share(op, plan, path, 0755);
	return errno == EEXIST ? NULL : file_fail(op, "create", path);
}

/* A JSON string is a YAML string. */
static const char *quoted(struct op *op, const char *text)
{
	json_auto_t *string = json_string_nocheck(text);
	char *dumped = json_dumps(string, JSON_ENCODE_ANY);
	const char *copy = arena_printf(&op->arena, "%s", dumped ? dumped : text);
	free(dumped);
	return copy;
}

/* The configuration is readable by all, so the password gets a file of its own. */
static struct error *prepare_database(
	struct op *op, const struct init_plan *plan, const char *folder, const char **ret_settings)
{
	const char *password = getenv("PGPASSWORD");
	const char *path = arena_printf(&op->arena, "%s/postgresql-password", folder);
	*ret_settings = "";
	if (!plan->connection)
		return NULL;
	*ret_settings = arena_printf(&op->arena,
		"engine:\n  kind: postgresql\npostgresql:\n  connection: %s\n",
		quoted(op, plan->connection));
	if (password && *password) {
		if (unlink(path) != 0 && errno != ENOENT)
			return file_fail(op, "replace", path);
		TRY(write_new(op, plan, path, password, 0640));
	}
	if (access(path, F_OK) == 0)
		*ret_settings = arena_printf(
			&op->arena, "%s  password_file: %s\n", *ret_settings, quoted(op, path));
	return NULL;
}

static const char *config_text(struct op *op, const struct init_plan *plan, const char *certificate,
	const char *key, const char *database)
{
	return arena_printf(&op->arena,
		"# holdfast.conf(5) describes every setting.\n"
		"compatibility_level: 2\n"
		"user: %s\ndata: %s\n%s"
		"server:\n  name: " SLICE_FMT "\n"
		"tls:\n  certificate: %s\n  key: %s\n"
		"smtp:\n  listen: \"*:25\"\n"
		"submission:\n  listen: \"*:587\"\n  listen_tls: \"*:465\"\n"
		"outbound:\n  enabled: yes\n"
		"imap:\n  listen: \"*:143\"\n  listen_tls: \"*:993\"\n"
		"managesieve:\n  listen: \"*:4190\"\n"
		"# This listener also serves autoconfig and the MTA-STS policy.\n"
		"jmap:\n  listen_tls: \"*:443\"\n"
		"mta_sts:\n  mode: testing\n"
		"admin:\n  listen: 127.0.0.1:8080\n  token_file: %s",
		quoted(op, plan->user), quoted(op, plan->data), database, SLICE_ARG(plan->host),
		quoted(op, certificate), quoted(op, key), quoted(op, plan->token_path));
}

struct error *init_write_config(struct op *op, struct init_plan *plan)
{
	struct arena *arena = &op->arena;
	const char *folder = dirname(arena_cstr(arena, slice_from_cstr(plan->config_path)));
	const char *certificate = arena_printf(arena, "%s/tls/fullchain.pem", folder);
	const char *key = arena_printf(arena, "%s/tls/privkey.pem", folder);
	plan->token_path = arena_printf(arena, "%s/admin-token", folder);
	TRY(make_folder(op, plan, folder));
	TRY(make_way(op, plan));
	TRY(make_folder(op, plan, arena_printf(arena, "%s/tls", folder)));
	if (access(certificate, F_OK) != 0) {
		TRY(tls_self_sign(op, certificate, key, arena_cstr(arena, plan->host)));
		TRY(share(op, plan, certificate, 0644));
		TRY(share(op, plan, key, 0640));
	}
	if (access(plan->token_path, F_OK) != 0)
		TRY(write_new(op, plan, plan->token_path, init_secret(arena, TOKEN_LENGTH), 0640));
	const char *database;
	TRY(prepare_database(op, plan, folder, &database));
	return write_new(op, plan, plan->config_path,
		config_text(op, plan, certificate, key, database), 0644);
}

struct error *init_turn_validation_off(struct op *op, const struct init_plan *plan)
{
	int fd = open(plan->config_path, O_WRONLY | O_APPEND | O_CLOEXEC);
	if (fd < 0)
		return file_fail(op, "open", plan->config_path);
	bool is_written = dprintf(fd, "# The resolver strips DNSSEC records. This disables DANE.\n"
				      "dns:\n  trust_anchor: off\n") > 0 &&
			  fsync(fd) == 0;
	struct error *err = is_written ? NULL : file_fail(op, "write", plan->config_path);
	close(fd);
	return err;
}
