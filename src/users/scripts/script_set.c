/* Encodes and decodes a user's scripts. */

#include "users/scripts/script_set.h"

#include "base/buf.h"
#include "format/text/charset.h"

#define FORMAT 1
#define FORMAT_WITH_TARGETS 2

struct slice script_set_encode(struct arena *arena, const struct script_set *set)
{
	const struct out_of_office *away = &set->out_of_office;
	struct buf out = buf_in(arena);
	if (!set->count && !set->journal.count && !away->is_enabled && !away->from_us &&
		!away->to_us && !away->subject.len && !away->text.len && !away->html.len)
		return SLICE_NONE;
	buf_u8(&out, set->targets.count ? FORMAT_WITH_TARGETS : FORMAT);
	if (set->targets.count)
		buf_varint(&out, set->targets.count);
	for (size_t i = 0; i < set->targets.count; i++) {
		buf_slice(&out, set->targets.items[i].text);
		buf_varint(&out, set->targets.items[i].named_us);
	}
	buf_u8(&out, away->is_enabled);
	buf_varint(&out, away->from_us);
	buf_varint(&out, away->to_us);
	buf_slice(&out, away->subject);
	buf_slice(&out, away->text);
	buf_slice(&out, away->html);
	buf_varint(&out, set->count);
	for (const struct user_script *one = set->scripts; one < set->scripts + set->count; one++) {
		buf_append(&out, uuid_as_slice(&one->id));
		buf_u8(&out, one->is_active);
		buf_slice(&out, one->name);
		buf_slice(&out, one->source);
	}
	if (set->journal.count)
		journal_encode(&out, &set->journal);
	return buf_as_slice(&out);
}

static bool read_set(struct op *op, struct reader *reader, struct script_set *set)
{
	struct out_of_office *away = &set->out_of_office;
	const uint8_t format = reader_u8(reader);
	if (format != FORMAT && format != FORMAT_WITH_TARGETS)
		return false;
	const uint64_t target_count = format == FORMAT ? 0 : reader_varint(reader);
	if (target_count > SCRIPT_SET_TARGETS_MAX)
		return false;
	for (uint64_t i = 0; i < target_count; i++) {
		const struct slice text = reader_slice(reader);
		*ARENA_PUSH(&op->arena, set->targets.items, set->targets.count) =
			(struct script_target){text, reader_varint(reader)};
	}
	away->is_enabled = reader_u8(reader);
	away->from_us = reader_varint(reader);
	away->to_us = reader_varint(reader);
	away->subject = reader_slice(reader);
	away->text = reader_slice(reader);
	away->html = reader_slice(reader);
	uint64_t count = reader_varint(reader);
	if (count > SCRIPTS_MAX)
		return false;
	set->scripts = ARENA_ARRAY(&op->arena, struct user_script, count + 1);
	for (; set->count < count; set->count++) {
		struct user_script *one = &set->scripts[set->count];
		if (!uuid_from_slice(reader_bytes(reader, sizeof(one->id)), &one->id))
			return false;
		one->is_active = reader_u8(reader);
		one->name = reader_slice(reader);
		one->source = reader_slice(reader);
	}
	if (reader->rest.len)
		set->journal = journal_decode(&op->arena, reader);
	return reader_is_complete(reader);
}

struct error *script_set_decode(struct op *op, struct slice bytes, struct script_set *ret_set)
{
	struct reader reader = reader_of(bytes);
	*ret_set = (struct script_set){0};
	if (!bytes.len)
		ret_set->scripts = ARENA_NEW(&op->arena, struct user_script);
	else if (!read_set(op, &reader, ret_set))
		return op_fail(op, ERR_CORRUPT, "the stored Sieve scripts are damaged");
	return NULL;
}

struct user_script *script_set_find(const struct script_set *set, struct slice name)
{
	for (size_t i = 0; i < set->count; i++)
		if (slice_equal(set->scripts[i].name, name))
			return &set->scripts[i];
	return NULL;
}

struct user_script *script_set_find_id(const struct script_set *set, struct uuid id)
{
	for (size_t i = 0; i < set->count; i++)
		if (uuid_equal(set->scripts[i].id, id))
			return &set->scripts[i];
	return NULL;
}

struct user_script *script_set_active(const struct script_set *set)
{
	for (size_t i = 0; i < set->count; i++)
		if (set->scripts[i].is_active)
			return &set->scripts[i];
	return NULL;
}

static bool begins_with_control(struct slice text)
{
	unsigned char c = (unsigned char)AT(text, 0);
	return c < 0x20 || c == 0x7f ||
	       (c == 0xc2 && text.len > 1 && (unsigned char)AT(text, 1) < 0xa0) ||
	       slice_starts_with(text, SLICE("\u2028")) || slice_starts_with(text, SLICE("\u2029"));
}

struct error *script_name_normalise(struct op *op, struct slice name, struct slice *ret_name)
{
	if (!name.len || name.len > SCRIPT_NAME_MAX)
		return op_fail(op, ERR_INVALID, "a script name must be 1 to %d octets long",
			SCRIPT_NAME_MAX);
	if (!utf8_to_nfc(&op->arena, name, ret_name))
		return op_fail(op, ERR_INVALID, "a script name must be UTF-8");
	for (size_t i = 0; i < name.len; i++)
		if (begins_with_control(slice_from(name, i)))
			return op_fail(op, ERR_INVALID,
				"a script name must not contain control characters");
	return NULL;
}
