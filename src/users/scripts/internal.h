#pragma once

/* Within filter only. */

#include <stdatomic.h>

#include "users/scripts/filters.h"
#include "users/scripts/script_set.h"

struct compiled_script {
	struct slice name;
	struct sieve_program *program; /* NULL: it does not compile, and `problem` says why */
	struct sieve_problem problem;
};

struct compiled_list {
	struct compiled_script *items;
	size_t count;
};

/* One user's scripts, or the administrator's. Immutable once it is shared. */
struct compiled {
	atomic_uint references;
	struct op op; /* its arena owns the lists and their texts */
	size_t bytes;
	struct compiled_list includes;
	/* The administrator's. */
	struct compiled_list before, after;
	/* A user's. */
	const struct compiled_script *active;
	struct compiled_list out_of_office; /* none or one */
	struct out_of_office dates;         /* without its texts */
	struct script_targets targets;
};

struct compiled *compiled_new(void);
void compiled_unref(struct compiled *compiled); /* NULL is fine */
/* The list must have room. */
const struct compiled_script *compiled_add(struct compiled *compiled, struct compiled_list *list,
	struct slice name, struct slice source);

MUST_CHECK struct error *site_scripts_read(
	struct op *op, const char **ret_setting, struct compiled **ret_scripts);

/* The caller owns one reference of each. */
struct compiled *filters_site_scripts(struct filters *filters);
MUST_CHECK struct error *filters_user_scripts(struct op *op, struct filters *filters,
	struct blob_id version, struct compiled **ret_scripts);

struct mail_store *filters_store(struct filters *filters);
