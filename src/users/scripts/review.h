#pragma once

/* Checks whether scripts from another server would work here, without changing anything. */

#include "users/scripts/script_set.h"

struct script_review {
	const struct script_set *set;
	struct slice address;
	const struct slice *folders; /* the paths that the account will have */
	size_t folder_count;
	bool checks_folders;
	/* Reports whether the name meant a public folder or another user's folder on the other
	 * server. *ret_path is that folder's path here, or empty if it has none. */
	struct error *(*find_foreign)(struct op *op, void *context, struct slice name,
		bool *ret_is_foreign, struct slice *ret_path);
	void *context;

	/* Result: a sentence for each problem in the active script and in the scripts that it
	 * includes. */
	const char **faults;
	size_t fault_count;
};

/* Resolves all includes and folders, and runs the active script on a sample message. */
MUST_CHECK struct error *scripts_review(struct op *op, struct script_review *review);
