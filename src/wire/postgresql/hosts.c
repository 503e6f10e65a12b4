#include "wire/postgresql/hosts.h"

#include <libpq-fe.h>

/* The connection string overrides these. Without keepalives, a host that vanished goes unnoticed
 * for hours. */
static const char *const defaults[][2] = {[PG_ADDRESS_INDEX] = {"hostaddr", ""},
	{"application_name", "holdfast"},
	{"keepalives_idle", "10"},
	{"keepalives_interval", "5"},
	{"keepalives_count", "3"},
	{"tcp_user_timeout", "25000"}};

/* These are lists with one item for each host. One port may also serve for all. */
static bool is_per_host(const char *keyword)
{
	return !strcmp(keyword, "host") || !strcmp(keyword, "hostaddr") || !strcmp(keyword, "port");
}

static size_t count_items(const char *list)
{
	size_t count = 1;
	for (; *list; list++)
		count += *list == ',';
	return count;
}

static struct slice item_at(const char *list, size_t index)
{
	struct slice rest = slice_from_cstr(list), item = SLICE("");
	for (size_t i = 0; i <= index && slice_split(&rest, ',', &item); i++)
		;
	return slice_trim(item);
}

static struct error *count_hosts(struct op *op, const PQconninfoOption *options, size_t *ret_count)
{
	*ret_count = 0;
	for (const PQconninfoOption *o = options; o->keyword; o++)
		if (o->val && is_per_host(o->keyword) && strcmp(o->keyword, "port") != 0)
			*ret_count = MAX_OF(*ret_count, count_items(o->val));
	*ret_count = MAX_OF(*ret_count, (size_t)1);
	if (*ret_count > PG_HOSTS_MAX)
		return op_fail(op, ERR_INVALID, "names more than %d hosts", PG_HOSTS_MAX);
	for (const PQconninfoOption *o = options; o->keyword; o++) {
		size_t count = o->val && is_per_host(o->keyword) ? count_items(o->val) : *ret_count;
		if (count != *ret_count && (count > 1 || strcmp(o->keyword, "port") != 0))
			return op_fail(op, ERR_INVALID, "has %zu values of %s for %zu hosts", count,
				o->keyword, *ret_count);
	}
	return NULL;
}

static struct pg_host describe(struct arena *arena, const PQconninfoOption *options,
	const char *password_file, size_t index)
{
	const char *name = "the default host", *port = "5432", *lookup = "";
	bool has_address = false;
	size_t room = ARRAY_SIZE(defaults) + 2, count = 0;
	for (const PQconninfoOption *o = options; o->keyword; o++)
		room++;
	const char **keywords = ARENA_ARRAY(arena, const char *, room);
	const char **values = ARENA_ARRAY(arena, const char *, room);
	for (; count < ARRAY_SIZE(defaults); count++) {
		keywords[count] = defaults[count][0];
		values[count] = defaults[count][1];
	}
	for (const PQconninfoOption *o = options; o->keyword; o++) {
		if (!o->val)
			continue;
		const char *value = arena_cstr(arena,
			is_per_host(o->keyword) ? item_at(o->val, index) : slice_from_cstr(o->val));
		if (*value && is_per_host(o->keyword))
			*(strcmp(o->keyword, "port") ? &name : &port) = value;
		if (!strcmp(o->keyword, "host"))
			lookup = value;
		has_address |= *value && !strcmp(o->keyword, "hostaddr");
		keywords[count] = arena_cstr(arena, slice_from_cstr(o->keyword));
		values[count++] = value;
	}
	keywords[count] = password_file ? "password" : NULL;
	values[count++] = NULL;
	keywords[count] = values[count] = NULL;
	return (struct pg_host){arena_printf(arena, "%s:%s", name, port), has_address ? "" : lookup,
		keywords, values, password_file};
}

struct error *pg_hosts_parse(
	struct op *op, const char *text, const char *password_file, struct pg_hosts *ret_hosts)
{
	PQconninfoOption *options = PQconninfoParse(text, NULL);
	if (!options)
		return op_fail(op, ERR_INVALID,
			"is not a valid connection string, such as "
			"postgresql://holdfast@db1,db2/holdfast?sslmode=verify-full");
	ret_hosts->has_password = false;
	for (const PQconninfoOption *o = options; o->keyword; o++)
		ret_hosts->has_password |= o->val && !strcmp(o->keyword, "password");
	struct error *err = count_hosts(op, options, &ret_hosts->count);
	for (size_t i = 0; !err && i < ret_hosts->count; i++)
		ret_hosts->items[i] = describe(&op->arena, options, password_file, i);
	PQconninfoFree(options);
	return err;
}

const char *pg_ca_file(struct arena *arena, const char *text)
{
	const char *path = "";
	PQconninfoOption *options = PQconninfoParse(text, NULL);
	for (const PQconninfoOption *o = options; o && o->keyword; o++)
		if (o->val && !strcmp(o->keyword, "sslrootcert") && strcmp(o->val, "system") != 0)
			path = arena_cstr(arena, slice_from_cstr(o->val));
	PQconninfoFree(options);
	return path;
}
