/* Parses the messages of auth/oauth_message.h. */

#include "users/auth/oauth_message.h"

#define SEPARATOR '\x01'

/* Unknown keys are ignored, and so are missing separators at the end. */
static bool parse_pairs(struct slice rest, struct slice *ret_user, struct slice *ret_token)
{
	struct slice pair, key, auth = SLICE_NONE;
	*ret_user = SLICE_NONE;
	while (slice_split(&rest, SEPARATOR, &pair) && pair.len) {
		if (slice_find_char(pair, '=') == pair.len ||
			slice_find_char(pair, '\0') < pair.len)
			return false;
		size_t equals = slice_find_char(pair, '=');
		key = slice_range(pair, 0, equals);
		struct slice *value = slice_equal(key, SLICE("auth"))   ? &auth
				      : slice_equal(key, SLICE("user")) ? ret_user
									: NULL;
		if (value && value->ptr)
			return false;
		if (value)
			*value = slice_from(pair, equals + 1);
	}
	*ret_token = slice_trim(slice_from(auth, strlen("Bearer ")));
	return !rest.len && auth.ptr &&
	       (!auth.len || slice_starts_with_nocase(auth, SLICE("Bearer ")));
}

/* RFC 5801 4: "=2C" is a comma, and "=3D" an equals sign. */
static bool decode_name(struct arena *arena, struct slice text, struct slice *ret_name)
{
	struct buf name = buf_in(arena);
	while (text.len) {
		char c = AT(text, 0);
		size_t taken = c == '=' ? 3 : 1;
		if (slice_starts_with_nocase(text, SLICE("=2C")))
			c = ',';
		else if (!c || (c == '=' && !slice_starts_with_nocase(text, SLICE("=3D"))))
			return false;
		buf_append_char(&name, c);
		text = slice_from(text, taken);
	}
	*ret_name = buf_as_slice(&name);
	return true;
}

bool oauthbearer_parse(struct arena *arena, struct slice input, struct oauth_message *ret_message)
{
	struct slice header, binding, identity, unused;
	if (!slice_split(&input, SEPARATOR, &header) || !input.ptr ||
		!slice_split(&header, ',', &binding) || !slice_split(&header, ',', &identity))
		return false;
	/* The comma after the name is optional, because PHP's Net_SMTP before 1.12.2 omits it. */
	if (header.len || (!header.ptr && !identity.len))
		return false;
	/* The mechanism has no channel binding. */
	if (!slice_equal(binding, SLICE("n")) && !slice_equal(binding, SLICE("y")))
		return false;
	if (identity.len && !slice_starts_with(identity, SLICE("a=")))
		return false;
	return decode_name(arena, slice_from(identity, 2), &ret_message->user) &&
	       parse_pairs(input, &unused, &ret_message->token);
}

bool xoauth2_parse(struct arena *arena, struct slice input, struct oauth_message *ret_message)
{
	return parse_pairs(input, &ret_message->user, &ret_message->token);
}
