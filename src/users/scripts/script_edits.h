#pragma once

/* Reads and changes a user's scripts, for ManageSieve, JMAP and the admin API. Each change is one
 * commit. Any thread. */

#include "users/scripts/script_set.h"
#include "mail/store/store.h"

enum script_edit_kind {
	SCRIPT_PUT,      /* `name`, `source`; with `activates` it also becomes the active one */
	SCRIPT_FITS,     /* only checks whether `size` octets could be put under `name` */
	SCRIPT_ACTIVATE, /* `name`; empty: none */
	SCRIPT_DELETE,   /* `name` */
	SCRIPT_RENAME,   /* `name`, `new_name` */
	SCRIPT_CREATE,   /* `name`, which must be unused, `source`, and the new script's `id` */
	SCRIPT_UPDATE,   /* `id`; `new_name` and `source`, each unless its ptr is NULL */
	SCRIPT_SET_OUT_OF_OFFICE,
	SCRIPT_EDIT_OUT_OF_OFFICE, /* `edit_out_of_office`, which may run more than once */
};

/* Why an edit was refused, in the terms of RFC 5804 1.3. */
enum script_fault {
	SCRIPT_FAULT_OTHER,
	SCRIPT_NONEXISTENT,
	SCRIPT_ALREADY_EXISTS,
	SCRIPT_IS_ACTIVE,
	SCRIPT_TOO_MANY,
	SCRIPT_TOO_LARGE,
	SCRIPT_OVER_QUOTA,
	SCRIPT_BAD_SOURCE,
};

struct script_edit {
	enum script_edit_kind kind;
	struct slice name, new_name, source;
	struct uuid id; /* not nil: it selects the script instead of `name` */
	uint64_t size;
	bool activates;
	struct out_of_office out_of_office;
	struct error *(*edit_out_of_office)(struct out_of_office *away, void *context);
	void *context;
	enum script_fault fault; /* result */
	/* Results: the script that has the name already, and the one that was active before. */
	struct uuid existing, was_active;
	uint64_t quota_bytes; /* private */
};

MUST_CHECK struct error *scripts_read(struct op *op, struct mail_store *store,
	struct account_id account, struct script_set *ret_set);

/* ERR_INVALID for a script that does not compile: "line 3: ... (column 7)". */
MUST_CHECK struct error *scripts_edit(struct op *op, struct mail_store *store,
	struct account_id account, struct script_edit *edit);

/* Removes all scripts and the out-of-office reply, even if they cannot be read. */
MUST_CHECK struct error *scripts_remove_all(
	struct op *op, struct mail_store *store, struct account_id account);

/* ERR_INVALID as above. */
MUST_CHECK struct error *script_check(struct op *op, struct slice source);
