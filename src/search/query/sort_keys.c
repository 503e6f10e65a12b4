/* Reads and encodes the keys that a message is sorted and threaded by. */

#include "search/query/sort_keys.h"

#include <xxhash.h>

#include "base/clock.h"
#include "format/imap/base_subject.h"
#include "format/text/casemap.h"
#include "format/search/envelope_texts.h"
#include "format/header.h"
#include "format/imap/thread.h"

/* The references kept per message. The last ones name the nearest ancestors. */
#define SORT_REFERENCES_MAX 100

static const unsigned text_keys = SORT_KNOWS(SORT_SUBJECT) | SORT_KNOWS(SORT_FROM) |
				  SORT_KNOWS(SORT_TO) | SORT_KNOWS(SORT_CC) |
				  SORT_KNOWS(SORT_DISPLAYFROM) | SORT_KNOWS(SORT_DISPLAYTO);

/* ---- The encoding ---- */

void sort_keys_encode(const struct sort_keys *keys, struct buf *out)
{
	buf_varint(out, keys->known);
	buf_varint(out, keys->arrival_us);
	buf_varint(out, keys->size);
	buf_u64(out, (uint64_t)keys->sent_at);
	buf_u8(out, keys->is_reply);
	for (int key = 0; key < SORT_KEY_COUNT; key++)
		if (keys->known & text_keys & SORT_KNOWS(key))
			buf_slice(out, keys->texts[key]);
	if (!(keys->known & SORT_KNOWS_REFERENCES))
		return;
	buf_slice(out, keys->message_id);
	buf_varint(out, keys->reference_count);
	for (size_t i = 0; i < keys->reference_count; i++)
		buf_slice(out, keys->references[i]);
}

static void decode_references(
	struct arena *arena, struct reader *reader, struct sort_keys *ret_keys)
{
	ret_keys->message_id = reader_slice(reader);
	uint64_t count = reader_varint(reader);
	if (count > SORT_REFERENCES_MAX) {
		reader->failed = true;
		return;
	}
	ret_keys->references = ARENA_ARRAY(arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++)
		ret_keys->references[i] = reader_slice(reader);
	ret_keys->reference_count = (size_t)count;
}

bool sort_keys_decode(struct arena *arena, struct slice bytes, struct sort_keys *ret_keys)
{
	struct reader reader = reader_of(bytes);
	*ret_keys = (struct sort_keys){.known = (unsigned)reader_varint(&reader),
		.arrival_us = reader_varint(&reader),
		.size = reader_varint(&reader),
		.sent_at = (int64_t)reader_u64(&reader),
		.is_reply = reader_u8(&reader) != 0};
	for (int key = 0; key < SORT_KEY_COUNT; key++)
		if (ret_keys->known & text_keys & SORT_KNOWS(key))
			ret_keys->texts[key] = reader_slice(&reader);
	if (ret_keys->known & SORT_KNOWS_REFERENCES)
		decode_references(arena, &reader, ret_keys);
	return reader_is_complete(&reader);
}

/* ---- From the row, the summary and the header ---- */

unsigned sort_keys_wanted(const struct sort_order *request)
{
	unsigned wanted = 0;
	for (size_t i = 0; i < request->key_count; i++)
		if (request->keys[i].key != SORT_RELEVANCY)
			wanted |= SORT_KNOWS(request->keys[i].key);
	if (request->is_thread)
		wanted |= SORT_KNOWS(SORT_SUBJECT) | SORT_KNOWS(SORT_DATE) | SORT_KNOWS_HASHES;
	if (request->is_thread && request->algorithm == THREAD_REFERENCES)
		wanted |= SORT_KNOWS_REFERENCES;
	return wanted;
}

bool sort_keys_need_summary(unsigned wanted)
{
	return wanted & (text_keys | SORT_KNOWS(SORT_DATE));
}

bool sort_keys_hold_text(unsigned wanted)
{
	return wanted & text_keys && !(wanted & SORT_KNOWS_HASHES);
}

/* RFC 5957: the name that is shown, or the address where there is none. */
static struct slice display(struct arena *arena, const struct envelope_address *address)
{
	if (address->name.len)
		return address->name;
	if (!address->host.len)
		return address->local;
	return slice_printf(arena, SLICE_FMT "@" SLICE_FMT, SLICE_ARG(address->local),
		SLICE_ARG(address->host));
}

static void take_texts(struct op *op, struct slice envelope, struct sort_keys *keys)
{
	struct envelope_texts texts = {0};
	struct arena *arena = &op->arena;
	if (keys->known & text_keys & ~SORT_KNOWS(SORT_SUBJECT))
		envelope_texts_read(arena, envelope, &texts);
	else
		texts.subject = envelope_subject(arena, envelope);
	const struct slice read[SORT_KEY_COUNT] = {
		[SORT_SUBJECT] = base_subject(arena, texts.subject, &keys->is_reply),
		[SORT_FROM] = texts.first_from.local,
		[SORT_TO] = texts.first_to.local,
		[SORT_CC] = texts.first_cc.local,
		[SORT_DISPLAYFROM] = display(arena, &texts.first_from),
		[SORT_DISPLAYTO] = display(arena, &texts.first_to),
	};
	for (int key = 0; key < SORT_KEY_COUNT; key++)
		if (read[key].len && (keys->known & SORT_KNOWS(key)))
			keys->texts[key] = casemap_key(arena, read[key]);
}

/* Sets *ret_is_current to false if the summary has an old format and will be rebuilt. */
static struct error *take_summary(struct op *op, const struct query_scope *scope,
	const struct message *row, struct sort_keys *keys, bool *ret_is_current)
{
	struct message_summary summary;
	keys->sent_at = (int64_t)(row->internal_date_us / US_PER_S);
	*ret_is_current = true;
	if (!sort_keys_need_summary(keys->known))
		return NULL;
	TRY(message_summary_get(op, scope->store, scope->account, row, &summary));
	if (summary.sent_at)
		keys->sent_at = summary.sent_at;
	*ret_is_current = summary.is_current;
	if (keys->known & text_keys)
		take_texts(op, summary.envelope, keys);
	return NULL;
}

static struct slice field_of(struct slice header, struct slice name)
{
	struct header_field field;
	while (header_next(&header, &field))
		if (slice_equal_nocase(field.name, name))
			return field.value;
	return SLICE_NONE;
}

/* References, or else the first of In-Reply-To (RFC 5256 3). */
static struct error *take_references(struct op *op, const struct query_scope *scope,
	const struct message *row, struct sort_keys *keys)
{
	struct message_summary details;
	bool is_found;
	struct slice *ids;
	size_t count;
	struct arena *arena = &op->arena;
	if (!(keys->known & SORT_KNOWS_REFERENCES))
		return NULL;
	TRY(message_details_find(op, scope->store, row, &is_found, &details));
	struct slice header = is_found ? details.list_fields : SLICE_NONE;
	if (!header.len)
		TRY(message_content(op, scope->store, row, 0, row->header_length, &header));
	message_ids_read(arena, field_of(header, SLICE("Message-ID")), 1, &ids, &count);
	keys->message_id = count ? ids[0] : SLICE_NONE;
	message_ids_read(arena, field_of(header, SLICE("References")), SORT_REFERENCES_MAX,
		&keys->references, &keys->reference_count);
	if (keys->reference_count)
		return NULL;
	message_ids_read(arena, field_of(header, SLICE("In-Reply-To")), SORT_REFERENCES_MAX,
		&keys->references, &keys->reference_count);
	keys->reference_count = MIN_OF(keys->reference_count, 1);
	return NULL;
}

static struct slice hash_of(struct arena *arena, struct slice text)
{
	struct buf hash = buf_in(arena);
	if (text.len)
		buf_u64(&hash, XXH3_64bits(text.ptr, text.len));
	return buf_as_slice(&hash);
}

struct error *sort_keys_make(struct op *op, const struct query_scope *scope,
	const struct message *row, unsigned wanted, struct buf *out, bool *ret_is_current)
{
	struct sort_keys keys = {.known = wanted | SORT_KNOWS(SORT_ARRIVAL) | SORT_KNOWS(SORT_SIZE),
		.arrival_us = row->internal_date_us,
		.size = row->size};
	TRY(take_summary(op, scope, row, &keys, ret_is_current));
	TRY(take_references(op, scope, row, &keys));
	if (wanted & SORT_KNOWS_HASHES) {
		keys.texts[SORT_SUBJECT] = hash_of(&op->arena, keys.texts[SORT_SUBJECT]);
		keys.message_id = hash_of(&op->arena, keys.message_id);
		for (size_t i = 0; i < keys.reference_count; i++)
			keys.references[i] = hash_of(&op->arena, keys.references[i]);
	}
	sort_keys_encode(&keys, out);
	return NULL;
}
