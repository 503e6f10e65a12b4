#pragma once

/* What the files of this folder share. */

#include "base/clock.h"
#include "storage/engine/engine.h"
#include "mta/repository/manage.h"

#define US_PER_DAY (86400 * US_PER_S)

static inline uint32_t repository_day_of(uint64_t at_us)
{
	return (uint32_t)(at_us / US_PER_DAY);
}

/* The partition of a mail. */
struct slice repository_partition(struct arena *arena, struct slice name, struct uuid id);

/* Encodes the row of a mail, with its present recipients. */
struct slice repository_encode(struct arena *arena, const struct repository_mail *mail);

/* A day on which a repository has had mail. */
struct repository_bucket {
	struct slice name;
	uint32_t day;
	uint64_t version; /* the version of the bucket's row */
};

/* Returns the buckets of all repositories, newest first. */
MUST_CHECK struct error *repository_buckets(struct op *op, struct engine *engine,
	struct repository_bucket **ret_buckets, size_t *ret_count);

/* Up to `limit` mails that come before the id `before` (nil: all), newest first. */
MUST_CHECK struct error *repository_bucket_read(struct op *op, struct engine *engine,
	const struct repository_bucket *bucket, struct uuid before, size_t limit,
	enum read_level level, struct repository_mail **ret_mails, size_t *ret_count);
