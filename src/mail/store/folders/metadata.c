#include "base/sort.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/account/mover.h"
#include "mail/store/internal.h"

#include <stdlib.h>
#include "storage/commit/log_rows.h"

/* Metadata (RFC 5464). Entries are stored in the account's head, so that they change in the same
 * commit as their mailbox and appear in the log. That is why their total size is limited. */

/* The limit for one command, which keeps a commit within the size that engines accept. */
#define CHANGE_BYTES_MAX KIB(32)
/* The bytes charged for an entry in addition to its name and value. */
#define ENTRY_OVERHEAD 64

struct metadata_limits metadata_limits = {
	.value_bytes = KIB(8), .entries = 100, .account_bytes = KIB(256)};

static int compare_entries(const void *left, const void *right)
{
	const struct metadata_entry *a = left;
	const struct metadata_entry *b = right;
	int order = memcmp(&a->mailbox, &b->mailbox, sizeof(a->mailbox));
	return order ? order : slice_compare(a->name, b->name);
}

static struct error *copy_all(struct op *op, const struct head *head, void *context)
{
	struct metadata_list *list = context;
	list->count = 0;
	list->items = ARENA_ARRAY(&op->arena, struct metadata_entry, head->annotations.count + 1);
	void *value;
	struct hash_cursor cursor = {0};
	while (hash_map_next(&head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *annotation = value;
		struct metadata_entry *entry = &list->items[list->count++];
		*entry = (struct metadata_entry){
			.name = arena_dup(
				&op->arena, slice_from(annotation->key, sizeof(struct mailbox_id))),
			.value = arena_dup(&op->arena, annotation->row.value)};
		LOAD(&entry->mailbox, annotation->key, 0);
	}
	return NULL;
}

struct error *mailbox_metadata(struct op *op, struct mail_store *store, struct account_id account,
	struct metadata_list *ret_list)
{
	TRY(commit_read(op, store->commit, account, copy_all, ret_list));
	qsort(ret_list->items, ret_list->count, sizeof(*ret_list->items), compare_entries);
	return NULL;
}

struct metadata_list metadata_of(const struct metadata_list *list, struct mailbox_id mailbox)
{
	const size_t low = FIRST_INDEX_WHERE(
		i, list->count, memcmp(&list->items[i].mailbox, &mailbox, sizeof(mailbox)) >= 0);
	struct metadata_list part = {list->items + low, 0};
	while (low + part.count < list->count && ID_EQUAL(part.items[part.count].mailbox, mailbox))
		part.count++;
	return part;
}

/* ---- Changing ---- */

static struct error *does_not_fit(
	struct op *op, struct metadata_change *change, enum metadata_fault fault, const char *why)
{
	change->fault = fault;
	return op_fail(op, ERR_LIMIT, "%s", why);
}

static struct error *check_sizes(struct op *op, struct metadata_change *change)
{
	size_t bytes = 0;
	for (size_t i = 0; i < change->count; i++) {
		const struct metadata_entry *entry = &change->entries[i];
		if (entry->name.len > METADATA_NAME_MAX)
			return op_fail(op, ERR_INVALID,
				"an entry name can be at most %d octets long", METADATA_NAME_MAX);
		if (entry->value.len > metadata_limits.value_bytes)
			return does_not_fit(op, change, METADATA_TOO_LARGE, "a value is too large");
		bytes += entry->value.len;
	}
	if (bytes > MAX_OF(CHANGE_BYTES_MAX, metadata_limits.value_bytes))
		return op_fail(op, ERR_LIMIT, "too much metadata for one command");
	return NULL;
}

/* Returns the size of all metadata in the plan, and in *ret_beside the number of entries of one
 * mailbox. */
static void measure(struct op *op, struct commit_plan *plan, struct mailbox_id mailbox,
	uint64_t *ret_bytes, uint64_t *ret_beside)
{
	struct planned_annotation *all;
	size_t count;
	*ret_bytes = *ret_beside = 0;
	plan_annotations(op, plan, &all, &count);
	for (size_t i = 0; i < count; i++) {
		if (ID_EQUAL(all[i].mailbox, collection_namespace))
			continue;
		*ret_bytes += all[i].name.len + all[i].value_bytes + ENTRY_OVERHEAD;
		*ret_beside += ID_EQUAL(all[i].mailbox, mailbox);
	}
}

/* Checks the limits after this change's entries have been added to the plan. */
static struct error *check_room(
	struct op *op, struct commit_plan *plan, struct metadata_change *change)
{
	uint64_t bytes, beside;
	measure(op, plan, change->mailbox, &bytes, &beside);
	if (beside > metadata_limits.entries)
		return does_not_fit(op, change, METADATA_TOO_MANY, "there are too many entries");
	if (bytes > metadata_limits.account_bytes)
		return does_not_fit(
			op, change, METADATA_TOO_MANY, "the account has too much metadata");
	return NULL;
}

static struct error *plan_metadata(struct op *op, struct commit_plan *plan, void *context)
{
	struct metadata_change *change = context;
	const struct account_mailbox *row;
	struct buf names = buf_in(&op->arena);
	bool only_removes = true;
	change->fault = METADATA_FITS;
	TRY(plan_check_writable(op, plan));
	if (!uuid_is_nil(change->mailbox.uuid) && !change->is_elsewhere) {
		TRY(plan_live_mailbox(op, plan, change->mailbox, &row));
		/* A metadata change raises the mailbox's HIGHESTMODSEQ (RFC 7162 3.2). */
		plan_change_mailbox(plan, change->mailbox)->highest_modseq = plan_modseq(plan);
	}
	for (size_t i = 0; i < change->count; i++) {
		const struct metadata_entry *entry = &change->entries[i];
		if (entry->is_absent)
			plan_remove_annotation(plan, change->mailbox, entry->name);
		else
			plan_annotate(plan, change->mailbox, entry->name, entry->value);
		only_removes &= entry->is_absent;
		buf_slice(&names, entry->name);
	}
	if (!only_removes)
		TRY(check_room(op, plan, change));
	struct buf entry = log_entry_begin(&op->arena);
	if (change->sets_special_use) {
		plan_change_mailbox(plan, change->mailbox)->special_use = change->special_use;
		log_entry_mailbox(&entry, change->mailbox);
	}
	if (names.len)
		log_entry_metadata(&entry, change->mailbox, buf_as_slice(&names));
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *mailbox_change_metadata(struct op *op, struct mail_store *store,
	struct account_id account, struct metadata_change *change)
{
	struct commit_change commit = {
		.plan = plan_metadata, .context = change, .commits_if_noop = true};
	TRY(check_sizes(op, change));
	TRY(commit_run(op, store->commit, account, &commit));
	change->modseq = commit.modseq;
	return NULL;
}

void plan_copied_metadata(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct metadata_list *metadata, struct mailbox_id to)
{
	struct buf names = buf_in(&op->arena);
	uint64_t bytes, beside;
	uint64_t more = 0;
	measure(op, plan, to, &bytes, &beside);
	for (size_t i = 0; i < metadata->count; i++)
		more += metadata->items[i].name.len + metadata->items[i].value.len + ENTRY_OVERHEAD;
	if (!more || more > CHANGE_BYTES_MAX || bytes + more > metadata_limits.account_bytes)
		return;
	for (size_t i = 0; i < metadata->count; i++) {
		plan_annotate(plan, to, metadata->items[i].name, metadata->items[i].value);
		buf_slice(&names, metadata->items[i].name);
	}
	log_entry_metadata(entry, to, buf_as_slice(&names));
}

void plan_forget_metadata(struct op *op, struct commit_plan *plan, const struct mailbox_id *mailbox)
{
	struct planned_annotation *all;
	size_t count;
	plan_annotations(op, plan, &all, &count);
	for (size_t i = 0; i < count; i++)
		if (!mailbox || ID_EQUAL(all[i].mailbox, *mailbox))
			plan_remove_annotation(plan, all[i].mailbox, all[i].name);
}

/* ---- Change notifications ---- */

static struct error *read_modseq(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head->state.modseq;
	return NULL;
}

struct changes_reading {
	struct arena *arena;
	struct metadata_changes *news;
};

static struct error *add_changes(struct op *op, struct log_visit *visit, const struct log_row *row)
{
	const struct changes_reading *r = visit->context;
	struct log_item item;
	r->news->modseq = row->modseq;
	if (!row->row.entry.len)
		return NULL;
	struct log_reader log = log_entry_read(op, row->row.entry);
	while (log_reader_next(&log, &item))
		if (item.kind == LOG_METADATA)
			*ARENA_PUSH(r->arena, r->news->items, r->news->count) =
				(struct metadata_change_seen){
					row->modseq, item.mailbox, arena_dup(r->arena, item.names)};
	return log.err;
}

struct error *mailbox_metadata_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, struct metadata_changes *ret_news)
{
	struct changes_reading reading = {&op->arena, ret_news};
	*ret_news = (struct metadata_changes){0};
	TRY(commit_read(op, store->commit, account, read_modseq, &ret_news->modseq));
	if (ret_news->modseq <= modseq)
		return NULL;
	/* Changes that are older than the log are not reported. */
	return commit_log_visit(
		op, store->commit, account, modseq, &(struct log_visit){add_changes, &reading});
}
