#pragma once

/* A user's Sieve scripts and out-of-office reply, and their stored form. Pure. */

#include "mail/store/documents/journal.h"

#define SCRIPTS_MAX 1000
#define SCRIPT_SET_TARGETS_MAX 1000
#define SCRIPT_NAME_MAX 512 /* octets: 128 characters must fit (RFC 5804 1.6) */
#define SCRIPT_SET_DOCUMENT SLICE("sieve")

struct user_script {
	struct uuid id; /* stays the same through changes and renames */
	struct slice name;
	struct slice source;
	bool is_active; /* at most one script is active */
};

struct out_of_office {
	bool is_enabled;
	uint64_t from_us, to_us; /* 0: open-ended */
	struct slice subject;    /* empty: derived from the message's subject */
	struct slice text, html;
};

/* An address that the scripts redirect to or notify. */
struct script_target {
	struct slice text; /* the command's argument, as it stands in a script */
	uint64_t named_us; /* since when the scripts have named it without a break */
};

struct script_targets {
	struct script_target *items;
	size_t count;
};

struct script_set {
	struct user_script *scripts; /* with room for one more */
	size_t count;
	struct out_of_office out_of_office;
	struct journal journal; /* of the scripts */
	/* The targets are empty in a set that was stored below feature level 9; see
	 * script_targets.h. */
	struct script_targets targets;
	struct blob_id version; /* of the document; set by scripts_read */
};

/* The result is empty if both the set and its journal are empty. */
struct slice script_set_encode(struct arena *arena, const struct script_set *set);

/* The set borrows from `bytes`. ERR_CORRUPT: the bytes cannot be decoded. */
MUST_CHECK struct error *script_set_decode(
	struct op *op, struct slice bytes, struct script_set *ret_set);

/* These three functions return NULL if there is no such script. */
struct user_script *script_set_find(const struct script_set *set, struct slice name);
struct user_script *script_set_find_id(const struct script_set *set, struct uuid id);
struct user_script *script_set_active(const struct script_set *set);

/* ERR_INVALID unless RFC 5804 1.6 allows the name. The result is in NFC. */
MUST_CHECK struct error *script_name_normalise(
	struct op *op, struct slice name, struct slice *ret_name);
