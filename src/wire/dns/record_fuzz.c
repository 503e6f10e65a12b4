/* Fuzzes the decoding of DNS records. */

#include <stdlib.h>

#include "wire/dns/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const enum dns_type types[] = {
		DNS_A, DNS_PTR, DNS_MX, DNS_TXT, DNS_AAAA, DNS_SRV, DNS_TLSA};
	AUTO_OP(op, "fuzz");
	(void)dns_name_is_valid(slice_of(data, size));
	for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
		struct dns_record record;
		if (!dns_record_parse(&op.arena, types[i], slice_of(data, size), &record))
			continue;
		if ((types[i] == DNS_MX || types[i] == DNS_PTR) &&
			slice_find_char(record.data, '\n') != record.data.len)
			abort();
	}
	return 0;
}
