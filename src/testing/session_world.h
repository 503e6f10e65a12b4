#pragma once

/* Runs one whole session for a fuzz target: the real listener, lanes and protocol, over a new
 * memory engine. Test code only.
 *
 * The domain example.org has the users alice and bob with the password "holdfast", the group staff,
 * and a forward from bob to an outside address. Alice has three messages. Queued mail is never
 * sent, and DNS is answered from memory. */

#include "base/slice.h"

enum fuzzed_front {
	FUZZED_SMTP,
	FUZZED_SUBMISSION,
	FUZZED_LMTP,
	FUZZED_IMAP,
	FUZZED_POP3,
	FUZZED_MANAGESIEVE,
	FUZZED_COUNT,
};

/* Sends `input` as a client would, and returns when the session has ended. If the environment has
 * HOLDFAST_FUZZ_REPLIES, it prints the server's replies. */
void session_world_run(enum fuzzed_front front, struct slice input);
