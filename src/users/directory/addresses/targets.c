/* Checks targets and converts them to and from their stored form. */

#include "users/directory/addresses/targets.h"

#define REPLY_MAX 300

struct slice join_texts(struct op *op, struct slice first, struct slice second)
{
	struct buf out = buf_in(&op->arena);
	buf_append(&out, first);
	buf_append(&out, second);
	return buf_as_slice(&out);
}

/* An error target must have the form "5xx 5.x.y text". */
static bool is_refusal(struct slice reply)
{
	for (size_t i = 0; i < reply.len; i++)
		if (AT(reply, i) < ' ' || AT(reply, i) > '~')
			return false;
	struct slice code, status, part;
	uint32_t number;
	if (reply.len > REPLY_MAX || !slice_split(&reply, ' ', &code) || code.len != 3 ||
		!slice_parse_u32(code, &number) || number < 500 || number > 559 ||
		!slice_split(&reply, ' ', &status) || !slice_starts_with(status, SLICE("5.")))
		return false;
	size_t count = 0;
	for (; slice_split(&status, '.', &part); count++)
		if (part.len > 3 || !slice_parse_u32(part, &number))
			return false;
	return count == 3 && slice_trim(reply).len;
}

struct error *target_encode(
	struct op *op, struct accounts *accounts, struct slice text, struct slice *ret_stored)
{
	*ret_stored = text;
	if (slice_starts_with(text, ERROR_PREFIX))
		return is_refusal(slice_from(text, ERROR_PREFIX.len))
			       ? NULL
			       : op_fail(op, ERR_INVALID,
					 "an error target must be like \"error:550 5.1.6 Ann has "
					 "left\", in at most %d ASCII characters",
					 REPLY_MAX);
	struct address parsed;
	bool is_ours;
	TRY(address_normalise(op, accounts, text, &parsed));
	TRY(domain_is_ours(op, accounts, parsed.domain, &is_ours));
	if (!is_ours && !sending_is_enabled)
		return op_fail(op, ERR_INVALID,
			SLICE_FMT
			" is not in a local domain, and this server does not forward mail "
			"without outbound.enabled",
			SLICE_ARG(parsed.text));
	/* Another server's local part keeps its case and its detail. */
	struct slice local = slice_range(text, 0, slice_find_char(text, '@') + 1);
	*ret_stored =
		is_ours ? parsed.text
			: join_texts(op, OUTSIDE_PREFIX, join_texts(op, local, parsed.domain));
	return NULL;
}

struct slice target_text(struct slice stored)
{
	return slice_from(
		stored, slice_starts_with(stored, OUTSIDE_PREFIX) ? OUTSIDE_PREFIX.len : 0);
}
