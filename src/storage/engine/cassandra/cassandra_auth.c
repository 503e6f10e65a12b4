#include "storage/engine/cassandra/cassandra_auth.h"

#include "base/buf.h"

#define ENOUGH_COPIES 3U

uint32_t replication_factor_in(struct slice map, const char *key)
{
	struct reader reader = reader_of(map);
	for (uint32_t left = reader_u32(&reader), factor; left && !reader.failed; left--) {
		const struct slice name = reader_bytes(&reader, reader_u32(&reader));
		const struct slice value = reader_bytes(&reader, reader_u32(&reader));
		if (slice_equal(name, slice_from_cstr(key)) && slice_parse_u32(value, &factor))
			return factor;
	}
	return 0;
}

static uint32_t our_factor(const char *replication, const char *datacenter)
{
	struct slice rest = slice_from_cstr(replication), item, name;
	uint32_t factor;
	while (slice_split(&rest, ',', &item))
		if (slice_split(&item, '=', &name) &&
			slice_equal(slice_trim(name), slice_from_cstr(datacenter)) &&
			slice_parse_u32(slice_trim(item), &factor))
			return factor;
	return 0;
}

static uint32_t count_in(const struct cql_host *hosts, size_t count, const char *datacenter)
{
	uint32_t found = 0;
	for (size_t i = 0; i < count; i++)
		found += strcmp(hosts[i].datacenter, datacenter) == 0;
	return found;
}

const char *auth_replication_finding(struct arena *arena, struct slice stored, const char *ours,
	const struct cql_host *hosts, size_t count)
{
	struct buf factors = buf_in(arena);
	bool has_too_few = false;
	for (size_t i = 0; i < count; i++) {
		const char *name = hosts[i].datacenter;
		if (count_in(hosts, i, name))
			continue;
		const uint32_t size = count_in(hosts, count, name),
			       wanted = MIN_OF(size, ENOUGH_COPIES);

		/* With several data centres, SimpleStrategy does not guarantee a replica in any
		 * particular one. */
		uint32_t copies = replication_factor_in(stored, name);
		if (!copies && size == count)
			copies = replication_factor_in(stored, "replication_factor");
		has_too_few |= copies < wanted && copies < our_factor(ours, name);

		/* The advice names every data centre, because logins would fail in one that it left
		 * out. */
		buf_printf(&factors, ", '%s': %u", name, MAX_OF(copies, wanted));
	}
	if (!has_too_few)
		return NULL;
	return arena_printf(arena,
		"system_auth has too few replicas, so one host that is down can stop all mail; as "
		"a superuser, run `ALTER KEYSPACE system_auth WITH replication = {'class': "
		"'NetworkTopologyStrategy'" SLICE_FMT
		"};` and then `nodetool repair --full system_auth` on every host. Logins can fail "
		"between the two, so on a cluster in use, raise a factor by one at a time",
		SLICE_ARG(buf_as_slice(&factors)));
}
