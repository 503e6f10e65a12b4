#pragma once

/* Finds and ends the ways into and out of an account. A way in gives access, such as a password or
 * a share. A way out sends mail elsewhere, such as a forward. Results are in the operation's
 * arena. */

#include "jobs/lifecycle/lifecycle.h"
#include "mail/model/acl.h"

enum way_kind {
	WAY_PASSWORD,
	WAY_TOTP,
	WAY_LINK,
	WAY_RECOVERY_ADDRESS,
	WAY_APP_PASSWORD,
	WAY_TOKEN,
	WAY_API_TOKEN,
	WAY_SERVER_RIGHT,
	WAY_DELEGATE,
	WAY_ACTS_FOR,
	WAY_SHARE,
	WAY_PUSH,
	WAY_FORWARD,
	WAY_SCRIPT,
	WAY_REDIRECT,
	WAY_NOTIFY,
	WAY_VACATION,
	WAY_IDENTITY,
	WAY_SEND_AS,
	WAY_THROWAWAY,
	WAY_GROUP,
	WAY_ALIAS,
	WAY_KIND_COUNT,
};

struct way {
	enum way_kind kind;
	struct slice name;
	const char *text; /* for reports: "the app password phone" */
	/* The members below identify the way for its `end` function, depending on the kind. */
	struct uuid id;
	struct slice within; /* a folder's path */
	struct acl_entry entry;
};

struct ways {
	struct way *items;
	size_t count;
};

enum way_occasion { ON_LEAVING = 1, ON_LOCKDOWN = 2, ON_REMOVAL = 4 };

struct way_type {
	const char *name; /* the kind's name in the admin API */
	struct error *(*find)(
		struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways);
	/* NULL if the step only notifies the operator. */
	struct error *(*end)(struct op *op, const struct lifecycle *life, const struct way *way);
	const char *verb;   /* the start of the step's sentence in a report, such as "Revoke" */
	unsigned occasions; /* the enum way_occasion bits on which this kind is ended */
	bool needs_head;    /* the kind does not exist in a maildrop, which has no head */
};

extern const struct way_type way_types[WAY_KIND_COUNT];

/* Appends the account's ways of one kind to `ways`. */
MUST_CHECK struct error *ways_find(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways);

/* Describes and ends the ways for an occasion, except the kinds whose bit is set in `kept`. It
 * continues after a failure, and returns the first error. */
MUST_CHECK struct error *ways_end(struct op *op, const struct lifecycle *life,
	enum way_occasion occasion, unsigned kept, struct procedure *procedure);
