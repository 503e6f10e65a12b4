/* Derives the Cassandra schema from the table declarations, and compares it with system_schema.
 * Every table has the same three blob columns, and a CAS table has static ones too. Checking,
 * creating and upgrading all begin with that comparison, so a foreign or newer table stops them
 * before any change. A difference is a fault if it endangers data, and otherwise a matter of
 * tuning. The format version is kept in each table's comment. */

#include "storage/engine/cassandra/cassandra_private.h"

#include <stdio.h>

#include "base/ascii.h"
#include "base/buf.h"
#include "base/digest.h"
#include "storage/schema/cluster.h"

/* The format number, which is part of each table's comment. A higher number stands for tables that
 * this program does not know. 2: rows have checksums (engine/checksum.h). 4: log entries of format
 * 2, thread ids, the date listing. */
#define SCHEMA_FORMAT 4
#define COMMENT "Holdfast format "
/* This suffix ends the table comments in a keyspace whose accounts are maildrops. */
#define POP3_ONLY ", pop3-multi-dc"

/* Speculative retries use a fixed delay. With MIN(99p,50ms), a host that has not read the table
 * since it started waits 2.5 s. */
#define SPECULATIVE_RETRY "50ms"

/* The options of a Cassandra table. docs/design/data-model.md gives the reasons. */
struct table_options {
	const char *compaction;
	const char *read_repair;
	uint32_t gc_grace_s;
	uint32_t ttl_s;
	const char *caching;
};

uint32_t cassandra_gc_grace_s(const struct table *table)
{
	return table->short_lived ? 3600 : 864000;
}

static struct table_options options_of(const struct table *table)
{
	struct table_options options = {.compaction = "LeveledCompactionStrategy",
		.read_repair = "BLOCKING",
		.gc_grace_s = cassandra_gc_grace_s(table),
		.ttl_s = table->ttl_s,
		.caching = "{'keys': 'ALL', 'rows_per_partition': 'NONE'}"};
	if (table->large_values)
		options.compaction = "SizeTieredCompactionStrategy";
	if (table->ttl_s)
		options.compaction = "TimeWindowCompactionStrategy";
	if (table->no_read_repair)
		options.read_repair = "NONE";
	return options;
}

/* Derives the table's id from its name, so that two nodes that create it at once create the same
 * table. */
static void table_uuid(const char *keyspace, const struct table *table, char ret_text[static 37])
{
	char seed[256];
	uint8_t digest[SHA256_SIZE];
	snprintf(seed, sizeof(seed), "holdfast table %s.%s", keyspace, table->name);
	sha256_of(slice_from_cstr(seed), digest);
	digest[6] = (uint8_t)((digest[6] & 0x0f) | 0x40);
	digest[8] = (uint8_t)((digest[8] & 0x3f) | 0x80);
	char *at = ret_text;
	for (int i = 0; i < 16; i++)
		at += snprintf(at, 4, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
			digest[i]);
}

static const char *comment_text(struct arena *arena, const struct cassandra_options *keyspace)
{
	return arena_printf(
		arena, COMMENT "%d%s", SCHEMA_FORMAT, keyspace->is_pop3_only ? POP3_ONLY : "");
}

static const char *options_text(struct arena *arena, const struct cassandra_options *keyspace,
	const struct table *table, struct table_options options)
{
	const char *window =
		table->ttl_s ? ", 'compaction_window_unit': 'DAYS', 'compaction_window_size': '1'"
			     : "";
	return arena_printf(arena,
		"compaction = {'class': '%s'%s} AND read_repair = '%s' AND gc_grace_seconds = %u "
		"AND default_time_to_live = %u AND caching = %s AND speculative_retry = "
		"'" SPECULATIVE_RETRY "' AND comment = '%s'",
		options.compaction, window, options.read_repair, options.gc_grace_s, options.ttl_s,
		options.caching, comment_text(arena, keyspace));
}

static const char *create_table_text(
	struct arena *arena, const struct cassandra_options *options, const struct table *table)
{
	const char *keyspace = options->keyspace;
	char id[37];
	table_uuid(keyspace, table, id);
	struct buf out = buf_in(arena);
	buf_printf(&out, "CREATE TABLE IF NOT EXISTS %s.%s (partition blob, key blob, ", keyspace,
		table->name);
	if (table->kind == TABLE_CAS) {
		for (size_t i = 0; i < table->condition_columns; i++)
			buf_printf(&out, "%s bigint static, ", table->static_row->columns[i].name);
		buf_printf(&out, "state blob static, ");
	}
	buf_printf(&out, "value blob, PRIMARY KEY (partition, key)) WITH id = %s AND %s", id,
		options_text(arena, options, table, options_of(table)));
	return arena_cstr(arena, buf_as_slice(&out));
}

/* ---- replication: "dc1=3, dc2=3" ---- */

static bool is_name(struct slice name)
{
	return name.len && ascii_all_alnum_or(name, "_-.");
}

static struct slice trimmed(struct slice text)
{
	while (text.len && AT(text, 0) == ' ')
		text = slice_from(text, 1);
	while (text.len && AT(text, text.len - 1) == ' ')
		text.len--;
	return text;
}

struct centre {
	struct slice name;
	uint64_t factor;
};

struct replication {
	struct centre *items;
	size_t count;
};

static struct error *parse_centre(struct op *op, struct slice part, struct centre *ret_centre)
{
	const size_t at = slice_find_char(part, '=');
	*ret_centre = (struct centre){.name = trimmed(slice_range(part, 0, at))};
	if (at == part.len || !is_name(ret_centre->name) ||
		!slice_parse_u64(trimmed(slice_from(part, at + 1)), &ret_centre->factor) ||
		ret_centre->factor < 1 || ret_centre->factor > 100)
		return op_fail(op, ERR_INVALID,
			"\"" SLICE_FMT
			"\" must be a data centre and a replication factor, such as dc1=3",
			SLICE_ARG(part));
	return NULL;
}

static struct error *parse_replication(
	struct op *op, const char *text, struct replication *ret_replication)
{
	struct slice rest = slice_from_cstr(text), part;
	*ret_replication = (struct replication){0};
	while (rest.len && slice_split(&rest, ',', &part))
		TRY(parse_centre(op, trimmed(part),
			ARENA_PUSH(&op->arena, ret_replication->items, ret_replication->count)));
	return NULL;
}

static const char *replication_text(struct arena *arena, struct replication replication)
{
	struct buf out = buf_in(arena);
	buf_printf(&out, "{'class': 'NetworkTopologyStrategy'");
	for (size_t i = 0; i < replication.count; i++)
		buf_printf(&out, ", '" SLICE_FMT "': '%llu'", SLICE_ARG(replication.items[i].name),
			(unsigned long long)replication.items[i].factor);
	buf_printf(&out, "}");
	return arena_cstr(arena, buf_as_slice(&out));
}

/* Returns 0 if the data centre has no replicas. */
static uint64_t factor_in(struct replication replication, struct slice name)
{
	for (size_t i = 0; i < replication.count; i++)
		if (slice_equal(replication.items[i].name, name))
			return replication.items[i].factor;
	return 0;
}

/* ---- sending statements ---- */

/* All schema statements go to one host, which sees its own changes at once. */
struct schema {
	struct cql_cluster *cluster;
	const struct cassandra_options *options;
	const char *host; /* NULL if no local host is up; then any is used */
};

static struct schema schema_begin(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	struct schema schema = {.cluster = cluster, .options = options};
	struct cql_host *hosts;
	size_t count;
	cql_cluster_hosts(cluster, &op->arena, &hosts, &count);
	for (size_t i = 0; i < count && !schema.host; i++)
		if (hosts[i].is_up && hosts[i].is_local)
			schema.host = hosts[i].address;
	return schema;
}

static struct error *query_at(struct op *op, const struct schema *schema, const char *text,
	enum cql_level level, struct cql_result *ret_result)
{
	struct cql_bound bound = {.text = text};
	struct cql_request request = {
		.statements = &bound, .count = 1, .level = level, .host = schema->host};
	struct cql_failure why;
	struct error *err = cql_execute(op, schema->cluster, &request, ret_result, &why);
	return err ? op_wrap(op, err, "%.60s", text) : NULL;
}

static struct error *query(
	struct op *op, const struct schema *schema, const char *text, struct cql_result *ret_result)
{
	return query_at(op, schema, text, CQL_ONE, ret_result);
}

static struct error *execute(struct op *op, const struct schema *schema, const char *text)
{
	struct cql_result result;
	return query(op, schema, text, &result);
}

/* Waits until all live hosts have the same schema. */
static struct error *await_agreement(struct op *op, const struct schema *schema)
{
	bool agreed = false;
	TRY(cql_await_schema_agreement(op, schema->cluster, &agreed));
	return agreed ? NULL
		      : op_fail(op, ERR_UNAVAILABLE, "the hosts do not agree on the schema yet");
}

#define ADD(op, list, ...)                                       \
	(*ARENA_PUSH(&(op)->arena, (list).items, (list).count) = \
			slice_printf(&(op)->arena, __VA_ARGS__))

/* ---- check ---- */

/* The keyspace's rows in system_schema, read with two queries for all tables. */
struct stored_schema {
	const struct cassandra_options *options;
	struct cql_result tables;
	struct cql_result columns;
};

#define TABLE_COLUMNS                                                                \
	"table_name, comment, read_repair, gc_grace_seconds, default_time_to_live, " \
	"compaction['class'], speculative_retry"

static struct error *read_stored(
	struct op *op, const struct schema *schema, struct stored_schema *ret_stored)
{
	const char *keyspace = schema->options->keyspace;
	ret_stored->options = schema->options;
	TRY(query(op, schema,
		arena_printf(&op->arena,
			"SELECT " TABLE_COLUMNS " FROM system_schema.tables WHERE keyspace_name = "
			"'%s'",
			keyspace),
		&ret_stored->tables));
	return query(op, schema,
		arena_printf(&op->arena,
			"SELECT table_name, column_name, type, kind FROM system_schema.columns "
			"WHERE keyspace_name = '%s'",
			keyspace),
		&ret_stored->columns);
}

static bool text_is(struct cql_value value, const char *expected)
{
	return slice_equal(cql_to_bytes(value), slice_from_cstr(expected));
}

static uint32_t number_of(struct cql_value value)
{
	int32_t number;
	return cql_to_int(value, &number) ? (uint32_t)number : 0;
}

static struct error *check_format(struct op *op, const struct cassandra_options *options,
	const struct table *table, struct cql_value comment)
{
	struct slice text = cql_to_bytes(comment);
	struct slice prefix = SLICE(COMMENT);
	uint64_t format;
	bool is_pop3_only = slice_ends_with(text, SLICE(POP3_ONLY));
	if (is_pop3_only)
		text.len -= strlen(POP3_ONLY);
	if (!slice_starts_with(text, prefix) ||
		!slice_parse_u64(slice_from(text, prefix.len), &format))
		return op_fail(
			op, ERR_INVALID, "the table %s was not created by Holdfast", table->name);
	if (format > SCHEMA_FORMAT)
		return op_fail(op, ERR_INVALID,
			"the table %s has format %llu, but this release supports up to %d; run a "
			"newer release",
			table->name, (unsigned long long)format, SCHEMA_FORMAT);
	if (is_pop3_only != options->is_pop3_only)
		return op_fail(op, ERR_INVALID,
			"the keyspace %s was created %s consistency.preset: pop3-multi-dc, and "
			"cannot be converted; set the preset to %s, or use another keyspace",
			options->keyspace, is_pop3_only ? "with" : "without",
			is_pop3_only ? "pop3-multi-dc" : "single-dc or multi-dc");
	return NULL;
}

/* A difference is a fault if it can expire rows early, revive deleted ones, or let a read see a
 * state that no write produced or that a later read does not see. */
static void check_options(struct op *op, struct cassandra_differences *found,
	const struct table *table, const struct cql_result *tables, size_t row)
{
	const struct table_options want = options_of(table);
	const uint32_t grace_s = number_of(cql_at(tables, row, 3));
	const uint32_t ttl_s = number_of(cql_at(tables, row, 4));
	struct slice compaction = cql_to_bytes(cql_at(tables, row, 5));
	if (!text_is(cql_at(tables, row, 2), want.read_repair))
		ADD(op, found->faults, "table %s must have read_repair = '%s'", table->name,
			want.read_repair);
	if (grace_s < want.gc_grace_s)
		ADD(op, found->faults, "table %s must have gc_grace_seconds of at least %u, not %u",
			table->name, want.gc_grace_s, grace_s);
	else if (grace_s > want.gc_grace_s)
		ADD(op, found->tuning, "table %s has gc_grace_seconds = %u instead of %u",
			table->name, grace_s, want.gc_grace_s);
	if (ttl_s && (!want.ttl_s || ttl_s < want.ttl_s))
		ADD(op, found->faults, "table %s must have default_time_to_live = %u, not %u",
			table->name, want.ttl_s, ttl_s);
	else if (ttl_s != want.ttl_s)
		ADD(op, found->tuning, "table %s has default_time_to_live = %u instead of %u",
			table->name, ttl_s, want.ttl_s);
	if (!slice_ends_with(compaction, slice_from_cstr(want.compaction)))
		ADD(op, found->tuning, "table %s uses " SLICE_FMT " instead of %s", table->name,
			SLICE_ARG(compaction), want.compaction);
	if (!text_is(cql_at(tables, row, 6), SPECULATIVE_RETRY))
		ADD(op, found->tuning, "table %s has another speculative_retry than %s",
			table->name, SPECULATIVE_RETRY);
}

static bool has_column(const struct cql_result *columns, const struct table *table,
	const char *name, const char *type, const char *kind)
{
	for (size_t i = 0; i < columns->row_count; i++)
		if (text_is(cql_at(columns, i, 0), table->name) &&
			text_is(cql_at(columns, i, 1), name) &&
			text_is(cql_at(columns, i, 2), type) &&
			text_is(cql_at(columns, i, 3), kind))
			return true;
	return false;
}

/* Unexpected columns are an error. We do not alter them, because they may hold other data. */
static struct error *check_columns(
	struct op *op, const struct cql_result *columns, const struct table *table)
{
	bool right = has_column(columns, table, "partition", "blob", "partition_key") &&
		     has_column(columns, table, "key", "blob", "clustering") &&
		     has_column(columns, table, "value", "blob", "regular");
	if (table->kind == TABLE_CAS)
		right = right && has_column(columns, table, "state", "blob", "static");
	for (size_t i = 0; i < table->condition_columns; i++)
		right = right && has_column(columns, table, table->static_row->columns[i].name,
					 "bigint", "static");
	return right ? NULL
		     : op_fail(op, ERR_INVALID, "the table %s has unexpected columns", table->name);
}

/* Returns the table's row in the stored schema, or the number of rows if the table does not
 * exist. */
static size_t find_table(const struct stored_schema *stored, const struct table *table)
{
	size_t row = 0;
	while (row < stored->tables.row_count &&
		!text_is(cql_at(&stored->tables, row, 0), table->name))
		row++;
	return row;
}

static struct error *check_table(struct op *op, const struct stored_schema *stored,
	const struct table *table, struct cassandra_differences *found)
{
	const size_t row = find_table(stored, table);
	if (row == stored->tables.row_count) {
		ADD(op, found->faults, "table %s does not exist", table->name);
		return NULL;
	}
	TRY(check_format(op, stored->options, table, cql_at(&stored->tables, row, 1)));
	TRY(check_columns(op, &stored->columns, table));
	if (!text_is(cql_at(&stored->tables, row, 1), comment_text(&op->arena, stored->options)))
		ADD(op, found->faults,
			"the table %s has an older format than %d: stop every node before "
			"`schema upgrade`",
			table->name, SCHEMA_FORMAT);
	check_options(op, found, table, &stored->tables, row);
	return NULL;
}

/* In a serialized map, each string follows its length (protocol section 6). */
static struct replication decode_replication(struct arena *arena, struct slice map)
{
	struct replication stored = {0};
	struct reader reader = reader_of(map);
	for (uint32_t left = reader_u32(&reader); left && !reader.failed; left--) {
		struct centre centre = {.name = reader_bytes(&reader, reader_u32(&reader))};
		if (slice_parse_u64(reader_bytes(&reader, reader_u32(&reader)), &centre.factor) &&
			centre.factor)
			*ARENA_PUSH(arena, stored.items, stored.count) = centre;
	}
	return stored;
}

struct keyspace {
	bool exists;
	struct replication wanted, stored;
};

/* Refuses a keyspace with other data centres than are configured. A node that knows of only one
 * would decide a CAS locally, while the other nodes require all of them. */
static struct error *read_keyspace(
	struct op *op, const struct schema *schema, struct keyspace *ret_keyspace)
{
	const struct cassandra_options *options = schema->options;
	struct cql_result result;
	*ret_keyspace = (struct keyspace){0};
	TRY(parse_replication(op, options->replication, &ret_keyspace->wanted));
	TRY(query(op, schema,
		arena_printf(&op->arena,
			"SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = "
			"'%s'",
			options->keyspace),
		&result));
	ret_keyspace->exists = result.row_count > 0;
	if (!ret_keyspace->exists)
		return NULL;
	ret_keyspace->stored = decode_replication(&op->arena, cql_to_bytes(cql_at(&result, 0, 0)));
	for (size_t i = 0; i < ret_keyspace->stored.count; i++)
		if (!factor_in(ret_keyspace->wanted, ret_keyspace->stored.items[i].name))
			return op_fail(op, ERR_INVALID,
				"the keyspace %s has replicas in data centres missing from "
				"cassandra.replication; add them there, or remove them with ALTER "
				"KEYSPACE",
				options->keyspace);
	return NULL;
}

static void check_replication(struct op *op, const char *name, const struct keyspace *keyspace,
	struct cassandra_differences *found)
{
	for (size_t i = 0; i < keyspace->wanted.count; i++) {
		const struct centre *want = &keyspace->wanted.items[i];
		const uint64_t factor = factor_in(keyspace->stored, want->name);
		if (!factor)
			ADD(op, found->faults,
				"the keyspace %s does not have replicas " SLICE_FMT "=%llu", name,
				SLICE_ARG(want->name), (unsigned long long)want->factor);
		else if (factor != want->factor)
			ADD(op, found->tuning,
				"the keyspace %s has the replication factor %llu in " SLICE_FMT
				", but cassandra.replication says %llu",
				name, (unsigned long long)factor, SLICE_ARG(want->name),
				(unsigned long long)want->factor);
	}
}

/* Checks the user's permissions with a SELECT and a DELETE, because reading the schema does not
 * prove them. Cassandra checks permissions first, so other failures are ignored. The queries use
 * LOCAL_QUORUM, because guardrails often forbid weaker levels. */
static struct error *check_rights(struct op *op, const struct schema *schema)
{
	static const char *const verbs[] = {"SELECT key", "DELETE"};
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		struct cql_result result;
		struct error *err = query_at(op, schema,
			arena_printf(&op->arena, "%s FROM %s.%s WHERE partition = 0x00", verbs[i],
				schema->options->keyspace, probe_table.name),
			CQL_LOCAL_QUORUM, &result);
		if (err && err->kind == ERR_INVALID)
			return err;
	}
	return NULL;
}

/* Tables of another profile or a newer format are an error, so nothing is changed after them. */
static struct error *compare(struct op *op, const struct schema *schema,
	struct keyspace *ret_keyspace, struct stored_schema *ret_stored,
	struct cassandra_differences *ret_found)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	*ret_found = (struct cassandra_differences){0};
	TRY(read_keyspace(op, schema, ret_keyspace));
	TRY(read_stored(op, schema, ret_stored));
	if (!ret_keyspace->exists) {
		ADD(op, ret_found->faults, "keyspace %s does not exist", schema->options->keyspace);
		return NULL;
	}
	check_replication(op, schema->options->keyspace, ret_keyspace, ret_found);
	for (size_t i = 0; i < count; i++)
		TRY(check_table(op, ret_stored, tables[i], ret_found));
	return NULL;
}

struct error *cassandra_schema_compare(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct cassandra_differences *ret_differences)
{
	const struct schema schema = schema_begin(op, cluster, options);
	struct keyspace keyspace;
	struct stored_schema stored;
	return compare(op, &schema, &keyspace, &stored, ret_differences);
}

struct error *cassandra_schema_check(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct cassandra_differences *ret_differences)
{
	const struct schema schema = schema_begin(op, cluster, options);
	TRY(cassandra_schema_compare(op, cluster, options, ret_differences));
	return ret_differences->faults.count ? NULL : check_rights(op, &schema);
}

/* ---- create and upgrade ---- */

static struct error *create_tables(
	struct op *op, const struct schema *schema, const struct stored_schema *stored)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	for (size_t i = 0; i < count; i++)
		if (find_table(stored, tables[i]) == stored->tables.row_count)
			TRY(execute(op, schema,
				create_table_text(&op->arena, schema->options, tables[i])));
	return await_agreement(op, schema);
}

struct error *cassandra_schema_create(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	const struct schema schema = schema_begin(op, cluster, options);
	struct cassandra_differences found;
	struct keyspace keyspace;
	struct stored_schema stored;
	TRY(compare(op, &schema, &keyspace, &stored, &found));
	if (!keyspace.exists)
		TRY(execute(op, &schema,
			arena_printf(&op->arena,
				"CREATE KEYSPACE IF NOT EXISTS %s WITH replication = %s AND "
				"durable_writes = true",
				options->keyspace, replication_text(&op->arena, keyspace.wanted))));
	TRY(await_agreement(op, &schema));
	return create_tables(op, &schema, &stored);
}

/* Cassandra moves no data when a factor changes. A quorum of n replicas and one of n + 1 always
 * share a replica; after a larger step, a quorum can consist of replicas that lack a write. */
static struct error *change_replication(struct op *op, const struct schema *schema,
	const struct keyspace *keyspace, const struct stored_schema *stored,
	cassandra_factor_guard *guard, bool *ret_needs_repair)
{
	const struct replication current = keyspace->stored;
	bool differs = false, changes_factor = false;
	for (size_t i = 0; i < keyspace->wanted.count; i++) {
		const struct centre *want = &keyspace->wanted.items[i];
		const uint64_t now = factor_in(keyspace->stored, want->name);
		if (now && (want->factor > now + 1 || want->factor + 1 < now))
			return op_fail(op, ERR_INVALID,
				"the replication factor of " SLICE_FMT
				" is %llu, and a step to %llu would hide mail until a repair; "
				"change cassandra.replication by one at a time, and run `nodetool "
				"repair --full %s` on every host after each `schema upgrade`",
				SLICE_ARG(want->name), (unsigned long long)now,
				(unsigned long long)want->factor, schema->options->keyspace);
		differs |= now != want->factor;
		changes_factor |= now && now != want->factor;
	}
	if (!differs)
		return NULL;
	if (changes_factor) {
		TRY(create_tables(op, schema, stored));
		TRY(guard(op, slice_from_cstr(replication_text(&op->arena, current)),
			current.count == 1 && current.items->factor == 1));
	}
	*ret_needs_repair = changes_factor;
	TRY(execute(op, schema,
		arena_printf(&op->arena, "ALTER KEYSPACE %s WITH replication = %s",
			schema->options->keyspace,
			replication_text(&op->arena, keyspace->wanted))));
	return await_agreement(op, schema);
}

/* gc_grace_seconds is never shortened, because an operator lengthens it while a repair is overdue,
 * so that deleted rows stay deleted. */
static struct error *alter_table(struct op *op, const struct schema *schema,
	const struct stored_schema *stored, const struct table *table)
{
	const size_t row = find_table(stored, table);
	struct table_options options = options_of(table);
	struct cassandra_differences found = {0};
	if (row == stored->tables.row_count)
		return NULL;
	TRY(check_table(op, stored, table, &found));
	const uint32_t grace_s = number_of(cql_at(&stored->tables, row, 3));
	const size_t kept = grace_s > options.gc_grace_s;
	if (found.faults.count + found.tuning.count == kept)
		return NULL;
	options.gc_grace_s = MAX_OF(options.gc_grace_s, grace_s);
	return execute(op, schema,
		arena_printf(&op->arena, "ALTER TABLE %s.%s WITH %s", schema->options->keyspace,
			table->name, options_text(&op->arena, schema->options, table, options)));
}

struct error *cassandra_schema_upgrade(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, cassandra_factor_guard *guard,
	bool *ret_needs_repair)
{
	const struct schema schema = schema_begin(op, cluster, options);
	struct cassandra_differences found;
	struct keyspace keyspace;
	struct stored_schema stored;
	size_t count;
	const struct table *const *tables = table_all(&count);
	*ret_needs_repair = false;
	TRY(compare(op, &schema, &keyspace, &stored, &found));
	if (!keyspace.exists)
		return op_fail(op, ERR_NOT_FOUND,
			"keyspace %s does not exist; run `holdfastctl schema create`",
			options->keyspace);
	TRY(change_replication(op, &schema, &keyspace, &stored, guard, ret_needs_repair));
	for (size_t i = 0; i < count; i++)
		TRY(alter_table(op, &schema, &stored, tables[i]));
	return create_tables(op, &schema, &stored);
}

struct error *cassandra_truncate(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, const struct table *table)
{
	const struct schema schema = schema_begin(op, cluster, options);
	return execute(op, &schema,
		arena_printf(&op->arena, "TRUNCATE %s.%s", options->keyspace, table->name));
}
