/* Handles the changes that an account's old home made after the failover, other than new mail.
 * Revoked rights and the outbox are carried over. The rest is dropped and counted, and logged if
 * the user may want to redo it. */

#include "mail/merge/internal.h"

#include "base/log.h"
#include "base/world.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/folders/acl.h"

#define LOG_PAGE BATCH_LIMIT(1000)

struct grant_key {
	struct mailbox_id folder;
	struct account_id grantee;
};

struct late {
	struct mail_store *store;
	struct account_id account;
	const struct account_homes *homes;
	const struct source *source;
	struct hash_map grants; /* struct grant_key -> non-NULL: the ACL entries that changed */
	struct dropped *dropped;
};

/* ---- The log ---- */

static void log_dropped(
	struct op *op, const struct late *late, const char *change, struct slice name)
{
	log_warn(op, "merge-change-dropped", FIELD_SLICE("address", late->source->state.address),
		FIELD_TEXT("change", change), FIELD_SLICE("name", name));
}

static struct error *describe_item(
	struct op *op, const struct late *late, const struct log_item *item)
{
	static const char *const changes[] = {[NOTICE_CREATED] = "folder created",
		[NOTICE_RENAMED] = "folder renamed",
		[NOTICE_DELETED] = "folder deleted",
		[NOTICE_ACL] = "ACL changed"};
	struct document_ref document;
	if (item->kind == LOG_NOTICE && item->notice.kind < ARRAY_SIZE(changes) &&
		changes[item->notice.kind])
		log_dropped(op, late, changes[item->notice.kind], item->notice.path);
	TRY(document_in_log(op, item, &document));
	if (document.name.len)
		log_dropped(op, late, "document changed", document.name);
	return NULL;
}

static struct error *take_row(struct op *op, struct late *late, const struct log_row *row)
{
	struct log_reader reader = log_entry_read(op, row->row.entry);
	struct log_item item;
	struct dropped has = {0};
	reader.wants_taken = reader.wants_account_rows = reader.wants_notices = true;
	while (log_reader_next(&reader, &item)) {
		if (item.kind == LOG_TAKEN)
			return NULL;
		has.flags |= item.kind == LOG_FLAGS;
		has.removals |= item.kind == LOG_EXPUNGE && item.is_deletion;
		has.copies |= item.kind == LOG_APPEND && item.row.first_uid;
		has.folders |= item.kind == LOG_MAILBOX || item.kind == LOG_METADATA;
		/* A change of a document, such as the Sieve scripts, is logged only as an
		 * annotation row. */
		has.folders |= item.account_row.key.len &&
			       AT(item.account_row.key, 0) == ACCOUNT_ANNOTATION;
		for (size_t i = 0; item.kind == LOG_GRANTS && i < item.grant_count; i++) {
			const struct grant_key key = {item.mailbox, item.grants[i].account};
			hash_map_put(&late->grants, slice_of(&key, sizeof(key)), late);
		}
		TRY(describe_item(op, late, &item));
	}
	late->dropped->flags += has.flags;
	late->dropped->removals += has.removals;
	late->dropped->copies += has.copies;
	late->dropped->folders += has.folders;
	return reader.err;
}

static struct error *take_page(struct op *op, void *context, const struct log_walk *page)
{
	for (size_t i = 0; i < page->count; i++)
		if (page->rows[i].row.entry.len)
			TRY(take_row(op, context, &page->rows[i]));
	return NULL;
}

/* ---- Revocations ---- */

struct live_folder {
	struct mailbox_id id;
	struct slice path; /* the path, for a folder that the merge has created */
	struct slice acl;
};

static struct error *read_live_folder(struct op *op, const struct head *head, void *context)
{
	struct live_folder *live = context;
	const struct head_mailbox *folder = head_mailbox(head, live->id);
	if (!folder || folder->row.deleted_modseq)
		folder = head_mailbox_at(head, live->path);
	if (!folder)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	live->id = folder->id;
	live->acl = arena_dup(&op->arena, folder->row.acl);
	return NULL;
}

static struct mailbox_id live_successor(const struct late *late, struct mailbox_id id)
{
	uint32_t generation = late->source->generation;
	for (const struct generation *later = late->homes->items; later <= late->homes->live;
		later++)
		if (later->is_open && later->last.generation > generation &&
			later->opening.source == generation) {
			generation = later->last.generation;
			id = successor_folder(generation_id(late->account, generation), id);
		}
	return id;
}

static struct error *revoke_rights(struct op *op, struct late *late,
	const struct source_folder *folder, struct mailbox_id live, struct acl_entry entry)
{
	const struct grant_key key = {folder->id, entry.account};
	if (!entry.rights || !hash_map_find(&late->grants, slice_of(&key, sizeof(key))))
		return NULL;
	const struct acl_change change = {.by = late->account,
		.mailbox = live,
		.entry = entry,
		.mode = entry.is_negative ? ACL_ADD : ACL_REMOVE};
	late->dropped->revoked++;
	return mailbox_change_acl(op, late->store, late->account, &change);
}

/* Where the old home has changed an ACL entry, the grantee keeps only the rights that both
 * generations grant. */
static struct error *revoke_in_folder(
	struct op *op, struct late *late, const struct source_folder *folder)
{
	struct live_folder live = {live_successor(late, folder->id), folder->row.path};
	struct acl old = {0}, now;
	op_require_fresh_reads(op);
	TRY(commit_read(op, late->store->commit, late->account, read_live_folder, &live));
	TRY(acl_read(op, live.acl, &now));
	if (!folder->row.deleted_modseq)
		TRY(acl_read(op, folder->row.acl, &old));
	for (size_t i = 0; i < now.count; i++) {
		struct acl_entry entry = now.entries[i];
		entry.rights &= ~acl_entry_rights(&old, entry.account, false);
		if (!entry.is_negative)
			TRY(revoke_rights(op, late, folder, live.id, entry));
	}
	for (size_t i = 0; i < old.count; i++) {
		struct acl_entry entry = old.entries[i];
		entry.rights &= ~acl_entry_rights(&now, entry.account, true);
		if (entry.is_negative)
			TRY(revoke_rights(op, late, folder, live.id, entry));
	}
	return NULL;
}

static const struct source_folder *find_folder(const struct source *source, struct mailbox_id id)
{
	for (size_t i = 0; i < source->folder_count; i++)
		if (ID_EQUAL(source->folders[i].id, id))
			return &source->folders[i];
	return NULL;
}

/* Deleting a folder revokes its ACL too. */
static struct error *revoke_all(struct op *op, struct late *late)
{
	struct hash_cursor cursor = {0};
	struct slice stored;
	while (hash_map_next(&late->grants, &cursor, &stored, NULL)) {
		struct source_folder deleted = {.row = {.path = SLICE(""), .deleted_modseq = 1}};
		struct arena_mark mark = arena_mark(&op->arena);
		LOAD(&deleted.id, stored, 0);
		const struct source_folder *folder = find_folder(late->source, deleted.id);
		struct error *err = op_release(op, mark,
			revoke_in_folder(op, late,
				folder && !folder->row.deleted_modseq ? folder : &deleted));
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

/* ---- The outbox ---- */

size_t plan_outbox_of(struct commit_plan *plan, const struct source *source)
{
	size_t added = 0;
	for (size_t i = 0; i < source->outbox_count; i++) {
		if (plan_has_intent(plan, source->outbox[i].operation_id))
			continue;
		plan_put_intent(plan, source->outbox[i].operation_id, &source->outbox[i].row);
		added++;
	}
	return added;
}

static struct error *plan_outbox(struct op *op, struct commit_plan *plan, void *context)
{
	const struct late *late = context;
	const struct buf entry = log_entry_begin(&op->arena);
	if (plan_outbox_of(plan, late->source))
		plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *late_changes_merge(struct op *op, struct mail_store *store, struct account_id account,
	const struct account_homes *homes, const struct source *source, uint64_t modseq,
	struct dropped *ret_dropped)
{
	struct late late = {store, account, homes, source, .dropped = ret_dropped};
	const struct log_taker taker = {LOG_PAGE, take_page, &late};
	struct commit_change outbox = {.plan = plan_outbox, .context = &late};
	*ret_dropped = (struct dropped){0};
	hash_map_init(&late.grants);
	struct error *err = commit_log_each(op, store->commit, source->pin, modseq, &taker);
	if (!err)
		err = revoke_all(op, &late);
	hash_map_done(&late.grants);
	return err || !source->outbox_count ? err : commit_run(op, store->commit, account, &outbox);
}
