/* Reads the content of messages. */

#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/metric.h"
#include "storage/blob/blob_cache.h"
#include "storage/engine/sites.h"
#include "format/header.h"
#include "format/part_map.h"
#include "base/memory.h"
#include "base/suspects.h"
#include "mail/store/content/damage.h"
#include "mail/store/content/read_ahead.h"

METRIC_COUNTER(contents_missing, "contents_missing_total",
	"Reads of messages whose content is missing from the store");

_Atomic uint64_t content_damage_found_us;

/* An object store that spans data centres may take this long to replicate an object. */
#define OBJECT_LAG_US (3600 * US_PER_S)

/* A message that shares content consists of its own part, followed by the shared blob. */
static struct error *read_shared(struct op *op, struct mail_store *store, struct message_id message,
	struct blob_id blob, uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct slice own;
	struct slice rest;
	TRY(blob_read(store->blobs, op, (struct blob_id){message.uuid}, 0, UINT64_MAX, &own));
	if (offset >= own.len)
		return read_ahead_read(op, store, blob, offset - own.len, length, ret_bytes);
	own = slice_from(own, offset);
	if (length <= own.len) {
		*ret_bytes = slice_range(own, 0, length);
		return NULL;
	}
	TRY(read_ahead_read(
		op, store, blob, 0, length == UINT64_MAX ? length : length - own.len, &rest));
	struct buf all = buf_in(&op->arena);
	buf_reserve(&all, own.len + rest.len);
	buf_append(&all, own);
	buf_append(&all, rest);
	*ret_bytes = buf_as_slice(&all);
	return NULL;
}

static struct error *read_parts(struct op *op, struct mail_store *store, struct message_id message,
	struct blob_id blob, uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	return ID_EQUAL(message, blob)
		       ? read_ahead_read(op, store, blob, offset, length, ret_bytes)
		       : read_shared(op, store, message, blob, offset, length, ret_bytes);
}

static bool is_absence(const struct error *err)
{
	return err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT);
}

struct error *read_content(struct op *op, struct mail_store *store, struct message_id message,
	struct blob_id blob, uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct sites *sites = store->engine->sites;
	TRY(memory_check(op));
	struct error *err = read_parts(op, store, message, blob, offset, length, ret_bytes);
	if (!is_absence(err) || !store->engine->has_remote_datacenters)
		return err;
	/* The message may have been acknowledged at the fallback level, and its content may not
	 * have been replicated here yet. */
	bool may_come = blob_is_outside_engine(store->blobs, blob) && err->kind == ERR_NOT_FOUND &&
			clock_realtime_us() < blob_put_us(blob) + OBJECT_LAG_US;
	for (unsigned i = 0; i < sites_count(sites); i++) {
		const struct site site = sites_get(sites, i);
		if (i == sites_local(sites) || !site.is_configured)
			continue;
		ROUTE_VIA(op, site.name);
		struct error *there = site.answers ? read_parts(op, store, message, blob, offset,
							     length, ret_bytes)
						   : err;
		if (!there)
			return NULL;
		may_come |= !site.answers || !is_absence(there);
	}
	return may_come ? op_fail(op, ERR_UNAVAILABLE,
				  "the content has not reached this data centre yet")
			: err;
}

struct error *read_whole_content(struct op *op, struct mail_store *store, struct message_id message,
	struct blob_id blob, uint64_t size, struct slice *ret_bytes)
{
	TRY(read_content(op, store, message, blob, 0, UINT64_MAX, ret_bytes));
	if (!size || ret_bytes->len == size)
		return NULL;

	blob_cache_forget(store->blobs, blob);
	return op_fail(op, ERR_CORRUPT, "the content of message %s does not have its recorded size",
		uuid_text(&op->arena, message.uuid));
}

struct error *message_content(struct op *op, struct mail_store *store,
	const struct message *message, uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	TRY(suspect_begin_reading(op, message->id.uuid));

	/* A small message is always read whole, because it has no block checksums with which a
	 * range could be verified. */
	const bool is_whole = message->size < PART_MAP_FROM || (!offset && length >= message->size);
	struct error *err = is_whole ? read_whole_content(op, store, message->id, message->blob_id,
					       message->size, ret_bytes)
				     : read_content(op, store, message->id, message->blob_id,
					       offset, length, ret_bytes);
	if (!err && is_whole)
		*ret_bytes = slice_range(slice_from(*ret_bytes, offset), 0, length);
	if (err && err->kind == ERR_CORRUPT && !message->is_expunged)
		content_damage_found_us = clock_realtime_us();
	if (!err || err->kind != ERR_NOT_FOUND || message->is_expunged)
		return err;
	/* The message has not been expunged, so missing content is damage. The message stays in its
	 * mailbox. */
	metric_add(&contents_missing, 1);
	content_damage_found_us = clock_realtime_us();
	err = op_wrap(op, err, "read message %s", uuid_text(&op->arena, message->id.uuid));
	return error_reclassify(err, ERR_CORRUPT);
}
