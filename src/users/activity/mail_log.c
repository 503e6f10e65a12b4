/* Events go to the recorder, which writes them in the background. Each hour is one partition, whose
 * rows are ordered by a time-based id, so a search scans the hours backwards and needs no index. A
 * node logs a limited number of events in an hour, and one sender gets at most half of them. Counts
 * are kept even for events without room. Each node writes its own running totals for the hour, and
 * a reader adds up those rows, so no counter is shared. */

#include "users/activity/mail_log.h"

#include <xxhash.h>

#include "users/activity/recorder.h"
#include "base/clock.h"
#include "base/sync.h"
#include "format/header.h"
#include "format/text/encoded_word.h"
#include "storage/schema/feature_level.h"
#include "base/fair_share.h"

#define US_PER_HOUR (3600 * US_PER_S)
#define TEXT_MAX 320
#define FIELD_READ_MAX 2000

/* These limits apply to each node and hour. They bound the size of a partition, and the amount that
 * outside senders can make the server store. */
#define EVENTS_MAX 100000
#define REFUSALS_MAX 5000
/* Senders are counted in slots chosen by a hash, so that more senders take no more memory. */
#define SENDER_SLOTS 16384

#define SCAN_PAGE 500
#define SEARCH_ROWS_MAX 20000
#define SEARCH_TIME_NS (2 * NS_PER_S)

static struct tally {
	uint32_t hour;
	struct uuid id;
	uint64_t events, refusals;
	struct mail_counts counts;
} tally;
static uint16_t events_of_sender[SENDER_SLOTS], refusals_of_sender[SENDER_SLOTS];
static struct mutex tally_lock = MUTEX_INIT;

bool mail_log_is_on(void)
{
	return activity_config.logs_mail && recorder_is_open();
}

static struct slice partition_of(struct arena *arena, uint64_t number)
{
	return slice_from(key_u32_row(arena, (uint32_t)number), 1);
}

static struct slice field_of(struct arena *arena, struct slice header, struct slice name)
{
	struct header_field field;
	if (!header_find(header, name, &field))
		return SLICE_NONE;
	return slice_trim(encoded_words_decode(arena, slice_range(field.value, 0, FIELD_READ_MAX)));
}

void mail_event_describe(struct arena *arena, struct slice content, struct mail_event *event)
{
	struct slice header = slice_range(content, 0, header_length(content));
	event->author = field_of(arena, header, SLICE("From"));
	event->subject = field_of(arena, header, SLICE("Subject"));
	event->message_id = field_of(arena, header, SLICE("Message-ID"));
}

/* The caller holds the lock. */
static void begin_hour(uint32_t hour)
{
	if (hour <= tally.hour)
		return;
	tally = (struct tally){hour, uuid_v7()};
	memset(events_of_sender, 0, sizeof(events_of_sender));
	memset(refusals_of_sender, 0, sizeof(refusals_of_sender));
}

/* The caller holds the lock. */
static void add_counts(struct arena *arena, uint32_t hour, struct mail_counts more)
{
	begin_hour(hour);
	tally.counts.unlogged += more.unlogged;
	tally.counts.received += more.received;
	tally.counts.sent += more.sent;
	tally.counts.spam += more.spam;
	tally.counts.refused += more.refused;
	tally.counts.bounced += more.bounced;
	tally.counts.full += more.full;
	struct buf key = buf_in(arena);
	buf_append(&key, key_u32_row(arena, tally.hour));
	buf_append(&key, uuid_as_slice(&tally.id));
	recorder_put(&mail_count_table, partition_of(arena, tally.hour / 24), buf_as_slice(&key),
		row_encode_in(arena, &mail_counts_row, &tally.counts));
}

void mail_log_count_message(struct arena *arena, bool is_spam)
{
	AUTO_LOCK(&tally_lock);
	add_counts(arena, (uint32_t)(clock_realtime_us() / US_PER_HOUR),
		(struct mail_counts){.received = !is_spam, .spam = is_spam});
}

void mail_log_count_full(struct arena *arena)
{
	if (!mail_log_is_on())
		return;
	AUTO_LOCK(&tally_lock);
	add_counts(arena, (uint32_t)(clock_realtime_us() / US_PER_HOUR),
		(struct mail_counts){.full = 1});
}

/* Counts one more entry, and returns false if there is no room for it. A sender may have as many
 * entries as there is room left, and so at most half of `most`. The logins of a tenant count as one
 * sender. */
static bool take_room(uint64_t *all, uint16_t *own, uint64_t most)
{
	const bool has_room = *all < most && fair_share_rule(most, *all, *own, 1);
	*own += has_room;
	*all += has_room;
	return has_room;
}
static_assert(EVENTS_MAX / 2 < UINT16_MAX, "a sender's count fits");

/* Counts an event. Returns false if the hour has no room to log the event. */
static bool count_event(struct arena *arena, uint32_t hour, const struct mail_event *event)
{
	const enum mail_outcome outcome = event->outcome;
	const struct uuid *tenant = &event->tenants.user;
	struct slice sender = event->user.len ? event->user : event->sender;
	if (!uuid_is_nil(*tenant) && !uuid_equal(*tenant, OPERATOR_TENANT_ID))
		sender = uuid_as_slice(tenant);
	const size_t slot = XXH64(sender.ptr, sender.len, hour) % SENDER_SLOTS;
	AUTO_LOCK(&tally_lock);
	begin_hour(hour);
	const bool has_room =
		outcome == MAIL_REFUSED || outcome == MAIL_DEFERRED
			? take_room(&tally.refusals, &refusals_of_sender[slot], REFUSALS_MAX)
			: take_room(&tally.events, &events_of_sender[slot], EVENTS_MAX);
	add_counts(arena, hour,
		(struct mail_counts){.sent = outcome == MAIL_SENT,
			.refused = outcome == MAIL_REFUSED,
			.bounced = outcome == MAIL_BOUNCED,
			.unlogged = !has_room});
	return has_room;
}

static const struct slice before_owner = SLICE_INIT(" (the sender is on the drop list of ");

struct slice mail_log_name_rule(struct arena *arena, const char *rule, struct slice drop_list_owner)
{
	if (!drop_list_owner.len)
		return slice_from_cstr(rule);
	return slice_printf(arena, "%s" SLICE_FMT SLICE_FMT ")", rule, SLICE_ARG(before_owner),
		SLICE_ARG(drop_list_owner));
}

bool mail_event_names_drop_list(const struct mail_event *event, struct slice *ret_owner)
{
	const struct slice place = event->place;
	const size_t at = slice_find(place, before_owner);
	if (at == place.len)
		return false;
	*ret_owner = slice_ends_with(place, SLICE(")"))
			     ? slice_range(place, at + before_owner.len, place.len - 1)
			     : SLICE("");
	return true;
}

void mail_log_add(struct arena *arena, struct mail_event event)
{
	if (!mail_log_is_on())
		return;
	struct arena_mark mark = arena_mark(arena);
	struct slice *const texts[] = {&event.sender, &event.author, &event.subject,
		&event.message_id, &event.recipient, &event.target, &event.client, &event.user,
		&event.place, &event.reason, &event.spam_score, &event.spam_reasons,
		&event.author_address};
	struct uuid id = uuid_v7();
	uint32_t hour = (uint32_t)(uuid_made_at_us(id) / US_PER_HOUR);
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		*texts[i] = recorder_text(arena, *texts[i], TEXT_MAX);
	if (count_event(arena, hour, &event))
		recorder_put(&mail_log_table, partition_of(arena, hour), key_id_row(arena, 0, id),
			row_encode_in(arena, &mail_event_row, &event));
	else
		recorder_count_dropped();
	arena_release(arena, mark);
}

/* ---- Reading ---- */

/* This value overwrites an erased event, because a delete would count towards Cassandra's tombstone
 * limit. Readers skip an outcome that they do not know. */
static const struct mail_event erased_event = {.outcome = UINT8_MAX};

/* Returns a position that sorts before every id of the given millisecond. */
static struct uuid position_at(uint64_t at_us)
{
	struct uuid position = {0};
	for (unsigned i = 0; i < 6; i++)
		position.bytes[i] = (uint8_t)(at_us / 1000 >> (40 - 8 * i));
	return position;
}

/* The hour of the events just before a position. */
static uint64_t hour_before(struct uuid position)
{
	uint64_t at_us = uuid_made_at_us(position);
	return (at_us - uuid_equal(position, position_at(at_us))) / US_PER_HOUR;
}

/* Moves the position past one page. *inout_budget becomes 0 if the visitor ends the search. */
static struct error *search_page(struct op *op, struct engine *engine, struct mail_search *search,
	struct uuid oldest, size_t *inout_budget)
{
	struct arena *arena = &op->arena;
	uint64_t hour = hour_before(search->position);
	struct engine_rows rows;
	struct mutations erased = {.arena = arena};
	TRY(engine_scan(engine, op, &mail_log_table, partition_of(arena, hour),
		key_id_row(arena, 0, oldest), key_id_row(arena, 0, search->position), SCAN_PAGE,
		true, search->is_everywhere ? READ_EVERYWHERE : READ_NORMAL, &rows));
	*inout_budget -= MIN_OF(*inout_budget, rows.count);
	for (size_t i = 0; i < rows.count; i++) {
		struct mail_event event;
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &search->position))
			return op_fail(
				op, ERR_CORRUPT, "an entry of the mail log has an invalid key");
		struct error *err = row_decode(op, &mail_event_row, rows.rows[i].value, &event);
		if (engine_skip_damaged(op, &mail_log_table, err))
			continue;
		TRY(err);
		if (event.outcome >= MAIL_OUTCOME_COUNT)
			continue;
		if (search->erases && search->erases(search->context, &event))
			mutations_put(&erased, &mail_log_table, partition_of(arena, hour),
				rows.rows[i].key,
				row_encode_in(arena, &mail_event_row, &erased_event),
				rows.rows[i].version + 1);
		if (search->visit && !search->visit(search->context,
					     uuid_made_at_us(search->position), &event)) {
			*inout_budget = 0;
			return NULL;
		}
	}
	if (rows.count < SCAN_PAGE)
		search->position = position_at(hour * US_PER_HOUR);
	if (!erased.count)
		return NULL;
	return engine_write(engine, op, erased.items, erased.count,
		search->is_everywhere ? DURABLE_EVERYWHERE : DURABLE);
}

struct error *mail_log_search(struct op *op, struct engine *engine, struct mail_search *search)
{
	uint64_t now_us = clock_realtime_us(), end_ns = clock_monotonic_ns() + SEARCH_TIME_NS;
	uint64_t newest_us = now_us + US_PER_HOUR; /* other nodes' clocks may be ahead */
	struct uuid oldest =
		position_at(MAX_OF(search->since_us, now_us - US_PER_HOUR * 24 * MAIL_LOG_DAYS));
	struct uuid newest =
		position_at(search->until_us ? MIN_OF(search->until_us, newest_us) : newest_us);
	size_t budget = SEARCH_ROWS_MAX;
	if (uuid_is_nil(search->position) || uuid_compare(search->position, newest) > 0)
		search->position = newest;
	while (uuid_compare(search->position, oldest) > 0) {
		if (!budget || clock_monotonic_ns() > end_ns)
			return NULL;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(search_page(op, engine, search, oldest, &budget));
		arena_release(&op->arena, mark);
	}
	search->position = (struct uuid){0};
	return NULL;
}

static struct error *count_hours(struct op *op, struct engine *engine, uint32_t first,
	uint32_t last, struct mail_counts *ret_counts)
{
	*ret_counts = (struct mail_counts){0};
	for (uint32_t day = first / 24; day <= last / 24; day++) {
		struct engine_rows rows;
		TRY(engine_scan(engine, op, &mail_count_table, partition_of(&op->arena, day),
			SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
		for (size_t i = 0; i < rows.count; i++) {
			struct mail_counts counts;
			struct reader key = reader_of(slice_from(rows.rows[i].key, 1));
			struct error *err =
				row_decode(op, &mail_counts_row, rows.rows[i].value, &counts);
			const uint32_t hour = reader_u32(&key);
			if (engine_skip_damaged(op, &mail_count_table, err) || hour < first ||
				hour > last)
				continue;
			TRY(err);
			ret_counts->received += counts.received;
			ret_counts->sent += counts.sent;
			ret_counts->spam += counts.spam;
			ret_counts->refused += counts.refused;
			ret_counts->bounced += counts.bounced;
			ret_counts->full += counts.full;
			ret_counts->unlogged += counts.unlogged;
		}
	}
	return NULL;
}

struct error *mail_log_count(struct op *op, struct engine *engine, struct mail_counts *ret_counts)
{
	const uint32_t hour = (uint32_t)(clock_realtime_us() / US_PER_HOUR);
	return count_hours(op, engine, hour - 23, hour, ret_counts);
}

struct error *mail_log_count_unlogged(
	struct op *op, struct engine *engine, const struct mail_search *search, uint64_t *ret_count)
{
	const uint64_t now_us = clock_realtime_us();
	const uint64_t since_us =
		MAX_OF(search->since_us, now_us - US_PER_HOUR * 24 * MAIL_LOG_DAYS);
	const uint64_t until_us = search->until_us ? MIN_OF(search->until_us, now_us) : now_us;
	struct mail_counts counts = {0};
	if (since_us <= until_us)
		TRY(count_hours(op, engine, (uint32_t)(since_us / US_PER_HOUR),
			(uint32_t)(until_us / US_PER_HOUR), &counts));
	*ret_count = counts.unlogged;
	return NULL;
}
