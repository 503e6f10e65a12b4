/* Encodes the key shapes that several tables use. */

#include "storage/schema/keys.h"

#include "base/buf.h"

struct slice key_u32_row(struct arena *arena, uint32_t value)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_u32(&key, value);
	return buf_as_slice(&key);
}

struct slice key_u64_row(struct arena *arena, uint64_t value)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_u64(&key, value);
	return buf_as_slice(&key);
}

struct slice key_id(struct arena *arena, struct uuid id)
{
	return arena_dup(arena, uuid_as_slice(&id));
}

struct slice key_id_row(struct arena *arena, uint8_t kind, struct uuid id)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, kind);
	buf_append(&key, uuid_as_slice(&id));
	return buf_as_slice(&key);
}

struct slice key_kind_row(struct arena *arena, uint8_t kind)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, kind);
	return buf_as_slice(&key);
}

struct slice key_shard(struct arena *arena, uint8_t shard, uint32_t number)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, shard);
	buf_u32(&key, number);
	return buf_as_slice(&key);
}

struct slice key_text_row(struct arena *arena, struct slice text)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_append(&key, text);
	return buf_as_slice(&key);
}
