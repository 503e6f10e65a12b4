#pragma once

/* Appends, flags, expunges, copies and moves messages on behalf of a principal. The results and
 * errors are those of mail/store/mailbox.h, and ERR_DENIED. */

#include "users/access/access.h"

/* Where messages are appended. */
struct access_target {
	struct access_mailbox mailbox; /* the id is nil in the principal's own account */
	struct slice path;
};

/* Finds the mailbox to append to. In the principal's own account nothing is read, because the
 * commit looks the path up. */
MUST_CHECK struct error *access_find_target(struct op *op, struct principal who,
	struct access_name name, struct access_target *ret_target);

struct access_append {
	const struct access_target *target;
	/* access_append() sets each request's destination and drops the flags that may not be
	 * set. */
	struct append_request *requests;
	size_t count;
	/* A message that is expunged in the same commit (RFC 8508); NULL: none. */
	const struct access_mailbox *replaced_in;
	uint32_t replaced_uid;
	bool replaced_is_gone; /* result: ERR_NOT_FOUND refers to the replaced message */
};

/* Runs the checks of access_append(), for a caller that has yet to assemble the messages. */
MUST_CHECK struct error *access_check_append(struct op *op, const struct access_append *append);
MUST_CHECK struct error *access_append(struct op *op, struct principal who,
	struct access_append *append, struct append_result *ret_results);

/* Reduces the change to the flags that may be set. ERR_DENIED if none are left (RFC 4314 4). */
MUST_CHECK struct error *access_change_flags(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct uid_set *uids,
	struct flag_change *inout_change, struct flag_result *ret_result);

/* Expunges the messages in `uids`, or all messages if `uids` is NULL. The principal needs
 * ACCESS_EXPUNGE with `only_deleted`, and ACCESS_REMOVE without. */
MUST_CHECK struct error *access_expunge(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct uid_set *uids, bool only_deleted,
	struct expunge_result *ret_result);

enum access_copy_kind {
	ACCESS_COPY_ALL,      /* fails if a message is gone */
	ACCESS_COPY_EXISTING, /* skips messages that are gone */
	ACCESS_MOVE,
};

/* The copies keep only the flags that may be set in the target. The new UIDs may be shown only to a
 * principal who may read the target (RFC 4315 3). */
MUST_CHECK struct error *access_copy(struct op *op, struct principal who,
	const struct access_mailbox *from, const struct uid_set *uids,
	const struct access_mailbox *to, enum access_copy_kind kind,
	struct copy_result *ret_result);
