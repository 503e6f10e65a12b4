/* Decides which accounts get words beside their trigrams. */

#include "search/index/opensearch/opensearch_private.h"

#include "base/random.h"

/* This bit is set in the number of a generation that has no words; older releases never set it. A
 * separate field would change the mapping, and so rebuild the index of every account. */
#define GENERATION_LACKS_WORDS (UINT64_C(1) << 63)

bool opensearch_has_words(uint64_t generation)
{
	return !(generation & GENERATION_LACKS_WORDS);
}

static bool are_words_optional(const struct opensearch *shared)
{
	return shared->live.index.has_words && !shared->live.index.has_attached;
}

/* The marker is a document that says that the account's new generations get words. */
static const char *marker_path(
	struct op *op, const struct opensearch *shared, struct account_id account)
{
	const char *id = uuid_text(&op->arena, account.uuid);
	return arena_printf(
		&op->arena, "/%s/_doc/%s-words?routing=%s", shared->write_alias, id, id);
}

struct error *opensearch_new_generation(struct op *op, struct opensearch *shared,
	struct account_id account, uint64_t *ret_generation)
{
	*ret_generation = random_below(INT64_MAX) + 1;
	if (!are_words_optional(shared))
		return NULL;

	struct opensearch_call call = {.method = "GET", .path = marker_path(op, shared, account)};
	TRY(opensearch_send(op, shared, &call));
	if (call.status == 404)
		*ret_generation |= GENERATION_LACKS_WORDS;
	else if (call.status != 200)
		return opensearch_refused(op, &call, "read an account's marker for words");
	return NULL;
}

/* An account without an index is not marked as requiring words, because only the removal of its
 * index would remove that mark. */
struct error *opensearch_want_words(
	struct index *index, struct op *op, struct account_id account, bool *ret_lacks)
{
	struct opensearch *shared = ((struct opensearch_view *)index)->shared;
	struct index_state state;
	if (!are_words_optional(shared))
		return NULL;
	TRY(index_get_state(index, op, account, &state));
	if (!state.covered_count || opensearch_has_words(state.id))
		return NULL;

	/* A client waits, so this has the timeout of a search. */
	struct opensearch_call call = {.method = "PUT",
		.path = arena_printf(&op->arena, "%s&op_type=create&require_alias=true",
			marker_path(op, shared, account)),
		.body = SLICE("{}")};
	TRY(opensearch_send(op, shared, &call));
	if (call.status >= 300 && call.status != 409)
		return opensearch_refused(op, &call, "write an account's marker for words");
	*ret_lacks = true;
	return NULL;
}

struct error *opensearch_forget_words(
	struct op *op, struct opensearch *shared, struct account_id account)
{
	if (!are_words_optional(shared))
		return NULL;

	struct opensearch_call call = {
		.method = "DELETE", .path = marker_path(op, shared, account)};
	TRY(opensearch_write(op, shared, &call));
	if (call.status >= 300 && call.status != 404)
		return opensearch_refused(op, &call, "remove an account's marker for words");
	return NULL;
}
