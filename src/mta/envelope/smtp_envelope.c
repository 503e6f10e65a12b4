#include "mta/envelope/smtp_envelope.h"

#include "base/buf.h"

struct slice smtp_envelope_encode(struct arena *arena, const struct smtp_envelope *envelope)
{
	struct buf out = buf_in(arena);
	buf_slice(&out, envelope->sender);
	buf_slice(&out, envelope->sender_parameters);
	buf_slice(&out, envelope->recipient);
	buf_slice(&out, envelope->recipient_parameters);
	return buf_as_slice(&out);
}
