#include "mail/store/messages/append_guard.h"

#include "base/log.h"
#include "format/header.h"

/* A retry may have other header fields, so a message is identified by its account and its body. */
struct suspect_guard append_guard_of(
	const struct op *op, const struct append_request *requests, size_t count)
{
	struct uuid id = requests->account.uuid;
	for (size_t i = 0; i < count; i++) {
		const struct slice content = requests[i].content;
		id = suspect_id_of(uuid_as_slice(&id), slice_from(content, header_length(content)));
	}
	return (struct suspect_guard){.step = SUSPECT_APPEND, .id = id, .sender = op->actor.name};
}

struct error *append_guard_enter(struct op *op, const struct append_request *requests, size_t count,
	struct suspect_guard *guard)
{
	if (!count || suspect_is_guarded())
		return NULL;

	*guard = append_guard_of(op, requests, count);
	if (suspect_await(guard))
		return NULL;
	log_error(op, "step-set-aside", FIELD_TEXT("step", "append"), FIELD_ID("id", op, guard->id),
		FIELD_ID("account", op, requests->account.uuid));
	return op_fail(op, ERR_INVALID,
		"this message has crashed the server, and is refused until an administrator "
		"releases it");
}

void append_guard_leave(struct suspect_guard *guard)
{
	if (guard->step)
		suspect_leave(guard);
}
