/* Encodes the plan of a domain's import for its task's row. */

#include "jobs/migrate/domain/domain_import.h"

/* This is the version of the stored encoding. Increase it when the layout changes. */
#define FORM 1

struct slice domain_plan_encode(struct arena *arena, const struct domain_plan *plan)
{
	const struct slice source = import_request_encode(arena, &plan->source);
	struct buf out = buf_in(arena);
	buf_u8(&out, FORM);
	buf_append(&out, uuid_as_slice(&plan->run));
	buf_append(&out, uuid_as_slice(&plan->node));
	buf_slice(&out, source);
	buf_u8(&out, (uint8_t)plan->login);
	buf_slice(&out, plan->token_url);
	buf_u8(&out, plan->only_compares);
	buf_u32(&out, plan->at_once);
	buf_u32(&out, plan->user_count);
	return buf_as_slice(&out);
}

bool domain_plan_decode(struct arena *arena, struct slice bytes, struct domain_plan *ret_plan)
{
	struct reader reader = reader_of(arena_dup(arena, bytes));
	*ret_plan = (struct domain_plan){0};
	if (reader_u8(&reader) != FORM ||
		!uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &ret_plan->run) ||
		!uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &ret_plan->node) ||
		!import_request_decode(arena, reader_slice(&reader), &ret_plan->source))
		return false;

	ret_plan->login = (enum domain_login)reader_u8(&reader);
	ret_plan->token_url = reader_slice(&reader);
	ret_plan->only_compares = reader_u8(&reader);
	ret_plan->at_once = reader_u32(&reader);
	ret_plan->user_count = reader_u32(&reader);
	return reader_is_complete(&reader) && ret_plan->login <= LOGIN_GOOGLE &&
	       ret_plan->at_once && ret_plan->at_once <= DOMAIN_IMPORT_AT_ONCE_MAX;
}
