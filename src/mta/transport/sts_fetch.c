/* Fetches an MTA-STS policy over HTTPS. A stranger's DNS names the address, so only addresses that
 * our resolver returned and that have been checked are used. */

#include "mta/transport/hosts.h"
#include "mta/transport/settings.h"
#include "mta/transport/sts.h"
#include "wire/http/confined.h"

static_assert(HOST_ADDRESSES_MAX <= HTTPS_ADDRESSES_MAX, "a request takes all addresses");

static struct error *resolve(struct op *op, struct resolver *resolver, const struct mail_host *host,
	struct https_request *request)
{
	struct host_addresses addresses;
	TRY(host_find_addresses(op, resolver, NULL, host, &addresses));
	if (!addresses.count)
		return op_fail(op, ERR_UNAVAILABLE, "the policy host has no address");
	for (size_t i = 0; i < addresses.count; i++) {
		if (!transport_config.sts_allows_private && !ip_is_public(&addresses.items[i]))
			return op_fail(op, ERR_DENIED,
				"the policy host has the private address %s, which requires "
				"outbound.mta_sts_allow_private",
				ip_text(&op->arena, &addresses.items[i]));
		memcpy(&request->addresses[i], &addresses.items[i], sizeof(request->addresses[i]));
	}
	request->address_count = addresses.count;
	return NULL;
}

static struct error *check_response(struct op *op, const struct https_response *response)
{
	if (response->is_cut || response->body.len > STS_POLICY_MAX)
		return op_fail(op, ERR_UNAVAILABLE, "the policy is larger than 64 KiB");
	if (response->status != 200)
		return op_fail(op, ERR_UNAVAILABLE, "HTTP status %d", response->status);
	struct slice type = slice_from_cstr(response->content_type);
	type = slice_trim(slice_range(type, 0, slice_find_char(type, ';')));
	if (!slice_equal_nocase(type, SLICE("text/plain")))
		return op_fail(op, ERR_UNAVAILABLE, "the policy is not served as text/plain");
	return NULL;
}

struct error *sts_fetch(struct op *op, struct resolver *resolver, const atomic_bool *is_cancelled,
	struct slice domain, struct slice *ret_text)
{
	const char *name = arena_printf(&op->arena, "mta-sts." SLICE_FMT, SLICE_ARG(domain));
	struct mail_host host = {slice_from_cstr(name), (uint16_t)transport_config.sts_port};
	struct https_request request = {.ca_file = transport_config.ca_file,
		.url = arena_printf(
			&op->arena, "https://%s:%u/.well-known/mta-sts.txt", name, host.port),
		.connect_ms = transport_config.connect_timeout_ms,
		.timeout_ms = transport_config.connect_timeout_ms,
		.is_cancelled = is_cancelled};
	TRY(resolve(op, resolver, &host, &request));

	struct https_response response;
	TRY(https_send(op, &request, &response));
	*ret_text = response.body;
	return check_response(op, &response);
}
