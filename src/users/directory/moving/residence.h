#pragma once

/* A user's residence says where the user lives: here, or on the old server. The residence is a
 * column of the user's row, so one conditional write changes it for every node. Any thread. */

#include "users/directory/account.h"

/* These values are stored. */
enum residence_state {
	LIVES_HERE = 0,
	LIVES_AWAY = 1,     /* logins are proxied, and mail is relayed */
	LIVES_HELD = 2,     /* during the last pass: logins and mail wait */
	LIVES_FOLLOWED = 3, /* here, and mail that reaches the old server is still fetched */
};

/* A proxied session passes on data for at most this long after it last confirmed that its user
 * lives on the old server. */
#define RESIDENCE_LEASE_MS 1000

struct residence {
	enum residence_state state; /* a hold that has expired counts as LIVES_AWAY */
	struct slice address;       /* normalised */
	/* An address without a user lives on the old server if its domain is marked
	 * (residence_mark_domain()), and otherwise here. */
	bool has_user;
	struct account_id account;
	bool is_disabled;
	struct slice password; /* the password's hash */
};

static inline bool lives_on_old_server(enum residence_state state)
{
	return state == LIVES_AWAY || state == LIVES_HELD;
}

/* Reads the residence, which is never cached. Text that is not an address counts as LIVES_HERE. */
MUST_CHECK struct error *residence_get(struct op *op, struct accounts *accounts,
	struct slice address, struct residence *ret_residence);

/* Returns the id that stands for the account in queued mail to an address that has no user here. */
struct account_id residence_placeholder(struct slice address);

/* Returns whether the target stands for an address that only the old server may know. */
bool residence_is_placeholder(const struct delivery_target *target);

/* Normalised addresses that are unknown both here and on the old server. */
struct absent_names {
	const struct slice *names;
	size_t count;
};

/* Like account_resolve_from(), but the names in `absent` go on to a catch-all, and the result may
 * have no target. */
MUST_CHECK struct error *residence_resolve(struct op *op, struct accounts *accounts,
	struct writer writer, struct slice recipient, struct absent_names absent,
	struct delivery_target **ret_targets, size_t *ret_count);

/* Remembers that the old server has taken mail for an address that is unknown here. */
MUST_CHECK struct error *residence_note_relayed(
	struct op *op, struct accounts *accounts, struct slice address);

/* Lists the addresses from residence_note_relayed() that are still unknown here. */
MUST_CHECK struct error *residence_list_relayed(struct op *op, struct accounts *accounts,
	struct list_part *part, struct slice **ret_addresses, size_t *ret_count);

MUST_CHECK struct error *residence_forget_relayed(
	struct op *op, struct accounts *accounts, struct slice domain);

/* ERR_CONFLICT unless the user is in state `from`, where LIVES_AWAY includes any hold. */
MUST_CHECK struct error *residence_change(struct op *op, struct accounts *accounts,
	const struct residence *user, enum residence_state from, enum residence_state to);

/* Starts a hold for a user who lives on the old server. The hold expires by itself, so a crash
 * locks nobody out for long. */
MUST_CHECK struct error *residence_hold(
	struct op *op, struct accounts *accounts, const struct residence *user, uint64_t *ret_hold);

/* Ends a hold, either with the switch to LIVES_FOLLOWED or by going back to LIVES_AWAY.
 * ERR_CONFLICT: this hold has been replaced, or is too close to its expiry for a switch. */
MUST_CHECK struct error *residence_end_hold(struct op *op, struct accounts *accounts,
	const struct residence *user, uint64_t hold, enum residence_state to);

/* In a marked domain, new users and addresses that are unknown here live on the old server. */
MUST_CHECK struct error *residence_mark_domain(
	struct op *op, struct accounts *accounts, struct slice name, bool is_marked);

MUST_CHECK struct error *residence_domain_is_marked(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is_marked);

/* Makes the queue retry the mail that waited during a hold. */
MUST_CHECK struct error *residence_release_mail(
	struct op *op, struct accounts *accounts, struct slice address);

/* The queue's callback for residence_release_mail(). Set the callback before any task runs. */
typedef struct error *(*mail_releaser)(struct op *op, void *context, struct slice address);
void residence_set_releaser(struct accounts *accounts, mail_releaser release, void *context);
