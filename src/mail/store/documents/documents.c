/* Keeps the version of each document in an annotation, under an id that no mailbox has. */

#include "mail/store/documents/documents.h"

#include "blob/blob.h"
#include "mail/store/content/held_content.h"
#include "mail/store/internal.h"

static const struct mailbox_id shelf = {{{[15] = 1}}};

static struct blob_id version_of(struct slice value)
{
	struct blob_id version;
	return uuid_from_slice(value, &version.uuid) ? version : (struct blob_id){0};
}

struct finding {
	struct slice key;
	bool needs_home;
	struct blob_id version;
};

static struct error *find_version(struct op *op, const struct head *head, void *context)
{
	struct finding *finding = context;
	if (finding->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	const struct head_annotation *found = hash_map_find(&head->annotations, finding->key);
	finding->version = version_of(found ? found->row.value : SLICE_NONE);
	return NULL;
}

struct error *document_find(struct op *op, struct mail_store *store, struct account_id account,
	struct slice name, enum document_view view, struct blob_id *ret_version)
{
	struct finding finding = {.key = slice_from(key_annotation(&op->arena, shelf, name), 1),
		.needs_home = view == DOCUMENT_CERTAIN};
	if (view == DOCUMENT_KNOWN) {
		TRY(commit_read_known(op, store->commit, account, find_version, &finding));
	} else {
		op_look_again(op);
		TRY(commit_read(op, store->commit, account, find_version, &finding));
	}
	*ret_version = finding.version;
	return NULL;
}

static struct error *read_generation(struct op *op, const struct head *head, void *context)
{
	(void)op;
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
	struct error *err = blob_read(store->blobs, op, version, 0, UINT64_MAX, ret_content);
	if (err && err->kind == ERR_NOT_FOUND)
		err->kind = ERR_CORRUPT;
	return err;
}

struct error *documents_list(struct op *op, struct mail_store *store, struct account_id account,
	struct blob_id **ret_ids, size_t *ret_count)
{
	struct metadata_list all;
	TRY(mailbox_metadata(op, store, account, &all));
	const struct metadata_list own = metadata_of(&all, shelf);
	*ret_ids = ARENA_ARRAY(&op->arena, struct blob_id, own.count + 1);
	*ret_count = own.count;
	for (size_t i = 0; i < own.count; i++)
		(*ret_ids)[i] = version_of(own.items[i].value);
	return NULL;
}

struct error *plan_check_document(
	struct op *op, struct commit_plan *plan, struct document_guard *guard)
{
	struct slice value;
	TRY(plan_annotation(plan, shelf, guard->name, &value));
	guard->is_stale = !ID_EQUAL(version_of(value), guard->version);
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
	TRY(plan_check_document(op, plan, replacement->guard));
	if (ID_IS_NIL(replacement->version))
		plan_remove_annotation(plan, shelf, replacement->guard->name);
	else
		plan_annotate(
			plan, shelf, replacement->guard->name, ID_SLICE(replacement->version));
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
		struct mutations hold;
		mutations_init(&hold, &op->arena);
		TRY(held_content_put(op, store, content, 0, &hold, &replacement.version));
		TRY(engine_write(store->engine, op, hold.items, hold.count, DURABLE));
	}
	struct error *err = commit_run(op, store->commit, account, &change);
	struct blob_id unused = err ? replacement.version : guard->version;
	if (!ID_IS_NIL(unused) && (!err || error_nothing_written(err)))
		report_step(op, "release", held_content_release(op, store, unused));
	return err;
}
