#include "net/networks.h"

#include <arpa/inet.h>

#define IPV4_MAPPED_BITS 96

/* IPv4 is mapped into IPv6. */
struct network {
	uint8_t bytes[16];
	uint32_t bits;
};

static bool parse_network(struct slice text, struct network *ret_network)
{
	char address[INET6_ADDRSTRLEN];
	size_t slash = slice_find_char(text, '/');
	struct slice host = slice_range(text, 0, slash);
	if (slice_starts_with(host, SLICE("[")) && slice_ends_with(host, SLICE("]")))
		host = slice_range(host, 1, host.len - 1);
	if (!host.len || host.len >= sizeof(address) || memchr(host.ptr, '\0', host.len))
		return false;
	COPY_BYTES(address, sizeof(address), host);
	address[host.len] = '\0';
	*ret_network = (struct network){.bytes = {[10] = 0xff, [11] = 0xff}};
	bool is_ipv4 = inet_pton(AF_INET, address, ret_network->bytes + 12) == 1;
	if (!is_ipv4 && inet_pton(AF_INET6, address, ret_network->bytes) != 1)
		return false;
	uint32_t width = is_ipv4 ? 32 : 128, bits = width;
	if (slash < text.len &&
		(!slice_parse_u32(slice_from(text, slash + 1), &bits) || bits > width))
		return false;
	ret_network->bits = bits + (is_ipv4 ? IPV4_MAPPED_BITS : 0);
	return true;
}

/* Commas and white space both separate items. */
static bool next_item(struct slice *rest, struct slice *ret_item)
{
	size_t begin = 0;
	while (begin < rest->len && strchr(", \t\n", AT(*rest, begin)))
		begin++;
	size_t end = begin;
	while (end < rest->len && !strchr(", \t\n", AT(*rest, end)))
		end++;
	*ret_item = slice_range(*rest, begin, end);
	*rest = slice_from(*rest, end);
	return end > begin;
}

struct error *networks_check(struct op *op, struct slice list)
{
	struct network network;
	struct slice item;
	while (next_item(&list, &item))
		if (!parse_network(item, &network))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT
				"\" is not an IP address or a network such as 192.0.2.0/24",
				SLICE_ARG(item));
	return NULL;
}

static bool contains(const struct network *network, const struct network *host)
{
	size_t whole = network->bits / 8;
	uint8_t mask = (uint8_t)(0xff00 >> network->bits % 8);
	return memcmp(network->bytes, host->bytes, whole) == 0 &&
	       (!mask || !((network->bytes[whole] ^ host->bytes[whole]) & mask));
}

/* No organisation has more than an IPv4 /8 or an IPv6 /16. Only the private IPv6 ranges may be
 * wider. */
static bool is_too_wide(const struct network *network)
{
	static const struct network ipv4 = {{[10] = 0xff, [11] = 0xff}, IPV4_MAPPED_BITS};
	static const struct network private[] = {{{0xfc}, 7}, {{0xfe, 0x80}, 10}};
	for (size_t i = 0; i < ARRAY_SIZE(private); i++)
		if (network->bits >= private[i].bits && contains(&private[i], network))
			return false;
	return network->bits < 16 || (contains(network, &ipv4) && network->bits <= ipv4.bits) ||
	       (contains(&ipv4, network) && network->bits < ipv4.bits + 8);
}

struct error *networks_check_trusted(struct op *op, struct slice list)
{
	struct network network;
	struct slice item;
	TRY(networks_check(op, list));
	while (next_item(&list, &item))
		if (parse_network(item, &network) && is_too_wide(&network))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT "\" would trust much of the Internet; list your own "
				"addresses or networks, such as 192.0.2.1/32",
				SLICE_ARG(item));
	return NULL;
}

bool networks_contain(struct slice list, const char *address)
{
	struct network network, host;
	struct slice item;
	if (!list.len || !parse_network(slice_from_cstr(address), &host))
		return false;
	while (next_item(&list, &item))
		if (parse_network(item, &network) && contains(&network, &host))
			return true;
	return false;
}

struct slice networks_find_overlap(struct slice list, struct slice others)
{
	struct network one, other;
	struct slice item, text;
	while (next_item(&list, &item))
		for (struct slice rest = others; next_item(&rest, &text);)
			if (parse_network(item, &one) && parse_network(text, &other) &&
				(contains(&one, &other) || contains(&other, &one)))
				return item;
	return SLICE_NONE;
}
