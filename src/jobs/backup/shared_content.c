#include "jobs/backup/shared_content.h"

struct search {
	struct backup_store *store;
	struct saved_account *account;
	struct hash_map lacking; /* the ids of the blobs that the account's entry lacks */
};

static struct error *search_entry(struct op *op, struct search *s, const struct backup_entry *entry)
{
	struct chunk_list chunks;
	TRY(chunks_of_entry(op, s->store, entry, &chunks));
	for (size_t i = 0; i < chunks.count; i++) {
		const struct backup_chunk *chunk = &chunks.items[i];
		if (chunk->kind != CHUNK_CONTENT ||
			!hash_map_remove(&s->lacking, uuid_as_slice(&chunk->key)))
			continue;
		struct backup_chunk *kept = ARENA_NEW(&s->account->op.arena, struct backup_chunk);
		*kept = *chunk;
		hash_map_put(&s->account->contents, uuid_as_slice(&kept->key), kept);
	}
	return NULL;
}

/* Damaged entries and segments are skipped. Any message that is left without a body is reported
 * later. */
static struct error *ignore_damage(struct error *err)
{
	return backup_error_is_damage(err) ? NULL : err;
}

static struct error *search_segment(struct op *op, struct search *s, struct slice name)
{
	struct entry_list entries;
	TRY(segment_entries(op, s->store, name, &entries));
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < entries.count && s->lacking.count; i++)
		TRY(op_release(op, mark, ignore_damage(search_entry(op, s, &entries.items[i]))));
	return NULL;
}

struct error *saved_account_add_shared(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct saved_account *account)
{
	struct search s = {store, account};
	for (size_t i = 0; i < account->message_count; i++) {
		const struct message *message = &account->messages[i].message;
		if (!ID_EQUAL(message->id, message->blob_id) &&
			!hash_map_find(&account->contents, ID_SLICE(message->blob_id)))
			hash_map_put(&s.lacking, ID_SLICE(message->blob_id), &s);
	}

	struct error *err = NULL;
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < manifest->segment_count && s.lacking.count && !err; i++)
		if (manifest->segments[i].has_accounts)
			err = op_release(op, mark,
				ignore_damage(search_segment(op, &s, manifest->segments[i].name)));
	hash_map_done(&s.lacking);
	return err;
}
