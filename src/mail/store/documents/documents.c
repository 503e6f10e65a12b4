/* Keeps the version of each document in an annotation, under an id that no mailbox has. */

#include "mail/store/documents/documents.h"

#include "base/clock.h"
#include "storage/engine/sites.h"
#include "storage/blob/blob_cache.h"
#include "mail/store/content/held_content.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/internal.h"
#include "mail/store/account/mover.h"

const struct mailbox_id document_namespace = {{{[15] = 1}}};
const struct mailbox_id collection_namespace = {{{[15] = 2}}};

struct blob_id document_annotation_version(struct slice value)
{
	struct blob_id version;
	return uuid_from_slice(slice_range(value, 0, sizeof(version)), &version.uuid)
		       ? version
		       : (struct blob_id){0};
}

struct slice document_annotation_find(
	struct op *op, const struct head *head, struct mailbox_id namespace_id, struct slice name)
{
	const struct head_annotation *found = hash_map_find(
		&head->annotations, slice_from(key_annotation(&op->arena, namespace_id, name), 1));
	return found ? found->row.value : SLICE_NONE;
}

struct finding {
	struct slice name;
	bool needs_home;
	struct blob_id version;
};

static struct error *find_version(struct op *op, const struct head *head, void *context)
{
	struct finding *finding = context;
	if (finding->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	struct slice value = document_annotation_find(op, head, document_namespace, finding->name);
	finding->version = document_annotation_version(
		value.len
			? value
			: document_annotation_find(op, head, collection_namespace, finding->name));
	return NULL;
}

struct error *document_find(struct op *op, struct mail_store *store, struct account_id account,
	struct slice name, enum document_view view, struct blob_id *ret_version)
{
	struct finding finding = {.name = name, .needs_home = view == DOCUMENT_CERTAIN};
	if (view == DOCUMENT_KNOWN) {
		TRY(commit_read_cached(op, store->commit, account, find_version, &finding));
	} else {
		op_require_fresh_reads(op);
		TRY(commit_read(op, store->commit, account, find_version, &finding));
	}
	*ret_version = finding.version;
	return NULL;
}

static struct error *read_generation(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head->epoch.generation;
	return NULL;
}

struct error *document_generation(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t *ret_generation)
{
	return commit_read(op, store->commit, account, read_generation, ret_generation);
}

struct error *document_read(
	struct op *op, struct mail_store *store, struct blob_id version, struct slice *ret_content)
{
	struct error *err = read_content(
		op, store, (struct message_id){version.uuid}, version, 0, UINT64_MAX, ret_content);
	/* While a data centre is out, retry with a plain read, because waiting for that data centre
	 * would stop the user's mail. */
	if (err && err->kind == ERR_UNAVAILABLE && sites_any_is_out(store->engine->sites))
		err = blob_read(store->blobs, op, version, 0, UINT64_MAX, ret_content);
	/* Empty content is damage: an empty document is never stored, and a reader would take it
	 * for a missing one. */
	if (!err && !ret_content->len) {
		blob_cache_forget(store->blobs, version);
		err = op_fail(op, ERR_CORRUPT, "content %s is empty",
			uuid_text(&op->arena, version.uuid));
	}
	if (err && err->kind == ERR_NOT_FOUND)
		error_reclassify(err, ERR_CORRUPT);
	if (err && err->kind == ERR_CORRUPT)
		held_content_note_lost();
	return err;
}

struct error *document_in_log(
	struct op *op, const struct log_item *item, struct document_ref *ret_document)
{
	const struct log_account_row *change = &item->account_row;
	struct account_annotation row = {0};
	*ret_document = (struct document_ref){0};
	if (item->kind != LOG_ACCOUNT_ROW)
		return NULL;
	struct slice prefix = key_annotation(&op->arena, document_namespace, SLICE(""));
	if (!slice_starts_with(change->key, prefix))
		return NULL;
	if (change->action == LOG_ROW_PUT)
		TRY(row_decode(op, &account_annotation_row, change->value, &row));
	*ret_document = (struct document_ref){
		slice_from(change->key, prefix.len), document_annotation_version(row.value)};
	return NULL;
}

struct listing {
	bool needs_home;
	struct document_ref *items;
	size_t count;
};

static struct error *list_documents(struct op *op, const struct head *head, void *context)
{
	struct listing *listing = context;
	struct hash_cursor cursor = {0};
	void *value;
	if (listing->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	while (hash_map_next(&head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *one = value;
		if (!slice_starts_with(one->key, ID_SLICE(document_namespace)))
			continue;
		*ARENA_PUSH(&op->arena, listing->items, listing->count) = (struct document_ref){
			arena_dup(&op->arena, slice_from(one->key, sizeof(document_namespace))),
			document_annotation_version(one->row.value)};
	}
	return NULL;
}

struct error *documents_list(struct op *op, struct mail_store *store, struct account_id account,
	struct document_ref **ret_documents, size_t *ret_count)
{
	struct listing listing = {0};
	TRY(commit_read(op, store->commit, account, list_documents, &listing));
	*ret_documents = listing.items;
	*ret_count = listing.count;
	return NULL;
}

struct error *document_is_current(struct op *op, struct mail_store *store,
	struct account_id account, struct blob_id version, bool *ret_is)
{
	struct listing listing = {.needs_home = true};
	*ret_is = false;
	op_require_fresh_reads(op);
	struct error *err = commit_read(op, store->commit, account, list_documents, &listing);
	for (size_t i = 0; i < listing.count; i++)
		*ret_is |= ID_EQUAL(listing.items[i].version, version);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct error *documents_find_lost(struct op *op, struct mail_store *store,
	struct account_id account, struct document_ref **ret_documents, size_t *ret_count)
{
	size_t count;
	TRY(documents_list(op, store, account, ret_documents, &count));
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct slice content;
		OP_MODE(op, bypasses_cache, true);
		struct error *err = document_read(op, store, (*ret_documents)[i].version, &content);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err)
			(*ret_documents)[(*ret_count)++] = (*ret_documents)[i];
	}
	return NULL;
}

struct error *document_release(
	struct op *op, struct mail_store *store, struct account_id account, struct blob_id version)
{
	return held_contents_release_for(op, store, account, &version, 1);
}

struct error *plan_check_document(
	struct op *op, struct commit_plan *plan, struct document_guard *guard)
{
	struct slice value;
	TRY(plan_annotation(plan, document_namespace, guard->name, &value));
	if (!value.len)
		TRY(plan_annotation(plan, collection_namespace, guard->name, &value));
	guard->is_stale = !ID_EQUAL(document_annotation_version(value), guard->version);
	return guard->is_stale ? op_fail(op, ERR_EXISTS, "\"" SLICE_FMT "\" has just been changed",
					 SLICE_ARG(guard->name))
			       : NULL;
}

struct replacement {
	struct document_guard *guard;
	struct blob_id version;
};

static struct error *plan_replacement(struct op *op, struct commit_plan *plan, void *context)
{
	const struct replacement *replacement = context;
	const struct buf entry = log_entry_begin(&op->arena);
	TRY(plan_check_writable(op, plan));
	TRY(plan_check_document(op, plan, replacement->guard));
	if (ID_IS_NIL(replacement->version))
		plan_remove_annotation(plan, document_namespace, replacement->guard->name);
	else
		plan_annotate(plan, document_namespace, replacement->guard->name,
			ID_SLICE(replacement->version));
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

/* After an uncertain commit both versions stay held, because either may be the current one. */
struct error *document_replace(struct op *op, struct mail_store *store, struct account_id account,
	struct document_guard *guard, struct slice content)
{
	struct replacement replacement = {.guard = guard};
	struct commit_change change = {.plan = plan_replacement, .context = &replacement};
	if (content.len) {
		struct mutations hold = {.arena = &op->arena};
		change.content_put_ns = clock_boottime_ns();
		TRY(held_content_put(op, store, content, 0, &hold, &replacement.version));
		TRY(engine_write(store->engine, op, hold.items, hold.count, DURABLE));
	}
	struct error *err = commit_run(op, store->commit, account, &change);
	struct blob_id unused = err ? replacement.version : guard->version;
	if (!ID_IS_NIL(unused) && (!err || error_nothing_written(err)))
		report_step(op, "release", document_release(op, store, account, unused));
	return err;
}
