/* Applies the account's log to a catalog. Applying an item that the catalog already reflects does
 * no harm, as long as all later items are applied after it. */

#include "mail/catalog/catalog_private.h"
#include "mail/model/log_entry.h"
#include "mail/store/store.h"

#define PAGE_ROWS 256

static struct error *apply_append(struct op *op, struct catalog_contents *contents,
	struct catalog_folder *folder, const struct log_item *item)
{
	struct message row;
	TRY(message_row_decode(
		op, item->uid, row_encode_in(&op->arena, &mailbox_message_row, &item->row), &row));
	contents_add(contents, folder, &row);
	return NULL;
}

static void apply_flags(struct catalog_contents *contents, const struct catalog_folder *folder,
	const struct log_item *item)
{
	for (uint32_t uid = uid_set_from(&item->uids, 1); uid;
		uid = uid_set_from(&item->uids, uid + 1)) {
		struct catalog_copy *copy = contents_copy(folder, uid);
		if (!copy)
			continue;
		struct keyword_set keywords =
			copy->keywords ? *copy->keywords : (struct keyword_set){0};
		uint16_t flags = copy->flags;
		flags_apply(item->mode, item->flags, &item->keywords, &flags, &keywords);
		contents_set_flags(contents, copy, flags, &keywords);
	}
}

/* Applies one log entry to the catalog. If a message has changed its thread, this clears
 * `is_whole`, because the catalog must then be loaded again. */
static struct error *apply_entry(
	struct op *op, struct catalog_log_walk *walk, const struct log_row *row)
{
	struct catalog_contents *contents = walk->context;
	const struct slice entry = row->row.entry;
	struct log_reader log = log_entry_read(op, entry);
	struct log_item item;
	while (entry.len && log_reader_next(&log, &item)) {
		struct catalog_folder *folder = contents_folder(contents, item.mailbox);
		if (!folder)
			continue;
		walk->is_whole &= item.kind != LOG_THREAD;
		if (item.kind == LOG_APPEND)
			TRY(apply_append(op, contents, folder, &item));
		if (item.kind == LOG_FLAGS)
			apply_flags(contents, folder, &item);
		for (size_t i = 0; i < item.expunged_count; i++) {
			struct catalog_copy *copy = contents_copy(folder, item.expunged[i].uid);
			if (copy)
				contents_remove(contents, copy);
		}
	}
	return log.err;
}

static struct error *take_page(struct op *op, void *context, const struct log_walk *page)
{
	struct catalog_log_walk *walk = context;
	for (size_t i = 0; i < page->count && walk->is_whole && walk->after < walk->until; i++) {
		walk->is_whole = page->rows[i].row.previous == walk->after;
		walk->after = page->rows[i].modseq;
		if (walk->is_whole)
			TRY(walk->take(op, walk, &page->rows[i]));
	}
	return walk->is_whole ? NULL
			      : op_fail(op, ERR_CANCELLED, "the rest of the log is not needed");
}

struct error *catalog_walk_log(
	struct op *op, const struct catalog *catalog, struct catalog_log_walk *walk)
{
	const struct log_taker taker = {PAGE_ROWS, take_page, walk};
	walk->is_whole = true;
	struct error *err = commit_log_each(
		op, mail_store_commit(catalog->store), catalog->owner, walk->after, &taker);
	if (err && (walk->is_whole || err->kind != ERR_CANCELLED))
		return err;
	walk->is_whole &= walk->after == walk->until;
	return NULL;
}

struct error *catalog_follow(
	struct op *op, struct catalog *catalog, const struct catalog_head *head)
{
	struct catalog_log_walk walk = {
		catalog->account_modseq, head->account_modseq, apply_entry, &catalog->contents};
	if (walk.after == walk.until)
		return NULL;
	catalog->is_loaded = false;
	TRY(contents_set_folders(op, &catalog->contents, head));
	TRY(catalog_walk_log(op, catalog, &walk));
	contents_settle(&catalog->contents);
	catalog->account_modseq = head->account_modseq;
	catalog->state = head->state;
	catalog->is_loaded = walk.is_whole;
	return NULL;
}
