/* Reads and writes the directory's records, and lists their names. Domains, users and aliases are
 * single rows, each changed by a CAS on its revision. An uncertain CAS is resolved by a serial
 * read. The names are kept in a separate, sharded listing, whose shards are merged into sorted
 * pages. */

#include "users/directory/account_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/random.h"
#include "base/sort.h"
#include "storage/engine/rows.h"
#include "users/directory/name_search.h"
#include "users/directory/overrides.h"
#include "users/directory/tenants/tenants.h"
#include "users/directory/addresses/target_index.h"

/* This many names are read from each shard at a time. The number doubles while pages have no
 * match. */
#define PAGE_NAMES 100
#define PAGE_NAMES_MAX 3200
/* The limit of RFC 5321 4.5.3.1, with room for case folding. */
#define ADDRESS_MAX 1024
#define ATTEMPTS 16

/* Falls back to a relaxed read, so that users can log in and read mail while the store takes no
 * writes. A relaxed read may miss a row, so "not found" is not trusted, and the original failure is
 * returned. */
static struct error *read_relaxed(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, bool *ret_found, struct engine_row *ret_row,
	struct error *failure)
{
	TRY(engine_get(
		accounts->engine, op, table, name, SLICE_NONE, READ_RELAXED, ret_found, ret_row));
	return *ret_found ? NULL : failure;
}

static struct error *read_at(struct op *op, struct accounts *accounts, const struct table *table,
	struct slice name, enum read_level level, void *ret_row, struct slice *ret_encoded,
	bool *ret_found)
{
	struct engine_row row;
	*ret_encoded = SLICE_NONE;
	struct error *err =
		engine_get(accounts->engine, op, table, name, SLICE_NONE, level, ret_found, &row);
	if (engine_may_read_relaxed(op, err))
		err = read_relaxed(op, accounts, table, name, ret_found, &row, err);
	TRY(err);
	if (!*ret_found) {
		memset(ret_row, 0, table->static_row->size);
		return NULL;
	}
	*ret_encoded = row.value;
	TRY(row_decode(op, table->static_row, row.value, ret_row));
	return table == &user_table ? overrides_apply(op, accounts, name, ret_row) : NULL;
}

struct error *record_read(struct op *op, struct accounts *accounts, const struct table *table,
	struct slice name, void *ret_row, struct slice *ret_encoded, bool *ret_found)
{
	return read_at(op, accounts, table, name, READ_NORMAL, ret_row, ret_encoded, ret_found);
}

/* Resolves an uncertain write by a serial read. If the row has the bytes that we wanted, the write
 * counts as applied: they include the revision, so another writer's row is equal only if it made
 * the same change. If the row is still `expected`, the write is undecided, and `cause` is
 * returned. */
static struct error *resolve_write(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, struct slice expected, struct slice wanted,
	struct error *cause)
{
	bool found;
	struct engine_row row;
	TRY(engine_get(accounts->engine, op, table, name, SLICE_NONE, READ_SERIAL, &found, &row));
	if (found && slice_equal(row.value, wanted))
		return NULL;
	bool has_moved = expected.ptr ? !found || !slice_equal(row.value, expected) : found;
	if (has_moved)
		return op_fail(op, ERR_CONFLICT, "%s was changed concurrently", table->name);
	return cause;
}

struct error *record_write(struct op *op, struct accounts *accounts, const struct table *table,
	struct slice name, struct slice expected, const void *row, uint32_t revision)
{
	struct mutation change = {.table = table,
		.partition = name,
		.value = row_encode_in(&op->arena, table->static_row, row)};
	struct cas cas = {.table = table,
		.partition = name,
		.expected = expected,
		.mutations = &change,
		.mutation_count = 1};
	struct slice current;
	if (table == &alias_table)
		TRY(target_index_add(op, accounts, name, row, expected));
	struct error *err = engine_cas(accounts->engine, op, &cas, &current);
	for (int attempt = 0; err && err->kind == ERR_UNCERTAIN && attempt < ATTEMPTS; attempt++) {
		struct error *verdict =
			resolve_write(op, accounts, table, name, expected, change.value, err);
		if (!verdict || verdict->kind == ERR_CONFLICT)
			return verdict;
		/* The first write may still be applied. Sending it again on the same condition
		 * forces a decision. */
		struct error *again = engine_cas(accounts->engine, op, &cas, &current);
		if (!again)
			return NULL;
		if (again->kind == ERR_CONFLICT)
			continue;
	}
	return err;
}

/* The fields that say which overrides a user's record has merged belong to the address, so they are
 * kept even if the change replaces the user. */
static struct error *edit_record(struct op *op, const struct record_change *change, bool found)
{
	if (change->table != &user_table)
		return change->change(op, change->row, found, change->context);
	struct user *user = change->row;
	const struct user before = *user;
	TRY(change->change(op, user, found, change->context));
	user->password_override_us = before.password_override_us;
	user->disabling_override_us = before.disabling_override_us;
	return NULL;
}

struct error *record_change(
	struct op *op, struct accounts *accounts, const struct record_change *change)
{
	struct error *err = NULL;
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		struct slice encoded;
		bool found;
		TRY(read_at(op, accounts, change->table, change->name, READ_SERIAL, change->row,
			&encoded, &found));
		TRY(edit_record(op, change, found));
		++*change->revision;
		err = record_write(op, accounts, change->table, change->name, encoded, change->row,
			*change->revision);
		if (!err || err->kind != ERR_CONFLICT)
			return err;
		clock_sleep_ns(random_below(20 * NS_PER_MS) + 1);
	}
	return op_wrap(op, err, "too many concurrent changes; try again");
}

static struct error *write_listing(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, const struct directory *row, uint64_t version)
{
	struct arena *arena = &op->arena;
	struct slice partition = key_directory(arena, kind, name);
	struct slice key = key_text_row(arena, name);
	struct mutations rows = {.arena = arena};
	if (row)
		mutations_put(&rows, &directory_table, partition, key,
			row_encode_in(arena, &directory_row, row), version);
	else
		mutations_delete(&rows, &directory_table, partition, key, version);
	return engine_write(accounts->engine, op, rows.items, rows.count, DURABLE);
}

struct error *directory_list_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, struct account_id account)
{
	const struct directory row = {.account_id = account.uuid};
	return write_listing(op, accounts, kind, name, &row, clock_realtime_us());
}

struct error *directory_unlist_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, uint64_t as_of_us)
{
	return write_listing(op, accounts, kind, name, NULL, as_of_us);
}

struct error *directory_has_name(struct op *op, struct accounts *accounts, enum directory_kind kind,
	struct slice name, bool *ret_has)
{
	return rows_get(accounts->engine, op, &directory_table,
		key_directory(&op->arena, kind, name), key_text_row(&op->arena, name),
		&directory_row, ret_has, &(struct directory){0});
}

struct listing {
	struct accounts *accounts;
	enum directory_kind kind;
	struct list_part *part;
	struct slice domain, contains; /* normalised like the names */
	directory_visitor visit;
	void *context;
	size_t taken;
	size_t page_names;
};

/* A page holds the sorted names that follow `after`, up to the name to which every shard has been
 * read. */
struct page {
	struct slice *names;
	size_t count;
	struct slice end; /* the name up to which all shards were read; empty: all are exhausted */
};

static struct error *read_page(
	struct op *op, const struct listing *listing, struct slice after, struct page *page)
{
	struct buf from = buf_in(&op->arena);
	*page = (struct page){.names = ARENA_ARRAY(&op->arena, struct slice,
				      DIRECTORY_SHARDS * listing->page_names)};
	buf_append(&from, key_text_row(&op->arena, after));
	if (after.len)
		buf_u8(&from, 0); /* the smallest key after `after` */
	for (unsigned shard = 0; shard < DIRECTORY_SHARDS; shard++) {
		struct engine_rows rows;
		TRY(engine_scan(listing->accounts->engine, op, &directory_table,
			key_directory_shard(&op->arena, listing->kind, (uint8_t)shard),
			buf_as_slice(&from), SLICE_NONE, listing->page_names, false, READ_NORMAL,
			&rows));
		for (size_t i = 0; i < rows.count; i++)
			page->names[page->count++] = slice_from(rows.rows[i].key, 1);
		struct slice last = rows.count ? page->names[page->count - 1] : SLICE_NONE;
		if (rows.count == listing->page_names &&
			(!page->end.len || slice_compare(last, page->end) < 0))
			page->end = last;
	}
	qsort(page->names, page->count, sizeof(*page->names), sort_by_slice);
	while (page->end.len && slice_compare(page->names[page->count - 1], page->end) > 0)
		page->count--;
	return NULL;
}

static struct error *visit_page(
	struct op *op, struct listing *listing, const struct page *page, bool *ret_is_full)
{
	struct list_part *part = listing->part;
	for (size_t i = 0; i < page->count; i++) {
		struct slice name = page->names[i];
		bool is_taken = false;
		if ((listing->domain.len && !name_is_in_domain(name, listing->domain)) ||
			(part->domains.len && !domain_set_has(part->domains, name)) ||
			!name_contains(op, name, listing->contains))
			continue;
		struct slice tenant = SLICE_NONE;
		struct error *err = part->skips_tenants
					    ? tenant_of(op, listing->accounts, name, &tenant)
					    : NULL;
		if (!engine_skip_damaged(op, &domain_table, err))
			TRY(err);
		if (tenant.len)
			continue;
		part->has_more = *ret_is_full = listing->taken == part->limit;
		if (*ret_is_full)
			return NULL;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(listing->visit(op, listing->accounts, name, listing->context, &is_taken));
		if (!is_taken)
			arena_release(&op->arena, mark);
		listing->taken += is_taken;
		part->last = name;
	}
	return NULL;
}

struct error *directory_each(struct op *op, struct accounts *accounts, enum directory_kind kind,
	struct list_part *part, directory_visitor visit, void *context)
{
	struct listing listing = {.accounts = accounts,
		.kind = kind,
		.part = part,
		.contains = name_fold(op, part->contains),
		.visit = visit,
		.context = context,
		.page_names = part->domains.len ? PAGE_NAMES_MAX / 2 : PAGE_NAMES};
	struct page page = {.end = part->after};
	bool is_full = false;
	char end[ADDRESS_MAX];
	if (part->domain.len)
		TRY(domain_normalise(op, part->domain, &listing.domain));
	do {
		size_t taken = listing.taken;
		struct slice after = page.end, last = part->last;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(read_page(op, &listing, after, &page));
		TRY(visit_page(op, &listing, &page, &is_full));
		if (listing.taken != taken || is_full || page.end.len > sizeof(end))
			continue;
		/* Nothing matched, so free the page and keep only its end as the cursor. */
		listing.page_names = MIN_OF(listing.page_names * 2, PAGE_NAMES_MAX);
		size_t len = page.end.len;
		if (len)
			memcpy(end, SPAN(page.end, 0, len), len);
		arena_release(&op->arena, mark);
		page.end = arena_dup(&op->arena, slice_of(end, len));
		part->last = last;
	} while (!is_full && page.end.len);
	return NULL;
}

static struct error *take_name(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct slice **next = context;
	*(*next)++ = name;
	*ret_taken = true;
	return NULL;
}

struct error *directory_names(struct op *op, struct accounts *accounts, enum directory_kind kind,
	struct list_part *part, struct slice **ret_names, size_t *ret_count)
{
	struct slice *next = *ret_names = ARENA_ARRAY(&op->arena, struct slice, part->limit + 1);
	TRY(directory_each(op, accounts, kind, part, take_name, &next));
	*ret_count = (size_t)(next - *ret_names);
	return NULL;
}

struct account_config account_config = {.deliver_detail = true, .delimiters = "+"};
bool sending_is_enabled;

const struct setting account_settings[] = {
	{"outbound.enabled", SETTING_BOOL, &sending_is_enabled, .default_value = "no",
		.help = "Send mail to other domains. Submission then also checks the From header "
			"and adds "
			"a missing Date and Message-ID."},
	{.name = "accounts.deliver_detail",
		.type = SETTING_BOOL,
		.target = &account_config.deliver_detail,
		.default_value = "yes",
		.help = "Deliver mail for user+detail@domain to user@domain."},
	{.name = "accounts.detail_delimiter",
		.type = SETTING_TEXT,
		.target = &account_config.delimiters,
		.default_value = "+",
		.help = "Characters that separate the detail, such as +-. A character other than + "
			"counts only if the whole address is no user or alias."},
	{.name = "accounts.former_address_logs_in",
		.type = SETTING_BOOL,
		.target = &account_config.former_address_logs_in,
		.default_value = "yes",
		.help = "A renamed user can still log in with the former address, while it leads "
			"only to that user. This does not apply to LDAP and OpenID Connect."},
	{.name = "accounts.delegate_sends_as_owner",
		.type = SETTING_BOOL,
		.target = &account_config.delegate_sends_as_owner,
		.default_value = "yes",
		.help = "A delegate may send with the owner's addresses from the delegate's own "
			"login."},
	{.name = "accounts.quota_size",
		.type = SETTING_BYTES,
		.target = &account_config.quota_bytes,
		.default_value = "0",
		.max = UINT64_MAX,
		.reloadable = true,
		.help = "Default storage quota in bytes, used when neither the user nor the domain "
			"has one. 0 means unlimited."},
	{.name = "accounts.quota_messages",
		.type = SETTING_NUMBER,
		.target = &account_config.quota_messages,
		.default_value = "0",
		.max = UINT32_MAX,
		.reloadable = true,
		.help = "Default message count quota, used when neither the user nor the domain "
			"has one. 0 means unlimited."},
	{.name = "server.operator",
		.type = SETTING_TEXT,
		.target = &account_config.operator_address,
		.default_value = "",
		.help = "The user or alias that gets the mail for root, and for the postmaster of "
			"a domain that has none. Empty gives root's mail to the postmaster of the "
			"oldest domain."},
	{.name = "accounts.quota_admin",
		.type = SETTING_TEXT,
		.target = &account_config.quota_admin,
		.default_value = "",
		.help = "Local part, such as postmaster, whose recipients may set their domain's "
			"quotas over IMAP (QUOTASET). Empty disables this."},
	{},
};

struct accounts *accounts_new(struct mail_store *store)
{
	struct accounts *accounts = HEAP_NEW(struct accounts);
	accounts->store = store;
	accounts->engine = mail_store_engine(store);
	recent_init(&accounts->quotas, sizeof(struct quota_limits));
	recent_init(&accounts->domains, 0);
	recent_init(&accounts->tenants, 0);
	recent_init(&accounts->problems, 0);
	recent_init(&accounts->recipients, sizeof(struct account_id));
	recent_init(&accounts->groups, sizeof(bool));
	mail_store_set_quota(store, quota_limits_of, accounts);
	return accounts;
}

void accounts_free(struct accounts *accounts)
{
	if (!accounts)
		return;
	recent_done(&accounts->quotas);
	recent_done(&accounts->domains);
	recent_done(&accounts->tenants);
	recent_done(&accounts->problems);
	recent_done(&accounts->recipients);
	recent_done(&accounts->groups);
	ldap_directory_free(accounts->ldap);
	free(accounts);
}

struct mail_store *accounts_store(struct accounts *accounts)
{
	return accounts->store;
}
