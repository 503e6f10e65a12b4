#include "base/host.h"

#include <netdb.h>
#include <stdatomic.h>
#include <xxhash.h>

#define ADDRESSES_MAX 16

/* The hash of the address that worked last, by the hash of its name. A collision only changes the
 * order of the attempts. */
static _Atomic uint64_t last_good[256];

bool host_port_parse(struct slice text, struct host_port *ret_parts)
{
	size_t start = text.len;
	uint32_t port;
	while (start && AT(text, start - 1) != ':')
		start--;
	if (!start || !slice_parse_u32(slice_from(text, start), &port) || port > UINT16_MAX)
		return false;

	const struct slice host = slice_range(text, 0, start - 1);
	const bool has_brackets =
		slice_starts_with(host, SLICE("[")) && slice_ends_with(host, SLICE("]"));
	*ret_parts = (struct host_port){slice_range(host, has_brackets, host.len - has_brackets),
		(uint16_t)port, has_brackets};
	return true;
}

struct slice host_take(struct slice *rest)
{
	const bool has_brackets = slice_starts_with(*rest, SLICE("["));
	const size_t end = slice_find_char(*rest, has_brackets ? ']' : ':');
	const struct slice host = slice_range(*rest, has_brackets, end);
	*rest = slice_from(*rest, end + has_brackets);
	return host;
}

bool host_parse_optional_port(struct slice rest, uint16_t *port)
{
	struct host_port parts;
	if (!rest.len)
		return true;
	if (!host_port_parse(rest, &parts) || parts.host.len || parts.has_brackets || !parts.port)
		return false;
	*port = parts.port;
	return true;
}

static uint64_t hash_of(const char *text)
{
	return XXH3_64bits(text, strlen(text));
}

static size_t resolve(
	struct arena *arena, const char *name, const char *ret_addresses[static ADDRESSES_MAX])
{
	struct addrinfo *found;
	size_t count = 0;
	/* A failed lookup is not reported here: the caller's client library then looks the name up
	 * itself, and reports the error. */
	if (!*name || *name == '/' || *name == '@' ||
		getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found))
		return 0;

	for (const struct addrinfo *one = found; one && count < ADDRESSES_MAX; one = one->ai_next) {
		char text[NI_MAXHOST];
		if (!getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text), NULL, 0,
			    NI_NUMERICHOST))
			ret_addresses[count++] = arena_printf(arena, "%s", text);
	}
	freeaddrinfo(found);
	return count;
}

struct error *host_try_each(struct op *op, const char *name, host_attempt attempt, void *context)
{
	const char *addresses[ADDRESSES_MAX];
	const size_t count = resolve(&op->arena, name, addresses);
	if (count < 2)
		return attempt(op, context, NULL, 1);

	_Atomic uint64_t *good = &last_good[hash_of(name) % ARRAY_SIZE(last_good)];
	size_t first = count - 1;
	while (first && hash_of(addresses[first]) != *good)
		first--;

	struct error *all = NULL;
	for (size_t i = 0; i < count; i++) {
		const char *address = addresses[(first + i) % count];
		struct error *err = attempt(op, context, address, count - i);
		if (!err) {
			*good = hash_of(address);
			return NULL;
		}
		all = all ? op_fail(op, all->kind, "%s; %s", all->message, err->message) : err;
	}
	return all;
}
