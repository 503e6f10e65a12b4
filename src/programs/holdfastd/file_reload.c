#include "programs/holdfastd/file_reload.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "admin/admin_file_token.h"
#include "base/ca_file.h"
#include "base/health.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "net/pem_file.h"
#include "programs/runtime/content_keys.h"
#include "wire/postgresql/hosts.h"

#define FILE_MAX MIB(64)

HEALTH_SIGNAL(file_fails, HEALTH_SERVICE, 1,
	"a file was invalid at the last reload, so its old content is still in use; correct it and "
	"reload (to revoke a token, empty its file)",
	.traits = HEALTH_IS_LOCAL);

/* The settings whose files are read again by their own modules, given by the ends of their
 * names. */
static const char *const self_reading[] = {"rules.file", "templates.file", "tls.client_ca",
	"tls.client_crl", "backup.key_file", "credentials_file", "web_identity_token_file"};

/* A changed password file waits for a restart if its user name does, so that the new password is
 * never used with the old name. */
static const struct {
	const char *password, *user;
} pairs[] = {
	{"cassandra.password_file", "cassandra.user"},
	{"opensearch.password_file", "opensearch.user"},
	{"bus.password_file", "bus.user"},
	{"redis.password_file", "redis.user"},
	{"oidc.client_secret_file", "oidc.client_id"},
};

struct named_file {
	const struct setting *row;
	uint64_t fingerprint; /* of the file's content that is in use */
};

struct file_reload {
	const struct config *config;
	struct admin *admin;
	const struct storage *storage;
	struct named_file *items;
	size_t count;
};

/* Returns a hash of the file's content, or of its metadata if the file cannot be read, as when only
 * root may read it. */
static uint64_t fingerprint_of(const char *path)
{
	AUTO_OP(op, "reload");
	struct slice text;
	if (text_file_read(&op, path, FILE_MAX, &text))
		return file_stamp(path);
	const uint64_t hash = XXH3_64bits(text.ptr, text.len);
	text_wipe(text);
	return hash;
}

static bool is_listed(struct slice list, const char *name)
{
	for (struct slice item; slice_split(&list, ',', &item);)
		if (slice_equal(slice_trim(item), slice_from_cstr(name)))
			return true;
	return false;
}

static bool is_admin_token(const struct setting *row)
{
	return strcmp(row->name, "admin.token_file") == 0;
}

static bool is_content_key(const struct setting *row)
{
	return strcmp(row->name, "content.key_file") == 0;
}

static bool is_connection_string(const struct setting *row)
{
	return strcmp(row->name, "postgresql.connection") == 0;
}

static const char *path_of(struct op *op, const struct config *config, const struct setting *row)
{
	const char *value = config_value(config, row->name);
	return is_connection_string(row) ? pg_ca_file(&op->arena, value) : value;
}

static bool has_certificates(const struct setting *row)
{
	return row->type == SETTING_CERTIFICATE_FILE || strcmp(row->name, "move.ca_file") == 0 ||
	       is_connection_string(row);
}

static bool needs_restart(const struct setting *row, const char *path, const char *waiting)
{
	/* A token file that only root can read needs a restart, because only the start reads it
	 * with root's privileges. */
	if (is_admin_token(row))
		return access(path, R_OK) != 0 && errno != ENOENT;
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++)
		if (strcmp(row->name, pairs[i].password) == 0)
			return is_listed(slice_from_cstr(waiting), pairs[i].user);
	for (size_t i = 0; i < ARRAY_SIZE(self_reading); i++)
		if (slice_ends_with(slice_from_cstr(row->name), slice_from_cstr(self_reading[i])))
			return false;
	return row->type == SETTING_FILE && !has_certificates(row) && !is_content_key(row);
}

static struct error *load(
	struct op *op, const struct file_reload *files, const struct setting *row, const char *path)
{
	const char *secret;
	if (is_admin_token(row))
		return admin_read_token(op, files->admin);
	if (is_content_key(row))
		return content_keys_reload(op, files->storage);
	if (row->type == SETTING_SECRET_FILE)
		return secret_file_load(op, path, &secret);
	if (row->type == SETTING_KEY_FILE)
		return pem_check_key(op, path);
	if (!has_certificates(row))
		return NULL;
	(void)ca_file_current(path);
	return ca_file_check(op, path);
}

static void add_file(void *context, const struct setting *row)
{
	struct file_reload *files = context;
	if (!setting_is_file(row) && !is_connection_string(row))
		return;
	AUTO_OP(op, "reload");
	const char *path = path_of(&op, files->config, row);
	*HEAP_PUSH(files->items, files->count) = (struct named_file){row, fingerprint_of(path)};

	/* The certificates are loaded now, because the file may be invalid by the time of their
	 * first use. */
	if (*path && has_certificates(row))
		(void)ca_file_current(path);
}

struct file_reload *file_reload_new(
	const struct config *config, struct admin *admin, const struct storage *storage)
{
	struct file_reload *files = HEAP_NEW(struct file_reload);
	*files = (struct file_reload){config, admin, storage};
	config_each(config, add_file, files);
	return files;
}

void file_reload_free(struct file_reload *files)
{
	if (files)
		free(files->items);
	free(files);
}

const char *file_reload_run(struct op *op, struct file_reload *files, const char *waiting)
{
	const char *all = waiting ? waiting : "";
	if (waiting)
		health_clear(&file_fails);

	for (size_t i = 0; i < files->count; i++) {
		struct named_file *file = &files->items[i];
		const char *name = file->row->name, *path = path_of(op, files->config, file->row);
		const uint64_t fingerprint = fingerprint_of(path);
		if (!*path || fingerprint == file->fingerprint ||
			!(waiting || is_admin_token(file->row)))
			continue;

		const bool waits = needs_restart(file->row, path, all);
		if (waits && !is_listed(slice_from_cstr(all), name))
			all = arena_printf(&op->arena, "%s%s%s", all, *all ? ", " : "", name);
		/* An unreadable admin token is still passed to load(), so that its failure becomes
		 * a finding: the old token stays valid against the operator's will. */
		if (waits && !is_admin_token(file->row))
			continue;

		struct error *err = load(op, files, file->row, path);
		if (err) {
			log_warn(op, "file-not-reloaded", FIELD_TEXT("setting", name),
				FIELD_ERROR(op, err));
			health_record(&file_fails, op, op_wrap(op, err, "%s", name));
		} else {
			file->fingerprint = fingerprint;
		}
	}
	return all;
}
