/* Finds and reads the blobs that the user may access. */

#include "front/jmap/blob/blob.h"

#include "base/clock.h"
#include "mail/store/content/held_content.h"
#include "storage/blob/blob.h"
#include "front/jmap/blob/uploads.h"
#include "front/jmap/james/delegation.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/settings/capabilities.h"
#include "mail/store/messages/departed.h"

/* A destroyed message's blobs stay readable for this long, because clients save a draft again with
 * the blob ids of the version that they have destroyed. */
#define DESTROYED_READABLE_US (3600 * US_PER_S)

static struct error *no_blob(struct op *op)
{
	return op_fail(op, ERR_NOT_FOUND, "No such blob");
}

static bool read_uuid(struct arena *arena, struct slice name, struct uuid *ret_uuid)
{
	return uuid_parse(name, ret_uuid) &&
	       slice_equal(name, slice_from_cstr(uuid_text(arena, *ret_uuid)));
}

static struct error *find_upload(
	struct jmap_call *call, struct account_id account, struct jmap_blob *blob)
{
	if (!read_uuid(&call->op->arena, blob->parsed.name, &blob->upload.uuid))
		return no_blob(call->op);
	return upload_check(call->op, call->service->store, call->user->who.account, account,
		blob->upload, &blob->upload_size, &blob->upload_sha256);
}

static struct error *find_message(
	struct jmap_call *call, struct account_id account, struct jmap_blob *blob)
{
	struct message_id id;
	struct jmap_email *email;
	if (!read_uuid(&call->op->arena, blob->parsed.name, &id.uuid))
		return no_blob(call->op);
	TRY(jmap_emails_find(call, account, &id, 1, &email, NULL));
	blob->message = &email->row;
	if (email->is_found)
		return NULL;
	struct error *err =
		principal_owns(call->user->who, account)
			? message_find_departed(call->op, call->service->store, account, id,
				  clock_realtime_us() - DESTROYED_READABLE_US, &email->row)
			: no_blob(call->op);
	return err && err->kind == ERR_NOT_FOUND ? no_blob(call->op) : err;
}

static struct error *find_script(
	struct jmap_call *call, struct account_id account, struct jmap_blob *blob)
{
	return jmap_script_source(call, account, blob->parsed.name, &blob->bytes);
}

/* The kinds of source. Each function checks the user's access to blob->parsed.name, and says in
 * `blob` where the source is. */
static const struct {
	char kind;
	struct error *(*find)(
		struct jmap_call *call, struct account_id account, struct jmap_blob *blob);
} sources[] = {
	{JMAP_UPLOAD_BLOB, find_upload},
	{JMAP_MESSAGE_BLOB, find_message},
	{JMAP_SCRIPT_BLOB, find_script},
};

struct error *jmap_blob_find(struct jmap_call *call, struct account_id account, const char *blob_id,
	struct jmap_blob *ret_blob)
{
	*ret_blob = (struct jmap_blob){.id = jmap_resolve_id(call, blob_id)};
	if (!jmap_blob_id_parse(slice_from_cstr(ret_blob->id), &ret_blob->parsed))
		return no_blob(call->op);
	for (size_t i = 0; i < ARRAY_SIZE(sources); i++)
		if (sources[i].kind == ret_blob->parsed.kind)
			return sources[i].find(call, account, ret_blob);
	return no_blob(call->op);
}

static bool is_in_large_message(const struct jmap_blob *blob)
{
	return blob->message && blob->message->size >= PART_MAP_FROM;
}

/* Makes the download for a stored message or, if the blob id names a MIME part, for the part that
 * the id's first step selects. */
static struct error *find_download(
	struct jmap_call *call, const struct jmap_blob *blob, struct download *ret_download)
{
	struct mail_store *store = call->service->store;
	struct part_map map;
	*ret_download = download_of_range(store, blob->message, 0, blob->message->size);
	if (!blob->parsed.step_count)
		return NULL;
	TRY(message_part_map(call->op, store, blob->message, &map));
	const struct mime_part *part = jmap_find_part(&map.parts->mime, blob->parsed.steps[0]);
	if (!part)
		return no_blob(call->op);
	*ret_download = download_of_part(store, blob->message, mapped_part_of(part));
	return NULL;
}

struct error *jmap_blob_load(
	struct jmap_call *call, const struct jmap_blob *blob, struct slice *ret_bytes)
{
	struct op *op = call->op;
	struct mail_store *store = call->service->store;
	struct slice source = blob->bytes;
	struct jmap_blob_id rest = blob->parsed;
	if (is_in_large_message(blob) && rest.step_count) {
		struct download download;
		TRY(find_download(call, blob, &download));
		TRY(download_rest(op, &download, &source));
		memmove(rest.steps, rest.steps + 1, --rest.step_count * sizeof(*rest.steps));
	} else if (blob->message) {
		TRY(message_content(op, store, blob->message, 0, SIZE_MAX, &source));
	} else if (!ID_IS_NIL(blob->upload)) {
		TRY(held_content_read(op, store, blob->upload, blob->upload_size, &source));
		TRY(held_content_verify(op, store, blob->upload, source, blob->upload_sha256));
	}
	return jmap_blob_extract(&op->arena, &rest, source, ret_bytes) ? NULL : no_blob(op);
}

struct error *jmap_blob_get(struct jmap_call *call, struct account_id account, const char *blob_id,
	struct slice *ret_bytes)
{
	struct jmap_blob blob;
	TRY(jmap_blob_find(call, account, blob_id, &blob));
	return jmap_blob_load(call, &blob, ret_bytes);
}

struct error *jmap_blob_read(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, const char *blob_id,
	struct slice *ret_bytes, struct download *ret_download)
{
	struct jmap_call call;
	struct jmap_blob blob;
	*ret_bytes = SLICE_NONE;
	*ret_download = (struct download){0};
	TRY(jmap_act_in(op, account, &user));
	TRY(jmap_has_account(op, user, account));
	jmap_call_begin(op, service, user, account, &call);
	struct error *err = jmap_blob_find(&call, account, blob_id, &blob);
	if (!err)
		err = is_in_large_message(&blob) && blob.parsed.step_count <= 1
			      ? find_download(&call, &blob, ret_download)
			      : jmap_blob_load(&call, &blob, ret_bytes);
	jmap_call_end(&call);
	return err;
}

struct error *jmap_blob_upload(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, struct slice content,
	const char **ret_blob_id)
{
	struct blob_id id;
	TRY(jmap_act_in(op, account, &user));
	TRY(jmap_has_account(op, user, account));
	if (content.len > jmap_limits.upload_bytes)
		return op_fail(op, ERR_LIMIT, "The blob exceeds maxSizeUpload");
	TRY(upload_add(op, service->store, user->who.account, account, content, &id));
	*ret_blob_id =
		arena_printf(&op->arena, "%c%s", JMAP_UPLOAD_BLOB, uuid_text(&op->arena, id.uuid));
	return NULL;
}
