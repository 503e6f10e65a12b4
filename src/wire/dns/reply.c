#include "wire/dns/reply.h"

#include "base/confined/child.h"
#include "wire/dns/record.h"

struct slice dns_reply_encode(struct arena *arena, const struct dns_reply *reply)
{
	struct buf out = buf_in(arena);
	buf_u64(&out, reply->id);
	buf_u8(&out, reply->outcome);
	buf_u8(&out, reply->is_secure);
	buf_u8(&out, reply->has_signatures);
	buf_u32(&out, reply->ttl);
	buf_slice(&out, reply->detail);
	buf_slice(&out, reply->records);
	return buf_as_slice(&out);
}

static size_t count_records(struct reader *records)
{
	size_t count = 0;
	for (; records->rest.len && !records->failed; count++)
		(void)reader_slice(records);
	return count;
}

bool dns_reply_decode(struct slice message, struct dns_reply *ret_reply)
{
	struct reader reader = reader_of(message);
	const uint64_t id = reader_u64(&reader);
	const uint8_t outcome = reader_u8(&reader);
	const uint8_t is_secure = reader_u8(&reader);
	const uint8_t has_signatures = reader_u8(&reader);
	if (outcome > DNS_CHILD_HAS_FAILED || is_secure > 1 || has_signatures > 1)
		return false;
	*ret_reply =
		(struct dns_reply){id, outcome, is_secure, has_signatures, reader_u32(&reader)};
	ret_reply->detail = reader_slice(&reader);
	ret_reply->records = reader_slice(&reader);

	struct reader records = reader_of(ret_reply->records);
	const size_t count = count_records(&records);
	return reader_is_complete(&reader) && !records.failed &&
	       (!count || outcome == DNS_NAME_EXISTS);
}

struct error *dns_reply_error(struct op *op, const struct dns_reply *reply)
{
	if (reply->outcome == DNS_IS_BOGUS)
		return op_fail(op, ERR_UNAVAILABLE, "the answer is bogus (%s)",
			child_text(&op->arena, reply->detail));
	if (reply->outcome >= DNS_HAS_FAILED)
		return op_fail(op,
			reply->outcome == DNS_HAS_FAILED ? ERR_UNAVAILABLE : ERR_INTERNAL, "%s",
			child_text(&op->arena, reply->detail));
	return NULL;
}

struct error *dns_reply_answer(struct op *op, const struct dns_reply *reply, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	if (slice_ends_with(name, SLICE(".")))
		name.len--;
	struct dns_record canonical = {arena_dup(&op->arena, name)};
	bool is_valid = !reply->detail.len ||
			dns_record_parse(&op->arena, DNS_CNAME, reply->detail, &canonical);

	struct reader records = reader_of(reply->records);
	const size_t count = count_records(&records);
	*ret_answer = (struct dns_answer){
		.records = ARENA_ARRAY(&op->arena, struct dns_record, count),
		.count = count,
		.name_exists = reply->outcome == DNS_NAME_EXISTS,
		.is_secure = reply->is_secure,
		.canonical_name = canonical.data,
	};

	records = reader_of(reply->records);
	for (size_t i = 0; is_valid && i < count; i++)
		is_valid = dns_record_parse(
			&op->arena, type, reader_slice(&records), &ret_answer->records[i]);
	return is_valid ? NULL : op_fail(op, ERR_UNAVAILABLE, "the answer has a malformed record");
}
