/* The reply for each kind of error. */

#include <assert.h>

#include "base/log.h"
#include "front/smtp/smtp_private.h"
#include "mta/intake/deferrals.h"

struct answer {
	const char *reply;
	enum log_level level;
	bool is_temporary;
	bool shows_message; /* the error's message may be sent to the client */
};

static const struct answer answers[] = {
	[ERR_INVALID] = {"554 5.6.0", LOG_LEVEL_INFO, false, true},
	[ERR_DENIED] = {"550 5.7.1", LOG_LEVEL_INFO, false, true},
	[ERR_NOT_FOUND] = {"550 5.1.1", LOG_LEVEL_INFO, false, true},
	[ERR_EXISTS] = {"554 5.3.0", LOG_LEVEL_INFO, false, true},
	[ERR_LIMIT] = {"552 5.2.2", LOG_LEVEL_INFO, false, true},
	[ERR_CONFLICT] = {"451 4.3.0", LOG_LEVEL_WARNING, true, false},
	[ERR_UNAVAILABLE] = {"451 4.3.0", LOG_LEVEL_WARNING, true, false},
	[ERR_TIMEOUT] = {"451 4.3.0", LOG_LEVEL_WARNING, true, false},
	[ERR_UNCERTAIN] = {"451 4.3.0", LOG_LEVEL_ERROR, true, false},
	[ERR_CORRUPT] = {"451 4.3.0", LOG_LEVEL_ERROR, true, false},
	[ERR_CANCELLED] = {"451 4.3.2", LOG_LEVEL_DEBUG, true, false},
	[ERR_INTERNAL] = {"451 4.3.0", LOG_LEVEL_ERROR, true, false},
};
static_assert(ARRAY_SIZE(answers) == ERR_KIND_COUNT, "every kind has an answer");

/* A mail counts once, however many recipients it has. */
void smtp_count(struct op *op, struct smtp *smtp, const struct error *fault)
{
	struct envelope *envelope = smtp->envelope;
	if ((envelope && envelope->is_counted) ||
		(fault && (op->has_to_wait || !deferrals_is_our_fault(fault))))
		return;
	if (envelope)
		envelope->is_counted = true;
	deferrals_count(op, fault);
}

void smtp_answer_error(
	struct op *op, struct smtp *smtp, const struct error *err, struct slice about)
{
	const struct answer *answer = &answers[err->kind];
	/* A temporary failure during AUTH has its own reply code (RFC 4954 6). */
	const char *reply = smtp->exchange && answer->is_temporary ? "454 4.7.0" : answer->reply;
	if (answer->is_temporary && !smtp->exchange)
		smtp_count(op, smtp, err);
	if (log_is_on(answer->level)) {
		const struct log_field fields[] = {FIELD_TEXT("peer", session_peer(smtp->session)),
			FIELD_SLICE("sender", smtp->envelope ? smtp->envelope->sender : SLICE("")),
			FIELD_SLICE("recipient", about), FIELD_TEXT("answer", reply),
			FIELD_ERROR(op, err)};
		log_event(answer->level, op, "mail-refused", fields, ARRAY_SIZE(fields));
	}
	const char *text =
		answer->shows_message
			? err->message
			: arena_printf(&op->arena, "Temporary failure, try again later (%s)",
				  uuid_text(&op->arena, op->id));
	if (about.len)
		smtp_reply(smtp, "%s <" SLICE_FMT "> %s", reply, SLICE_ARG(about), text);
	else
		smtp_reply(smtp, "%s %s", reply, text);
}
