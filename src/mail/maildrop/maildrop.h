#pragma once

/* The mail store of the pop3-multi-dc preset: one flat list of messages per account, in plain rows.
 * An account has no head and no home, so nothing here uses a lightweight transaction, and every
 * data centre can do everything during a network partition. Any thread. Results live in the
 * operation's arena. */

#include "mail/store/store.h"

struct maildrops;

/* Borrows the store and attaches to it: mail_store_maildrops() then returns the result, and the
 * store's quota functions answer for maildrops. */
struct maildrops *maildrops_new(struct mail_store *store, bool records_usage);
void maildrops_free(struct maildrops *drops);

/* ---- Accounts ---- */

MUST_CHECK struct error *maildrop_create(
	struct op *op, struct maildrops *drops, struct account_id account, struct slice address);

/* Deletes the account and its messages. It needs every data centre, and can be repeated. */
MUST_CHECK struct error *maildrop_remove(
	struct op *op, struct maildrops *drops, struct account_id account, struct slice address);

/* ERR_NOT_FOUND: no data centre has the account. */
MUST_CHECK struct error *maildrop_address(struct op *op, struct maildrops *drops,
	struct account_id account, struct slice *ret_address);

/* ---- Messages ---- */

/* Uses the request's account, content and idempotency key, and sets the result's `message`, `blob`
 * and `was_done_before`. ERR_NOT_FOUND: no such account. ERR_LIMIT: over quota. After
 * ERR_UNCERTAIN the message may appear, and a retry stores it again. */
MUST_CHECK struct error *maildrop_deliver(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct append_result *ret_result);

/* Has this delivered message been deleted, or is it unknown in this data centre? */
MUST_CHECK struct error *maildrop_lacks(struct op *op, struct maildrops *drops,
	struct account_id account, struct message_id id, bool *ret_lacks);

struct maildrop_item {
	struct message_id id; /* also the id of its content, and its UIDL */
	uint64_t size;
};

struct maildrop_listing {
	struct maildrop_item *items; /* oldest first */
	size_t count;
	bool is_local; /* another data centre did not answer, so its changes may be missing */
};

/* Reads a quorum of every data centre, which also repairs the rows that it reads. If that fails, it
 * reads the local one. */
MUST_CHECK struct error *maildrop_list(struct op *op, struct maildrops *drops,
	struct account_id account, struct maildrop_listing *ret_listing);

/* Returns the item as a struct message, to pass to message_content(). */
struct message maildrop_message_of(struct maildrop_item item);

/* After an error, any of the messages may be deleted, now or later. It can be repeated. */
MUST_CHECK struct error *maildrop_delete(struct op *op, struct maildrops *drops,
	struct account_id account, const struct maildrop_item *items, size_t count);

/* ---- Background work ---- */

/* Repeats recent deletes in every data centre, then leaves their content to garbage collection,
 * which waits for the grace period. It does nothing during a network partition. `goes_on` may be
 * NULL; if it returns false, the result is ERR_CANCELLED. */
MUST_CHECK struct error *maildrops_collect(
	struct op *op, struct maildrops *drops, bool (*goes_on)(void *context), void *context);

/* Updates the usage rows of the accounts that this node has changed. An account that fails, or is
 * not reached before the operation's deadline, is left for the next call. `goes_on` as above. */
MUST_CHECK struct error *maildrops_record_usage(
	struct op *op, struct maildrops *drops, bool (*goes_on)(void *context), void *context);
