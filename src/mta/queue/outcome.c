/* Makes results visible: metrics, log events and health. */

#include "base/clock.h"
#include "users/activity/mail_log.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/store/content/held_content.h"
#include "mta/queue/blame.h"
#include "mta/queue/internal.h"

#define RESULTS_HELP "Results of delivery attempts from the queue, per recipient"
METRIC_COUNTER_LABELLED(deferred, "queue_results_total", RESULTS_HELP, "result=\"deferred\"");
METRIC_COUNTER_LABELLED(delivered, "queue_results_total", RESULTS_HELP, "result=\"delivered\"");
METRIC_COUNTER_LABELLED(failed, "queue_results_total", RESULTS_HELP, "result=\"failed\"");
METRIC_COUNTER_LABELLED(deleted, "queue_results_total", RESULTS_HELP, "result=\"deleted\"");

#define DUPLICATES_HELP "Deliveries to another server that may have been made twice"
METRIC_COUNTER_LABELLED(after_lost_reply, "queue_possible_duplicates_total", DUPLICATES_HELP,
	"cause=\"lost_reply\"");
METRIC_COUNTER_LABELLED(after_unrecorded, "queue_possible_duplicates_total", DUPLICATES_HELP,
	"cause=\"unrecorded_reply\"");
METRIC_COUNTER_LABELLED(
	after_restore, "queue_possible_duplicates_total", DUPLICATES_HELP, "cause=\"restore\"");
METRIC_COUNTER_LABELLED(
	after_stall, "queue_possible_duplicates_total", DUPLICATES_HELP, "cause=\"stalled_owner\"");
METRIC_COUNTER_LABELLED(
	after_failover, "queue_possible_duplicates_total", DUPLICATES_HELP, "cause=\"failover\"");
METRIC_GAUGE(overdue_groups, "queue_overdue",
	"Recipient groups that are damaged or older than queue.overdue_after, counted up to 1000");

#define OVERDUE_TRACKED_MAX 1000
#define SHARD_LATE_SLOTS 30

const char *queue_state_name(const struct queue_recipient *recipient)
{
	static const char *const names[] = {[QUEUE_PENDING] = "deferred",
		[QUEUE_DELIVERED] = "delivered",
		[QUEUE_FAILED] = "failed",
		[QUEUE_DELETED] = "deleted"};
	return names[recipient->state];
}

const char *queue_doubt_text(enum queue_doubt doubt)
{
	static const char *const texts[DOUBT_COUNT] = {
		[DOUBT_LOST_REPLY] = "the reply to an earlier attempt was lost",
		[DOUBT_UNRECORDED] = "the result of an earlier attempt was not recorded",
		[DOUBT_RESTORE] = "the queue was restored from a backup",
		[DOUBT_FAILOVER] = "it was taken over from the queue of a lost data centre"};
	return texts[doubt];
}

void outcome_announce(struct op *op, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice tls)
{
	static struct metric *const results[] = {[QUEUE_PENDING] = &deferred,
		[QUEUE_DELIVERED] = &delivered,
		[QUEUE_FAILED] = &failed,
		[QUEUE_DELETED] = &deleted};
	static struct metric *const duplicates[DOUBT_COUNT] = {
		[DOUBT_LOST_REPLY] = &after_lost_reply,
		[DOUBT_UNRECORDED] = &after_unrecorded,
		[DOUBT_RESTORE] = &after_restore,
		[DOUBT_FAILOVER] = &after_failover};
	for (const struct queue_recipient *one = changed; one < changed + count; one++) {
		metric_add(results[one->state], 1);
		log_info(op, "queue-result", FIELD_ID("mail", op, item->id),
			FIELD_SLICE("recipient", one->address),
			FIELD_TEXT("result", queue_state_name(one)),
			FIELD_SLICE("status", one->status), FIELD_SLICE("peer", one->peer),
			FIELD_SLICE("tls", tls), FIELD_SLICE("reply", one->reply),
			FIELD_SLICE("login", item->envelope.login));
		if (one->state == QUEUE_DELIVERED && one->doubt) {
			metric_add(duplicates[one->doubt], 1);
			log_warn(op, "queue-possible-duplicate", FIELD_ID("mail", op, item->id),
				FIELD_SLICE("recipient", one->address),
				FIELD_TEXT("cause", queue_doubt_text(one->doubt)));
		}
	}
}

struct error *item_read_start(
	struct op *op, struct queue *queue, const struct queue_item *item, struct slice *ret_start)
{
	const struct blob_id id = {item->envelope.content_id};
	return ID_IS_NIL(id) ? item_content(op, queue, item, ret_start)
			     : held_content_read_start(op, queue->store, id, ret_start);
}

/* Reads the header of mail that ends without an attempt, because administrators search the mail log
 * by subject. Content that has crashed the server is not read. */
static struct slice header_for_log(struct op *op, struct queue *queue,
	const struct queue_item *item, const struct queue_recipient *changed, size_t count)
{
	struct slice start = SLICE_NONE;
	bool has_ended = false;
	for (size_t i = 0; i < count; i++)
		has_ended |= changed[i].state != QUEUE_PENDING;

	struct error *err =
		has_ended && !item->group.crashes ? item_read_start(op, queue, item, &start) : NULL;
	if (err)
		log_warn(op, "queue-content-unreadable", FIELD_ID("mail", op, item->id),
			FIELD_ERROR(op, err));
	return err ? SLICE_NONE : start;
}

void outcome_log(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice content)
{
	static const enum mail_outcome outcomes[] = {[QUEUE_PENDING] = MAIL_DELAYED,
		[QUEUE_DELIVERED] = MAIL_SENT,
		[QUEUE_FAILED] = MAIL_BOUNCED,
		[QUEUE_DELETED] = MAIL_DISCARDED};
	struct mail_event event = {
		.mail = item->id, .sender = item->envelope.sender, .user = item->envelope.login};
	if (!mail_log_is_on())
		return;
	if (!content.ptr)
		content = header_for_log(op, queue, item, changed, count);
	mail_event_describe(&op->arena, content, &event);
	for (const struct queue_recipient *one = changed; one < changed + count; one++) {
		/* The carrier logs a local delivery, because it knows the folder. */
		if (one->state == QUEUE_DELIVERED
				? !uuid_is_nil(one->account)
				: one->state == QUEUE_PENDING && item->group.attempts > 1)
			continue;
		event.outcome = (uint8_t)outcomes[one->state];
		event.recipient = one->original;
		event.target = one->address;
		event.account = one->account;
		event.tenants = queue_item_tenants(item, one);
		event.place = one->peer;
		event.reason = one->reply;
		mail_log_add(&op->arena, event);
	}
}

void outcome_count_stall(struct op *op, const struct queue_item *item)
{
	metric_add(&after_stall, 1);
	log_warn(op, "queue-possible-duplicate", FIELD_ID("mail", op, item->id),
		FIELD_SLICE("recipient", item->recipients[0].address),
		FIELD_TEXT("cause", "the shard's lease ended while the reply was awaited"));
}

uint64_t item_age_ms(const struct queue_item *item)
{
	uint64_t since_us = MAX_OF(item->envelope.accepted_us, item->envelope.release_us);
	uint64_t now_us = clock_realtime_us();
	return now_us > since_us ? (now_us - since_us) / 1000 : 0;
}

/* Would the mail have been returned, if the carrier could report? */
static bool is_unreturnable(const struct queue *queue, const struct queue_item *item)
{
	if (!queue->carrier.is_local_only)
		return false;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (slice_equal(item->recipients[i].status, SLICE(QUEUE_STATUS_FULL)) ||
			slice_equal(item->recipients[i].status, SLICE(QUEUE_STATUS_UNKNOWN)))
			return true;
	return item_needs_sending(queue, item) || item_age_ms(item) >= queue_config.lifetime_ms;
}

/* Returns the hash map value for a tracked group, which encodes the shard and is never NULL. */
static void *mark_of(uint32_t shard)
{
	return (void *)((uintptr_t)shard + 1);
}

static size_t count_overdue(const struct queue *queue, bool has_remote)
{
	return MIN_OF(queue->overdue.count + (has_remote ? queue->delayed.count : 0),
		(size_t)OVERDUE_TRACKED_MAX);
}

void outcome_track_age(
	struct queue *queue, uint32_t shard, const struct queue_item *item, bool is_deferred)
{
	struct group_key key;
	bool is_old = queue_config.overdue_ms && item_age_ms(item) >= queue_config.overdue_ms;
	struct slice name = group_key(&key, item->id, item->number);
	struct hash_map *list = is_deferred && is_old && blame_is_remote(queue, item)
					? &queue->delayed
					: &queue->overdue;
	AUTO_LOCK(&queue->lock);
	hash_map_remove(&queue->set_aside, name);
	for (size_t i = 0; is_deferred && item->group.crashes && i < item->recipient_count; i++)
		if (slice_equal(item->recipients[i].reply, SLICE(SET_ASIDE_REPLY)))
			hash_map_put(&queue->set_aside, name, mark_of(shard));
	hash_map_remove(&queue->overdue, name);
	hash_map_remove(&queue->delayed, name);
	if (is_deferred && (is_old || item->is_damaged || is_unreturnable(queue, item)) &&
		list->count < OVERDUE_TRACKED_MAX)
		hash_map_put(list, name, mark_of(shard));
	metric_set(&overdue_groups, (int64_t)count_overdue(queue, true));
}

static void forget_shard(struct hash_map *groups, uint32_t shard)
{
	struct hash_map kept = {0};
	struct hash_cursor cursor = {0};
	struct slice name;
	void *mark;
	while (hash_map_next(groups, &cursor, &name, &mark))
		if (mark != mark_of(shard))
			hash_map_put(&kept, name, mark);
	hash_map_done(groups);
	*groups = kept;
}

void outcome_forget_ages(struct queue *queue, uint32_t shard)
{
	forget_shard(&queue->overdue, shard);
	forget_shard(&queue->delayed, shard);
	forget_shard(&queue->set_aside, shard);
	metric_set(&overdue_groups, (int64_t)count_overdue(queue, true));
}

static void add_finding(struct buf *findings, const char *text)
{
	struct slice finding = slice_from_cstr(text);
	buf_append(findings, slice_of(&finding, sizeof(finding)));
}

struct error *queue_find_faults(struct op *op, struct queue *queue, struct buf *findings)
{
	struct shard_row *rows;
	uint32_t count;
	mutex_lock(&queue->lock);
	size_t overdue = count_overdue(queue, false);
	size_t left = queue->inheritance.reported_left;
	size_t set_aside = queue->set_aside.count;
	const char *blocks = schedule_find_blocks(&op->arena, queue);
	mutex_unlock(&queue->lock);
	if (blocks)
		add_finding(findings, blocks);
	if (set_aside)
		add_finding(
			findings, arena_printf(&op->arena,
					  "%zu queued deliveries are set aside, because the server "
					  "kept crashing while sending them; see holdfastctl queue "
					  "list, and then flush or bounce them",
					  set_aside));
	if (overdue)
		add_finding(findings,
			arena_printf(&op->arena,
				"%zu%s queued deliveries are overdue (queue.overdue_after) or "
				"damaged%s; see holdfastctl queue list, and release or bounce "
				"mail that an order, a restore or outbound.hold is holding",
				overdue, overdue == OVERDUE_TRACKED_MAX ? " or more" : "",
				queue->carrier.is_local_only
					? ", or have failed and cannot be returned because "
					  "outbound.enabled is off"
					: ""));
	if (left)
		add_finding(findings, arena_printf(&op->arena,
					      "%zu queued deliveries of a lost data centre could "
					      "not be taken over "
					      "yet; see queue-takeover-postponed in the log",
					      left));
	TRY(shards_read(op, queue->engine, &rows, &count));
	for (uint32_t shard = 0; shard < count; shard++) {
		const struct queue_shard *state = &rows[shard].state;
		uint32_t late = slot_of(shard_clock_us(state)) - state->low;
		if (queue->carrier.is_local_only && !shard_is_local_only(state))
			continue;
		if (!state->is_empty && late > SHARD_LATE_SLOTS)
			add_finding(findings,
				arena_printf(&op->arena,
					"queue shard %u (last owned by " SLICE_FMT
					") is %u minutes "
					"behind, so its mail is overdue; check that node's log",
					shard, SLICE_ARG(state->owner_name), late));
	}
	return NULL;
}
