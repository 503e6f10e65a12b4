#pragma once

/* Writes the configuration of a new server, with its certificate and admin token. */

#include <sys/types.h>

#include "base/op.h"

struct init_plan {
	struct slice domain, host;
	const char *config_path, *data, *user;
	const char *connection; /* to PostgreSQL; NULL: the embedded engine */
	/* The file of --stores, and its text. NULL: there is none. */
	const char *stores_path, *store_settings;
	bool stores_set_anchor; /* the file of --stores sets dns.trust_anchor, so init must not */
	/* Settings for a node of a cluster. NULL means the setting's default. The host names are
	 * normalised. */
	const char *replication, *shared_name, *mx_hosts;
	bool is_forced, wants_acme, encrypts, is_in_container;
	/* The backup directory. If the operator gives none, init_write_config() chooses it, and
	 * leaves NULL if the server is to make no backups. */
	const char *backup_path;
	/* Set by init_look_around(). */
	const char *folder; /* the directory of the configuration file */
	bool has_rspamd, has_redis, has_sendmail;
	/* Set by init_write_config(). */
	const char *token_path;
	const char *old_path; /* where the replaced configuration is; NULL: there was none */
	bool keeps_level;     /* the new file inherits compatibility_level from the old one */

	const char *acme_path; /* NULL: the server gets no certificate by itself */
};

/* Writes the configuration. ERR_EXISTS: the file already has the operator's settings, and
 * `is_forced` is not set. Existing certificates and tokens are kept. */
MUST_CHECK struct error *init_write_config(struct op *op, struct init_plan *plan);

/* Undoes init_write_config() after a later step has failed, so that init can be repeated without
 * --force. */
MUST_CHECK struct error *init_take_config_back(struct op *op, const struct init_plan *plan);

/* Returns random letters and digits, without those that are easily confused. */
const char *init_secret(struct arena *arena, size_t length);

/* Adds dns.trust_anchor to the configuration that was written. */
MUST_CHECK struct error *init_turn_validation_off(struct op *op, const struct init_plan *plan);

/* Creates the file content.key beside the configuration unless it exists, and adds it to the
 * configuration. It also prints advice on keeping the key safe. */
MUST_CHECK struct error *init_add_content_key(
	struct op *op, const struct init_plan *plan, bool accepts_plain);

/* Creates a file that the server's user can read. `text` gets a final line break. */
MUST_CHECK struct error *init_write_file(struct op *op, const struct init_plan *plan,
	const char *path, const char *text, mode_t mode);

/* Adds `store_exists: yes` to the configuration. Call it once the store has its first domain and
 * user. */
MUST_CHECK struct error *init_record_store(struct op *op, const struct init_plan *plan);
