/* Keeps this process's count for each login in memory and in a row of its own. A total adds the
 * rows of the other processes, here called runs: other nodes, and this node before a restart. */

#include "mta/limits/counter.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/sync.h"
#include "storage/engine/rows.h"
#include "users/directory/accounts.h"
#include "mta/limits/limits.h"
#include "storage/schema/sending.h"
#include "users/directory/tenants/tenants.h"

METRIC_COUNTER(refusals, "sending_limit_refusals_total",
	"Recipients and messages deferred because a login had reached its daily limit");

#define DAY_US (86400 * US_PER_S)
#define FRESH_NS (2 * NS_PER_S)
#define FINDING_NS (3600 * NS_PER_S)
#define RUNS_MAX 10000
#define NAMED_MAX 5

/* A login's limit and the counts of other processes, as read from the store. */
struct reading {
	uint64_t limit, others[SENT_KIND_COUNT];
	uint64_t at_ns, changes;
};

struct tally {
	struct reading reading;
	uint64_t own[SENT_KIND_COUNT], version;
	uint64_t refused_ns;  /* 0: no refusal since the limit was last changed */
	char *login, *tenant; /* both NULL in the tally of a tenant */
};

struct sent_counter {
	struct accounts *accounts;
	struct engine *engine;
	struct uuid run;
	struct mutex lock;
	uint32_t day;
	struct hash_map tallies; /* the tallies of `day`, by account */
};

struct sent_counter *sent_counter_new(struct accounts *accounts)
{
	struct sent_counter *counter = HEAP_NEW(struct sent_counter);
	counter->accounts = accounts;
	counter->engine = mail_store_engine(accounts_store(accounts));
	counter->run = uuid_random();
	mutex_init(&counter->lock);
	return counter;
}

static void forget_tallies(struct sent_counter *counter)
{
	struct hash_cursor cursor = {0};
	for (void *tally; hash_map_next(&counter->tallies, &cursor, NULL, &tally);) {
		free(((struct tally *)tally)->login);
		free(((struct tally *)tally)->tenant);
		free(tally);
	}
	hash_map_done(&counter->tallies);
}

void sent_counter_free(struct sent_counter *counter)
{
	if (!counter)
		return;
	forget_tallies(counter);
	mutex_done(&counter->lock);
	free(counter);
}

static uint32_t today(void)
{
	return (uint32_t)(clock_realtime_us() / DAY_US);
}

/* The caller holds the lock. The result is valid only until the lock is released. */
static struct tally *tally_of(struct sent_counter *counter, struct account_id account)
{
	if (counter->day != today()) {
		forget_tallies(counter);
		hash_map_init(&counter->tallies);
		counter->day = today();
	}
	struct tally *tally = hash_map_find(&counter->tallies, ID_SLICE(account));
	if (!tally)
		hash_map_put(&counter->tallies, ID_SLICE(account), tally = HEAP_NEW(struct tally));
	return tally;
}

static struct slice partition_of(struct arena *arena, struct account_id account, uint32_t day)
{
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(account));
	buf_u32(&key, day);
	return buf_as_slice(&key);
}

static struct error *count_others(struct op *op, struct sent_counter *counter,
	struct account_id account, uint64_t ret_counts[static SENT_KIND_COUNT])
{
	struct engine_rows rows;
	struct slice own = key_id_row(&op->arena, 0, counter->run);
	memset(ret_counts, 0, SENT_KIND_COUNT * sizeof(*ret_counts));
	TRY(engine_scan(counter->engine, op, &sent_count_table,
		partition_of(&op->arena, account, today()), SLICE_NONE, SLICE_NONE, RUNS_MAX, false,
		READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct sent_count count;
		struct error *err = row_decode(op, &sent_count_row, rows.rows[i].value, &count);
		if (engine_skip_damaged(op, &sent_count_table, err))
			continue;
		TRY(err);
		if (slice_equal(rows.rows[i].key, own))
			continue;
		ret_counts[SENT_OWN] += count.recipients;
		ret_counts[SENT_NOTIFIED] += count.notified;
		ret_counts[SENT_FORWARDED] += count.forwarded;
	}
	return NULL;
}

static bool is_fresh(struct sent_counter *counter, struct account_id account)
{
	AUTO_LOCK(&counter->lock);
	const struct reading *reading = &tally_of(counter, account)->reading;
	return reading->at_ns && clock_monotonic_ns() < reading->at_ns + FRESH_NS &&
	       reading->changes == sending_limit_changes();
}

static struct error *refresh(struct op *op, struct sent_counter *counter, struct account_id account)
{
	struct reading reading = {
		.at_ns = clock_monotonic_ns(), .changes = sending_limit_changes()};
	struct slice login, tenant;
	if (is_fresh(counter, account))
		return NULL;
	TRY(account_address(op, counter->accounts, account, &login));
	TRY(tenant_of(op, counter->accounts, login, &tenant));
	const struct limit_owner owner = {
		account, slice_from(login, slice_find_char(login, '@') + 1)};
	TRY(sending_limit_in_force(op, counter->accounts, owner, &reading.limit));
	if (reading.limit)
		TRY(count_others(op, counter, account, reading.others));
	AUTO_LOCK(&counter->lock);
	struct tally *tally = tally_of(counter, account);
	if (reading.limit != tally->reading.limit)
		tally->refused_ns = 0;
	tally->reading = reading;
	free(tally->login);
	tally->login = heap_cstr(login);
	free(tally->tenant);
	tally->tenant = tenant.len ? heap_cstr(tenant) : NULL;
	return NULL;
}

static bool was_refused_lately(const struct tally *tally)
{
	return tally->refused_ns && clock_monotonic_ns() < tally->refused_ns + FINDING_NS;
}

/* The caller holds the lock. */
static struct slice admit(
	struct op *op, struct tally *tally, enum sent_kind kind, uint64_t recipients)
{
	static const char *const names[] = {"own", "notifications", "forwards"};
	uint64_t limit =
		tally->reading.limit * (kind == SENT_FORWARDED ? sending_forward_factor : 1);
	if (!limit || tally->reading.others[kind] + tally->own[kind] + recipients <= limit)
		return SLICE_NONE;
	metric_add(&refusals, 1);
	if (!was_refused_lately(tally))
		log_warn(op, "sending-limit-reached", FIELD_TEXT("login", tally->login),
			FIELD_U64("limit", limit), FIELD_TEXT("counter", names[kind]));
	tally->refused_ns = clock_monotonic_ns();
	return slice_printf(&op->arena,
		"451 4.7.1 This would exceed your limit of %llu recipients a day; try again after "
		"midnight UTC",
		(unsigned long long)limit);
}

/* The caller holds the lock. */
static struct mutation row_of(
	struct op *op, struct sent_counter *counter, struct account_id account, struct tally *tally)
{
	tally->version = rows_version_above(tally->version);
	return (struct mutation){.table = &sent_count_table,
		.partition = partition_of(&op->arena, account, counter->day),
		.key = key_id_row(&op->arena, 0, counter->run),
		.value = row_encode_in(&op->arena, &sent_count_row,
			&(struct sent_count){tally->own[SENT_OWN], tally->own[SENT_NOTIFIED],
				tally->own[SENT_FORWARDED]}),
		.version = tally->version};
}

/* The row has the whole count, so the next write makes up for one that fails. */
static void store(struct op *op, struct sent_counter *counter, const struct mutation *row)
{
	struct error *err = row->table ? engine_write(counter->engine, op, row, 1, RELAXED) : NULL;
	if (err)
		log_warn(op, "sent-count-not-stored", FIELD_ERROR(op, err));
}

struct error *sent_counter_check(struct op *op, struct sent_counter *counter,
	struct account_id account, uint64_t recipients, struct slice *ret_refusal)
{
	TRY(refresh(op, counter, account));
	AUTO_LOCK(&counter->lock);
	*ret_refusal = admit(op, tally_of(counter, account), SENT_OWN, recipients);
	return NULL;
}

struct error *sent_counter_charge(struct op *op, struct sent_counter *counter,
	struct account_id account, enum sent_kind kind, uint64_t recipients,
	struct slice *ret_refusal)
{
	struct mutation row = {0};
	*ret_refusal = SLICE_NONE;
	if (kind == SENT_FORWARDED && !sending_forward_factor)
		return NULL;
	TRY(refresh(op, counter, account));
	mutex_lock(&counter->lock);
	struct tally *tally = tally_of(counter, account);
	*ret_refusal = admit(op, tally, kind, recipients);
	if (!ret_refusal->len && tally->reading.limit) {
		tally->own[kind] += recipients;
		row = row_of(op, counter, account, tally);
	}
	mutex_unlock(&counter->lock);
	store(op, counter, &row);
	return NULL;
}

void sent_counter_refund(struct op *op, struct sent_counter *counter, struct account_id account,
	enum sent_kind kind, uint64_t recipients)
{
	struct mutation row = {0};
	mutex_lock(&counter->lock);
	struct tally *tally = tally_of(counter, account);
	if (tally->own[kind]) {
		tally->own[kind] -= MIN_OF(tally->own[kind], recipients);
		row = row_of(op, counter, account, tally);
	}
	mutex_unlock(&counter->lock);
	store(op, counter, &row);
}

struct error *sent_counter_read(struct op *op, struct sent_counter *counter,
	struct account_id account, uint64_t ret_recipients[static SENT_KIND_COUNT])
{
	TRY(refresh(op, counter, account));
	TRY(count_others(op, counter, account, ret_recipients));
	AUTO_LOCK(&counter->lock);
	for (size_t kind = 0; kind < SENT_KIND_COUNT; kind++)
		ret_recipients[kind] += tally_of(counter, account)->own[kind];
	return NULL;
}

struct error *sent_counter_charge_tenant(struct op *op, struct sent_counter *counter,
	struct slice tenant, uint64_t recipients, struct tenant_charge *inout_charge,
	struct slice *ret_refusal)
{
	struct tenant terms;
	uint64_t others[SENT_KIND_COUNT] = {0};
	struct mutation row = {0};
	*ret_refusal = SLICE_NONE;
	if (!recipients)
		return NULL;
	TRY(tenant_read(op, counter->accounts, tenant, &terms));
	const struct account_id id = {terms.id};
	const uint64_t limit = terms.daily_recipients;
	if (limit)
		TRY(count_others(op, counter, id, others));

	mutex_lock(&counter->lock);
	struct tally *tally = tally_of(counter, id);
	const bool fits = !limit || others[SENT_OWN] + tally->own[SENT_OWN] + recipients <= limit;
	if (fits) {
		tally->own[SENT_OWN] += recipients;
		row = row_of(op, counter, id, tally);
		*inout_charge = (struct tenant_charge){id, inout_charge->recipients + recipients};
	}
	mutex_unlock(&counter->lock);
	store(op, counter, &row);

	if (!fits)
		*ret_refusal = slice_printf(&op->arena,
			"451 4.7.1 This would exceed your organisation's limit of %llu outside "
			"recipients a day; try again after midnight UTC",
			(unsigned long long)limit);
	return NULL;
}

void sent_counter_refund_tenant(
	struct op *op, struct sent_counter *counter, struct tenant_charge charge)
{
	if (charge.recipients)
		sent_counter_refund(op, counter, charge.id, SENT_OWN, charge.recipients);
}

struct error *sent_counter_read_tenant(
	struct op *op, struct sent_counter *counter, struct uuid id, uint64_t *ret_recipients)
{
	uint64_t others[SENT_KIND_COUNT];
	TRY(count_others(op, counter, (struct account_id){id}, others));
	AUTO_LOCK(&counter->lock);
	*ret_recipients =
		others[SENT_OWN] + tally_of(counter, (struct account_id){id})->own[SENT_OWN];
	return NULL;
}

const char *sent_counter_finding(
	struct arena *arena, struct sent_counter *counter, struct slice tenant)
{
	struct buf names = buf_in(arena);
	struct hash_cursor cursor = {0};
	size_t count = 0;
	AUTO_LOCK(&counter->lock);
	for (void *value; hash_map_next(&counter->tallies, &cursor, NULL, &value);) {
		const struct tally *tally = value;
		if (was_refused_lately(tally) &&
			slice_equal(slice_from_cstr(tally->tenant), tenant) && ++count <= NAMED_MAX)
			buf_printf(&names, "%s%s", names.len ? ", " : "", tally->login);
	}
	if (count > NAMED_MAX)
		buf_printf(&names, " and %zu more", count - NAMED_MAX);
	return count ? arena_printf(arena,
			       "the daily limit of recipients has stopped " SLICE_FMT
			       ", so a password may be stolen; see holdfastctl queue list --login "
			       "ADDRESS, "
			       "then user disable or user sending-limit",
			       SLICE_ARG(names))
		     : NULL;
}
