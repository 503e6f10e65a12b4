#include "search/search_private.h"

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"

METRIC_COUNTER(watched_messages, "index_watched_messages_total",
	"Messages of accounts in use that were held against their index");
METRIC_GAUGE(round_seconds, "index_watch_round_seconds",
	"From when an index in use was due to the end of its check, the last time");
HEALTH_SIGNAL(
	scrub_fails, 5, "the scrub of the search index keeps failing (index-unwatched in the log)");

/* Then another account has its turn. */
#define TURN_NS NS_PER_S

struct watched {
	struct used_account used;
	struct verify_place at;
	struct search_sought sought[SOUGHT_MOST]; /* the oldest is written over */
	size_t sought_count;
};

static const struct in_use_terms terms = {.size = sizeof(struct watched),
	.most = 1000,
	.rate = &search_config.watch_rate,
	.round = &round_seconds};

void watch_init(struct watch *watch)
{
	in_use_init(&watch->in_use, &terms);
}

void watch_done(struct watch *watch)
{
	in_use_done(&watch->in_use);
}

void watch_used(struct watch *watch, struct account_id account)
{
	AUTO_LOCK(&watch->in_use.lock);
	in_use_note(&watch->in_use, account);
}

void watch_damaged(struct watch *watch, struct account_id account)
{
	AUTO_LOCK(&watch->in_use.lock);
	in_use_hurry(&watch->in_use, account);
}

static bool is_sought(const struct watched *watched, const struct search_sought *sought)
{
	for (size_t i = 0; i < MIN_OF(watched->sought_count, (size_t)SOUGHT_MOST); i++)
		if (watched->sought[i].fields == sought->fields &&
			watched->sought[i].is_word == sought->is_word &&
			slice_equal(slice_of(watched->sought[i].needle, watched->sought[i].length),
				slice_of(sought->needle, sought->length)))
			return true;
	return false;
}

static void note_sought(struct watch *watch, struct account_id account, bool is_word,
	unsigned fields, struct slice text)
{
	struct search_sought sought = {.is_word = is_word,
		.fields = fields,
		.length = MIN_OF(text.len, (size_t)SOUGHT_BYTES)};
	while (sought.length < text.len && ((unsigned char)text.ptr[sought.length] & 0xc0) == 0x80)
		sought.length--;
	memcpy(sought.needle, text.ptr, sought.length);
	AUTO_LOCK(&watch->in_use.lock);
	struct watched *watched = in_use_note(&watch->in_use, account);
	if (watched && !is_sought(watched, &sought))
		watched->sought[watched->sought_count++ % SOUGHT_MOST] = sought;
}

void watch_sought(
	struct watch *watch, struct account_id account, unsigned fields, struct slice needle)
{
	note_sought(watch, account, false, fields, needle);
}

void watch_sought_words(struct watch *watch, struct account_id account, unsigned fields,
	const struct search_words *words)
{
	for (size_t i = 0; i < words->count; i++)
		note_sought(watch, account, true, fields & SEARCH_WORDS_FIELDS, words->items[i]);
}

static void give_back(struct watch *watch, const struct watched *turn, bool is_over)
{
	AUTO_LOCK(&watch->in_use.lock);
	struct watched *watched = in_use_give_back(&watch->in_use, turn->used.account, is_over);
	watched->at = turn->at;
}

static bool pace(void *context, size_t messages)
{
	struct watch *watch = context;
	metric_add(&watched_messages, (int64_t)messages);
	return in_use_pace(&watch->in_use, messages);
}

static void take_turn(struct search *search, struct watched *turn)
{
	AUTO_OP(op, "index-watch");
	const struct verify_part part = {.pace = {pace, &search->watch},
		.until_ns = clock_monotonic_ns() + TURN_NS,
		.sought = turn->sought,
		.sought_count = MIN_OF(turn->sought_count, (size_t)SOUGHT_MOST)};
	struct error *err = verify_some(&op, search, turn->used.account, &part, &turn->at);
	health_record(&scrub_fails, &op, err && err->kind == ERR_NOT_FOUND ? NULL : err);
	if (err && err->kind != ERR_CANCELLED && err->kind != ERR_NOT_FOUND)
		log_info(&op, "index-unwatched", FIELD_ID("account", &op, turn->used.account.uuid),
			FIELD_ERROR(&op, err));
	give_back(&search->watch, turn, err || !turn->at.uid);
}

static void *run(void *argument)
{
	struct search *search = argument;
	struct watched turn;
	thread_be_nice(SEARCH_NICENESS);
	while (in_use_take(&search->watch.in_use, &turn))
		take_turn(search, &turn);
	return NULL;
}

void watch_start(struct search *search)
{
	thread_start(&search->watch.thread, "index-watch", run, search);
}

void watch_stop(struct watch *watch)
{
	in_use_stop(&watch->in_use);
}
