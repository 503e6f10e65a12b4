/* The input is the Email object of a creation. If it is accepted, the message has only CRLF line
 * ends and short lines, and no header field that the object did not name. */

#include <assert.h>

#include "format/header.h"
#include "front/jmap/message/draft.h"
#include "front/jmap/message/header_property.h"
#include "format/compose.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* A blob's content is its id. */
static struct error *find_blob(struct jmap_call *call, struct account_id account,
	const char *blob_id, struct jmap_blob *ret_blob)
{
	*ret_blob = (struct jmap_blob){.id = blob_id, .bytes = slice_from_cstr(blob_id)};
	return blob_id[0] == '!' ? op_fail(call->op, ERR_NOT_FOUND, "No such blob") : NULL;
}

static bool is_named(json_t *value, struct slice field)
{
	const char *name;
	json_t *member;
	struct header_property property;
	json_object_foreach (value, name, member)
		if ((header_property_parse(name, true, &property) &&
			    slice_equal(property.field, field)) ||
			is_named(member, field))
			return true;
	for (size_t i = 0; i < json_array_size(value); i++)
		if (is_named(json_array_get(value, i), field))
			return true;
	return false;
}

static void check_message(json_t *email, struct slice message)
{
	struct header_field field;
	assert(has_proper_lines(message));
	for (size_t i = 0; i < message.len; i++)
		assert((message.ptr[i] == '\n') == (i && message.ptr[i - 1] == '\r'));
	assert(header_find(message, SLICE("Content-Type"), &field));
	while (header_next(&message, &field))
		assert(is_named(email, field.name) ||
			slice_has_word(
				SLICE("Date Message-ID MIME-Version Content-Type "
				      "Content-Disposition "
				      "Content-Transfer-Encoding Content-ID Content-Language "
				      "Content-Location"),
				field.name));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static const struct jmap_service service = {0};
	static const struct jmap_user user = {.address = SLICE_INIT("ann@example.org")};
	json_auto_t *email = json_loadb((const char *)bytes, size, 0, NULL);
	if (!json_is_object(email))
		return 0;
	AUTO_OP(op, "fuzz");
	AUTO_OP(output, "fuzz");
	struct buf message = buf_in(&output.arena);
	struct jmap_call call;
	jmap_call_begin(&op, &service, &user, (struct account_id){0}, &call);
	const struct error *err = draft_compose(&call, email, find_blob, &message);
	assert(err == call.failure);
	if (!err)
		check_message(email, buf_as_slice(&message));
	jmap_call_end(&call);
	return 0;
}
