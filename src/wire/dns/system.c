/* Address lookups by the C library. */

#include "wire/dns/system.h"

#include <netdb.h>
#include <netinet/in.h>

static struct slice bytes_of(const struct addrinfo *found)
{
	const struct sockaddr_in *v4 = (const void *)found->ai_addr;
	const struct sockaddr_in6 *v6 = (const void *)found->ai_addr;
	return found->ai_family == AF_INET ? slice_of(&v4->sin_addr, sizeof(v4->sin_addr))
					   : slice_of(&v6->sin6_addr, sizeof(v6->sin6_addr));
}

struct error *system_lookup(
	struct op *op, struct slice name, enum dns_type type, struct dns_answer *ret_answer)
{
	/* Both address families are requested. Otherwise the C library would ignore an entry in
	 * /etc/hosts that has only the other family, and ask the DNS. */
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *list;
	size_t count = 0;
	int failure = getaddrinfo(arena_cstr(&op->arena, name), NULL, &hints, &list);
	*ret_answer =
		(struct dns_answer){.name_exists = failure != EAI_NONAME, .canonical_name = name};
	if (failure == EAI_NONAME || failure == EAI_NODATA)
		return NULL;
	if (failure)
		return op_fail(op, ERR_UNAVAILABLE, "%s", gai_strerror(failure));
	for (const struct addrinfo *one = list; one; one = one->ai_next)
		count++;
	ret_answer->records = ARENA_ARRAY(&op->arena, struct dns_record, count);
	for (const struct addrinfo *one = list; one; one = one->ai_next)
		if (one->ai_family == (type == DNS_A ? AF_INET : AF_INET6))
			ret_answer->records[ret_answer->count++].data =
				arena_dup(&op->arena, bytes_of(one));
	freeaddrinfo(list);
	return NULL;
}
