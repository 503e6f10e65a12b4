/* Writes the configuration of a new server for `holdfastctl init`. It creates a self-signed
 * certificate and an admin token unless they exist, and the backup directory. A configuration that
 * already has settings is replaced only with --force, and is then kept with the suffix ".old".
 * Secrets go into files of their own, because all users can read the configuration. Later steps of
 * init add single settings to the file. */

#include "programs/holdfastctl/init/ctl_init_config.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/setting.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/keyring.h"
#include "base/time_text.h"
#include "base/file.h"
#include "base/buf.h"
#include "base/random.h"
#include "base/text_file.h"
#include "programs/holdfastctl/mail/sendmail.h"
#include "net/tls.h"

#define CONFIG_MAX MIB(16)
#define TOKEN_LENGTH 40
/* The two directories that holdfast.service lets the server write to. */
#define USUAL_DATA "/var/lib/holdfast"
#define USUAL_BACKUP "/var/backups/holdfast"

const char *init_secret(struct arena *arena, size_t length)
{
	static const char alphabet[] = "abcdefghijkmnpqrstuvwxyz23456789";
	char *text = arena_alloc(arena, length + 1);
	random_bytes(text, length);
	for (size_t i = 0; i < length; i++)
		text[i] = alphabet[(unsigned char)text[i] % strlen(alphabet)];
	text[length] = '\0';
	return text;
}

/* Returns true if the operator has added settings. The packaged file has only comments, empty
 * sections, `user` and `data`. */
static bool has_settings(struct slice text)
{
	struct slice line;
	while (slice_split(&text, '\n', &line)) {
		bool is_usual = slice_starts_with(line, SLICE("user:")) ||
				slice_equal(line, SLICE("data: " USUAL_DATA));
		line = slice_trim(line);
		if (line.len && AT(line, 0) != '#' && !slice_ends_with(line, SLICE(":")) &&
			!is_usual)
			return true;
	}
	return false;
}

static bool names_level(struct slice text)
{
	for (struct slice line; slice_split(&text, '\n', &line);) {
		line = slice_range(line, 0, slice_find_char(line, '#'));
		if (slice_find(line, SLICE("compatibility_level")) < line.len)
			return true;
	}
	return false;
}

static struct error *make_way(struct op *op, struct init_plan *plan)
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
		return errno == EEXIST
			       ? op_fail(op, ERR_EXISTS, "%s exists; move it away first", old)
			       : file_fail(op, "create", old);
	plan->old_path = old;
	/* The new file keeps the line compatibility_level, because release 0.9.0 erases all but one
	 * day of the vault without it. */
	plan->keeps_level =
		names_level(text) && !names_level(slice_from_cstr(plan->store_settings));
	return NULL;
}

struct error *init_take_config_back(struct op *op, const struct init_plan *plan)
{
	const char *path = plan->config_path;
	const int failed = plan->old_path ? rename(plan->old_path, path) : unlink(path);
	return failed ? file_fail(op, "take back", path) : file_sync_name(op, path);
}

/* Gives the file to root and the server's group, so that the server can read it but not change
 * it. */
static struct error *share(
	struct op *op, const struct init_plan *plan, const char *path, mode_t mode)
{
	const struct passwd *user = getpwnam(plan->user);
	if (geteuid() == 0 && user && chown(path, 0, user->pw_gid) != 0)
		return file_fail(op, "change the group of", path);
	return chmod(path, mode) == 0 ? NULL : file_fail(op, "change the mode of", path);
}

struct error *init_write_file(struct op *op, const struct init_plan *plan, const char *path,
	const char *text, mode_t mode)
{
	TRY(file_write(op, path, O_CREAT | O_EXCL, slice_printf(&op->arena, "%s\n", text)));
	TRY(file_sync_name(op, path));
	return share(op, plan, path, mode);
}

static struct error *make_folder(struct op *op, const struct init_plan *plan, const char *path)
{
	if (mkdir(path, 0755) != 0)
		return errno == EEXIST ? NULL : file_fail(op, "create", path);
	TRY(file_sync_name(op, path));
	return share(op, plan, path, 0755);
}

/* Quotes the text for YAML by encoding it as JSON, which is a subset of YAML. */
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
	*ret_settings = plan->store_settings ? plan->store_settings : "";
	if (!plan->connection)
		return NULL;
	*ret_settings = arena_printf(&op->arena,
		"%sengine:\n  kind: postgresql\npostgresql:\n  connection: %s\n", *ret_settings,
		quoted(op, plan->connection));
	if (plan->replication)
		*ret_settings = arena_printf(
			&op->arena, "%s  replication: %s\n", *ret_settings, plan->replication);
	if (password && *password) {
		if (unlink(path) != 0 && errno != ENOENT)
			return file_fail(op, "replace", path);
		TRY(init_write_file(op, plan, path, password, 0640));
	}
	if (access(path, F_OK) == 0)
		*ret_settings = arena_printf(
			&op->arena, "%s  password_file: %s\n", *ret_settings, quoted(op, path));
	return NULL;
}

/* Chooses a default backup directory. A cluster gets none, because all its nodes must see the same
 * destination, which only the operator can name. */
static struct error *choose_backup(struct op *op, struct init_plan *plan)
{
	if (plan->backup_path || plan->connection || plan->stores_path)
		return NULL;
	char *data = realpath(plan->data, NULL);
	if (!data)
		return file_fail(op, "resolve", plan->data);
	bool is_usual = strcmp(plan->data, USUAL_DATA) == 0 || strcmp(data, USUAL_DATA) == 0;
	plan->backup_path = is_usual ? USUAL_BACKUP : arena_printf(&op->arena, "%s-backup", data);
	free(data);
	return NULL;
}

static struct error *prepare_backup(struct op *op, struct init_plan *plan)
{
	TRY(choose_backup(op, plan));
	const struct passwd *user = getpwnam(plan->user);
	const char *path = plan->backup_path;
	if (!path)
		return NULL;
	if (mkdir(path, 0700) != 0)
		return errno == EEXIST ? NULL : file_fail(op, "create", path);
	if (geteuid() == 0 && user && chown(path, user->pw_uid, user->pw_gid) != 0)
		return file_fail(op, "change the owner of", path);
	return file_sync_name(op, path);
}

static const char *backup_settings_of(struct op *op, const struct init_plan *plan)
{
	if (!plan->backup_path)
		return "";
	return arena_printf(&op->arena,
		"# A backup is made daily. On the same disk as the mail, it does not survive that "
		"disk.\n"
		"# Keep a copy of it off this machine.\n"
		"backup:\n  directory: %s\n",
		quoted(op, plan->backup_path));
}

/* Only the mail of untrusted clients is checked, because rspamd takes cron's terse mail for
 * spam. */
#define RSPAMD_SETTINGS "rspamd:\n  url: http://127.0.0.1:11333\n  clients: untrusted\n"

/* Returns the section rspamd. learn_url needs no password, because rspamd asks none of a client on
 * loopback. */
static const char *rspamd_settings(const struct init_plan *plan)
{
	if (!plan->has_rspamd)
		return "";
	return plan->has_redis ? RSPAMD_SETTINGS "  learn_url: http://127.0.0.1:11334\n"
			       : RSPAMD_SETTINGS;
}

static struct error *write_acme_options(
	struct op *op, const struct init_plan *plan, const char *path)
{
	static const char shared[] = "# The nodes answer each other's challenges at acme.listen.\n"
				     "authenticator = manual";
	static const char alone[] =
		"authenticator = standalone\n"
		"# If a web server has port 80, use these two lines instead of the last:\n"
		"# authenticator = webroot\n"
		"# webroot-path = /var/www/html";
	return init_write_file(op, plan, path,
		arena_printf(&op->arena,
			"# The options with which holdfast-certificate.service runs certbot. "
			"Remove this file to\n"
			"# manage the certificate yourself.\n"
			"agree-tos = true\n"
			"no-eff-email = true\n"
			"email = postmaster@" SLICE_FMT "\n"
			"%s",
			SLICE_ARG(plan->domain), plan->shared_name ? shared : alone),
		0644);
}

/* Returns the settings for a node of a cluster. The text must follow the section mta_sts, which its
 * first line continues. */
static const char *shared_settings(struct op *op, const struct init_plan *plan)
{
	struct buf text = buf_in(&op->arena);
	if (plan->mx_hosts)
		buf_printf(&text, "  mx: %s\n", quoted(op, plan->mx_hosts));
	if (plan->shared_name)
		buf_printf(&text, "autoconfig:\n  host: %s\n", quoted(op, plan->shared_name));
	if (plan->shared_name && plan->acme_path)
		buf_append(&text, SLICE("# A certificate challenge may reach any node.\n"
					"acme:\n  listen: \"*:80\"\n"));
	return arena_cstr(&op->arena, buf_as_slice(&text));
}

#define CONTAINER_CONSOLE \
	"  # Publish this port on the host's loopback only.\n  listen: \"*:8080\"\n"

static const char *config_text(struct op *op, const struct init_plan *plan, const char *certificate,
	const char *key, const char *database)
{
	return arena_printf(&op->arena,
		"# holdfast.conf(5) describes every setting.\n"
		"%suser: %s\ndata: %s\n%s%s"
		"server:\n  name: " SLICE_FMT "\n"
		"  # Gets the mail for root, and for a domain's missing postmaster.\n"
		"  operator: postmaster@" SLICE_FMT "\n"
		"tls:\n  certificate: %s\n  key: %s\n"
		"smtp:\n  listen: \"*:25\"\n"
		"submission:\n  listen: \"*:587\"\n  listen_tls: \"*:465\"\n"
		"outbound:\n  enabled: yes\n"
		"  # Lets the command sendmail of the package holdfast-sendmail send.\n"
		"  %snetworks: " SENDMAIL_SOURCE_ADDRESS "\n%s"
		"imap:\n  listen: \"*:143\"\n  listen_tls: \"*:993\"\n"
		"managesieve:\n  listen: \"*:4190\"\n"
		"# This listener also serves the settings for mail programs and the MTA-STS "
		"policy.\n"
		"jmap:\n  listen_tls: \"*:443\"\n"
		"quota_warning:\n  thresholds: [80, 95]\n"
		"mta_sts:\n  mode: testing\n%s"
		"admin:\n%s  self_service_listen_tls: \"*:8443\"\n"
		"  token_file: %s",
		plan->keeps_level ? "compatibility_level: 8\n" : "", quoted(op, plan->user),
		quoted(op, plan->data), database, backup_settings_of(op, plan),
		SLICE_ARG(plan->host), SLICE_ARG(plan->domain), quoted(op, certificate),
		quoted(op, key), plan->has_sendmail ? "" : "# ", rspamd_settings(plan),
		shared_settings(op, plan),
		plan->is_in_container ? CONTAINER_CONSOLE : "  listen: 127.0.0.1:8080\n",
		quoted(op, plan->token_path));
}

struct error *init_write_config(struct op *op, struct init_plan *plan)
{
	struct arena *arena = &op->arena;
	const char *folder = plan->folder;
	const char *acme = arena_printf(arena, "%s/acme.ini", folder);
	const char *certificate = arena_printf(arena, "%s/tls/fullchain.pem", folder);
	const char *key = arena_printf(arena, "%s/tls/privkey.pem", folder);
	plan->token_path = arena_printf(arena, "%s/admin-token", folder);
	TRY(make_folder(op, plan, folder));
	TRY(make_way(op, plan));
	TRY(make_folder(op, plan, arena_printf(arena, "%s/tls", folder)));
	if (access(certificate, F_OK) != 0) {
		TRY(tls_self_sign(op, certificate, key, TLS_KEY_RSA,
			plan->shared_name ? plan->shared_name : arena_cstr(arena, plan->host)));
		TRY(share(op, plan, certificate, 0644));
		TRY(share(op, plan, key, 0640));
		TRY(file_sync(op, certificate));
		TRY(file_sync(op, key));
		TRY(file_sync_name(op, key));
		/* A certificate that the operator has put there is never replaced. */
		if (plan->wants_acme && access(acme, F_OK) != 0)
			TRY(write_acme_options(op, plan, acme));
	}
	if (!plan->wants_acme && unlink(acme) != 0 && errno != ENOENT)
		return file_fail(op, "remove", acme);
	plan->acme_path = access(acme, F_OK) == 0 ? acme : NULL;
	if (access(plan->token_path, F_OK) != 0)
		TRY(init_write_file(
			op, plan, plan->token_path, init_secret(arena, TOKEN_LENGTH), 0640));
	const char *database;
	TRY(prepare_database(op, plan, folder, &database));
	TRY(prepare_backup(op, plan));
	return init_write_file(op, plan, plan->config_path,
		config_text(op, plan, certificate, key, database), 0644);
}

static struct error *add_settings(struct op *op, const struct init_plan *plan, const char *text)
{
	return file_write(op, plan->config_path, O_APPEND, slice_from_cstr(text));
}

/* Adds a setting to the section `heading`, and creates the section only if it is missing. The file
 * of --stores may have it already, and YAML tools keep only one of two equal sections. */
static struct error *add_to_section(
	struct op *op, const struct init_plan *plan, const char *heading, const char *setting)
{
	struct slice rest, line;
	struct buf text = buf_in(&op->arena);
	bool follows_heading = false, is_added = false;
	TRY(text_file_read(op, plan->config_path, CONFIG_MAX, &rest));
	while (slice_split(&rest, '\n', &line)) {
		const struct slice words =
			slice_trim(slice_range(line, 0, slice_find_char(line, '#')));
		const int indent = words.len ? (int)(words.ptr - line.ptr) : 0;
		if (follows_heading && indent && !is_added && AT(words, 0) != '{') {
			buf_printf(&text, "%*s%s\n", indent, "", setting);
			is_added = true;
		}
		if (words.len)
			follows_heading = !indent && slice_equal(words, slice_from_cstr(heading));
		buf_printf(&text, SLICE_FMT "\n", SLICE_ARG(line));
	}
	if (!is_added)
		return add_settings(
			op, plan, arena_printf(&op->arena, "\n%s\n  %s\n", heading, setting));

	const char *path = plan->config_path;
	const char *temporary = arena_printf(&op->arena, "%s.%d", path, getpid());
	struct stat former;
	if (stat(path, &former) != 0)
		return file_fail(op, "look at", path);
	TRY(init_write_file(op, plan, temporary,
		arena_cstr(&op->arena, slice_trim(buf_as_slice(&text))), former.st_mode & 0777));
	return file_rename(op, temporary, path);
}

struct error *init_turn_validation_off(struct op *op, const struct init_plan *plan)
{
	return add_to_section(op, plan, "dns:",
		"trust_anchor: off # The resolver strips DNSSEC records. This disables DANE.");
}

struct error *init_add_content_key(struct op *op, const struct init_plan *plan, bool accepts_plain)
{
	struct arena *arena = &op->arena;
	const char *path = arena_printf(arena, "%s/content.key", plan->folder);
	const char *today =
		time_text_utc(arena, "%Y-%m-%d", (int64_t)(clock_realtime_us() / US_PER_S));
	uint8_t key[SEAL_KEY_BYTES];
	random_bytes(key, sizeof(key));
	if (access(path, F_OK) != 0)
		TRY(init_write_file(op, plan, path,
			arena_printf(arena, "%s %s", today,
				hex_format(arena, slice_of(key, sizeof(key)))),
			0640));
	if (accepts_plain)
		TRY(add_to_section(op, plan, "content:", "accept_plain: yes"));
	TRY(add_to_section(
		op, plan, "content:", arena_printf(arena, "key_file: %s", quoted(op, path))));
	printf("The key for encryption at rest is in %s. Without it, all mail and every backup is "
	       "lost, so keep a copy off this machine, apart from the backups. While the key is on "
	       "the same disk as the mail, it protects the backups, the database and the bucket, "
	       "but "
	       "not that disk.\n",
		path);
	return NULL;
}

struct error *init_record_store(struct op *op, const struct init_plan *plan)
{
	return add_settings(op, plan,
		"# The server does not start without its store, as when a volume is not mounted.\n"
		"store_exists: yes\n");
}
