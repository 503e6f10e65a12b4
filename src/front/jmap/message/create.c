/* Creation in Email/set (RFC 8621 section 4.6). */

#include "front/jmap/mail/emails.h"
#include "front/jmap/message/draft.h"
#include "front/jmap/message/methods.h"

struct error *jmap_email_create(
	struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	/* The message has its own arena, so that memory does not grow with the number of
	 * creations. */
	struct arena arena = {0};
	struct buf message = buf_in(&arena);
	struct error *err = draft_compose(call, object, jmap_blob_find, &message);
	if (!err && message.len > jmap_limits.upload_bytes)
		err = jmap_fail(call, "tooLarge", "The message exceeds maxSizeUpload");
	if (!err)
		err = jmap_email_add(call, object, buf_as_slice(&message), 0, report);
	arena_done(&arena);
	return err;
}
