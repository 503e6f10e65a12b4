/* Checks of recipients and content that every way of entering mail shares. */

#include "mta/intake/admission.h"

#include "mta/intake/accept.h"
#include "mta/envelope/smtp_config.h"
#include "format/header.h"

struct smtp_config smtp_config;

static bool is_going_round(struct slice header)
{
	struct header_field field;
	uint64_t hops = 0;
	while (header_next(&header, &field))
		hops += slice_equal_nocase(field.name, SLICE("Received"));
	return hops > smtp_config.max_hops;
}

const char *admission_content_refusal(struct slice content)
{
	struct slice header = slice_range(content, 0, header_length(content));
	const struct header_limits limits = {.fields = (size_t)smtp_config.max_header_fields,
		.bytes = (size_t)smtp_config.max_header_bytes};
	if (!header_is_within(header, limits))
		return "552 5.3.4 Message header too large";
	if (is_going_round(header))
		return "554 5.4.6 Mail loop detected: too many Received fields";
	return NULL;
}

/* Better told now, for each recipient, than after the whole mail. What is decided is decided when
 * the mail is appended; so is whether it fits, since it may be there already from an earlier try.
 * As long as one behind an alias has room the mail is taken: those who have none are told of then,
 * by the answer that they would have had here. */
struct error *admission_check_quota(struct op *op, const struct delivery_service *service,
	const struct delivery_target *targets, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		bool has_room = targets[i].kind == TARGET_OUTSIDE;
		if (targets[i].kind == TARGET_ACCOUNT)
			TRY(delivery_has_room(op, service, targets[i].account, 0, &has_room));
		if (has_room)
			return NULL;
	}
	return op_fail(op, ERR_LIMIT, "Mailbox full");
}

struct slice admission_mapped_refusal(const struct delivery_recipient *recipient)
{
	for (size_t i = 0; i < recipient->target_count; i++)
		if (recipient->targets[i].kind != TARGET_ERROR)
			return SLICE_NONE;
	return recipient->target_count ? recipient->targets[0].reply : SLICE_NONE;
}
