#pragma once

/* UUIDs (RFC 9562), version 7: time-ordered, made without coordination. Any thread. */

#include "base/arena.h"

struct uuid {
	uint8_t bytes[16];
};

#define UUID_TEXT_LENGTH 36

/* Strictly ascending within a process, unless the clock is set back by more than an hour. */
struct uuid uuid_v7(void);

/* Like uuid_v7, but marked as version 8 (RFC 9562 5.8), so that the caller can give such ids a
 * meaning of its own. They ascend among themselves. */
struct uuid uuid_v8(void);

static inline unsigned uuid_version(struct uuid uuid)
{
	return uuid.bytes[6] >> 4;
}

/* Returns when a version 7 UUID was made, with millisecond precision. */
static inline uint64_t uuid_made_at_us(struct uuid uuid)
{
	uint64_t ms = 0;
	for (int i = 0; i < 6; i++)
		ms = ms << 8 | uuid.bytes[i];
	return ms * 1000;
}

/* 128 random bits: operation ids. */
struct uuid uuid_random(void);

/* Writes 36 characters and a NUL. */
void uuid_format(const struct uuid *uuid, char ret_text[static UUID_TEXT_LENGTH + 1]);
const char *uuid_text(struct arena *arena, struct uuid uuid);
bool uuid_parse(struct slice text, struct uuid *ret_uuid);

/* The 16 raw bytes; false unless exactly that long. */
bool uuid_from_slice(struct slice bytes, struct uuid *ret_uuid);

static inline struct slice uuid_as_slice(const struct uuid *uuid)
{
	return slice_of(uuid->bytes, sizeof(uuid->bytes));
}

static inline bool uuid_equal(struct uuid a, struct uuid b)
{
	return memcmp(a.bytes, b.bytes, sizeof(a.bytes)) == 0;
}

static inline int uuid_compare(struct uuid a, struct uuid b)
{
	return memcmp(a.bytes, b.bytes, sizeof(a.bytes));
}

static inline bool uuid_is_nil(struct uuid uuid)
{
	return uuid_equal(uuid, (struct uuid){0});
}
