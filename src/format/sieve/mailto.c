/* Parses mailto URIs: see mailto.h. */

#include "format/sieve/mailto.h"

#include "base/hex.h"
#include "format/sieve/values.h"

#define URI_MAX KIB(64)

static const char bad_escape[] = "it has an invalid percent escape";

static const char *add_recipient(struct mailto *mailto, struct slice address, enum mailto_role role)
{
	if (!address_is_valid(address))
		return "it has an invalid address";
	for (size_t i = 0; i < mailto->recipient_count; i++)
		if (slice_equal_nocase(mailto->recipients[i].address, address))
			return NULL;
	if (mailto->recipient_count == MAILTO_RECIPIENTS_MAX)
		return "it has more than 8 recipients";
	mailto->recipients[mailto->recipient_count].address = address;
	mailto->recipients[mailto->recipient_count++].role = role;
	return NULL;
}

static const char *add_recipients(struct mailto *mailto, struct slice list, enum mailto_role role)
{
	const char *problem = NULL;
	struct slice one;
	while (!problem && list.len && slice_split(&list, ',', &one))
		problem = add_recipient(mailto, slice_trim(one), role);
	return problem;
}

static const char *add_field(struct arena *arena, struct mailto *mailto, struct slice value)
{
	struct slice name;
	if (!slice_split(&value, '=', &name) || !value.ptr)
		return "a field has no \"=\"";
	if (!percent_decode(arena, name, &name) || !percent_decode(arena, value, &value))
		return bad_escape;
	if (slice_equal_nocase(name, SLICE("to")))
		return add_recipients(mailto, value, MAILTO_TO);
	if (slice_has_word(SLICE("cc bcc"), name))
		return add_recipients(mailto, value, name.len == 2 ? MAILTO_CC : MAILTO_BCC);
	struct slice *text = slice_equal_nocase(name, SLICE("subject"))    ? &mailto->subject
			     : slice_equal_nocase(name, SLICE("body"))     ? &mailto->body
			     : slice_equal_nocase(name, SLICE("keywords")) ? &mailto->keywords
									   : NULL;
	if (text && text->ptr)
		return "a field is given twice";
	if (text)
		*text = value;
	return NULL;
}

const char *mailto_parse(struct arena *arena, struct slice uri, struct mailto *ret_mailto)
{
	*ret_mailto = (struct mailto){0};
	if (!slice_starts_with_nocase(uri, SLICE("mailto:")))
		return "only mailto is supported";
	if (uri.len > URI_MAX)
		return "it is longer than 64 KiB";
	for (size_t i = 0; i < uri.len; i++)
		if ((unsigned char)AT(uri, i) <= ' ')
			return "spaces and control characters must be percent-encoded";
	struct slice rest = slice_from(uri, strlen("mailto:")), part;
	slice_split(&rest, '?', &part);
	if (!percent_decode(arena, part, &part))
		return bad_escape;
	const char *problem = add_recipients(ret_mailto, part, MAILTO_TO);
	while (!problem && rest.len && slice_split(&rest, '&', &part))
		problem = add_field(arena, ret_mailto, part);
	return problem || ret_mailto->recipient_count ? problem : "it has no recipient";
}
