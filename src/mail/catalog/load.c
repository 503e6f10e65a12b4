/* Reads a catalog's folders from the account's head, and its messages from their rows. */

#include <stdatomic.h>
#include <xxhash.h>

#include "base/metric.h"
#include "base/parallel.h"
#include "mail/catalog/catalog_private.h"
#include "mail/model/acl.h"
#include "mail/store/internal.h"
#include "mail/store/snapshot_cache.h"
#include "mail/model/uid_gaps.h"

#define PAGE_UIDS 4096
#define BATCH_FOLDERS 256
/* The limit on loads that read their folders in parallel. Further loads read one folder at a time,
 * which bounds the threads and the memory when all clients return after a restart. */
#define PARALLEL_LOADS_MAX 2

METRIC_COUNTER(loads, "catalog_loads_total", "Times that JMAP read all message rows of an account");

struct head_reading {
	struct acl_user reader;
	bool is_owner;
	uint64_t known_modseq;
	struct catalog_head *out;
};

/* Adds a folder to the reader's state if it is shared with the reader. That state covers only the
 * shared folders, so it reveals no other activity of the owner. */
static struct error *take_if_shared(struct op *op, const struct head_reading *r,
	const struct head_mailbox *mailbox, bool *ret_is_shared)
{
	const unsigned needed = RIGHT_LOOKUP | RIGHT_READ;
	struct catalog_state *state = &r->out->state;
	unsigned rights;
	TRY(acl_rights(op, mailbox->row.acl, r->reader, &rights));
	*ret_is_shared = !mailbox->row.deleted_modseq && (rights & needed) == needed;
	state->hides_threads |= !*ret_is_shared && !mailbox->row.deleted_modseq;
	if (!*ret_is_shared)
		return NULL;
	state->modseq = MAX_OF(state->modseq, mailbox->row.highest_modseq);
	state->basis +=
		XXH3_64bits_withSeed(&mailbox->id, sizeof(mailbox->id), mailbox->row.uidvalidity);
	return NULL;
}

static struct error *read_head(struct op *op, const struct head *head, void *context)
{
	const struct head_reading *r = context;
	struct catalog_head *out = r->out;
	struct hash_cursor cursor = {0};
	void *value;
	*out = (struct catalog_head){.account_modseq = head->state.modseq,
		.state = {r->is_owner ? head->state.modseq : 0, head->epoch.generation}};
	if (r->known_modseq != UINT64_MAX && r->known_modseq != head->state.modseq)
		out->folders =
			ARENA_ARRAY(&op->arena, struct folder_row, head->mailboxes.count + 1);
	while ((out->folders || !r->is_owner) &&
		hash_map_next(&head->mailboxes, &cursor, NULL, &value)) {
		const struct head_mailbox *mailbox = value;
		bool is_seen = true;
		if (!r->is_owner)
			TRY(take_if_shared(op, r, mailbox, &is_seen));
		if (is_seen && out->folders)
			out->folders[out->folder_count++] =
				(struct folder_row){mailbox->id, mailbox->row.uidvalidity,
					mailbox->row.uidnext, mailbox->row.deleted_modseq,
					arena_dup(&op->arena, mailbox->row.keywords),
					arena_dup(&op->arena, mailbox->row.uid_gaps)};
	}
	out->state.basis += out->state.hides_threads;
	return NULL;
}

struct error *catalog_head_read(struct op *op, struct mail_store *store, struct account_id owner,
	struct acl_user reader, uint64_t known_modseq, struct catalog_head *ret_head)
{
	struct head_reading r = {reader, ID_EQUAL(owner, reader.account), known_modseq, ret_head};
	return commit_read(op, store->commit, owner, read_head, &r);
}

struct error *catalog_read_state(struct op *op, struct mail_store *store, struct account_id owner,
	struct acl_user reader, struct catalog_state *ret_state)
{
	struct catalog_head head;
	TRY(catalog_head_read(op, store, owner, reader, UINT64_MAX, &head));
	*ret_state = head.state;
	return NULL;
}

struct loading {
	struct catalog *catalog;
	const struct folder_row *folders;
	struct mutex lock; /* held while adding to the catalog */
};

/* mailbox_messages() notices missing rows, but does not read a deleted folder. */
static struct error *load_page(struct op *op, struct loading *loading,
	struct catalog_folder *folder, uint32_t first, uint32_t last)
{
	struct catalog *catalog = loading->catalog;
	struct uid_set uids = {.arena = &op->arena};
	struct message *rows;
	size_t count;
	uid_set_add_range(&uids, first, last);
	struct error *err = folder->deleted_modseq
				    ? NULL
				    : mailbox_messages(op, catalog->store, catalog->owner,
					      folder->id, &uids, &rows, &count);
	if (folder->deleted_modseq || (err && err->kind == ERR_NOT_FOUND))
		err = read_messages(
			op, catalog->store, catalog->owner, NULL, folder->id, &uids, &rows, &count);
	/* A folder that is gone altogether has no messages left. */
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	AUTO_LOCK(&loading->lock);
	for (size_t i = 0; i < count; i++)
		contents_add(&catalog->contents, folder, &rows[i]);
	return NULL;
}

static struct error *load_folder(struct op *op, void *context, size_t index)
{
	struct loading *loading = context;
	const struct folder_row *row = &loading->folders[index];
	struct catalog_folder *folder = contents_folder(&loading->catalog->contents, row->id);
	for (uint64_t first = 1; first < row->uidnext;
		first = uid_after_gaps(row->uid_gaps, first + PAGE_UIDS)) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(load_page(op, loading, folder, (uint32_t)first,
			(uint32_t)(MIN_OF(first + PAGE_UIDS, row->uidnext) - 1)));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *load_folders(struct op *op, struct loading *loading, size_t count)
{
	static atomic_uint parallel_loads;
	struct mail_store *store = loading->catalog->store;
	struct mailbox_id used[BATCH_FOLDERS];
	size_t used_count = 0;
	for (size_t i = 0; i < count; i++)
		if (loading->folders[i].uidnext > 1)
			used[used_count++] = loading->folders[i].id;

	if (store->engine->is_shared && used_count > 1) {
		struct error *err =
			snapshots_read_ahead(op, store, loading->catalog->owner, used, used_count);
		const bool is_parallel = parallel_loads++ < PARALLEL_LOADS_MAX && !err;
		if (is_parallel)
			err = parallel_each(op, count, load_folder, loading);
		parallel_loads--;

		/* After most errors the folders are read again one by one, which copes with damage,
		 * a removed folder and missing replicas. */
		if (err ? error_is_outage(err) && !engine_may_read_relaxed(op, err) : is_parallel)
			return err;
	}
	for (size_t i = 0; i < count; i++)
		TRY(load_folder(op, loading, i));
	return NULL;
}

struct error *catalog_load(struct op *op, struct catalog *catalog, const struct catalog_head *head)
{
	metric_add(&loads, 1);
	contents_done(&catalog->contents);
	contents_init(&catalog->contents);
	catalog->contents.hides_threads = head->state.hides_threads;
	TRY(contents_set_folders(op, &catalog->contents, head));

	struct loading loading = {.catalog = catalog};
	struct error *err = NULL;
	mutex_init(&loading.lock);
	for (size_t at = 0; at < head->folder_count && !err; at += BATCH_FOLDERS) {
		struct arena_mark mark = arena_mark(&op->arena);
		loading.folders = head->folders + at;
		err = op_release(op, mark,
			load_folders(op, &loading, MIN_OF(head->folder_count - at, BATCH_FOLDERS)));
	}
	mutex_done(&loading.lock);
	TRY(err);

	contents_settle(&catalog->contents);
	catalog->account_modseq = head->account_modseq;
	catalog->state = head->state;
	catalog->is_loaded = true;
	return NULL;
}
