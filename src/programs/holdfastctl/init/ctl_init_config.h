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
	bool stores_set_anchor; /* init would set dns.trust_anchor a second time */
	/* For a node of several; NULL: the setting's default. The names are normalised. */
	const char *replication, *shared_name, *mx_hosts;
	bool is_forced, wants_acme, encrypts, is_in_container;
	/* Unless it is given, init_write_config() chooses. NULL: the server makes no backups. */
	const char *backup_path;
	/* Set by init_look_around(). */
	const char *folder; /* of the configuration */
	bool has_rspamd, has_redis, has_sendmail;
	/* Set by init_write_config(). */
	const char *token_path;
	const char *old_path; /* where the replaced configuration is; NULL: there was none */
	bool keeps_level;     /* the new file inherits compatibility_level from it */

	const char *acme_path; /* NULL: the server gets no certificate by itself */
};

/* ERR_EXISTS: the file has settings of its own, and the plan is not forced. Existing certificates
 * and tokens are kept. */
MUST_CHECK struct error *init_write_config(struct op *op, struct init_plan *plan);

/* Undoes that after a failure, so that init can be repeated without --force. */
MUST_CHECK struct error *init_take_config_back(struct op *op, const struct init_plan *plan);

/* Random letters and digits, none of which looks like another. */
const char *init_secret(struct arena *arena, size_t length);

/* Adds dns.trust_anchor to the configuration that was written. */
MUST_CHECK struct error *init_turn_validation_off(struct op *op, const struct init_plan *plan);

/* Creates the file content.key beside the configuration unless it exists, names it there, and says
 * how to keep it. */
MUST_CHECK struct error *init_add_content_key(
	struct op *op, const struct init_plan *plan, bool accepts_plain);

/* Creates a file that the server's user can read. `text` gets a final line break. */
MUST_CHECK struct error *init_write_file(struct op *op, const struct init_plan *plan,
	const char *path, const char *text, mode_t mode);

/* Call it once the store has its first domain and user. */
MUST_CHECK struct error *init_record_store(struct op *op, const struct init_plan *plan);
