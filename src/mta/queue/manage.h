#pragma once

/* Listing and changing queued mail, for administrators. Any node of the data centre can do it. */

#include "mta/queue/queue.h"

enum queue_phase {
	PHASE_ANY,
	PHASE_NEW,
	PHASE_DEFERRED,
	PHASE_HELD,
	PHASE_SCHEDULED,
	PHASE_DAMAGED
};

/* The names are indexed by enum queue_phase, from PHASE_NEW on, and end with NULL. */
extern const char *const queue_phase_names[];

enum queue_phase queue_recipient_phase(
	const struct queue_item *item, const struct queue_recipient *recipient);

/* Selects recipients. Every part that is set must match; ASCII case is ignored. */
struct queue_filter {
	struct uuid id;
	struct slice sender;    /* a pattern, as in format/address_filter.h */
	struct slice recipient; /* a pattern for a pending recipient */
	uint8_t phase;          /* enum queue_phase */
	uint64_t older_than_ms;
	uint64_t until_us;  /* accepted at or before this time; a flush ignores it */
	struct slice login; /* a pattern */
	struct uuid submitter;
	/* Selects the mail of a tenant: the group's owner or the login belongs to it. For mail
	 * without tenant ids, the tenant's `domains` decide. */
	struct slice domains;
	struct uuid tenant;
	bool is_only_submitted; /* only mail that the tenant's logins submitted, not forwards */
	/* The tenant that calls queue_change(), or nil for the operator. A tenant cannot change
	 * mail that is recorded as another tenant's. A tenant's hold is recorded as its own, and
	 * its other actions apply only to such holds. */
	struct uuid acting_tenant;
};

/* Does this address of queued mail, for which the tenant `recorded` was stored, belong to the
 * filter's tenant? */
bool queue_filter_owns(
	const struct queue_filter *filter, struct uuid recorded, struct slice address);

/* Does the filter select this recipient? `item` must have been listed with the same filter. */
bool queue_filter_selects(const struct queue_filter *filter, const struct queue_item *item,
	const struct queue_recipient *recipient);

/* One call covers part of the queue. Pass `next` as `after` to continue. */
struct queue_page {
	struct slice after;
	size_t limit;
	struct slice next; /* out; empty at the end */
};

/* Groups with pending recipients, by shard and due time. A group that is rescheduled between two
 * pages can appear on both. */
MUST_CHECK struct error *queue_list(struct op *op, struct queue *queue,
	const struct queue_filter *filter, struct queue_page *page, struct queue_item **ret_items,
	size_t *ret_count);

/* Returns all groups of one mail, or ERR_NOT_FOUND. */
MUST_CHECK struct error *queue_show(struct op *op, struct queue *queue, struct uuid id,
	struct queue_item **ret_items, size_t *ret_count);

enum queue_action { QUEUE_FLUSH, QUEUE_HOLD, QUEUE_RELEASE, QUEUE_DELETE, QUEUE_BOUNCE };

/* Applies the action to the matching recipients, and counts them. It cannot stop
 * an attempt that is under way. ERR_NOT_FOUND: the filter's id is not in the queue. */
MUST_CHECK struct error *queue_change(struct op *op, struct queue *queue, enum queue_action action,
	const struct queue_filter *filter, struct queue_page *page, uint64_t *ret_recipients);

/* Counts the recipients that queue_change() would count, and changes nothing. */
MUST_CHECK struct error *queue_preview(struct op *op, struct queue *queue, enum queue_action action,
	const struct queue_filter *filter, struct queue_page *page, uint64_t *ret_recipients);

/* Reads the start of a queued message, including its header. ERR_NOT_FOUND: the mail is not
 * queued. */
MUST_CHECK struct error *queue_read_start(
	struct op *op, struct queue *queue, struct uuid id, struct slice *ret_start);

bool queue_holds_outbound(void);

/* Holds the mail that a user has submitted, or releases mail that was held in this way. Mail that
 * an administrator has held stays held. `acting_tenant` is as in the filter. */
MUST_CHECK struct error *queue_hold_for_login(struct op *op, struct queue *queue,
	struct account_id account, struct uuid acting_tenant, bool holds, uint64_t *ret_recipients);

/* Flushes the mail of a tenant, including mail that a suspension holds. The call does not wait for
 * the attempts. */
MUST_CHECK struct error *queue_reconsider(
	struct op *op, struct queue *queue, struct uuid tenant, struct slice domains);

/* Like queue_reconsider(), for the mail that a user has submitted. */
MUST_CHECK struct error *queue_flush_login(
	struct op *op, struct queue *queue, struct account_id account);

/* Puts everything on hold and marks it as possibly delivered. Call it before any work starts. */
MUST_CHECK struct error *queue_hold_restored(
	struct op *op, struct queue *queue, uint64_t *ret_recipients);
/* Releases the mail that is on hold only because of queue_hold_restored(). */
MUST_CHECK struct error *queue_release_restored(struct op *op, struct queue *queue);

/* Appends the queue's health findings to `findings` as slices, one sentence each. */
MUST_CHECK struct error *queue_find_faults(
	struct op *op, struct queue *queue, struct buf *findings);

/* Counts this node's pending recipients that wait for an unreachable home, or were accepted while a
 * data centre was cut off. The count is kept in memory, so a restart forgets the recipients that do
 * not wait for a home. */
uint64_t queue_count_unreplicated(struct queue *queue);

/* ---- History, kept for seven days ---- */

struct queue_step {
	struct uuid mail;
	struct queue_event event;
	struct queue_recipient *recipients;
	size_t recipient_count;
};

struct queue_history {
	struct uuid *mails; /* every mail that the name led to, with its reports */
	size_t mail_count;
	struct queue_step *steps; /* oldest first */
	size_t step_count;
};

/* Returns the id under which queue_history() finds mail with this Message-ID. The id is a hash. For
 * mail from before the store was encrypted, the hash is not keyed (base/keyed_hash.h). */
struct uuid queue_name_of_message_id(struct slice message_id, bool is_keyed);

/* `name` is a queue id, the id of an SMTP reply, or comes from queue_name_of_message_id. */
MUST_CHECK struct error *queue_history(
	struct op *op, struct queue *queue, struct uuid name, struct queue_history *ret_history);

const char *queue_state_name(const struct queue_recipient *recipient);
/* Returns the explanation of a doubt, or NULL for DOUBT_NONE. */
const char *queue_doubt_text(enum queue_doubt doubt);
