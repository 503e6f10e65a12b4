#pragma once

/* The CQL types and the composite keys that only the tests of the client use. See wire/cql/cql.h.
 */

#include "base/buf.h"
#include "wire/cql/cql_wire.h"

static inline struct cql_value cql_from_smallint(struct arena *arena, int16_t number)
{
	return (struct cql_value){.ptr = cql_from_int(arena, number).ptr + 2, .length = 2};
}

static inline struct cql_value cql_from_tinyint(struct arena *arena, int8_t number)
{
	return (struct cql_value){.ptr = cql_from_int(arena, number).ptr + 3, .length = 1};
}

static inline struct cql_value cql_from_boolean(bool flag)
{
	return cql_from_bytes(slice_of(flag ? "\1" : "\0", 1));
}

/* The value borrows the UUID. */
static inline struct cql_value cql_from_uuid(const struct uuid *uuid)
{
	return cql_from_bytes(uuid_as_slice(uuid));
}

static inline bool cql_to_smallint(struct cql_value value, int16_t *ret_number)
{
	if (value.length != 2)
		return false;
	*ret_number = (int16_t)(value.ptr[0] << 8 | value.ptr[1]);
	return true;
}

static inline bool cql_to_tinyint(struct cql_value value, int8_t *ret_number)
{
	if (value.length != 1)
		return false;
	*ret_number = (int8_t)value.ptr[0];
	return true;
}

/* Serializes a partition key. Several columns have Cassandra's CompositeType format: each part has
 * a 16-bit length before it and a zero byte after. */
static inline struct slice cql_routing_key(
	struct arena *arena, const struct cql_value *columns, size_t count)
{
	if (count == 1)
		return cql_to_bytes(columns[0]);
	struct buf key = buf_in(arena);
	for (size_t i = 0; i < count; i++) {
		cql_put_short_bytes(&key, cql_to_bytes(columns[i]));
		buf_u8(&key, 0);
	}
	return buf_as_slice(&key);
}
