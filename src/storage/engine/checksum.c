#include "storage/engine/checksum.h"

#include <xxhash.h>

/* Each part is hashed with the previous hash as its seed, so moving bytes between parts changes the
 * result. */
static uint32_t checksum(const struct table *table, struct slice partition, struct slice key,
	uint64_t version, struct slice value)
{
	const uint64_t place[] = {table->id, version};
	uint64_t sum = XXH3_64bits(place, sizeof(place));
	sum = XXH3_64bits_withSeed(partition.ptr, partition.len, sum);
	sum = XXH3_64bits_withSeed(key.ptr, key.len, sum);
	sum = XXH3_64bits_withSeed(value.ptr, value.len, sum);
	return (uint32_t)(sum ^ sum >> 32);
}

struct slice row_add_checksum(struct arena *arena, const struct table *table,
	struct slice partition, struct slice key, uint64_t version, struct slice value)
{
	struct buf out = buf_in(arena);
	if (table->large_values)
		return value;
	buf_reserve(&out, ROW_CHECKSUM_SIZE + value.len);
	buf_u8(&out, ROW_CHECKSUM_MARK);
	buf_u32(&out, checksum(table, partition, key, version, value));
	buf_append(&out, value);
	return buf_as_slice(&out);
}

bool row_strip_checksum(const struct table *table, struct slice partition, struct slice key,
	uint64_t version, struct slice stored, struct slice *ret_value)
{
	struct reader reader = reader_of(stored);
	if (table->large_values || !row_has_checksum(stored)) {
		*ret_value = stored;
		return table->large_values || row_may_be_unsealed(stored);
	}
	reader_u8(&reader);
	uint32_t sum = reader_u32(&reader);
	*ret_value = reader.rest;
	return !reader.failed && sum == checksum(table, partition, key, version, reader.rest);
}
