#include "mta/mailauth/reverse_name.h"

#include "base/buf.h"

#define POINTERS_MAX 10

struct slice ip_address_reversed(struct arena *arena, const struct ip_address *address)
{
	struct buf name = buf_in(arena);
	for (size_t i = address->len; i--;)
		if (address->len == 4)
			buf_printf(&name, "%u.", address->bytes[i]);
		else
			buf_printf(&name, "%x.%x.", address->bytes[i] & 15, address->bytes[i] >> 4);
	return slice_range(buf_as_slice(&name), 0, name.len - 1);
}

struct error *reverse_name_find(
	struct op *op, struct resolver *resolver, struct slice address, struct slice *ret_name)
{
	struct dns_answer names, addresses;
	struct ip_address client;
	*ret_name = SLICE_NONE;
	if (!ip_address_parse(address, &client))
		return NULL;
	struct slice reversed = ip_address_reversed(&op->arena, &client);
	const char *pointer = arena_printf(&op->arena, SLICE_FMT ".%s.arpa", SLICE_ARG(reversed),
		client.len == 4 ? "in-addr" : "ip6");
	TRY(dns_lookup(op, resolver, slice_from_cstr(pointer), DNS_PTR, &names));
	for (size_t i = 0; i < MIN_OF(names.count, POINTERS_MAX) && !ret_name->len; i++) {
		struct error *err = dns_lookup(op, resolver, names.records[i].data,
			client.len == 4 ? DNS_A : DNS_AAAA, &addresses);
		if (err && err->kind != ERR_INVALID)
			return err;
		for (size_t k = 0; !err && k < addresses.count; k++)
			if (slice_equal(
				    addresses.records[k].data, slice_of(client.bytes, client.len)))
				*ret_name = names.records[i].data;
	}
	return NULL;
}
