#pragma once

/* Writes the configuration of a new server, with its certificate and admin token. */

#include "base/op.h"

struct init_plan {
	struct slice domain, host;
	const char *config_path, *data, *user;
	const char *connection; /* to PostgreSQL; NULL: the embedded engine */
	bool is_forced;
	/* Set by init_write_config(). */
	const char *token_path;
};

/* ERR_EXISTS: the file has settings of its own, and the plan is not forced. Existing certificates
 * and tokens are kept. */
MUST_CHECK struct error *init_write_config(struct op *op, struct init_plan *plan);

/* Random letters and digits, none of which looks like another. */
const char *init_secret(struct arena *arena, size_t length);

/* Adds dns.trust_anchor to the configuration that was written. */
MUST_CHECK struct error *init_turn_validation_off(struct op *op, const struct init_plan *plan);
