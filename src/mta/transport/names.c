/* Domain names and IP addresses as text. */

#include "mta/transport/names.h"

#include <arpa/inet.h>
#include <idn2.h>

#include "wire/dns/record.h"
#include "wire/smtp/data.h"

#define UNICODE_NAME_MAX 1024

bool name_to_ascii(struct arena *arena, struct slice text, struct slice *ret_name)
{
	if (text.len > UNICODE_NAME_MAX || slice_find_char(text, '\0') < text.len)
		return false;
	char *name = arena_cstr(arena, text);
	if (smtp_has_8bit(text)) {
		char *ascii = NULL;
		if (idn2_to_ascii_8z(name, &ascii, IDN2_NONTRANSITIONAL | IDN2_NFC_INPUT) !=
			IDN2_OK)
			return false;
		name = arena_cstr(arena, slice_from_cstr(ascii));
		idn2_free(ascii);
	}
	for (char *c = name; *c; c++) {
		*c = ascii_lower(*c);
		if (!ascii_is_alpha(*c) && !ascii_is_digit(*c) && !strchr("-_.", *c))
			return false;
	}
	struct slice result = slice_from_cstr(name);
	if (!dns_name_is_valid(result))
		return false;
	*ret_name = slice_range(result, 0, result.len - slice_ends_with(result, SLICE(".")));
	return true;
}

union smtp_socket_address ip_from_bytes(struct slice bytes)
{
	union smtp_socket_address address;
	memset(&address, 0, sizeof(address));
	if (bytes.len == sizeof(address.v4.sin_addr)) {
		address.v4.sin_family = AF_INET;
		LOAD(&address.v4.sin_addr, bytes, 0);
	} else {
		address.v6.sin6_family = AF_INET6;
		LOAD(&address.v6.sin6_addr, bytes, 0);
	}
	return address;
}

bool ip_parse(struct slice text, union smtp_socket_address *ret_address)
{
	char copy[INET6_ADDRSTRLEN] = {0};
	uint8_t bytes[16];
	if (!text.len || text.len >= sizeof(copy) || slice_find_char(text, '\0') < text.len)
		return false;
	COPY_BYTES(copy, sizeof(copy), text);
	bool is_v6 = strchr(copy, ':');
	if (inet_pton(is_v6 ? AF_INET6 : AF_INET, copy, bytes) != 1)
		return false;
	*ret_address = ip_from_bytes(slice_of(bytes, is_v6 ? 16 : 4));
	return true;
}

bool ip_parse_literal(struct slice text, struct slice *ret_address)
{
	if (!slice_starts_with(text, SLICE("[")) || !slice_ends_with(text, SLICE("]")))
		return false;
	bool is_v6 = slice_starts_with_nocase(text, SLICE("[IPv6:"));
	*ret_address = slice_range(text, is_v6 ? 6 : 1, text.len - 1);
	union smtp_socket_address address;
	return ip_parse(*ret_address, &address) && (address.any.sa_family == AF_INET6) == is_v6;
}

const char *ip_text(struct arena *arena, const union smtp_socket_address *address)
{
	char *text = arena_alloc(arena, INET6_ADDRSTRLEN);
	if (address->any.sa_family == AF_INET)
		inet_ntop(AF_INET, &address->v4.sin_addr, text, INET6_ADDRSTRLEN);
	else
		inet_ntop(AF_INET6, &address->v6.sin6_addr, text, INET6_ADDRSTRLEN);
	return text;
}

static bool is_public_v4(const uint8_t *bytes)
{
	static const struct {
		uint32_t network;
		unsigned bits;
	} special[] = {{0x00000000, 8}, {0x0a000000, 8}, {0x64400000, 10}, {0x7f000000, 8},
		{0xa9fe0000, 16}, {0xac100000, 12}, {0xc0000000, 24}, {0xc0a80000, 16},
		{0xc6120000, 15}, {0xe0000000, 3}};
	uint32_t value;
	memcpy(&value, bytes, sizeof(value));
	for (size_t i = 0; i < ARRAY_SIZE(special); i++)
		if (!((ntohl(value) ^ special[i].network) >> (32 - special[i].bits)))
			return false;
	return true;
}

bool ip_is_public(const union smtp_socket_address *address)
{
	static const uint8_t nat64[12] = {0, 0x64, 0xff, 0x9b};
	if (address->any.sa_family == AF_INET)
		return is_public_v4((const uint8_t *)&address->v4.sin_addr);
	const uint8_t *bytes = address->v6.sin6_addr.s6_addr;
	if (memcmp(bytes, nat64, sizeof(nat64)) == 0)
		return is_public_v4(bytes + sizeof(nat64));
	if (bytes[0] == 0x20 && bytes[1] == 0x02) /* 6to4 */
		return is_public_v4(bytes + 2);
	return (bytes[0] & 0xe0) == 0x20; /* global unicast, 2000::/3 */
}
