#pragma once

/* A message's SMTP envelope (RFC 5321 2.3.1) with its DSN parameters (RFC 3461). It is stored with
 * the message, for later reports. */

#include "base/op.h"
#include "base/slice.h"

struct smtp_envelope {
	struct slice sender;               /* reverse path as given; empty for <> */
	struct slice sender_parameters;    /* "RET=HDRS ENVID=QQ314159", as given */
	struct slice recipient;            /* as given, before aliases */
	struct slice recipient_parameters; /* "NOTIFY=SUCCESS ORCPT=rfc822;a@example.net" */
};

/* The result is allocated in the arena. */
struct slice smtp_envelope_encode(struct arena *arena, const struct smtp_envelope *envelope);
