/* The attachment thread: sends pending attachments to Tika, and adds their text to the index. */

#include "search/indexer/search_private.h"

#include <stdio.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "format/text/charset.h"
#include "base/suspects.h"

METRIC_COUNTER(messages_read, "attachments_read_total", "Messages whose attachments were indexed");
METRIC_COUNTER(messages_failed, "attachments_failed_total",
	"Failed attachment extractions that will be retried");
METRIC_COUNTER(messages_given_up, "attachments_given_up_total",
	"Messages whose attachments were abandoned after repeated failures");
METRIC_GAUGE(
	reader_away, "attachments_reader_away", "1 while attachment extraction is unavailable");
HEALTH_SIGNAL(turns_fail, HEALTH_INDEX, 3, "indexing of attachments keeps failing");

/* The pending entries that are listed at a time. */
#define PAGE_OWED 200
/* Batches messages that arrive together. */
#define DELAY_NS (100 * NS_PER_MS)
/* The time after which other accounts get a turn. */
#define TURN_NS (2 * NS_PER_S)
#define AWAY_FIRST_NS NS_PER_S
#define AWAY_MAX_NS (64 * NS_PER_S)
/* Attempts to write an entry while the index keeps changing. */
#define ATTEMPTS 5

const struct attachment_rules *attachment_rules(void)
{
	return &search_config.attached;
}

/* ---- One message ---- */

struct reading {
	struct op *op;
	struct search *search;
	struct buf text; /* folded; on the heap: the arena is released between attachments */
	bool is_failed;  /* extraction of an attachment failed */
	bool is_set_aside;
	bool is_away;        /* Tika is unavailable */
	const char *problem; /* the last failure's reason; points to `said` */
	char said[200];
};

static void note_problem(struct reading *reading, const char *problem)
{
	snprintf(reading->said, sizeof(reading->said), "%s", problem ? problem : "");
	reading->problem = reading->said;
}

static bool add_text(struct reading *reading, struct arena *arena, struct slice text)
{
	struct slice folded = utf8_fold(arena, text);
	size_t room =
		search_config.text_bytes - MIN_OF(reading->text.len, search_config.text_bytes);
	buf_append(&reading->text, slice_range(folded, 0, room));
	buf_append_char(&reading->text, '\n');
	return folded.len < room;
}

/* After a failure, continues with the next attachment if Tika is still up. */
static bool read_one(void *context, struct arena *arena, struct slice content)
{
	struct reading *reading = context;
	struct search *search = reading->search;
	struct slice text;
	const char *problem;
	enum tika_outcome outcome = tika_read(reading->op, search->tika, content, &text, &problem);
	if (outcome == TIKA_READ)
		return add_text(reading, arena, text);
	note_problem(reading, problem);
	reading->is_failed |= outcome == TIKA_FAILED;
	reading->is_away = outcome == TIKA_AWAY || !tika_answers(reading->op, search->tika);
	return !reading->is_away;
}

/* Returns the entry's new attachment state. A failure on a file counts against the message, which
 * may have crashed Tika. Tika being unavailable does not count. */
static unsigned next_state(const struct reading *reading, unsigned before)
{
	if (reading->is_set_aside)
		return INDEX_ATTACHED_GIVEN_UP;
	if (!reading->is_failed)
		return INDEX_ATTACHED_WHOLE;
	return before >= search_config.tika_tries ? INDEX_ATTACHED_GIVEN_UP : before + 1;
}

static struct error *put(struct op *op, struct search *search, struct account_id account,
	uint64_t index_id, const struct index_add *add)
{
	struct error *err = NULL;
	bool owes = false;
	const struct catch_up work = {.store = search->store,
		.index = search->index,
		.account = account,
		.keeper = &search->keeper,
		.owes = &owes};
	TRY(verify_altered(op, &work));
	if (owes)
		attachments_enqueue(search, account);
	for (int i = 0; i < ATTEMPTS; i++) {
		struct index_state now;
		TRY(index_get_state(search->index, op, account, &now));
		if (now.id != index_id)
			return NULL; /* the index was replaced, and has this entry pending too */
		const struct index_batch batch = {.expected_cursor = now.cursor,
			.expected_id = index_id,
			.added = add,
			.added_count = 1};
		err = index_apply(search->index, op, account, &batch);
		if (!err || err->kind != ERR_CONFLICT)
			break;
	}
	return err;
}

static void log_given_up(struct op *op, struct account_id account, const struct index_entry *entry,
	const char *problem)
{
	log_warn(op, "attachments-given-up", FIELD_ID("account", op, account.uuid),
		FIELD_ID("message", op, entry->message.uuid),
		FIELD_TEXT("because", problem ? problem : ""));
	metric_add(&messages_given_up, 1);
}

struct owing {
	struct op *op;
	struct search *search;
	struct account_id account;
	uint64_t index_id;
	uint64_t until_ns;
	bool takes_failed; /* this pass handles entries that failed before */
	bool is_failed;    /* an extraction failed in this turn */
	bool is_away;
	size_t worked;
};

static struct error *put_read(struct owing *o, struct mailbox_id mailbox,
	const struct index_entry *entry, struct search_texts *texts, const struct reading *reading)
{
	texts->attached_state = next_state(reading, entry->attached);
	bool is_final = texts->attached_state == INDEX_ATTACHED_WHOLE ||
			texts->attached_state == INDEX_ATTACHED_GIVEN_UP;
	texts->attached = is_final ? buf_as_slice(&reading->text) : SLICE_NONE;
	struct index_add add = {.place = {mailbox, entry->uid},
		.message = entry->message,
		.texts = texts,
		.is_attached = true,
		.version = entry->version};
	struct error *err = put(o->op, o->search, o->account, o->index_id, &add);
	if (err && err->kind == ERR_INVALID) {
		texts->attached = SLICE_NONE;
		texts->attached_state = INDEX_ATTACHED_GIVEN_UP;
		err = put(o->op, o->search, o->account, o->index_id, &add);
	}
	TRY(err);
	if (texts->attached_state == INDEX_ATTACHED_GIVEN_UP)
		log_given_up(o->op, o->account, entry, reading->problem);
	else
		metric_add(is_final ? &messages_read : &messages_failed, 1);
	return NULL;
}

static struct error *read_message(struct owing *o, struct mailbox_id mailbox,
	const struct index_entry *entry, const struct message *row, bool is_set_aside)
{
	struct op *op = o->op;
	struct slice content;
	struct search_texts texts;
	struct error *err = message_content(op, o->search->store, row, 0, UINT64_MAX, &content);
	if (err && err->kind == ERR_CORRUPT)
		return NULL; /* index verification reports it */
	TRY(err);
	struct reading reading = {
		.op = op, .search = o->search, .text = buf_heap(), .is_set_aside = is_set_aside};
	if (is_set_aside)
		note_problem(&reading,
			"set aside, because the server crashed three times while extracting them");
	else
		attachments_visit(&op->arena, content, attachment_rules(), read_one, &reading);
	o->is_away |= reading.is_away;
	o->is_failed |= reading.is_failed;
	if (!reading.is_away || reading.is_failed) {
		search_texts_make(
			&op->arena, content, row->header_length, search_config.text_bytes, &texts);
		err = put_read(o, mailbox, entry, &texts, &reading);
		o->worked++;
	}
	buf_done(&reading.text);
	return err;
}

/* Skips a message that was expunged: the indexer removes its entry when it follows the log. */
static struct error *read_entry(
	struct owing *o, struct mailbox_id mailbox, const struct index_entry *entry)
{
	struct op *op = o->op;
	struct arena_mark mark = arena_mark(&op->arena);
	struct uid_set uids;
	struct message *rows;
	size_t count;
	uid_set_init(&uids, &op->arena);
	uid_set_add(&uids, entry->uid);
	struct error *err =
		mailbox_messages(op, o->search->store, o->account, mailbox, &uids, &rows, &count);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	struct suspect_guard guard = {SUSPECT_ATTACHMENTS, entry->message.uuid};
	if (count && ID_EQUAL(rows[0].id, entry->message))
		err = read_message(o, mailbox, entry, &rows[0], !suspect_await(&guard));
	suspect_leave(&guard);
	return op_release(op, mark, err);
}

/* ---- One account ---- */

/* The time limit applies only after some progress, because the next turn would start from the same
 * point. */
static bool is_over(const struct owing *o)
{
	return o->is_away || atomic_load(&o->search->is_stopping) ||
	       (o->worked && clock_monotonic_ns() >= o->until_ns);
}

/* In a shared index, another node may have processed the entry since the page was listed. */
static struct error *read_if_pending(
	struct owing *o, struct mailbox_id mailbox, const struct index_entry *entry)
{
	struct index_entry *now;
	size_t count = 1;
	if (search_is_shared(o->search)) {
		TRY(index_pending_attachments(
			o->search->index, o->op, o->account, mailbox, entry->uid, 1, &now, &count));
		count = count && now->uid == entry->uid && now->version == entry->version;
	}
	return count ? read_entry(o, mailbox, entry) : NULL;
}

/* Nodes start at random positions in a page, so that they share the work. */
static struct error *read_mailbox(struct owing *o, struct mailbox_id mailbox)
{
	struct index_entry *entries;
	size_t count = PAGE_OWED;
	for (uint32_t from = 1; count == PAGE_OWED && !is_over(o);) {
		TRY(index_pending_attachments(o->search->index, o->op, o->account, mailbox, from,
			PAGE_OWED, &entries, &count));
		size_t first = count && search_is_shared(o->search) ? random_below(count) : 0;
		for (size_t i = 0; i < count && !is_over(o); i++) {
			const struct index_entry *entry = &entries[(first + i) % count];
			if ((entry->attached > INDEX_ATTACHED_PENDING) == o->takes_failed)
				TRY(read_if_pending(o, mailbox, entry));
		}
		if (count)
			from = entries[count - 1].uid + 1;
	}
	return NULL;
}

/* Untried entries come first, so that failing ones do not delay them. */
static struct error *read_account(struct owing *o)
{
	struct index_state state;
	TRY(index_get_state(o->search->index, o->op, o->account, &state));
	o->index_id = state.id;
	for (int pass = 0; pass < 2 && !o->worked; pass++) {
		o->takes_failed = pass;
		for (size_t i = 0; i < state.covered_count && !is_over(o); i++)
			TRY(read_mailbox(o, state.covered[i].mailbox));
	}
	return NULL;
}

static enum turn_end take_turn(struct search *search, struct account_id account, bool *ret_away)
{
	AUTO_OP(op, "attachments");
	struct owing o = {.op = &op,
		.search = search,
		.account = account,
		.until_ns = clock_monotonic_ns() + TURN_NS};
	struct error *err = read_account(&o);
	*ret_away = o.is_away;
	health_record(&turns_fail, &op,
		!err && o.is_away ? op_fail(&op, ERR_UNAVAILABLE, "Tika accepts no documents")
				  : err);
	if (err) {
		log_info(&op, "attachments-behind", FIELD_ID("account", &op, account.uuid),
			FIELD_ERROR(&op, err));
		return TURN_FAILED;
	}
	if (o.is_failed)
		return TURN_FAILED;
	return o.worked || o.is_away ? TURN_MORE : TURN_DONE;
}

/* ---- The thread ---- */

/* Polls Tika with backoff until it responds. The outage counts against no message. */
static void wait_for_reader(struct search *search)
{
	AUTO_OP(op, "attachments");
	bool is_back = false;
	log_warn(&op, "attachments-reader-away", FIELD_TEXT("url", search_config.tika));
	metric_set(&reader_away, 1);
	while (!is_back && !backlog_is_stopping(&search->owed)) {
		uint64_t pause_ns = backoff(AWAY_FIRST_NS, AWAY_MAX_NS, ++search->times_away);
		backlog_pause(&search->owed, clock_monotonic_ns() + pause_ns);
		is_back = !backlog_is_stopping(&search->owed) && tika_answers(&op, search->tika);
	}
	metric_set(&reader_away, 0);
	if (is_back)
		log_info(&op, "attachments-reader-back", FIELD_TEXT("url", search_config.tika));
}

static void *run(void *argument)
{
	struct search *search = argument;
	struct account_id account;
	uint64_t forgotten;
	thread_be_nice(SEARCH_NICENESS);
	while (!backlog_is_stopping(&search->owed)) {
		bool is_away = false;
		if (backlog_take(&search->owed, &account, &forgotten)) {
			const struct turn turn = {take_turn(search, account, &is_away)};
			backlog_end_turn(&search->owed, account, &turn);
		} else if (forgotten) {
			/* The attachment queue has overflowed and dropped accounts. Make the
			 * indexer read the dirty markers again, which queues those accounts here
			 * too. */
			backlog_forget(&search->queue);
			backlog_remember(&search->owed, forgotten);
		}
		if (is_away)
			wait_for_reader(search);
		else
			search->times_away = 0;
	}
	return NULL;
}

void attachments_start(struct search *search)
{
	background_start(&search->owed_thread, "attachments", run, search);
}

/* An account in backoff keeps its delay, although every search in it calls this again. */
void attachments_enqueue(struct search *search, struct account_id account)
{
	if (search->tika)
		backlog_put(&search->owed, account, DELAY_NS, NULL);
}

struct error *attachments_catch_up(struct op *op, struct search *search, struct account_id account)
{
	struct owing o = {.op = op, .search = search, .account = account, .until_ns = UINT64_MAX};
	return read_account(&o);
}
