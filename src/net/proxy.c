#include "net/proxy.h"

#include "base/buf.h"

/* The maximum length of a version 1 header, including its CRLF. */
#define LINE_BYTES_MAX 107

static const char signature[] = "\r\n\r\n\0\r\nQUIT\n";

/* "PROXY TCP4 192.0.2.1 198.51.100.1 4711 143" */
static bool read_line(struct slice line, struct peer_address *inout_peer)
{
	struct slice family, source, destination, port;
	uint32_t number;
	line = slice_from(line, strlen("PROXY "));
	if (!slice_split(&line, ' ', &family))
		return false;
	if (slice_equal(family, SLICE("UNKNOWN")))
		return true;
	if (!slice_split(&line, ' ', &source) || !slice_split(&line, ' ', &destination) ||
		!slice_split(&line, ' ', &port) || !slice_parse_u32(port, &number) ||
		number > UINT16_MAX || !peer_address_parse(source, inout_peer))
		return false;
	inout_peer->port = (uint16_t)number;
	return true;
}

static void read_addresses(uint8_t family, struct reader *reader, struct peer_address *inout_peer)
{
	struct sockaddr_in v4 = {.sin_family = AF_INET};
	struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
	bool is_v6 = family == 0x21;
	size_t size = is_v6 ? sizeof(v6.sin6_addr) : sizeof(v4.sin_addr);
	if (!is_v6 && family != 0x11)
		return;
	struct slice source = reader_bytes(reader, size);
	reader_bytes(reader, size);
	uint16_t port = reader_u16(reader);
	if (reader->failed || !source.ptr)
		return;
	memcpy(is_v6 ? (void *)&v6.sin6_addr : (void *)&v4.sin_addr, SPAN(source, 0, size), size);
	peer_address_from(
		is_v6 ? (const struct sockaddr *)&v6 : (const struct sockaddr *)&v4, inout_peer);
	inout_peer->port = port;
}

static size_t read_binary(struct slice bytes, struct peer_address *inout_peer)
{
	struct reader reader = reader_of(slice_from(bytes, sizeof(signature) - 1));
	uint8_t command = reader_u8(&reader);
	uint8_t family = reader_u8(&reader);
	struct reader addresses = reader_of(reader_bytes(&reader, reader_u16(&reader)));
	if (reader.failed || (command != 0x20 && command != 0x21))
		return 0;
	if (command == 0x21)
		read_addresses(family, &addresses, inout_peer);
	return addresses.failed ? 0 : bytes.len - reader.rest.len;
}

size_t proxy_header(struct slice bytes, struct peer_address *inout_peer)
{
	if (slice_starts_with(bytes, slice_of(signature, sizeof(signature) - 1)))
		return read_binary(bytes, inout_peer);
	struct slice line = slice_range(bytes, 0, LINE_BYTES_MAX);
	const char *end = line.len ? memmem(line.ptr, line.len, "\r\n", 2) : NULL;
	if (!end || !slice_starts_with(line, SLICE("PROXY ")))
		return 0;
	line.len = (size_t)(end - line.ptr);
	return read_line(line, inout_peer) ? line.len + 2 : 0;
}

static bool agree(struct slice bytes, struct slice start)
{
	return slice_starts_with(bytes, slice_range(start, 0, bytes.len));
}

bool proxy_header_is_partial(struct slice bytes)
{
	if (agree(bytes, SLICE("PROXY ")))
		return bytes.len < LINE_BYTES_MAX && slice_find_char(bytes, '\n') == bytes.len;
	struct reader reader = reader_of(bytes);
	reader_bytes(&reader, sizeof(signature) - 1 + 2);
	reader_bytes(&reader, reader_u16(&reader));
	return agree(bytes, slice_of(signature, sizeof(signature) - 1)) && reader.failed &&
	       bytes.len < PROXY_HEADER_MAX;
}
