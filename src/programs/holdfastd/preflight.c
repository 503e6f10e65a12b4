/* Checks the files, directories and addresses that the settings name against this host. */

#include "programs/holdfastd/file_settings.h"
#include "programs/holdfastd/blank_store.h"
#include "programs/holdfastd/preflight.h"

#include <errno.h>
#include <libgen.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "users/auth/login_name.h"
#include "base/confined/child.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "users/directory/ldap/ldap_settings.h"
#include "programs/holdfastd/pop3_profile.h"
#include "net/pem_file.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/content_keys.h"
#include "programs/runtime/data_directory.h"
#include "programs/runtime/listeners.h"
#include "programs/runtime/privileges.h"

static struct error *blame(
	struct op *op, const struct config *config, const char *setting, struct error *err)
{
	return err ? config_fault(op, config, setting, err->message) : NULL;
}

static struct error *check_ldap(struct op *op, const struct config *config)
{
	const char *setting = NULL;
	struct error *err = ldap_settings_check(op, &setting);
	return blame(op, config, setting, err);
}

struct error *preflight_settings(struct op *op, const struct config *config)
{
	if (!app_config.data || !*app_config.data)
		return config_fault(op, config, "data", "the data directory must not be empty");
	TRY(pop3_profile_check(op, config));
	TRY(blame(op, config, "auth.default_domain", login_name_check_settings(op)));
	TRY(check_ldap(op, config));
	return file_settings_check_encodings(op, config);
}

static const char *parent_of(struct op *op, const char *path)
{
	return dirname(arena_cstr(&op->arena, slice_from_cstr(path)));
}

static struct error *check_directory(struct op *op, const char *path, int permissions)
{
	if (eaccess(arena_printf(&op->arena, "%s/.", path), permissions) == 0)
		return NULL;
	return op_fail(op, ERR_INVALID, "cannot use the directory %s: %s", path, strerror(errno));
}

static struct error *check_creatable(struct op *op, const char *path)
{
	struct error *err = check_directory(op, parent_of(op, path), W_OK | X_OK);
	return err ? op_fail(op, ERR_INVALID, "cannot create %s: %s", path, err->message) : NULL;
}

static bool is_missing(const char *path)
{
	struct stat status;
	return lstat(path, &status) != 0 && errno == ENOENT;
}

/* Root creates the directory and gives it to the user, who must then be able to reach it. */
static struct error *check_reachable(struct op *op, const char *path)
{
	const char *parent = parent_of(op, path);
	TRY(privileges_lend(op, app_config.user));
	struct error *err = check_directory(op, parent, X_OK);
	privileges_take_back();
	return err ? op_fail(op, ERR_INVALID, "the user %s %s", app_config.user, err->message)
		   : NULL;
}

static struct error *check_data(struct op *op, const char *path)
{
	struct sockaddr_un control;
	if (strlen(path) + strlen("/control") >= sizeof(control.sun_path))
		return op_fail(op, ERR_INVALID,
			"%s is too long for the control socket; use at most %zu bytes", path,
			sizeof(control.sun_path) - sizeof("/control"));
	if (is_missing(path)) {
		/* The default directory need not be creatable, because systemd creates it at the
		 * first start. */
		if (strcmp(path, "/var/lib/holdfast") != 0)
			TRY(check_creatable(op, path));
	} else {
		TRY(check_directory(op, path, R_OK | W_OK | X_OK));
		TRY(data_directory_check(op, path));
	}
	return app_config.user ? check_reachable(op, path) : NULL;
}

/* Checks that a file can be created. A file in the data directory always passes, because the server
 * creates that directory first. */
static struct error *check_new_file(struct op *op, const char *path)
{
	const char *data_file = arena_printf(&op->arena, "%s/.", app_config.data);
	if (strcmp(parent_of(op, path), parent_of(op, data_file)) == 0)
		return NULL;
	return check_creatable(op, path);
}

static struct error *check_self_signing(struct op *op, const struct config *config)
{
	const char *certificate = config_value(config, "tls.certificate");
	const char *key = config_value(config, "tls.key");
	if (!*certificate || !is_missing(certificate))
		return NULL;
	TRY(blame(op, config, "tls.certificate", check_new_file(op, certificate)));
	if (is_missing(key))
		return blame(op, config, "tls.key", check_new_file(op, key));
	return blame(op, config, "tls.key", pem_check_key(op, key));
}

/* A port below 1024 is not tested for permission, which systemd may grant at the start. */
static struct error *check_endpoint(struct op *op, const struct endpoint *endpoint)
{
	if (endpoint->path)
		return check_new_file(op, endpoint->path);
	int reason = endpoint_try(endpoint);
	if (reason == EADDRNOTAVAIL || reason == EAFNOSUPPORT)
		return op_fail(
			op, ERR_INVALID, "%s is not an address of this host", endpoint->text);
	return NULL;
}

static struct error *check_files(struct op *op, const struct config *config)
{
	struct slice token;
	const char *token_file = config_value(config, "admin.token_file");
	TRY(check_self_signing(op, config));
	TRY(file_settings_read(op, config));
	if (!*token_file)
		return NULL;
	return blame(
		op, config, "admin.token_file", secret_file_read_token(op, token_file, &token));
}

const char *preflight_as_user(struct op *op, const struct config *config, const char *path)
{
	struct slice text;
	if (geteuid() != 0 || !app_config.user)
		return NULL;
	struct error *err = privileges_lend(op, app_config.user);
	if (!err && path)
		err = text_file_read(op, path, MIB(16), &text);
	err = err ? err : check_files(op, config);
	err = err ? err : children_check(op);
	privileges_take_back();
	return err ? arena_printf(&op->arena,
			     "started as %s, as by systemd, the server would fail: %s",
			     app_config.user, err->message)
		   : NULL;
}

struct error *preflight_host(struct op *op, const struct config *config)
{
	struct listen_endpoint *all;
	size_t count;
	TRY(blame(op, config, "data", check_data(op, app_config.data)));
	TRY(blame(op, config, "data", blank_store_check_directory(op)));
	TRY(blame(op, config, "content.key_file", content_keys_check(op, app_config.data)));
	TRY(check_files(op, config));
	TRY(listeners_resolve(op, config, &all, &count));
	for (size_t i = 0; i < count; i++)
		TRY(blame(op, config, all[i].setting, check_endpoint(op, &all[i].endpoint)));
	return NULL;
}

const char *preflight_busy_port(struct op *op, const struct config *config)
{
	struct listen_endpoint *all;
	size_t count;
	if (!is_missing(arena_printf(&op->arena, "%s/control", app_config.data)) ||
		listeners_resolve(op, config, &all, &count))
		return NULL;
	for (size_t i = 0; i < count; i++)
		if (!all[i].endpoint.path && endpoint_try(&all[i].endpoint) == EADDRINUSE)
			return arena_printf(&op->arena,
				"%s: another program listens on %s; stop it before you start "
				"holdfastd",
				all[i].setting, all[i].endpoint.text);
	return NULL;
}
