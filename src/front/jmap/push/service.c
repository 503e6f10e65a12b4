#include "front/jmap/push/service.h"

#include <netdb.h>

#include "base/host.h"
#include "front/jmap/http/fields.h"
#include "front/jmap/http/settings.h"
#include "mta/transport/names.h"

#define CONNECT_MS 5000
#define TIMEOUT_MS 10000

/* The URL is "https://HOST[:PORT]/...", where an IPv6 address is in brackets. */
static void split_origin(struct slice url, struct slice *ret_host, struct slice *ret_port)
{
	struct slice rest = slice_from(url_origin(url), strlen("https://"));
	*ret_host = host_take(&rest);
	*ret_port = slice_from(rest, 1);
	if (!ret_port->len)
		*ret_port = SLICE("443");
}

static struct error *find_addresses(struct op *op, struct https_request *request)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *found;
	struct slice host, port;
	split_origin(slice_from_cstr(request->url), &host, &port);
	const int failure = getaddrinfo(
		arena_cstr(&op->arena, host), arena_cstr(&op->arena, port), &hints, &found);
	if (failure)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot resolve the host: %s", gai_strerror(failure));

	for (const struct addrinfo *one = found;
		one && request->address_count < HTTPS_ADDRESSES_MAX; one = one->ai_next) {
		union smtp_socket_address address = {0};
		memcpy(&address, one->ai_addr, MIN_OF(one->ai_addrlen, sizeof(address)));
		if (jmap_config.push_allows_private || ip_is_public(&address))
			memcpy(&request->addresses[request->address_count++], &address,
				sizeof(address));
	}
	freeaddrinfo(found);
	return request->address_count ? NULL : op_fail(op, ERR_DENIED, "the address is not public");
}

struct error *push_service_post(
	struct op *op, struct https_request request, struct https_response *ret_response)
{
	request.ca_file = jmap_config.push_ca_file;
	request.connect_ms = CONNECT_MS;
	request.timeout_ms = TIMEOUT_MS;
	TRY(find_addresses(op, &request));
	return https_send(op, &request, ret_response);
}
