#pragma once

/* Parses the client's message of the SASL mechanisms OAUTHBEARER (RFC 7628 3.1) and XOAUTH2. The
 * caller limits its size. Pure. */

#include "base/buf.h"

struct oauth_message {
	struct slice user;  /* the authorization identity; may be empty */
	struct slice token; /* empty: the client only asks which provider and scope to use */
};

/* Both parsers return false if the message is malformed. The result borrows from the input and the
 * arena. */
bool oauthbearer_parse(struct arena *arena, struct slice input, struct oauth_message *ret_message);
bool xoauth2_parse(struct arena *arena, struct slice input, struct oauth_message *ret_message);
