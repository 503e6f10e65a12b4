#include "programs/holdfastd/file_settings.h"

#include "base/secret_file.h"
#include "base/text_file.h"
#include "net/pem_file.h"
#include "wire/dns/context.h"

#define FILE_MAX MIB(64)

struct file_walk {
	struct op *op;
	const struct config *config;
	struct error *(*check)(struct file_walk *walk, const struct setting *row, const char *path);
	const char *previous_path; /* for a key file, the path of its certificate */
	struct error *err;
};

static bool is_trust_anchor(const struct setting *row)
{
	return row->target == &dns_config.trust_anchor;
}

/* OpenSSL skips a UTF-8 byte order mark, and libunbound does not. Neither reads UTF-16. */
static struct error *check_encoding(
	struct file_walk *walk, const struct setting *row, const char *path)
{
	bool is_pem = row->type == SETTING_CERTIFICATE_FILE || row->type == SETTING_KEY_FILE;
	return is_pem || is_trust_anchor(row) ? text_file_require_utf8(walk->op, path, is_pem)
					      : NULL;
}

static struct error *read_file(struct file_walk *walk, const struct setting *row, const char *path)
{
	const char *secret, *certificate = walk->previous_path;
	struct slice text;
	/* Without a file of its own, the key is in the certificate's file. */
	if (row->type == SETTING_KEY_FILE && *certificate)
		return pem_check(walk->op, certificate, *path ? path : certificate);
	if (!*path || !config_is_set(walk->config, row->name) ||
		(is_trust_anchor(row) && !dns_validates()))
		return NULL;
	if (row->type == SETTING_KEY_FILE)
		return pem_check_key(walk->op, path);
	if (row->type == SETTING_CERTIFICATE_FILE)
		return pem_check(walk->op, path, NULL);
	if (row->type == SETTING_SECRET_FILE)
		return secret_file_load(walk->op, path, &secret);
	return text_file_read(walk->op, path, FILE_MAX, &text);
}

static void visit_setting(void *context, const struct setting *row)
{
	struct file_walk *walk = context;
	if (walk->err || !setting_is_file(row))
		return;
	const char *path = config_value(walk->config, row->name);
	struct error *err = walk->check(walk, row, path);
	if (err)
		walk->err = config_fault(walk->op, walk->config, row->name, err->message);
	walk->previous_path = path;
}

struct error *file_settings_check_encodings(struct op *op, const struct config *config)
{
	struct file_walk walk = {op, config, check_encoding, ""};
	config_each(config, visit_setting, &walk);
	return walk.err;
}

struct error *file_settings_read(struct op *op, const struct config *config)
{
	struct file_walk walk = {op, config, read_file, ""};
	config_each(config, visit_setting, &walk);
	return walk.err;
}
