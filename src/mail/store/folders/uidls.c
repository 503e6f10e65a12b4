/* The stored form is a format byte, then for each message its `place` as a u64 and its UIDL. */

#include "mail/store/folders/uidls.h"

#include <stdlib.h>

#include "mail/store/documents/documents.h"

#define DOCUMENT SLICE("uidls")
#define FORMAT 1

struct error *kept_uidls_read(struct op *op, struct mail_store *store, struct account_id account,
	struct kept_uidls *ret_uidls)
{
	struct slice content;
	*ret_uidls = (struct kept_uidls){0};
	TRY(document_find(op, store, account, DOCUMENT, DOCUMENT_KNOWN, &ret_uidls->version));
	if (ID_IS_NIL(ret_uidls->version))
		return NULL;
	TRY(document_read(op, store, ret_uidls->version, &content));
	struct reader reader = reader_of(content);
	reader.failed |= reader_u8(&reader) != FORMAT;
	while (reader.rest.len && !reader.failed) {
		struct kept_uidl *one = ARENA_PUSH(&op->arena, ret_uidls->items, ret_uidls->count);
		one->place = reader_u64(&reader);
		one->uidl = reader_slice(&reader);
	}
	return reader.failed ? op_fail(op, ERR_CORRUPT, "the kept UIDLs cannot be read") : NULL;
}

static int compare_places(const void *left, const void *right)
{
	const struct kept_uidl *a = left, *b = right;
	return (a->place > b->place) - (a->place < b->place);
}

struct kept_uidl *kept_uidls_find(const struct kept_uidls *uidls, uint64_t place)
{
	const struct kept_uidl key = {.place = place};
	return uidls->count ? bsearch(&key, uidls->items, uidls->count, sizeof(key), compare_places)
			    : NULL;
}

static size_t choose_distinct(const struct kept_uidls *uidls, struct kept_uidl *ret_chosen)
{
	struct hash_map places = {0}, names = {0};
	size_t count = 0;
	for (size_t i = 0; i < uidls->count; i++) {
		struct kept_uidl *one = &uidls->items[i];
		struct slice place = slice_of(&one->place, sizeof(one->place));
		if (!one->uidl.len || hash_map_find(&places, place) ||
			hash_map_put(&names, one->uidl, one))
			continue;
		hash_map_put(&places, place, one);
		ret_chosen[count++] = *one;
	}
	hash_map_done(&places);
	hash_map_done(&names);
	return count;
}

struct error *kept_uidls_write(struct op *op, struct mail_store *store, struct account_id account,
	const struct kept_uidls *uidls)
{
	struct document_guard guard = {.name = DOCUMENT, .version = uidls->version};
	struct kept_uidl *chosen = ARENA_ARRAY(&op->arena, struct kept_uidl, uidls->count + 1);
	struct buf content = buf_in(&op->arena);
	size_t count = choose_distinct(uidls, chosen);
	qsort(chosen, count, sizeof(*chosen), compare_places);
	if (count)
		buf_u8(&content, FORMAT);
	for (size_t i = 0; i < count; i++) {
		buf_u64(&content, chosen[i].place);
		buf_slice(&content, chosen[i].uidl);
	}
	struct error *err = document_replace(op, store, account, &guard, buf_as_slice(&content));
	if (err && guard.is_stale)
		error_reclassify(err, ERR_CONFLICT);
	return err;
}
