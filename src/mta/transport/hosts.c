/* Finds the hosts that take a domain's mail, and their addresses. */

#include "mta/transport/hosts.h"

#include <stdlib.h>

#include "base/random.h"
#include "mta/transport/settings.h"

#define HOSTS_MAX 10

static void shuffle(struct dns_answer *answer)
{
	for (size_t i = answer->count; i > 1; i--) {
		size_t k = random_below(i);
		struct dns_record record = answer->records[i - 1];
		answer->records[i - 1] = answer->records[k];
		answer->records[k] = record;
	}
}

static int by_preference(const void *a, const void *b)
{
	return ((const struct mail_host *)a)->preference -
	       ((const struct mail_host *)b)->preference;
}

static struct error *refuse(struct host_list *list, const char *status, const char *reason)
{
	list->count = 0;
	list->status = status;
	list->reason = reason;
	return NULL;
}

static struct error *order_hosts(
	struct op *op, struct dns_answer *answer, struct slice own_name, struct host_list *list)
{
	struct mail_host *hosts = ARENA_ARRAY(&op->arena, struct mail_host, answer->count);
	size_t count = 0;
	uint32_t own_preference = UINT32_MAX;
	shuffle(answer);
	for (size_t i = 0; i < answer->count; i++) {
		struct mail_host host = {.port = (uint16_t)transport_config.mx_port,
			.preference = answer->records[i].preference};
		if (!name_to_ascii(&op->arena, answer->records[i].data, &host.name))
			continue;
		if (slice_equal_nocase(host.name, own_name))
			own_preference = MIN_OF(own_preference, host.preference);
		hosts[count++] = host;
	}
	if (!count)
		return op_fail(
			op, ERR_UNAVAILABLE, "No MX record of the domain names a valid host");
	qsort(hosts, count, sizeof(*hosts), by_preference);
	list->items = hosts;
	while (list->count < MIN_OF(count, HOSTS_MAX) &&
		hosts[list->count].preference < own_preference)
		list->count++;
	if (!list->count)
		return refuse(list, "5.4.6",
			"Mail loop: this server is the domain's best MX, but does not host it");
	return NULL;
}

struct error *hosts_find(struct op *op, struct resolver *resolver, struct slice domain,
	struct slice own_name, struct host_list *ret_list)
{
	*ret_list = (struct host_list){0};
	struct slice literal;
	if (ip_parse_literal(domain, &literal)) {
		struct mail_host *host = ARENA_NEW(&op->arena, struct mail_host);
		*host = (struct mail_host){literal, (uint16_t)transport_config.mx_port};
		*ret_list = (struct host_list){.items = host, .count = 1, .is_implicit = true};
		return NULL;
	}
	struct dns_answer answer;
	TRY(dns_lookup(op, resolver, domain, DNS_MX, &answer));
	ret_list->is_secure = answer.is_secure;
	ret_list->canonical_name = answer.canonical_name;
	if (!answer.name_exists)
		return refuse(ret_list, "5.1.2", "The recipient's domain does not exist");
	if (answer.count == 1 && !answer.records[0].data.len)
		return refuse(
			ret_list, "5.1.10", "The recipient's domain accepts no mail (null MX)");
	struct dns_record implicit = {.data = domain};
	if (!answer.count) {
		ret_list->is_implicit = true;
		answer.records = &implicit;
		answer.count = 1;
	}
	return order_hosts(op, &answer, own_name, ret_list);
}

static void add_address(
	struct host_addresses *addresses, union smtp_socket_address address, uint16_t port)
{
	if (address.any.sa_family == AF_INET)
		address.v4.sin_port = htons(port);
	else
		address.v6.sin6_port = htons(port);
	if (addresses->count < HOST_ADDRESSES_MAX)
		addresses->items[addresses->count++] = address;
}

struct error *host_find_addresses(struct op *op, struct resolver *resolver,
	const struct route *route, const struct mail_host *host,
	struct host_addresses *ret_addresses)
{
	*ret_addresses = (struct host_addresses){.canonical_name = host->name};
	union smtp_socket_address literal;
	if (ip_parse(host->name, &literal)) {
		ret_addresses->is_literal = true;
		if (!route || route_allows_family(route, literal.any.sa_family))
			add_address(ret_addresses, literal, host->port);
		return NULL;
	}
	struct dns_answer answers[2] = {0};
	struct error *failure = NULL;
	for (size_t i = 0; i < 2; i++) {
		if (route && !route_allows_family(route, i ? AF_INET6 : AF_INET))
			continue;
		struct error *err =
			dns_lookup(op, resolver, host->name, i ? DNS_AAAA : DNS_A, &answers[i]);
		/* Our own failure ends the lookup. The other address family may be unreachable, and
		 * the host would then get the blame. */
		if (err && err->kind == ERR_INTERNAL)
			return err;
		if (err) {
			failure = err;
			answers[i].count = 0;
			continue;
		}
		shuffle(&answers[i]);
		ret_addresses->is_secure |= answers[i].is_secure;
		ret_addresses->canonical_name = answers[i].canonical_name;
	}
	for (size_t k = 0; k < HOST_ADDRESSES_MAX; k++)
		for (size_t i = 0; i < 2; i++)
			if (k < answers[i].count)
				add_address(ret_addresses,
					ip_from_bytes(answers[i].records[k].data), host->port);
	return ret_addresses->count ? NULL : failure;
}
