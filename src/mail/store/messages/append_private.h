#pragma once

/* The steps of an append. append.c runs them for one commit, and append_several.c for many appends
 * at once. */

#include "mail/store/internal.h"
#include "mail/store/messages/threads.h"

/* One of the messages that are appended together. */
struct part {
	const struct append_request *request;
	const struct message_summary *summary;
	struct message message;
	struct body *body;   /* NULL: the message is not deduplicated */
	struct op_sent sent; /* how the content's rows were sent, for the trace */
	bool is_uploaded;    /* the message's content is already durable */
	bool is_put;         /* some of the content may be stored, even if the commit fails */
};

struct append {
	struct mail_store *store;
	const struct append_request *request; /* the first request, which names the target */
	struct append_result *result;         /* one per part */
	struct part *parts;
	size_t part_count;
	uint64_t begun_ns;             /* clock_boottime_ns() before any content is stored */
	const struct append_plan *own; /* NULL: all messages go to one mailbox */
	struct append_batch *batch;    /* NULL: not a batch */
	bool leaves_rows;              /* the caller writes the staged rows, on any engine */
	struct once once;              /* the idempotency row, as read before the commit */
	bool has_once;
	struct thread_lookup threads; /* one candidate for each part */
	/* The account's `applied` mark when `once` was read. The row covers the log up to this
	 * MODSEQ. */
	uint64_t once_applied;
};

/* ---- append.c ---- */

/* ERR_UNAVAILABLE: known damage would keep the messages out of backups. */
MUST_CHECK struct error *append_admit(struct op *op, const struct append *append);

/* Parses the messages and chooses their ids. After an error it has abandoned their content. */
MUST_CHECK struct error *append_prepare(struct op *op, struct append *append);

/* Records the outcome in the metrics and the trace. */
void append_finish(struct op *op, const struct append *append, const struct error *err);

/* ---- append_idempotency.c ---- */

/* Sets `once_applied`. Call it before the idempotency row is read. */
MUST_CHECK struct error *append_begin_key_lookup(struct op *op, struct append *append);

/* Returns how many of `threads.reads` must be read before the commit. They include the idempotency
 * row, which append_take_reads() then decodes. */
size_t append_list_reads(struct op *op, struct append *append);
MUST_CHECK struct error *append_take_reads(struct op *op, struct append *append);

/* The plan calls this first. For a duplicate, it gives the append the earlier append's result. */
MUST_CHECK struct error *append_check_duplicate(
	struct op *op, struct append *append, struct commit_plan *plan, bool *ret_is_duplicate);

/* Sets `once` and `has_once` to the latest delivery with the idempotency key, outside a plan. */
MUST_CHECK struct error *append_find_latest(struct op *op, struct append *append);

/* ---- append_content.c ---- */

/* Lets the messages refer to equal bodies and to content that was uploaded ahead. That changes
 * their ids. */
MUST_CHECK struct error *append_reuse_content(struct op *op, struct append *append);

/* Stores the content. `staged` receives the rows that are still to be written. */
MUST_CHECK struct error *append_store(
	struct op *op, struct append *append, struct mutations *staged);

/* These return a `detail` for gc_add_candidates() and append_abandon(). The first lists the content
 * of every message, and the second only content that may be stored. */
struct slice append_list_content(struct op *op, const struct append *append);
struct slice append_list_stored_content(struct op *op, const struct append *append);

/* Files content that is certainly uncommitted for garbage collection. */
void append_abandon(struct op *op, struct mail_store *store, struct slice detail);

/* ---- append_plan.c ---- */

struct commit_change append_change(
	struct op *op, struct append *append, const struct mutations *staged);
