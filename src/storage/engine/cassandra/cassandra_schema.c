#include "storage/engine/cassandra/cassandra_private.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/digest.h"
#include "storage/schema/cluster.h"

/* Part of each table's comment. A higher one stands for tables that this program does not know.
 * 2: rows have checksums (engine/checksum.h). 4: log entries of format 2, thread ids, the date
 * listing.
 */
#define SCHEMA_FORMAT 4
#define COMMENT "Holdfast format "
/* Ends the comments of a keyspace whose accounts are maildrops. */
#define POP3_ONLY ", pop3-multi-dc"

/* A fixed delay. With MIN(99p,50ms), a host that has not read the table since it started waits 2.5
 * s. */
#define SPECULATIVE_RETRY "50ms"

/* The options of a Cassandra table. docs/design/data-model.md gives the reasons. */
struct table_options {
	const char *compaction;
	const char *read_repair;
	uint32_t gc_grace_s;
	uint32_t ttl_s;
	const char *caching;
};

static bool has_rows(const struct table *table)
{
	for (size_t i = 0; i < TABLE_MAX_ROW_KINDS; i++)
		if (table->rows[i])
			return true;
	return false;
}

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
	/* Read repair of the static row alone would copy it to a replica without the other rows of
	 * its commit. */
	if (table->kind == TABLE_CAS && has_rows(table))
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

static const char *options_text(
	struct arena *arena, const struct cassandra_options *keyspace, const struct table *table)
{
	struct table_options options = options_of(table);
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
		options_text(arena, options, table));
	return arena_cstr(arena, buf_as_slice(&out));
}

/* ---- replication: "dc1=3, dc2=3" ---- */

static bool is_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		char c = name.ptr[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		if (!letter && !(c >= '0' && c <= '9') && c != '_' && c != '-' && c != '.')
			return false;
	}
	return name.len > 0;
}

static struct slice trimmed(struct slice text)
{
	while (text.len && text.ptr[0] == ' ')
		text = slice_from(text, 1);
	while (text.len && text.ptr[text.len - 1] == ' ')
		text.len--;
	return text;
}

static struct error *append_factor(struct op *op, struct slice part, struct buf *out)
{
	const char *equals = memchr(part.ptr, '=', part.len);
	size_t at = equals ? (size_t)(equals - part.ptr) : part.len;
	struct slice name = trimmed(slice_of(part.ptr, at));
	uint64_t factor = 0;
	if (!equals || !is_name(name) ||
		!slice_parse_u64(trimmed(slice_from(part, at + 1)), &factor) || factor < 1 ||
		factor > 100)
		return op_fail(op, ERR_INVALID,
			"\"" SLICE_FMT
			"\" must be a data centre and a replication factor, such as dc1=3",
			SLICE_ARG(part));
	buf_printf(out, ", '" SLICE_FMT "': '%llu'", SLICE_ARG(name), (unsigned long long)factor);
	return NULL;
}

static struct error *replication_text(struct op *op, const char *replication, const char **ret_text)
{
	struct buf out = buf_in(&op->arena);
	struct slice rest = slice_from_cstr(replication);
	buf_printf(&out, "{'class': 'NetworkTopologyStrategy'");
	while (rest.len) {
		const char *comma = memchr(rest.ptr, ',', rest.len);
		size_t len = comma ? (size_t)(comma - rest.ptr) : rest.len;
		TRY(append_factor(op, trimmed(slice_of(rest.ptr, len)), &out));
		rest = comma ? slice_from(rest, len + 1) : SLICE_NONE;
	}
	buf_printf(&out, "}");
	*ret_text = arena_cstr(&op->arena, buf_as_slice(&out));
	return NULL;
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

static struct error *query(
	struct op *op, const struct schema *schema, const char *text, struct cql_result *ret_result)
{
	struct cql_bound bound = {.text = text};
	struct cql_request request = {
		.statements = &bound, .count = 1, .level = CQL_ONE, .host = schema->host};
	struct cql_failure why;
	struct error *err = cql_execute(op, schema->cluster, &request, ret_result, &why);
	return err ? op_wrap(op, err, "%.60s", text) : NULL;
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

struct findings {
	struct slice *items;
	size_t count;
	size_t capacity;
};

static void add_finding(struct findings *findings, struct op *op, const char *text)
{
	if (findings->count == findings->capacity) {
		size_t capacity = findings->capacity ? findings->capacity * 2 : 16;
		struct slice *items = ARENA_ARRAY(&op->arena, struct slice, capacity);
		if (findings->count)
			memcpy(items, findings->items, findings->count * sizeof(*items));
		findings->items = items;
		findings->capacity = capacity;
	}
	findings->items[findings->count++] = slice_from_cstr(text);
}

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

static bool number_is(struct cql_value value, uint32_t expected)
{
	int32_t number;
	return cql_to_int(value, &number) && (uint32_t)number == expected;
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

static void check_options(struct op *op, const struct cassandra_options *options,
	struct findings *findings, const struct table *table, const struct cql_result *tables,
	size_t row)
{
	struct table_options want = options_of(table);
	const char *compaction =
		arena_printf(&op->arena, "org.apache.cassandra.db.compaction.%s", want.compaction);
	bool same = text_is(cql_at(tables, row, 2), want.read_repair) &&
		    number_is(cql_at(tables, row, 3), want.gc_grace_s) &&
		    number_is(cql_at(tables, row, 4), want.ttl_s) &&
		    (text_is(cql_at(tables, row, 5), compaction) ||
			    text_is(cql_at(tables, row, 5), want.compaction)) &&
		    text_is(cql_at(tables, row, 6), SPECULATIVE_RETRY);
	if (!same)
		add_finding(findings, op,
			arena_printf(&op->arena, "the options of table %s must be: %s", table->name,
				options_text(&op->arena, options, table)));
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

/* Checks one table. A missing table sets *ret_exists to false and adds a finding. */
static struct error *check_table(struct op *op, const struct stored_schema *stored,
	const struct table *table, bool *ret_exists, struct findings *findings)
{
	size_t row = 0;
	while (row < stored->tables.row_count &&
		!text_is(cql_at(&stored->tables, row, 0), table->name))
		row++;
	*ret_exists = row < stored->tables.row_count;
	if (!*ret_exists) {
		add_finding(findings, op,
			arena_printf(&op->arena, "table %s does not exist", table->name));
		return NULL;
	}
	TRY(check_format(op, stored->options, table, cql_at(&stored->tables, row, 1)));
	TRY(check_columns(op, &stored->columns, table));
	if (!text_is(cql_at(&stored->tables, row, 1), comment_text(&op->arena, stored->options)))
		add_finding(findings, op,
			arena_printf(&op->arena,
				"the table %s has an older format than %d: stop every node before "
				"`schema upgrade`",
				table->name, SCHEMA_FORMAT));
	check_options(op, stored->options, findings, table, &stored->tables, row);
	return NULL;
}

/* Is "dc1=3" in this serialized map of strings, each of which follows its length (protocol section
 * 6)? */
static bool has_replicas(struct arena *arena, struct slice map, struct slice part)
{
	const char *equals = memchr(part.ptr, '=', part.len);
	size_t at = (size_t)(equals - part.ptr);
	struct slice name = trimmed(slice_of(part.ptr, at));
	struct slice factor = trimmed(slice_from(part, at + 1));
	struct buf pair = buf_in(arena);
	buf_u32(&pair, (uint32_t)name.len);
	buf_append(&pair, name);
	buf_u32(&pair, (uint32_t)factor.len);
	buf_append(&pair, factor);
	return memmem(map.ptr, map.len, pair.ptr, pair.len) != NULL;
}

/* Refuses a keyspace with more data centres than are configured. A node that knows of only one
 * would decide a CAS locally, while the other nodes require all of them. */
static struct error *check_no_more_centres(
	struct op *op, const char *keyspace, struct slice map, size_t wanted)
{
	struct reader reader = reader_of(map);
	if (reader_u32(&reader) <= wanted + 1) /* the class is one of the pairs */
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the keyspace %s has replicas in data centres missing from cassandra.replication; "
		"add them there, or remove them with ALTER KEYSPACE",
		keyspace);
}

static struct error *check_keyspace(
	struct op *op, const struct schema *schema, bool *ret_exists, struct findings *findings)
{
	const struct cassandra_options *options = schema->options;
	struct cql_result result;
	const char *wanted;
	struct slice rest = slice_from_cstr(options->replication);
	size_t centres = 0;
	TRY(replication_text(op, options->replication, &wanted));
	TRY(query(op, schema,
		arena_printf(&op->arena,
			"SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = "
			"'%s'",
			options->keyspace),
		&result));
	*ret_exists = result.row_count > 0;
	if (!*ret_exists) {
		add_finding(findings, op,
			arena_printf(&op->arena, "keyspace %s does not exist", options->keyspace));
		return NULL;
	}
	struct slice map = cql_to_bytes(cql_at(&result, 0, 0));
	while (rest.len) {
		const char *comma = memchr(rest.ptr, ',', rest.len);
		size_t len = comma ? (size_t)(comma - rest.ptr) : rest.len;
		struct slice part = trimmed(slice_of(rest.ptr, len));
		if (!has_replicas(&op->arena, map, part))
			add_finding(findings, op,
				arena_printf(&op->arena,
					"the keyspace %s does not have replicas " SLICE_FMT,
					options->keyspace, SLICE_ARG(part)));
		rest = comma ? slice_from(rest, len + 1) : SLICE_NONE;
		centres++;
	}
	return check_no_more_centres(op, options->keyspace, map, centres);
}

/* Checks the user's permissions, which reading the schema does not prove. Cassandra checks
 * permissions first, so other failures are ignored here. */
static struct error *check_rights(struct op *op, const struct schema *schema)
{
	static const char *const verbs[] = {"SELECT key", "DELETE"};
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		struct error *err = execute(op, schema,
			arena_printf(&op->arena, "%s FROM %s.%s WHERE partition = 0x00", verbs[i],
				schema->options->keyspace, probe_table.name));
		if (err && err->kind == ERR_INVALID)
			return err;
	}
	return NULL;
}

struct error *cassandra_schema_check(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct slice **ret_differences, size_t *ret_count)
{
	struct schema schema = schema_begin(op, cluster, options);
	struct findings findings = {0};
	struct stored_schema stored;
	bool exists;
	size_t count;
	const struct table *const *tables = table_all(&count);
	TRY(check_keyspace(op, &schema, &exists, &findings));
	TRY(read_stored(op, &schema, &stored));
	for (size_t i = 0; i < count && exists; i++) {
		bool has_table;
		TRY(check_table(op, &stored, tables[i], &has_table, &findings));
	}
	if (!findings.count)
		TRY(check_rights(op, &schema));
	*ret_differences = findings.items;
	*ret_count = findings.count;
	return NULL;
}

struct error *cassandra_keyspace_exists(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, bool *ret_exists)
{
	struct schema schema = schema_begin(op, cluster, options);
	struct findings findings = {0};
	return check_keyspace(op, &schema, ret_exists, &findings);
}

/* ---- create ---- */

static struct error *create_keyspace(struct op *op, const struct schema *schema)
{
	const struct cassandra_options *options = schema->options;
	const char *replication;
	struct findings findings = {0};
	bool exists;
	TRY(replication_text(op, options->replication, &replication));
	TRY(execute(op, schema,
		arena_printf(&op->arena,
			"CREATE KEYSPACE IF NOT EXISTS %s WITH replication = %s AND durable_writes "
			"= true",
			options->keyspace, replication)));
	TRY(check_keyspace(op, schema, &exists, &findings));
	if (findings.count)
		TRY(execute(op, schema,
			arena_printf(&op->arena, "ALTER KEYSPACE %s WITH replication = %s",
				options->keyspace, replication)));
	return await_agreement(op, schema);
}

static struct error *create_table(struct op *op, const struct schema *schema,
	const struct stored_schema *stored, const struct table *table)
{
	struct findings findings = {0};
	bool exists;
	TRY(check_table(op, stored, table, &exists, &findings));
	if (!exists)
		return execute(op, schema, create_table_text(&op->arena, schema->options, table));
	if (!findings.count)
		return NULL;
	return execute(op, schema,
		arena_printf(&op->arena, "ALTER TABLE %s.%s WITH %s", schema->options->keyspace,
			table->name, options_text(&op->arena, schema->options, table)));
}

struct error *cassandra_schema_create(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	struct schema schema = schema_begin(op, cluster, options);
	struct stored_schema stored;
	size_t count;
	const struct table *const *tables = table_all(&count);
	TRY(read_stored(op, &schema, &stored));
	/* Tables of another profile or a newer format are refused before anything is changed. */
	for (size_t i = 0; i < count; i++) {
		struct findings findings = {0};
		bool exists;
		TRY(check_table(op, &stored, tables[i], &exists, &findings));
	}
	TRY(create_keyspace(op, &schema));
	for (size_t i = 0; i < count; i++)
		TRY(create_table(op, &schema, &stored, tables[i]));
	return await_agreement(op, &schema);
}
