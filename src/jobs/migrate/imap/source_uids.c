/* Lists a mailbox's UIDs, and verifies the list against the number of messages that the source
 * itself reports. Every import, comparison and move begins with this list. */

#include <stdlib.h>

#include "base/sort.h"
#include "jobs/migrate/imap/import_private.h"

/* This limit bounds the memory for the UIDs, and is far above any real user's mailbox. */
#define UIDS_MAX 4000000
/* The listing is tried this often, because an expunge between EXAMINE and SEARCH looks like a
 * shortfall, but is unlikely to happen several times in a row. */
#define TRIES 4

struct found_uids {
	const struct source *source;
	uint32_t *items;
	size_t count, capacity;
	bool is_partial; /* the last command has reached MESSAGELIMIT */
};

static struct error *note_found(struct op *op, void *context, const struct imap_response *response)
{
	struct found_uids *found = context;
	struct slice rest = response->rest;
	uint32_t uid;
	found->is_partial |= slice_starts_with_nocase(response->code, SLICE("MESSAGELIMIT"));
	if (!slice_equal_nocase(response->name, SLICE("SEARCH")))
		return NULL;

	while (imap_search_next(&rest, &uid)) {
		if (found->count == UIDS_MAX)
			return op_fail(
				op, ERR_INVALID, "a mailbox has more than %d messages", UIDS_MAX);
		*ARENA_PUSH_SIZED(&op->arena, found->items, found->count, found->capacity) = uid;
	}
	return slice_trim(rest).len ? source_sent_malformed(op, found->source, "SEARCH") : NULL;
}

static void sort_found(struct found_uids *found)
{
	size_t kept = 0;
	if (found->count)
		qsort(found->items, found->count, sizeof(uint32_t), sort_by_u32);
	for (size_t i = 0; i < found->count; i++)
		if (!kept || found->items[kept - 1] != found->items[i])
			found->items[kept++] = found->items[i];
	found->count = kept;
}

/* Mail that has arrived since the mailbox was opened does not make up for mail that is missing. */
static uint32_t shortfall_of(const struct source *source, const struct found_uids *found)
{
	size_t listed = 0;
	for (size_t i = 0; i < found->count; i++)
		listed += !source->numbers.uidnext || found->items[i] < source->numbers.uidnext;
	return listed < source->exists ? source->exists - (uint32_t)listed : 0;
}

/* A server with a limit returns the highest UIDs (RFC 9738 3.1), so each search continues below the
 * lowest UID found so far. This also works for a server that does not announce its limit. */
static struct error *search_all(struct op *op, struct source *source, struct found_uids *found)
{
	const char *command = "UID SEARCH ALL";
	for (uint32_t lowest = UINT32_MAX;;) {
		const uint32_t before = lowest;
		const size_t from = found->count;
		found->is_partial = false;
		TRY(source_command(
			op, source, REFUSED_COMMAND, slice_from_cstr(command), note_found, found));
		for (size_t i = from; i < found->count; i++)
			lowest = MIN_OF(lowest, found->items[i]);
		if (lowest == before || lowest == 1 ||
			!(found->is_partial || shortfall_of(source, found)))
			break;
		command = arena_printf(&op->arena, "UID SEARCH UID 1:%u", lowest - 1);
	}
	sort_found(found);
	return NULL;
}

static struct error *count_again(struct op *op, struct source *source)
{
	const uint32_t before = source->numbers.uidvalidity;
	uint32_t uidvalidity;
	TRY(source_select(op, source, source->selected, NULL, &uidvalidity));
	if (uidvalidity != before)
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT " has just been renumbered",
			SLICE_ARG(source->selected->name));
	return NULL;
}

struct error *source_uids(
	struct op *op, struct source *source, uint32_t **ret_uids, size_t *ret_count)
{
	struct found_uids found = {.source = source};
	for (int tries = 1;; tries++) {
		found.count = 0;
		TRY(search_all(op, source, &found));
		source->shortfall = shortfall_of(source, &found);
		if (!source->shortfall || source->is_writable || tries == TRIES)
			break;
		TRY(count_again(op, source));
	}

	/* Mail may have arrived since the mailbox was opened, and old servers send no UIDNEXT. */
	const size_t count = found.count;
	if (count && found.items[count - 1] >= source->numbers.uidnext)
		source->numbers.uidnext = MIN_OF(found.items[count - 1], UINT32_MAX - 1) + 1;
	for (size_t i = 0; i < SOURCE_SAMPLES; i++)
		source->samples[i] =
			count ? found.items[(count - 1) * i / (SOURCE_SAMPLES - 1)] : 0;
	*ret_uids = found.items;
	*ret_count = count;
	return NULL;
}

const char *source_shortfall_text(struct arena *arena, uint32_t shortfall)
{
	return arena_printf(arena, "the source counts %u more message%s than it lists", shortfall,
		shortfall == 1 ? "" : "s");
}

struct error *source_has_lost(struct op *op, struct source *source, uint32_t uid, bool *ret_has)
{
	struct found_uids found = {.source = source};
	struct error *err = imap_client_command(op, source->client,
		slice_printf(&op->arena, "UID SEARCH UID %u", uid), note_found, &found);
	*ret_has = !err && !found.count;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}
