/* Fuzzes the splitting of connection strings. */

#include "wire/postgresql/hosts.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct pg_hosts hosts;
	if (pg_hosts_parse(&op, arena_cstr(&op.arena, slice_of(bytes, size)), NULL, &hosts))
		return 0;
	assert(hosts.count >= 1 && hosts.count <= PG_HOSTS_MAX);
	for (const struct pg_host *host = hosts.items; host < hosts.items + hosts.count; host++)
		for (size_t i = 0; host->keywords[i]; i++)
			assert(strcmp(host->keywords[i], "host") || !strchr(host->values[i], ','));
	return 0;
}
