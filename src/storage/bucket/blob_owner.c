#include "storage/bucket/blob_owner.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/bucket/blob_s3.h"
#include "storage/copies/installation.h"
#include "storage/copies/token.h"
#include "storage/schema/content.h"
#include "storage/schema/message.h"

HEALTH_SIGNAL(foreign_store, HEALTH_STORAGE, 1,
	"the object store is not this installation's, so no orphans are collected");
HEALTH_SIGNAL(shared_store, HEALTH_STORAGE, 1,
	"another installation uses the same S3 bucket and prefix, so no orphans are collected; "
	"give "
	"each its own s3.prefix, then delete the other installation's marker");
/* The finding needs repeated failures, because an object briefly looks unknown while its rows are
 * being written or removed. */
HEALTH_SIGNAL(mixed_store, HEALTH_STORAGE, 2,
	"the adopted object store may hold another installation's mail, so no orphans are "
	"collected; if no other installation has used it, run `holdfastctl task submit "
	"tidy-force`");

#define UNVERIFIED "unverified"
#define COPY_OF "copy-of-"
#define PAGE 256
#define REQUEST_NS (5 * NS_PER_S)

struct blob_owner {
	struct blob_store *s3;
	struct engine *engine;
	bool is_exclusive;       /* as found by the last claim */
	bool is_unverified;      /* as found by the last claim */
	struct uuid verified_to; /* our rows refer to every object up to this one; nil: the start */
	struct uuid copy_of;     /* the source in the "copy-of-ID" marker at the last claim */
};

struct markers {
	const char *id; /* the name of our marker */
	bool has_ours;
	bool has_unverified;
	struct slice other;  /* the name of another installation's marker; empty: none */
	struct uuid copy_of; /* the id in the "copy-of-ID" marker; nil: there is none */
};

struct blob_owner *blob_owner_new(struct blob_store *s3, struct engine *engine)
{
	struct blob_owner *owner = HEAP_NEW(struct blob_owner);
	*owner = (struct blob_owner){.s3 = s3, .engine = engine};
	return owner;
}

void blob_owner_free(struct blob_owner *owner)
{
	free(owner);
}

static bool is_among(const struct installation_ids *ids, struct slice name)
{
	struct uuid id;
	if (!uuid_parse(name, &id))
		return false;
	for (size_t i = 0; i < ids->count; i++)
		if (uuid_equal(ids->items[i], id))
			return true;
	return false;
}

static struct error *read_markers(
	struct op *op, struct blob_owner *owner, struct markers *ret_markers)
{
	struct installation_ids ids;
	struct slice *names;
	size_t count;
	TRY(installation_ids_get(op, owner->engine, &ids));
	TRY(blob_s3_list_markers(op, owner->s3, &names, &count));
	*ret_markers = (struct markers){.id = uuid_text(&op->arena, ids.items[0])};
	for (size_t i = 0; i < count; i++) {
		if (is_among(&ids, names[i]))
			ret_markers->has_ours = true;
		else if (slice_equal(names[i], SLICE(UNVERIFIED)))
			ret_markers->has_unverified = true;
		else if (slice_starts_with(names[i], SLICE(COPY_OF)) &&
			 uuid_parse(slice_from(names[i], strlen(COPY_OF)), &ret_markers->copy_of))
			continue;
		else if (names[i].len && !slice_starts_with(names[i], SLICE(TOKEN_MARKER)))
			ret_markers->other = names[i];
	}
	return NULL;
}

struct error *blob_is_exclusive(struct blob_store *store, struct op *op, bool *ret_is)
{
	struct markers markers;
	*ret_is = !store->owner;
	if (*ret_is)
		return NULL;
	TRY(read_markers(op, store->owner, &markers));
	*ret_is = markers.has_ours && !markers.has_unverified && !markers.other.len;
	return NULL;
}

struct error *blob_owner_has_marker(struct op *op, struct blob_owner *owner, bool *ret_has)
{
	struct markers markers;
	TRY(read_markers(op, owner, &markers));
	*ret_has = markers.has_ours;
	return NULL;
}

/* ---- Objects and rows ---- */

static void renew_deadline(struct op *op)
{
	op->deadline_ns = clock_monotonic_ns() + REQUEST_NS;
}

/* A message's own content has its summary under the same id; shared content has its references. */
struct error *blob_has_rows(struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is)
{
	const struct table *const tables[] = {&message_table, &blob_ref_table};
	*ret_is = false;
	for (size_t i = 0; i < ARRAY_SIZE(tables) && !*ret_is; i++) {
		struct engine_rows rows;
		TRY(engine_scan(engine, op, tables[i], key_id(&op->arena, blob.uuid), SLICE_NONE,
			SLICE_NONE, 1, false, READ_NORMAL, &rows));
		*ret_is = rows.count != 0;
	}
	return NULL;
}

static struct error *is_known(
	struct op *op, struct blob_owner *owner, struct blob_id blob, bool *ret_is)
{
	renew_deadline(op);
	return blob_has_rows(op, owner->engine, blob, ret_is);
}

static struct error *list_after(struct op *op, struct blob_owner *owner, const struct uuid *last,
	struct blob_id **ret_ids, size_t *ret_count)
{
	renew_deadline(op);
	return blob_list(owner->s3, op, uuid_is_nil(*last) ? SLICE_NONE : uuid_as_slice(last), PAGE,
		ret_ids, ret_count);
}

/* Stops at the first object that our rows refer to. A new installation needs only one page. */
static struct error *find_known(struct op *op, struct blob_owner *owner,
	const _Atomic bool *is_stopping, bool *ret_is_empty, bool *ret_found)
{
	struct uuid last = {0};
	struct slice *partitions;
	size_t messages, count;
	*ret_is_empty = true;
	*ret_found = false;
	TRY(engine_partitions(
		owner->engine, op, &message_table, SLICE_NONE, 1, &partitions, &messages));
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		struct blob_id *ids;
		if (is_stopping && *is_stopping)
			return op_fail(op, ERR_CANCELLED, "the node is stopping");
		TRY(list_after(op, owner, &last, &ids, &count));
		for (size_t i = 0; i < count && !*ret_found; i++) {
			*ret_is_empty = false;
			last = ids[i].uuid;
			TRY(is_known(op, owner, ids[i], ret_found));
		}
		arena_release(&op->arena, mark);
	} while (count && messages && !*ret_found);
	return NULL;
}

/* ---- Claiming ---- */

static struct error *write_marker(struct op *op, struct blob_owner *owner,
	const _Atomic bool *is_stopping, struct markers *inout_markers)
{
	bool is_empty, is_referred_to;
	TRY(find_known(op, owner, is_stopping, &is_empty, &is_referred_to));
	/* Another node of this installation may have claimed the store and written mail since. */
	renew_deadline(op);
	TRY(read_markers(op, owner, inout_markers));
	if (inout_markers->has_ours)
		return NULL;
	if (!is_referred_to && (!is_empty || inout_markers->other.len))
		return op_fail(op, ERR_INVALID,
			"the S3 bucket and prefix belong to another installation: no row of this "
			"one "
			"refers to an object there. Set s3.bucket or s3.prefix to an unused "
			"location. "
			"If the objects are this installation's, create the empty object %s",
			blob_s3_marker_key(op, owner->s3, slice_from_cstr(inout_markers->id)));
	/* This marker is written before ours, so that a crash between the two cannot leave an
	 * adopted store that looks verified. */
	if (!is_empty)
		TRY(blob_s3_put_marker(op, owner->s3, UNVERIFIED));
	TRY(blob_s3_put_marker(op, owner->s3, inout_markers->id));
	log_info(op, is_empty ? "content-store-claimed" : "content-store-adopted",
		FIELD_TEXT("installation", inout_markers->id));
	inout_markers->has_unverified |= !is_empty;
	owner->verified_to = (struct uuid){0};
	return NULL;
}

struct error *blob_owner_claim(
	struct op *op, struct blob_owner *owner, const _Atomic bool *is_stopping)
{
	struct markers markers;
	owner->is_exclusive = false;
	renew_deadline(op);
	TRY(read_markers(op, owner, &markers));
	struct error *err =
		markers.has_ours ? NULL : write_marker(op, owner, is_stopping, &markers);
	if (!err || err->kind == ERR_INVALID)
		health_record(&foreign_store, op, err);
	TRY(err);
	if (markers.other.len)
		health_raise(&shared_store, blob_s3_marker_key(op, owner->s3, markers.other));
	else
		health_clear(&shared_store);
	/* With another installation's marker present, unknown objects are expected, so they are not
	 * looked for. */
	owner->is_unverified = markers.has_unverified && !markers.other.len;
	owner->is_exclusive = !markers.has_unverified && !markers.other.len;
	owner->copy_of = markers.copy_of;
	if (!owner->is_unverified)
		health_clear(&mixed_store);
	renew_deadline(op);
	blob_s3_retry_failed(op, owner->s3, markers.id);
	return NULL;
}

bool blob_owner_is_settled(const struct blob_owner *owner)
{
	return owner->is_exclusive && uuid_is_nil(owner->copy_of) && !blob_s3_has_failed(owner->s3);
}

/* ---- Copies ---- */

static const char *copy_marker(struct op *op, struct uuid source)
{
	return arena_printf(&op->arena, COPY_OF "%s", uuid_text(&op->arena, source));
}

struct error *blob_owner_claim_for_copy(struct op *op, struct blob_owner *owner, struct uuid source)
{
	struct markers markers;
	struct blob_id *ids;
	size_t count;
	TRY(list_after(op, owner, &(struct uuid){0}, &ids, &count));
	TRY(read_markers(op, owner, &markers));

	/* The copy marker is written first, so that an interruption never leaves our own marker
	 * without it. */
	if (uuid_is_nil(markers.copy_of) && !markers.other.len && (markers.has_ours || !count)) {
		TRY(blob_s3_put_marker(op, owner->s3, copy_marker(op, source)));
		markers.copy_of = source;
	}
	if (!uuid_equal(markers.copy_of, source))
		return blob_owner_claim(op, owner, NULL);

	/* The markers of an earlier copy of the same source are removed. Orphan collection later
	 * removes the objects that only that copy needed. */
	while (markers.other.len) {
		renew_deadline(op);
		TRY(blob_s3_remove_marker(op, owner->s3, arena_cstr(&op->arena, markers.other)));
		TRY(read_markers(op, owner, &markers));
	}
	return markers.has_ours ? NULL : blob_s3_put_marker(op, owner->s3, markers.id);
}

struct error *blob_owner_end_copy(struct op *op, struct blob_owner *owner)
{
	if (uuid_is_nil(owner->copy_of))
		return NULL;
	renew_deadline(op);
	return blob_s3_remove_marker(op, owner->s3, copy_marker(op, owner->copy_of));
}

/* ---- Verifying an adopted store ---- */

struct error *blob_owner_verify(struct op *op, struct blob_owner *owner, bool *ret_more)
{
	struct blob_id *ids;
	size_t count;
	*ret_more = false;
	if (!owner->is_unverified)
		return NULL;
	TRY(list_after(op, owner, &owner->verified_to, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		bool known;
		TRY(is_known(op, owner, ids[i], &known));
		if (!known) {
			health_record(&mixed_store, op,
				op_fail(op, ERR_NOT_FOUND, "no row refers to object %s",
					uuid_text(&op->arena, ids[i].uuid)));
			return NULL;
		}
		owner->verified_to = ids[i].uuid;
		health_clear(&mixed_store);
	}
	*ret_more = count != 0;
	if (count)
		return NULL;
	TRY(blob_owner_trust(op, owner));
	owner->is_unverified = false;
	owner->verified_to = (struct uuid){0};
	log_info(op, "content-store-verified",
		FIELD_TEXT("result", "all objects are this installation's"));
	return NULL;
}

struct error *blob_owner_trust(struct op *op, struct blob_owner *owner)
{
	struct markers markers;
	if (!owner)
		return NULL;
	TRY(read_markers(op, owner, &markers));
	if (!markers.has_ours || markers.other.len || !markers.has_unverified)
		return NULL;
	TRY(blob_s3_remove_marker(op, owner->s3, UNVERIFIED));
	health_clear(&mixed_store);
	return NULL;
}
