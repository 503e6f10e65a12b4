#pragma once

/* Declarations that only the files of users/scripts use. */

#include <stdatomic.h>

#include "users/scripts/filters.h"
#include "users/scripts/script_set.h"

struct compiled_script {
	struct slice name;
	struct sieve_program *program; /* NULL: the script does not compile; `problem` says why */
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
	/* The next two lists are set only for the administrator's scripts. */
	struct compiled_list before, after;
	/* The remaining fields are set only for a user's scripts. */
	const struct compiled_script *active;
	struct compiled_list out_of_office; /* has at most one script */
	struct out_of_office dates;         /* the reply's settings, without its texts */
	struct script_targets targets;
};

struct compiled *compiled_new(void);
void compiled_unref(struct compiled *compiled); /* accepts NULL */
/* Compiles a script and appends it to the list, which must have room for it. */
const struct compiled_script *compiled_add(struct compiled *compiled, struct compiled_list *list,
	struct slice name, struct slice source);

MUST_CHECK struct error *site_scripts_read(
	struct op *op, const char **ret_setting, struct compiled **ret_scripts);

/* The next two functions give the caller a reference, which it releases with compiled_unref(). */
struct compiled *filters_site_scripts(struct filters *filters);
MUST_CHECK struct error *filters_user_scripts(struct op *op, struct filters *filters,
	struct blob_id version, struct compiled **ret_scripts);

struct mail_store *filters_store(struct filters *filters);
