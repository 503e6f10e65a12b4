/* Evaluates arbitrary SPF records. The input's lines are the sender's local part, and the TXT
 * records of a.test, b.test and c.test. */

#include <assert.h>

#include "mta/mailauth/spf.h"
#include "testing/resolver_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const names[] = {"a.test", "b.test", "c.test"};
	AUTO_OP(op, "fuzz");
	struct memory_resolver resolver = memory_resolver_in(&op.arena);
	struct slice rest = slice_of(data, size), local = SLICE(""), line;
	slice_split(&rest, '\n', &local);
	for (size_t i = 0; i < ARRAY_SIZE(names) && slice_split(&rest, '\n', &line); i++)
		memory_resolver_add(
			&resolver, slice_from_cstr(names[i]), DNS_TXT, (struct dns_record){line});
	memory_resolver_add(
		&resolver, SLICE("a.test"), DNS_MX, (struct dns_record){SLICE("b.test")});
	memory_resolver_add(
		&resolver, SLICE("b.test"), DNS_A, (struct dns_record){SLICE("\xc0\x00\x02\x01")});
	memory_resolver_add(&resolver, SLICE("1.2.0.192.in-addr.arpa"), DNS_PTR,
		(struct dns_record){SLICE("b.test")});
	struct spf_request request = {.resolver = &resolver.resolver,
		.helo = local,
		.sender = slice_printf(&op.arena, "%s@a.test", arena_cstr(&op.arena, local))};
	if (!ip_address_parse(
		    size % 2 ? SLICE("192.0.2.1") : SLICE("2001:db8::1"), &request.client))
		return 0;
	struct spf_result result = spf_check(&op, &request);
	assert(resolver.lookups <= 24);
	for (size_t i = 0; i < result.explanation.len; i++)
		assert(result.explanation.ptr[i] >= ' ' && result.explanation.ptr[i] <= '~');
	return 0;
}
