/* Blob/copy (RFC 8620 section 6.3). The copy is an upload to the other account. */

#include "front/jmap/blob/blob.h"
#include "front/jmap/message/methods.h"

/* One call copies at most this many times the maximum upload size, which bounds its work. Further
 * copies would only displace the user's oldest uploads. */
#define COPIED_UPLOADS_MAX 10

static struct error *copy_content(struct jmap_call *call, const struct jmap_blob *blob,
	uint64_t *inout_bytes, json_t **ret_id)
{
	struct slice bytes;
	const char *id;
	TRY(jmap_blob_load(call, blob, &bytes));
	*inout_bytes += bytes.len;
	TRY(jmap_blob_upload(call->op, call->service, call->user, call->account, bytes, &id));
	*ret_id = json_string(id);
	return NULL;
}

static struct error *copy_blob(struct jmap_call *call, struct account_id from, const char *id,
	uint64_t *inout_bytes, json_t **ret_id)
{
	struct jmap_blob blob;
	TRY(jmap_blob_find(call, from, id, &blob));
	if (*inout_bytes >= COPIED_UPLOADS_MAX * jmap_limits.upload_bytes)
		return jmap_fail(call, "rateLimit", "Copy the remaining blobs in another call");
	struct arena_mark mark = arena_mark(&call->op->arena);
	struct error *err =
		op_release(call->op, mark, copy_content(call, &blob, inout_bytes, ret_id));
	return err && err->kind == ERR_LIMIT ? jmap_fail(call, "tooLarge", "%s", err->message)
					     : err;
}

static json_t *or_null(json_t *map)
{
	return json_object_size(map) ? json_incref(map) : json_null();
}

struct error *jmap_blob_copy(struct jmap_call *call)
{
	struct account_id from;
	json_t *ids = NULL;
	uint64_t bytes = 0;
	TRY(jmap_argument_account(call, "fromAccountId", "fromAccountNotFound", &from));
	TRY(jmap_argument_strings(call, "blobIds", &ids));
	if (!ids)
		return jmap_fail(call, "invalidArguments", "blobIds is required");
	if (json_array_size(ids) > jmap_limits.objects_in_set)
		return jmap_fail(call, "requestTooLarge", "blobIds exceeds maxObjectsInSet");
	json_t *copied = jmap_keep(call, json_object()), *failed = jmap_keep(call, json_object());
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const char *id = json_string_value(json_array_get(ids, i));
		json_t *copy = NULL;
		if (json_object_get(copied, id))
			continue;
		struct error *err = copy_blob(call, from, id, &bytes, &copy);
		if (err && !jmap_is_refusal(err))
			return err;
		jmap_put(err ? failed : copied, id, err ? jmap_set_error(call, err) : copy);
	}
	jmap_put(call->result, "fromAccountId", jmap_id_json(JMAP_ACCOUNT, from.uuid));
	jmap_put(call->result, "copied", or_null(copied));
	jmap_put(call->result, "notCopied", or_null(failed));
	return NULL;
}
