/* Verifies stored content against the rows that refer to it. This finds orphans: content on no work
 * list, such as that left by a node that crashed between storing and committing.
 *
 * An audit only reports orphans, and then walks the messages, to find those whose content is
 * missing. Orphan collection (the tidy task) files old orphans as candidates for reclaim.c, which
 * checks them again after another grace period. README.md gives the order of the checks. */

#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/world.h"
#include "storage/bucket/blob_owner.h"
#include "storage/commit/gone_back.h"
#include "storage/commit/unreadable.h"
#include "mail/store/follow.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/store/content/held_content.h"
#include "mail/gc/orphan_guard.h"
#include "mail/repair/internal.h"
#include "mail/gc/candidates.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"

#define PAGE BATCH_LIMIT(512)
#define MESSAGES_PAGE 64 /* each message costs a request to the content store */

#define NOT_EXCLUSIVE \
	"the object store may hold another installation's mail; see holdfastctl health"
#define TOO_MANY "over 10% and over 100 of the objects look orphaned; see holdfastctl health"

/* A message whose content is old, and which has no location and is not a candidate. */
struct orphan {
	struct blob_id blob;
	struct message_id message;
	struct uuid account; /* the account that may still own it; nil if it has no summary */
};

struct audit {
	struct mail_store *store;
	struct hash_map candidates; /* message_id or blob_id -> non-NULL */
	bool knows_candidates;      /* `candidates` was reloaded during this page */
	uint64_t collect_before_us; /* collect orphans stored before this time; 0: only report */
	bool is_forced;
	bool is_collecting; /* orphan collection is in its second pass */
	struct unreadable_accounts unread;

	/* The state of the current page. */
	struct audit_report report;
	struct hash_map mailboxes; /* mailbox_id -> non-NULL: the mailbox exists */
	struct orphan *orphans;    /* in the operation's arena; those of one blob are adjacent */
	size_t orphan_count, orphan_capacity;
};

static struct error *load_candidates(struct op *op, struct audit *a, struct bucket_id id)
{
	struct bucket bucket;
	TRY(bucket_read(op, a->store->engine, &blob_candidate_table, id, &bucket));
	for (size_t i = 0; i < bucket.count; i++) {
		struct blob_candidate candidate;
		struct error *err =
			row_decode(op, &blob_candidate_row, bucket.pending[i].value, &candidate);
		hash_map_put(&a->candidates, slice_from(bucket.pending[i].key, 1), a->store);
		/* A damaged candidate's key still names the message, but its blob is unknown. */
		if (err && err->kind == ERR_CORRUPT)
			continue;
		TRY(err);
		hash_map_put(&a->candidates, uuid_as_slice(&candidate.blob_id), a->store);
	}
	return NULL;
}

static struct error *find_candidates(struct op *op, struct audit *a)
{
	struct bucket_id *ids;
	size_t count;
	/* Another node's clock may be ahead. */
	const uint64_t until_us = clock_realtime_us() + 86400 * US_PER_S;
	TRY(candidates_list(op, a->store, until_us, &ids, &count));
	for (size_t i = 0; i < count; i++)
		TRY(load_candidates(op, a, ids[i]));
	TRY(candidates_list_later(op, a->store, until_us, &ids, &count));
	for (size_t i = 0; i < count; i++)
		TRY(load_candidates(op, a, ids[i]));
	return NULL;
}

/* ---- Message locations ---- */

struct search_for_mailbox {
	struct mailbox_id id;
	bool has_gone;
};

/* A mailbox counts as gone only if the message counts of the remaining mailboxes add up to the
 * account's. Otherwise the mailbox's row may just be lost. */
static struct error *check_mailbox_gone(struct op *op, const struct head *head, void *context)
{
	struct search_for_mailbox *search = context;
	struct hash_cursor cursor = {0};
	uint64_t messages = 0;
	void *value;
	while (hash_map_next(&head->mailboxes, &cursor, NULL, &value)) {
		const struct head_mailbox *mailbox = value;
		messages += mailbox->row.deleted_modseq ? 0 : mailbox->row.messages;
	}
	search->has_gone = !head_mailbox(head, search->id) && messages == head->state.used_count;
	return NULL;
}

/* Is the account damaged? Such an account needs the operator's repair, and must not hold up the
 * audit. */
static bool needs_repair(struct audit *a, struct account_id account, const struct error *err)
{
	return err && (err->kind == ERR_CORRUPT || commit_has_gone_back(a->store->commit, account));
}

static struct error *mailbox_has_gone(struct op *op, struct audit *a, struct account_id account,
	struct mailbox_id mailbox, bool *ret_gone)
{
	struct arena *arena = &op->arena;
	struct engine_row row;
	struct search_for_mailbox search = {.id = mailbox};
	bool found = hash_map_find(&a->mailboxes, ID_SLICE(mailbox)) != NULL;
	*ret_gone = false;
	if (found)
		return NULL;
	TRY(engine_get(a->store->engine, op, &account_table, key_account(arena, account, 0),
		key_account_row(arena, ACCOUNT_MAILBOX, ID_SLICE(mailbox)), READ_NORMAL, &found,
		&row));
	if (found) {
		hash_map_put(&a->mailboxes, ID_SLICE(mailbox), a);
		return NULL;
	}
	struct error *err = commit_read(op, a->store->commit, account, check_mailbox_gone, &search);
	/* If the account is missing or damaged, the mailbox is not known to be gone. */
	if (err && err->kind != ERR_NOT_FOUND && !needs_repair(a, account, err))
		return err;
	*ret_gone = !err && search.has_gone;
	return NULL;
}

/* For a damaged summary, sets *ret_damaged and clears *ret_found. */
static struct error *find_summary(struct op *op, struct audit *a, struct slice message,
	bool *ret_found, bool *ret_damaged, struct message_summary_columns *ret_summary)
{
	struct engine_row row;
	*ret_damaged = false;
	TRY(engine_get(a->store->engine, op, &message_table, message,
		key_kind_row(&op->arena, MESSAGE_SUMMARY), READ_NORMAL, ret_found, &row));
	if (!*ret_found)
		return NULL;
	struct error *err = row_decode(op, &message_summary_row, row.value, ret_summary);
	*ret_found = !err;
	*ret_damaged = err && err->kind == ERR_CORRUPT;
	return *ret_damaged ? NULL : err;
}

/* Is this location row stale? If a message's row in mailbox_message was lost, deleting the mailbox
 * leaves its location row behind. The location is stale only if that mailbox is known to be gone.
 * Without a readable summary we do not know the account, so the location counts as live and the
 * content stays. */
static struct error *location_is_stale(struct op *op, struct audit *a, struct slice message,
	const struct engine_row *place, bool *ret_gone)
{
	struct message_summary_columns summary;
	struct reader key = reader_of(slice_from(place->key, 1));
	struct mailbox_id mailbox;
	bool found;
	bool is_damaged;
	*ret_gone = false;
	if (!uuid_from_slice(reader_bytes(&key, sizeof(mailbox.uuid)), &mailbox.uuid) ||
		hash_map_find(&a->mailboxes, ID_SLICE(mailbox)))
		return NULL;
	TRY(find_summary(op, a, message, &found, &is_damaged, &summary));
	return found ? mailbox_has_gone(
			       op, a, (struct account_id){summary.account_id}, mailbox, ret_gone)
		     : NULL;
}

/* Sets *ret_has if the message has a location that is not stale. If `out` is not NULL, adds
 * deletions of the stale ones to it. */
static struct error *check_locations(
	struct op *op, struct audit *a, struct slice message, bool *ret_has, struct mutations *out)
{
	struct engine_rows rows;
	*ret_has = false;
	TRY(engine_scan(a->store->engine, op, &message_table, message,
		key_kind_row(&op->arena, MESSAGE_LOCATION),
		key_kind_row(&op->arena, MESSAGE_LOCATION + 1), SIZE_MAX, false, READ_NORMAL,
		&rows));
	for (size_t i = 0; i < rows.count && (out || !*ret_has); i++) {
		bool has_gone;
		TRY(location_is_stale(op, a, message, &rows.rows[i], &has_gone));
		*ret_has |= !has_gone;
		if (out && has_gone)
			mutations_delete(out, &message_table, arena_dup(&op->arena, message),
				rows.rows[i].key, rows.rows[i].version);
	}
	return NULL;
}

static struct error *has_location(
	struct op *op, struct audit *a, struct slice message, bool *ret_has)
{
	return check_locations(op, a, message, ret_has, NULL);
}

/* ---- Owners ---- */

/* Skips an account that needs a repair. The account is assumed to own the message, so the
 * message is kept, and the audit continues. */
static struct error *skip_damaged_account(struct op *op, struct audit *a, struct account_id account,
	struct error *err, bool *inout_has_owner)
{
	if (!needs_repair(a, account, err))
		return err;
	if (unreadable_add(&a->unread, account))
		log_error(op, "audit-account-unread", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, err));
	*inout_has_owner = true;
	return NULL;
}

/* Could the message be committed although it has no location row? It could while its account has
 * unapplied changes. A message without a summary cannot, because the summary is written before or
 * with the commit. */
static struct error *may_have_owner(struct op *op, struct audit *a, struct message_id message,
	struct uuid *ret_account, bool *ret_may)
{
	bool found;
	struct message_summary_columns summary;
	*ret_account = (struct uuid){0};
	/* A damaged summary sets *ret_may, because the account is unknown. */
	TRY(find_summary(op, a, ID_SLICE(message), &found, ret_may, &summary));
	if (!found)
		return NULL;
	*ret_account = summary.account_id;
	struct account_id account = {summary.account_id};
	return skip_damaged_account(
		op, a, account, account_has_unapplied(op, a->store, account, ret_may), ret_may);
}

/* Fences earlier commits with an empty one. The content is too old for a new commit to accept it.
 * But a commit that was sent in time may have reached only a minority of replicas, and a later
 * Paxos round could still complete it. Our commit either completes it or rules it out. Sets
 * *ret_may if we cannot fence: the account's home is elsewhere, or the account is damaged. */
static struct error *end_earlier_commits(
	struct op *op, struct audit *a, struct account_id account, bool *ret_may)
{
	struct account_status facts = {.is_here = true};
	uint64_t modseq;
	struct error *err = account_status_get(op, a->store, account, &facts);
	*ret_may = !facts.is_here;
	if (!err && facts.is_here)
		err = step_modseq(op, a->store, account, &modseq);
	return err && err->kind == ERR_NOT_FOUND
		       ? NULL
		       : skip_damaged_account(op, a, account, err, ret_may);
}

static struct error *check_orphan(struct op *op, struct audit *a, struct blob_id blob,
	struct message_id message, bool *ret_has_owner)
{
	struct orphan orphan = {.blob = blob, .message = message};
	TRY(may_have_owner(op, a, message, &orphan.account, ret_has_owner));
	if (!*ret_has_owner && !uuid_is_nil(orphan.account)) {
		TRY(end_earlier_commits(op, a, (struct account_id){orphan.account}, ret_has_owner));
		if (!*ret_has_owner)
			TRY(may_have_owner(op, a, message, &orphan.account, ret_has_owner));
	}
	/* A change that was applied since the caller read the locations has written its location by
	 * now. */
	if (!*ret_has_owner)
		TRY(has_location(op, a, ID_SLICE(message), ret_has_owner));
	if (!*ret_has_owner)
		*ARENA_PUSH_SIZED(&op->arena, a->orphans, a->orphan_count, a->orphan_capacity) =
			orphan;
	return NULL;
}

/* A blob is an orphan only if neither the message with its id nor any message that shares it may
 * belong to an account. */
static struct error *find_orphans(
	struct op *op, struct audit *a, struct blob_id blob, const struct sharers *refs)
{
	bool has_owner;
	size_t before = a->orphan_count;
	if (blob_put_us(blob) >= a->collect_before_us)
		return NULL;
	TRY(check_orphan(op, a, blob, (struct message_id){blob.uuid}, &has_owner));
	for (size_t i = 0; i < refs->count && !has_owner; i++)
		TRY(check_orphan(op, a, blob, refs->messages[i], &has_owner));
	if (has_owner)
		a->orphan_count = before;
	return NULL;
}

/* Searches the account's mailboxes for its orphans, because a location row may have been lost. */
static struct error *find_owned(
	struct op *op, struct audit *a, struct account_id account, struct hash_map *inout_owned)
{
	struct hash_map wanted = {0};
	bool owns_all = false;
	for (size_t i = 0; i < a->orphan_count; i++)
		if (uuid_equal(a->orphans[i].account, account.uuid))
			hash_map_put(&wanted, ID_SLICE(a->orphans[i].message), a);
	struct error *err = skip_damaged_account(op, a, account,
		restore_locations(op, a->store, account, &wanted, inout_owned), &owns_all);
	struct hash_cursor cursor = {0};
	struct slice message;
	while (owns_all && hash_map_next(&wanted, &cursor, &message, NULL))
		hash_map_put(inout_owned, message, a);
	hash_map_done(&wanted);
	return err;
}

static struct error *find_all_owned(struct op *op, struct audit *a, struct hash_map *inout_owned)
{
	struct hash_map asked = {0};
	struct error *err = NULL;
	for (size_t i = 0; i < a->orphan_count && !err; i++) {
		struct account_id account = {a->orphans[i].account};
		if (uuid_is_nil(account.uuid) || hash_map_put(&asked, ID_SLICE(account), a))
			continue;
		/* The arena is released after each account, because the search reads its whole
		 * log. */
		struct arena_mark mark = arena_mark(&op->arena);
		err = find_owned(op, a, account, inout_owned);
		if (!err)
			arena_release(&op->arena, mark);
	}
	hash_map_done(&asked);
	return err;
}

/* ---- Filing orphans as candidates ---- */

/* Files the orphaned messages of one blob as candidates, unless one has gained a location. */
static struct error *file_content(
	struct op *op, struct audit *a, const struct orphan *orphans, size_t count)
{
	struct buf detail = buf_in(&op->arena);
	bool has_location;
	/* Only the second pass files orphans, and only old ones (invariant 10 of README.md). */
	INVARIANT(a->is_collecting && blob_put_us(orphans->blob) < a->collect_before_us);
	struct mutations places = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		TRY(check_locations(op, a, ID_SLICE(orphans[i].message), &has_location, &places));
		if (has_location)
			return NULL;
		buf_append(&detail, ID_SLICE(orphans[i].message));
		buf_append(&detail, ID_SLICE(orphans[i].blob));
		buf_append(&detail, uuid_as_slice(&orphans[i].account));
	}
	log_warn(op, "content-orphaned", FIELD_ID("blob", op, orphans->blob.uuid));
	a->report.left++;
	TRY(engine_write(a->store->engine, op, places.items, places.count, DURABLE));
	return gc_add_candidates(op, a->store->engine, buf_as_slice(&detail));
}

static struct error *file_orphans(struct op *op, struct audit *a)
{
	struct hash_map owned = {0};
	struct error *err = find_all_owned(op, a, &owned);
	for (size_t i = 0, next; i < a->orphan_count && !err; i = next) {
		bool is_owned = false;
		for (next = i; next < a->orphan_count &&
			       ID_EQUAL(a->orphans[next].blob, a->orphans[i].blob);
			next++)
			is_owned |=
				hash_map_find(&owned, ID_SLICE(a->orphans[next].message)) != NULL;
		a->report.orphaned -= is_owned;
		a->report.live += is_owned;
		if (!is_owned)
			err = file_content(op, a, &a->orphans[i], next - i);
	}
	hash_map_done(&owned);
	return err;
}

/* ---- All content ---- */

/* Is the blob, or a message that shares it, a candidate? A list from an earlier page is enough for
 * a yes. Before answering no, this reloads the list once per page, because mail is deleted during
 * the walk. */
static struct error *is_candidate(struct op *op, struct audit *a, struct blob_id blob,
	const struct sharers *refs, bool *ret_is)
{
	*ret_is = hash_map_find(&a->candidates, ID_SLICE(blob)) != NULL;
	for (size_t i = 0; i < refs->count && !*ret_is; i++)
		*ret_is = hash_map_find(&a->candidates, ID_SLICE(refs->messages[i])) != NULL;
	if (*ret_is || a->knows_candidates)
		return NULL;
	hash_map_done(&a->candidates);
	hash_map_init(&a->candidates);
	TRY(find_candidates(op, a));
	a->knows_candidates = true;
	return is_candidate(op, a, blob, refs, ret_is);
}

/* Restores a message's lost reference to a shared blob, which would otherwise look orphaned. The
 * message's own part is inline content, which is listed first, so this happens before the walk
 * reaches the shared blob. */
static struct error *restore_reference(
	struct op *op, struct audit *a, struct message_id message, bool is_live, bool is_waiting)
{
	struct message_summary_columns summary;
	bool found;
	bool is_damaged;
	TRY(find_summary(op, a, ID_SLICE(message), &found, &is_damaged, &summary));
	if (!found || uuid_equal(summary.blob_id, message.uuid))
		return NULL;
	struct blob_id shared = {summary.blob_id};
	struct account_id account = {summary.account_id};
	struct engine_row gone;
	bool is_committed = is_live;
	if (!is_live)
		TRY(engine_get(a->store->engine, op, &message_table, ID_SLICE(message),
			key_kind_row(&op->arena, MESSAGE_DELETION), READ_NORMAL, &is_committed,
			&gone));
	if (!is_committed && (is_waiting || uuid_made_at_us(message.uuid) >= a->collect_before_us))
		return NULL; /* the delivery was abandoned, or may still be running */
	TRY(sharer_is_recorded(op, a->store->engine, shared, message, &found));
	if (found)
		return NULL;
	log_warn(op, "reference-restored", FIELD_ID("message", op, message.uuid));
	if (is_committed)
		TRY(sharers_protect_blob(op, a->store->engine, shared, account));
	return sharer_record(op, a->store->engine, shared, message, account);
}

static struct error *audit_blob(struct op *op, struct audit *a, struct blob_id blob)
{
	struct sharers refs = {0};
	bool is_live;
	/* A deduplicated body is not an orphan while a new message may still come to share it. */
	bool is_waiting = blob_may_gain_sharers(blob);
	TRY(has_location(op, a, ID_SLICE(blob), &is_live));
	if (!is_live)
		TRY(content_is_held(op, a->store->engine, blob, &is_live));
	if (!is_live)
		TRY(sharers_list(op, a->store->engine, blob, SIZE_MAX, &refs));
	for (size_t i = 0; i < refs.count && !is_live; i++)
		TRY(has_location(op, a, ID_SLICE(refs.messages[i]), &is_live));
	if (!is_live && !is_waiting)
		TRY(is_candidate(op, a, blob, &refs, &is_waiting));
	/* A maildrop message that was delivered during a network partition may have its hold in
	 * another data centre only, because holds are not resent. */
	if (!is_live && !is_waiting && a->store->maildrops)
		TRY(content_is_held_anywhere(op, a->store->engine, blob, &is_live));
	if (a->collect_before_us && blob_is_inline(blob))
		TRY(restore_reference(op, a, (struct message_id){blob.uuid}, is_live, is_waiting));
	a->report.blobs++;
	a->report.live += is_live;
	a->report.waiting += !is_live && is_waiting;
	if (is_live || is_waiting)
		return NULL;
	a->report.orphaned++;
	if (a->collect_before_us)
		return a->is_collecting ? find_orphans(op, a, blob, &refs) : NULL;
	log_warn(op, "content-orphaned", FIELD_ID("blob", op, blob.uuid));
	return NULL;
}

static struct error *content_page(
	struct op *op, struct audit *a, struct uuid *inout_last, size_t *ret_count)
{
	struct blob_id *blobs;
	struct slice after = uuid_is_nil(*inout_last) ? SLICE_NONE : uuid_as_slice(inout_last);
	TRY(blob_list(a->store->blobs, op, after, PAGE, &blobs, ret_count));
	for (size_t i = 0; i < *ret_count; i++)
		TRY(audit_blob(op, a, blobs[i]));
	if (*ret_count)
		*inout_last = blobs[*ret_count - 1].uuid;
	bool is_exclusive = true;
	if (a->orphan_count)
		TRY(blob_is_exclusive(a->store->blobs, op, &is_exclusive));
	if (is_exclusive)
		return file_orphans(op, a);
	a->report.refused = NOT_EXCLUSIVE;
	*ret_count = 0;
	return NULL;
}

/* Decides, between the two passes of orphan collection, whether to collect. Sets `is_collecting`,
 * or the reason for a refusal. */
static struct error *decide_collection(
	struct op *op, struct audit *a, const struct audit_report *counted)
{
	struct mail_store *store = a->store;
	bool is_exclusive;
	bool is_safe = true;
	if (a->is_forced)
		TRY(blob_owner_trust(op, store->blobs->owner));
	TRY(blob_is_exclusive(store->blobs, op, &is_exclusive));
	if (!is_exclusive)
		a->report.refused = NOT_EXCLUSIVE;
	else if (a->is_forced)
		TRY(orphan_guard_clear(op, store->engine));
	else
		TRY(orphan_guard_judge(
			op, store->engine, counted->blobs, counted->orphaned, &is_safe));
	if (!is_safe)
		a->report.refused = TOO_MANY;
	a->is_collecting = !a->report.refused && counted->orphaned;
	return NULL;
}

/* Processes one page of orphan collection. The first pass only counts, and the second files
 * candidates. */
static struct error *tidy_page(struct op *op, struct audit *a, const struct audit_report *counted,
	struct audit_position *inout_at, size_t *ret_count)
{
	a->is_collecting = inout_at->is_at_messages;
	TRY(content_page(op, a, &inout_at->last, ret_count));
	if (!*ret_count && !a->is_collecting) {
		TRY(decide_collection(op, a, counted));
		if (a->is_collecting) {
			*inout_at = (struct audit_position){.is_at_messages = true};
			TRY(content_page(op, a, &inout_at->last, ret_count));
		}
	}
	if (a->report.refused)
		log_warn(op, "orphans-not-collected", FIELD_TEXT("because", a->report.refused));
	return NULL;
}

/* ---- All messages ---- */

static void read_uncached(struct op *op, struct audit *a, struct blob_part *parts, size_t count)
{
	OP_MODE(op, bypasses_cache, true);
	blob_read_many(a->store->blobs, op, parts, count);
}

static bool is_missing_or_damaged(const struct blob_part *part)
{
	return part->err && (part->err->kind == ERR_NOT_FOUND || part->err->kind == ERR_CORRUPT);
}

/* Does this content have a hold, and is it really lost? Content that is missing here may be stored
 * in another data centre, or its hold may have been released there. */
static struct error *is_held_and_lost(
	struct op *op, struct audit *a, struct blob_id blob, bool *ret_is)
{
	struct engine *engine = a->store->engine;
	struct slice byte;
	TRY(content_is_held(op, engine, blob, ret_is));
	if (!*ret_is || !engine->has_remote_datacenters)
		return NULL;
	struct error *err = content_is_held_anywhere(op, engine, blob, ret_is);
	if (!err && *ret_is)
		err = read_content(op, a->store, (struct message_id){blob.uuid}, blob, 0, 1, &byte);
	*ret_is = err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT);
	return *ret_is || !err || error_is_outage(err) ? NULL : err;
}

/* A message's summary may be written before its content, but a location never is. So the content is
 * read again after a location or a hold has been found, and only a second miss counts. */
static struct error *check_suspect(struct op *op, struct audit *a, struct message_id message,
	struct blob_id blob, bool *ret_is)
{
	struct blob_part part = {.id = blob, .length = 1};
	struct message_summary_columns summary;
	bool found;
	bool is_damaged;
	TRY(has_location(op, a, ID_SLICE(message), ret_is));
	bool is_placed = *ret_is;
	if (!is_placed)
		TRY(is_held_and_lost(op, a, blob, ret_is));
	if (!*ret_is)
		return NULL;
	read_uncached(op, a, &part, 1);
	*ret_is = is_missing_or_damaged(&part);
	if (!*ret_is)
		return part.err;
	TRY(find_summary(op, a, ID_SLICE(message), &found, &is_damaged, &summary));
	struct uuid account = found ? summary.account_id : (struct uuid){0};
	a->report.suspect++;
	if (!is_placed)
		held_content_note_lost();
	log_error(op, "content-suspect", FIELD_ID("account", op, account),
		FIELD_ID("message", op, message.uuid), FIELD_ID("blob", op, blob.uuid),
		FIELD_ERROR(op, part.err));
	return NULL;
}

/* One-byte reads of the content of a page of messages. Those of one message are adjacent. */
struct probes {
	struct blob_part parts[2 * MESSAGES_PAGE];
	struct message_id owners[2 * MESSAGES_PAGE];
	size_t count;
};

static void add_probe(struct probes *probes, struct message_id message, struct uuid blob)
{
	probes->owners[probes->count] = message;
	probes->parts[probes->count++] = (struct blob_part){.id.uuid = blob, .length = 1};
}

/* Only a message whose own part is inline can share a blob, so only its summary is read. */
static struct error *add_probes(
	struct op *op, struct audit *a, struct message_id message, struct probes *probes)
{
	struct message_summary_columns summary;
	bool found;
	bool is_damaged;
	add_probe(probes, message, message.uuid);
	if (!blob_is_inline((struct blob_id){message.uuid}))
		return NULL;
	TRY(find_summary(op, a, ID_SLICE(message), &found, &is_damaged, &summary));
	if (found && !uuid_equal(summary.blob_id, message.uuid))
		add_probe(probes, message, summary.blob_id);
	return NULL;
}

static struct error *messages_page(
	struct op *op, struct audit *a, struct uuid *inout_last, size_t *ret_count)
{
	struct slice *messages;
	struct probes *probes = ARENA_NEW(&op->arena, struct probes);
	struct slice after = uuid_is_nil(*inout_last) ? SLICE_NONE : uuid_as_slice(inout_last);
	TRY(engine_partitions(a->store->engine, op, &message_table, after,
		BATCH_LIMIT(MESSAGES_PAGE), &messages, ret_count));
	if (!*ret_count)
		return NULL;
	for (size_t i = 0; i < *ret_count; i++) {
		if (!uuid_from_slice(messages[i], inout_last))
			return op_fail(op, ERR_CORRUPT, "a message has an id of %zu bytes",
				messages[i].len);
		TRY(add_probes(op, a, (struct message_id){*inout_last}, probes));
	}
	read_uncached(op, a, probes->parts, probes->count);
	bool is_suspect = false;
	for (size_t i = 0; i < probes->count; i++) {
		const struct blob_part *part = &probes->parts[i];
		is_suspect = is_suspect && ID_EQUAL(probes->owners[i], probes->owners[i - 1]);
		if (!is_missing_or_damaged(part))
			TRY(part->err);
		else if (!is_suspect)
			TRY(check_suspect(op, a, probes->owners[i], part->id, &is_suspect));
	}
	return NULL;
}

/* ---- The walk ---- */

struct audit *audit_begin(struct mail_store *store, uint64_t grace_us)
{
	struct audit *audit = HEAP_NEW(struct audit);
	uint64_t now_us = clock_realtime_us();
	audit->store = store;
	audit->collect_before_us = grace_us && now_us > grace_us ? now_us - grace_us : 0;
	return audit;
}

void audit_end(struct audit *audit)
{
	if (!audit)
		return;
	hash_map_done(&audit->candidates);
	hash_map_done(&audit->mailboxes);
	free(audit);
}

void audit_force(struct audit *audit)
{
	audit->is_forced = true;
}

static struct error *check_page(
	struct op *op, struct audit *a, struct audit_position *inout_at, size_t *ret_count)
{
	if (!inout_at->is_at_messages) {
		TRY(content_page(op, a, &inout_at->last, ret_count));
		if (*ret_count)
			return NULL;
		*inout_at = (struct audit_position){.is_at_messages = true};
	}
	return messages_page(op, a, &inout_at->last, ret_count);
}

struct error *audit_page(struct op *op, struct audit *audit, struct audit_position *inout_at,
	size_t *ret_count, struct audit_report *inout_report)
{
	struct audit_position at = *inout_at;
	const struct audit_report *report = &audit->report;
	audit->report = (struct audit_report){0};
	audit->knows_candidates = false;
	audit->orphans = NULL;
	audit->orphan_count = audit->orphan_capacity = 0;
	hash_map_done(&audit->mailboxes);
	hash_map_init(&audit->mailboxes);
	if (audit->collect_before_us)
		TRY(tidy_page(op, audit, inout_report, &at, ret_count));
	else
		TRY(check_page(op, audit, &at, ret_count));
	if (audit->is_collecting && !inout_at->is_at_messages)
		*inout_report = (struct audit_report){.left = inout_report->left};
	*inout_at = at;
	inout_report->refused = report->refused;
	inout_report->blobs += report->blobs;
	inout_report->live += report->live;
	inout_report->waiting += report->waiting;
	inout_report->orphaned += report->orphaned;
	inout_report->left += report->left;
	inout_report->suspect += report->suspect;
	return NULL;
}
