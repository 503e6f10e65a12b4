/* Reads any bytes as a reply of the DNS child. */

#include <assert.h>

#include "wire/dns/reply.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static const enum dns_type types[] = {DNS_A, DNS_MX, DNS_TXT, DNS_TLSA};
	AUTO_OP(op, "fuzz");
	struct dns_reply reply;
	struct dns_answer answer;
	if (!dns_reply_decode(slice_of(bytes, size), &reply) || dns_reply_error(&op, &reply))
		return 0;
	if (!dns_reply_answer(&op, &reply, SLICE("example.org."),
		    types[reply.id % ARRAY_SIZE(types)], &answer))
		assert(answer.count < size && (answer.name_exists || !answer.count));
	return 0;
}
