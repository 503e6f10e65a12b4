/* Fuzzes the search for a gateway's client in Received fields. */

#include <assert.h>

#include "front/smtp/smtp_gateway.h"
#include "net/networks.h"
#include "mta/mailauth/spf.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice gateways = SLICE("192.0.2.0/28, 2001:db8::25");
	const struct gateway_client client =
		gateway_find_client(&op.arena, gateways, slice_of(bytes, size));
	struct ip_address address;
	const bool is_address = ip_address_parse(client.address, &address);
	assert(is_address && !networks_contain(gateways, arena_cstr(&op.arena, client.address)));
	assert(client.helo.len <= 255 && slice_find_char(client.helo, '\n') == client.helo.len);
	return 0;
}
