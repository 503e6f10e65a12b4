#pragma once

/* Reads and changes a user's scripts, for ManageSieve, JMAP and the admin API. Each change is one
 * commit. Any thread. Each comment in enum script_edit_kind names the fields of struct script_edit
 * that the edit uses. */

#include "users/scripts/script_set.h"
#include "mail/store/store.h"

enum script_edit_kind {
	SCRIPT_PUT,      /* `name`, `source`; with `activates` the script becomes active */
	SCRIPT_FITS,     /* only checks whether `size` octets could be put under `name` */
	SCRIPT_ACTIVATE, /* `name`; an empty name leaves no script active */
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
	struct uuid id; /* if not nil, selects the script instead of `name` */
	uint64_t size;
	bool activates;
	struct out_of_office out_of_office;
	struct error *(*edit_out_of_office)(struct out_of_office *away, void *context);
	void *context;
	enum script_fault fault; /* result */
	/* Results: the script that already has the name, and the script that was active before. */
	struct uuid existing, was_active;
	uint64_t quota_bytes; /* used only by scripts_edit() */
};

MUST_CHECK struct error *scripts_read(struct op *op, struct mail_store *store,
	struct account_id account, struct script_set *ret_set);

/* A script that does not compile gives ERR_INVALID, with a message such as "line 3: ... (column
 * 7)". */
MUST_CHECK struct error *scripts_edit(struct op *op, struct mail_store *store,
	struct account_id account, struct script_edit *edit);

/* Removes all scripts and the out-of-office reply, even if they cannot be read. */
MUST_CHECK struct error *scripts_remove_all(
	struct op *op, struct mail_store *store, struct account_id account);

/* A script that does not compile gives ERR_INVALID, as in scripts_edit(). */
MUST_CHECK struct error *script_check(struct op *op, struct slice source);
