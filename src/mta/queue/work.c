/* Runs one job. It reads the group, sends any report left from an earlier run, and applies
 * administrators' orders and cancellations. If the group is due, the carrier attempts it. The
 * result is recorded before reports and events are sent, and the mail is deleted when all its
 * groups are finished.
 *
 * A job ends only when its group is finished or has an entry ahead of the scanner. Every writer
 * stores that entry before the group that names it, so this holds whichever write wins. */

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/random.h"
#include "node/clock_guard.h"
#include "storage/engine/reserve.h"
#include "storage/engine/sites.h"
#include "mail/store/content/held_content.h"
#include "mta/envelope/memory_budget.h"
#include "mta/queue/internal.h"
#include "base/suspects.h"
#include "mta/queue/blame.h"

HEALTH_SIGNAL(record_health, HEALTH_QUEUE, 3,
	"the results of delivery attempts cannot be recorded, so sending has paused; check the row "
	"store",
	.traits = HEALTH_IS_OUTAGE);

#define LOCAL_RETRY_MIN_MS 2000
#define TAKEOVER_RETRY_MS 5000
#define SUSPECT_RETRY_MS 1000
#define MEMORY_WAIT_S 30
#define WRITE_PAUSE_NS (250 * NS_PER_MS)

struct work {
	struct op *op;
	struct queue *queue;
	struct queue_job *job;
	struct queue_item item;
	bool is_forced;
	const char *excuse; /* why no attempt may be made */
	bool is_down;
	bool awaits_host; /* the attempt did not take place, because its MX host has no room */
	struct slice content;
	struct slice tls;
	struct queue_recipient *before; /* the recipients before the attempt */
	uint64_t wait_ms;               /* if not 0, the group waits this long without an attempt */
	uint64_t next_due_us;
	struct memory_reservation memory;
	bool has_memory;
	struct suspect_guard guard;
};

static bool owns_shard(struct work *w)
{
	AUTO_LOCK(&w->queue->lock);
	return lease_holds(w->queue, w->job->lease);
}

static bool is_stopping(struct work *w)
{
	AUTO_LOCK(&w->queue->lock);
	return w->queue->is_stopping;
}

/* ---- Writing ---- */

/* Retries the write until it succeeds or the queue stops, because giving up would repeat the
 * delivery attempt. */
static struct error *write_until_done(struct work *w, const struct mutation *rows, size_t count)
{
	USE_DISK_RESERVE(w->op);
	for (;;) {
		struct arena_mark mark = arena_mark(&w->op->arena);
		struct error *err = engine_write(w->queue->engine, w->op, rows, count, DURABLE);
		health_record(&record_health, w->op, err);
		if (!err || is_stopping(w))
			return err;
		arena_release(&w->op->arena, mark);
		clock_sleep_ns(WRITE_PAUSE_NS);
	}
}

/* Adds the group to `rows` and writes them. With `delay_ms` set, the group is rescheduled. */
static struct error *save(struct work *w, struct mutations *rows, const uint64_t *delay_ms)
{
	struct queue_item *item = &w->item;
	struct engine *engine = w->queue->engine;
	size_t first = 0;
	if (delay_ms) {
		uint64_t delay_us = MIN_OF(*delay_ms * 1000, HORIZON_US);
		uint64_t now_us = lease_now_us(w->job->lease);
		item->group.due_us = now_us + delay_us;
		item->group.attempt_us = clock_realtime_us() + delay_us;
		entry_put(rows, engine, item, 0, now_us);
		first = engine_is_atomic(engine) ? 0 : rows->count;
	}
	if (first)
		TRY(write_until_done(w, rows->items, first));
	item->group.control_version = item->control_version;
	item_put_group(rows, item);
	return write_until_done(w, rows->items + first, rows->count - first);
}

static struct error *reschedule(struct work *w, uint64_t delay_ms)
{
	struct mutations rows = {.arena = &w->op->arena};
	return save(w, &rows, &delay_ms);
}

static struct error *delete_mail(struct work *w, struct uuid content_id, uint32_t group_count)
{
	USE_DISK_RESERVE(w->op);
	if (!uuid_is_nil(content_id))
		TRY(held_content_release(w->op, w->queue->store, (struct blob_id){content_id}));
	struct mutations rows = {.arena = &w->op->arena};
	mail_put_deletes(&rows, w->queue->engine, w->job->mail, group_count);
	return engine_write(w->queue->engine, w->op, rows.items, rows.count, DURABLE);
}

/* Copies the states of the mail's other groups to the submission's record. Their jobs may not have
 * done so yet, and cannot once the mail is deleted. */
static struct error *track_others(struct work *w)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	uint32_t count = w->item.envelope.group_count;
	for (uint32_t i = 1; queue_item_is_tracked(&w->item) && i < count; i++) {
		struct arena_mark mark = arena_mark(&w->op->arena);
		struct queue_item other;
		enum item_presence presence;
		TRY(item_read(w->op, w->queue->engine, w->item.id, (w->item.number + i) % count,
			false, &other, &presence));
		if (presence == ITEM_PRESENT && !other.is_damaged)
			TRY(carrier->track(w->op, carrier->context, &other));
		arena_release(&w->op->arena, mark);
	}
	return NULL;
}

/* Each job records its group before it reads the others, so the last job sees all groups
 * finished. */
static struct error *delete_if_finished(struct work *w)
{
	const struct queue_envelope *envelope = &w->item.envelope;
	for (uint32_t i = 1; i < envelope->group_count; i++) {
		struct arena_mark mark = arena_mark(&w->op->arena);
		struct queue_item other;
		enum item_presence presence;
		TRY(item_read(w->op, w->queue->engine, w->item.id,
			(w->item.number + i) % envelope->group_count, false, &other, &presence));
		if (!item_is_finished(&other))
			return NULL;
		arena_release(&w->op->arena, mark);
	}
	TRY(track_others(w));
	return delete_mail(w, envelope->content_id, envelope->group_count);
}

/* ---- Crashes ---- */

/* Each group of a mail is a separate suspect. */
static struct uuid suspect_id(const struct queue_job *job)
{
	struct uuid id = job->mail;
	for (size_t i = 0; i < sizeof(job->group); i++)
		id.bytes[15 - i] ^= (uint8_t)(job->group >> 8 * i);
	return id;
}

static struct error *store_crashes(struct work *w, unsigned crashes)
{
	w->item.group.crashes = (uint8_t)crashes;
	struct mutations rows = {.arena = &w->op->arena};
	item_put_group(&rows, &w->item);
	return write_until_done(w, rows.items, rows.count);
}

/* ---- The attempt ---- */

static bool is_held(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_PENDING && recipient_order(item, recipient) == ORDER_HOLD;
}

static bool is_sendable(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_PENDING && !is_held(item, recipient);
}

static void defer_all(struct work *w, const char *status, const char *reply)
{
	for (size_t i = 0; i < w->item.recipient_count; i++)
		if (is_sendable(&w->item, &w->item.recipients[i]))
			queue_set_result(&w->item.recipients[i], QUEUE_PENDING, status, reply);
}

/* Sets the marker `is_sending`, from which the next attempt learns that this one may have delivered
 * the mail. */
static bool may_finish(void *context)
{
	struct work *w = context;
	USE_DISK_RESERVE(w->op);
	if (!owns_shard(w))
		return false;
	if (w->item.group.is_sending)
		return true;
	w->item.group.is_sending = true;
	struct mutations rows = {.arena = &w->op->arena};
	/* Results that the carrier has set so far are stored later, together with their reports. */
	struct queue_item marked = w->item;
	marked.recipients = w->before;
	item_put_group(&rows, &marked);
	w->item.group_version = marked.group_version;
	struct error *err = engine_write(w->queue->engine, w->op, rows.items, rows.count, RELAXED);
	health_record(&record_health, w->op, err);
	w->item.group.is_sending = !err;
	return !err && owns_shard(w);
}

static bool may_connect(void *context, struct slice host)
{
	struct work *w = context;
	AUTO_LOCK(&w->queue->lock);
	w->awaits_host = !schedule_enter_host(w->queue, w->job, host);
	return !w->awaits_host;
}

static void note_doubts(struct queue_item *item)
{
	enum queue_doubt doubt = item->control.is_restored ? DOUBT_RESTORE
				 : item->group.is_sending  ? DOUBT_UNRECORDED
							   : DOUBT_NONE;
	item->group.is_sending = false;
	for (size_t i = 0; doubt && !queue_item_is_local(item) && i < item->recipient_count; i++)
		if (item->recipients[i].state == QUEUE_PENDING)
			item->recipients[i].doubt = doubt;
}

/* The carrier does not see recipients that are on hold. */
static void send_unheld(struct work *w, struct queue_attempt *attempt)
{
	struct queue_item *item = &w->item, part = *item;
	size_t *origins = ARENA_ARRAY(&w->op->arena, size_t, item->recipient_count);
	part.recipients = ARENA_ARRAY(&w->op->arena, struct queue_recipient, item->recipient_count);
	part.recipient_count = 0;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (!is_held(item, &item->recipients[i])) {
			origins[part.recipient_count] = i;
			part.recipients[part.recipient_count++] = item->recipients[i];
		}
	attempt->item = &part;
	w->queue->carrier.send(w->op, w->queue->carrier.context, attempt);
	attempt->item = NULL;
	for (size_t i = 0; i < part.recipient_count; i++)
		item->recipients[origins[i]] = part.recipients[i];
}

/* Local mail takes its memory from the incoming pool, which remote servers that hang cannot
 * exhaust. */
static bool reserve_memory(struct work *w)
{
	enum memory_pool pool = queue_item_is_local(&w->item) ? MEMORY_INCOMING : MEMORY_OUTGOING;
	for (unsigned i = 0; i < MEMORY_WAIT_S && !w->has_memory && !is_stopping(w); i++)
		w->has_memory = memory_reserve(
			&w->memory, pool, w->job->waiter.tenant, w->item.envelope.size, NS_PER_S);
	return w->has_memory;
}

/* This is called again for a report, because an address can change hands during a slow attempt. */
static struct error *find_owners(struct work *w)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	return carrier->find_owners ? carrier->find_owners(w->op, carrier->context, &w->item)
				    : NULL;
}

static void attempt(struct work *w)
{
	struct queue_item *item = &w->item;
	if (!reserve_memory(w)) {
		w->excuse = "Waiting for memory (smtp.memory_budget)";
		defer_all(w, "4.3.1", w->excuse);
		return;
	}
	item->group.attempts++;
	struct error *err = item_content(w->op, w->queue, item, &w->content);
	if (err) {
		w->content = SLICE_NONE;
		log_warn(w->op, "queue-content-unreadable", FIELD_ID("mail", w->op, item->id),
			FIELD_ERROR(w->op, err));
		defer_all(w, "4.3.0", "The queued message cannot be read");
		return;
	}
	err = find_owners(w);
	if (err) {
		log_warn(w->op, "queue-attempt-failed", FIELD_ID("mail", w->op, item->id),
			FIELD_SLICE("recipient", item->recipients->address),
			FIELD_ERROR(w->op, err));
		defer_all(w, "4.3.0", "The directory cannot be read");
		return;
	}

	struct queue_attempt attempt = {.content = w->content,
		.may_finish = may_finish,
		.may_connect = may_connect,
		.context = w};
	send_unheld(w, &attempt);
	w->tls = attempt.tls;
	/* The job cannot simply wait for the host if a rule or another route has produced a result,
	 * which must be recorded. */
	for (size_t i = 0; i < item->recipient_count; i++)
		w->awaits_host &=
			item->recipients[i].state == w->before[i].state && !item->group.is_sending;
	if (w->awaits_host)
		return;
	/* Attempts that only wait for an unreachable home do not lengthen the later retry
	 * delays. */
	if (item_waits_for_home(item))
		item->group.attempts = 1;
	if (item->group.is_sending && !owns_shard(w))
		outcome_count_stall(w->op, item);
	item->group.is_sending = false;
	w->is_down = attempt.is_destination_down;
	struct slice failure = SLICE_NONE;
	for (size_t i = 0; attempt.is_destination_down && i < item->recipient_count; i++)
		if (is_sendable(item, &item->recipients[i]))
			failure = item->recipients[i].reply;
	const struct queue_recipient *first = item->recipients;
	const bool is_blocked = blame_is_block(w->op, first, w->is_down);
	AUTO_LOCK(&w->queue->lock);
	schedule_learn(w->job, failure, attempt.is_throttled);
	if (w->before->state == QUEUE_PENDING && (is_blocked || first->state == QUEUE_DELIVERED))
		schedule_note_block(w->job, is_blocked ? first->reply : SLICE_NONE);
}

/* ---- The result ---- */

static uint64_t backoff_ms(struct work *w)
{
	const struct queue_item *item = &w->item;
	uint64_t delay_ms = queue_config.retry_min_ms;
	uint64_t age_ms = item_age_ms(item);
	/* This node has cut the attempt short, so it says nothing about the destination. */
	if (is_stopping(w) || !owns_shard(w))
		return 0;
	if (w->excuse && !w->is_down)
		return delay_ms / 5 + random_below(delay_ms - delay_ms / 5);
	/* The end of a cut flushes the group. Nothing announces the end of an account's takeover by
	 * another home, so without a cut the retry comes sooner. */
	if (item_waits_for_home(item)) {
		if (!sites_are_cut(w->queue->engine->sites))
			delay_ms = MIN_OF(delay_ms, TAKEOVER_RETRY_MS);
		return delay_ms + random_below(delay_ms + 1);
	}
	if (queue_item_is_local(item))
		delay_ms = MIN_OF(delay_ms, LOCAL_RETRY_MIN_MS);
	delay_ms = backoff(
		delay_ms, MAX_OF(queue_config.retry_max_ms, delay_ms), item->group.attempts);
	delay_ms = MIN_OF(delay_ms + random_below(delay_ms / 10 + 1),
		MAX_OF(queue_config.retry_max_ms, queue_config.retry_min_ms));
	return age_ms < queue_config.lifetime_ms
		       ? MIN_OF(delay_ms, queue_config.lifetime_ms - age_ms + 1)
		       : delay_ms;
}

static bool wants_report(struct work *w, const struct queue_recipient *recipient)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	return !carrier->is_local_only && carrier->wants_report(&w->item, recipient);
}

static void warn_of_delay(struct work *w, struct queue_recipient *recipient)
{
	if (!queue_config.delay_warning_ms || recipient->was_warned ||
		item_age_ms(&w->item) < queue_config.delay_warning_ms)
		return;
	recipient->was_warned = true;
	recipient->owes_report = wants_report(w, recipient);
}

static void apply_age(
	struct work *w, const struct queue_recipient *before, struct queue_recipient *recipient)
{
	bool may_expire = !w->queue->carrier.is_local_only && !recipient_waits_for_home(before) &&
			  !recipient_waits_for_home(recipient);
	uint64_t age_ms = item_age_ms(&w->item);
	bool was_tried = (!w->excuse || w->is_down) && !is_stopping(w) && owns_shard(w);
	if (age_ms >= queue_config.lifetime_ms && was_tried && may_expire && clock_is_trusted()) {
		recipient->state = QUEUE_FAILED;
		recipient->status = SLICE("4.4.7");
	} else {
		warn_of_delay(w, recipient);
	}
}

/* Is the result worth recording as an event? A retry that fails like the one before is not, nor is
 * a wait for this server's own limits. */
static bool is_news(const struct work *w, const struct queue_recipient *before,
	const struct queue_recipient *now)
{
	return now->state != QUEUE_PENDING || now->was_warned != before->was_warned ||
	       ((!w->excuse || w->is_down) && !slice_equal(now->status, before->status));
}

/* Can one write both record the result and delete the mail? */
static bool ends_at_once(struct work *w)
{
	const struct queue_item *item = &w->item;
	const struct engine *engine = w->queue->engine;
	return (engine_is_atomic(engine) || engine->drops_partitions) &&
	       item->envelope.group_count == 1 && uuid_is_nil(item->envelope.content_id) &&
	       item_is_finished(item) && !queue_item_is_tracked(item);
}

static struct error *record(struct work *w, bool *ret_is_deleted)
{
	struct queue_item *item = &w->item;
	struct arena *arena = &w->op->arena;
	struct queue_recipient *changed =
		ARENA_ARRAY(arena, struct queue_recipient, item->recipient_count);
	size_t count = 0;
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient *recipient = &item->recipients[i];
		bool has_waited = recipient->state == QUEUE_PENDING && w->wait_ms;
		if (w->before[i].state != QUEUE_PENDING || has_waited || is_held(item, recipient))
			continue;
		if (recipient->state == QUEUE_PENDING)
			apply_age(w, &w->before[i], recipient);
		if (recipient->state != QUEUE_PENDING)
			recipient->owes_report = wants_report(w, recipient);
		if (is_news(w, &w->before[i], recipient))
			recipient_add_debts(w->queue, recipient);
		changed[count++] = *recipient;
	}
	struct mutations rows = {.arena = arena};
	history_put_event(&rows, w->queue, item, changed, count, w->tls);
	*ret_is_deleted = ends_at_once(w);
	if (*ret_is_deleted) {
		mail_put_deletes(&rows, w->queue->engine, item->id, 1);
		TRY(write_until_done(w, rows.items, rows.count));
	} else {
		uint64_t delay_ms = w->wait_ms ? w->wait_ms : backoff_ms(w);
		TRY(save(w, &rows, item_has_pending(item) ? &delay_ms : NULL));
	}
	outcome_announce(w->op, item, changed, count, w->tls);
	outcome_log(w->op, w->queue, item, changed, count, w->content);
	blame_count(w->op, w->queue, item, changed, count, w->is_down);
	outcome_track_age(w->queue, w->job->lease->shard, item, item_has_pending(item));
	return NULL;
}

/* The failure must be reported even if the content is unreadable or has crashed the server. `debt`
 * is 0 for the report. */
static struct error *hand_over(struct work *w, unsigned debt)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	struct suspect_guard guard = {SUSPECT_REPORT, w->guard.id};
	struct error *err = NULL;
	suspect_leave(&w->guard);
	const bool is_safe =
		w->item.group.crashes < SUSPECT_CRASHES_MAX - 1 && suspect_await(&guard);
	if (is_safe && !w->content.ptr)
		err = item_content(w->op, w->queue, &w->item, &w->content);
	const struct slice content = is_safe && !err ? w->content : SLICE_NONE;
	if (!err || !error_is_outage(err))
		err = find_owners(w);
	if (!err)
		err = debt ? carrier->settle(w->op, carrier->context, &w->item, debt, content)
			   : carrier->report(w->op, carrier->context, &w->item, content);
	suspect_leave(&guard);
	return err;
}

static struct error *settle(struct work *w, enum queue_pending_work debt)
{
	struct queue_item *item = &w->item;
	if (!item_owes(item, debt))
		return NULL;
	if (!reserve_memory(w))
		return op_fail(
			w->op, ERR_UNAVAILABLE, "smtp.memory_budget leaves no room for a result");
	TRY(hand_over(w, debt));
	for (size_t i = 0; i < item->recipient_count; i++)
		item->recipients[i].debts &= (uint8_t)~debt;
	struct mutations rows = {.arena = &w->op->arena};
	item_put_group(&rows, item);
	return write_until_done(w, rows.items, rows.count);
}

/* A failure to publish must not delay the next attempt. The debt remains, and is settled after that
 * attempt. */
static struct error *publish_results(struct work *w)
{
	struct error *err = settle(w, PENDING_EVENT);
	if (!err || !item_has_pending(&w->item))
		return err;
	log_warn(w->op, "result-event-postponed", FIELD_ID("mail", w->op, w->item.id),
		FIELD_ERROR(w->op, err));
	return NULL;
}

static struct error *send_report(struct work *w)
{
	struct queue_item *item = &w->item;
	TRY(settle(w, PENDING_RULES));
	if (!item_owes_report(item))
		return NULL;
	if (w->queue->carrier.is_local_only)
		return op_fail(w->op, ERR_UNAVAILABLE,
			"a report cannot be sent, because outbound.enabled is off");
	if (!reserve_memory(w))
		return op_fail(
			w->op, ERR_UNAVAILABLE, "smtp.memory_budget leaves no room for a report");
	TRY(hand_over(w, 0));
	for (size_t i = 0; i < item->recipient_count; i++)
		item->recipients[i].owes_report = false;
	struct mutations rows = {.arena = &w->op->arena};
	item_put_group(&rows, item);
	return write_until_done(w, rows.items, rows.count);
}

/* ---- Deciding ---- */

/* Held mail never expires, so health reports it before it is forgotten. */
static bool is_on_hold(const struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++)
		if (is_held(item, &item->recipients[i]))
			return true;
	return queue_config.holds_outbound && !queue_item_is_local(item) &&
	       item->envelope.release_us <= clock_realtime_us();
}

/* Returns how long the group must wait without an attempt, or 0. */
static uint64_t wait_ms(const struct queue *queue, const struct queue_item *item)
{
	uint64_t now_us = clock_realtime_us();
	bool has_sendable = false;
	for (size_t i = 0; i < item->recipient_count; i++)
		has_sendable |= is_sendable(item, &item->recipients[i]);
	if (item->group.is_suspended)
		return queue_config.retry_max_ms;
	/* Held mail is visited regularly to renew its finding, which a restart forgets. */
	if (!has_sendable && is_on_hold(item))
		return queue_config.retry_max_ms;
	if (!has_sendable || item_needs_sending(queue, item))
		return HORIZON_US / 1000;
	if (item->envelope.release_us > now_us)
		return (item->envelope.release_us - now_us) / 1000 + 1;
	return queue_config.holds_outbound && !queue_item_is_local(item) ? queue_config.retry_max_ms
									 : 0;
}

static struct error *check_cancelled(struct work *w, bool is_due, bool *ret_is_cancelled)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	*ret_is_cancelled = false;
	if (!queue_item_is_tracked(&w->item) || !w->item.envelope.release_us)
		return NULL;
	return carrier->check_cancelled(
		w->op, carrier->context, &w->item, is_due, ret_is_cancelled);
}

static struct error *check_suspended(struct work *w)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	bool is_suspended = false;
	struct error *err =
		carrier->check_suspended
			? carrier->check_suspended(w->op, carrier->context, &w->item, &is_suspended)
			: NULL;
	w->item.group.is_suspended = !err && is_suspended;
	return err;
}

/* Forwarded mail may be the only copy of what another sender has sent to the user. Content that is
 * damaged or has crashed the server must not prevent its own deletion. */
static struct error *keep_deleted_forward(struct work *w)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	struct queue_item *item = &w->item;
	bool is_deleted = false;
	for (size_t i = 0; i < item->recipient_count; i++)
		is_deleted |= item->recipients[i].state == QUEUE_PENDING &&
			      recipient_order(item, &item->recipients[i]) == ORDER_DELETE;
	if (!is_deleted || !carrier->keep_forward || uuid_is_nil(item->group.forwarder) ||
		item->group.crashes >= SUSPECT_CRASHES_MAX - 1)
		return NULL;
	if (!reserve_memory(w))
		return op_fail(
			w->op, ERR_UNAVAILABLE, "smtp.memory_budget leaves no room for a copy");

	struct error *err =
		w->content.ptr ? NULL : item_content(w->op, w->queue, item, &w->content);
	if (!err)
		return carrier->keep_forward(w->op, carrier->context, item, w->content);
	if (error_is_outage(err))
		return err;
	log_warn(w->op, "forward-not-kept", FIELD_ID("mail", w->op, item->id),
		FIELD_ERROR(w->op, err));
	return NULL;
}

/* Returns whether any recipient was deleted, cancelled or bounced. */
static bool end_stopped(struct work *w, bool is_cancelled)
{
	bool has_ended = false;
	for (size_t i = 0; i < w->item.recipient_count; i++) {
		struct queue_recipient *one = &w->item.recipients[i];
		enum queue_order order = recipient_order(&w->item, one);
		if (one->state != QUEUE_PENDING)
			continue;
		if (order == ORDER_DELETE)
			queue_set_result(
				one, QUEUE_DELETED, "5.0.0", "Deleted by the administrator");
		else if (is_cancelled)
			queue_set_result(one, QUEUE_DELETED, "5.0.0", "Cancelled by the sender");
		else if (order == ORDER_BOUNCE && !w->queue->carrier.is_local_only)
			queue_set_result(one, QUEUE_FAILED, "5.0.0",
				"Delivery was stopped by the administrator");
		has_ended |= one->state != QUEUE_PENDING;
	}
	return has_ended;
}

/* Sets aside a group that keeps crashing the server. The group does not expire meanwhile, and one
 * more crash sets it aside again. */
static struct error *set_aside(struct work *w)
{
	w->item.group.crashes = SUSPECT_CRASHES_MAX - 1;
	defer_all(w, "4.3.0", SET_ASIDE_REPLY);
	w->wait_ms = HORIZON_US / 1000;
	for (size_t i = 0; i < w->item.recipient_count; i++)
		if (is_sendable(&w->item, &w->item.recipients[i]))
			warn_of_delay(w, &w->item.recipients[i]);
	TRY(record(w, &(bool){false}));
	suspect_forget(SUSPECT_QUEUE, w->guard.id);
	log_error(w->op, "step-set-aside", FIELD_TEXT("step", "queue"),
		FIELD_ID("id", w->op, w->item.id));
	return NULL;
}

/* Makes the attempt under the crash guard. Only a real attempt resets the count of crashes. */
static struct error *guard_attempt(struct work *w, bool *ret_is_deleted)
{
	const enum suspect_verdict verdict = suspect_enter(&w->guard);
	if (verdict == SUSPECT_SET_ASIDE)
		return set_aside(w);
	if (verdict == SUSPECT_WAITS) {
		w->wait_ms = SUSPECT_RETRY_MS;
		return record(w, ret_is_deleted);
	}
	/* The count is stored before the attempt, so that a node that inherits the mail continues
	 * from it. */
	if (w->guard.crashes)
		TRY(store_crashes(w, w->guard.crashes + 1));
	attempt(w);
	const bool was_tried = !w->awaits_host && !w->excuse;
	w->item.group.crashes = was_tried ? 0 : (uint8_t)w->guard.crashes;
	if (!w->awaits_host)
		return record(w, ret_is_deleted);
	w->item.recipients = w->before;
	return w->guard.crashes ? store_crashes(w, w->guard.crashes) : NULL;
}

static struct error *advance(struct work *w, bool *ret_is_deleted)
{
	struct queue_item *item = &w->item;
	if (!w->is_forced && item->control_version == item->group.control_version &&
		item->group.due_us > lease_now_us(w->job->lease))
		return NULL;
	note_doubts(item);
	w->before = ARENA_ARRAY(&w->op->arena, struct queue_recipient, item->recipient_count);
	memcpy(w->before, item->recipients, item->recipient_count * sizeof(*w->before));
	bool is_cancelled = false;
	struct error *unchecked = check_suspended(w);
	if (!unchecked)
		unchecked = check_cancelled(w, !wait_ms(w->queue, item), &is_cancelled);
	if (unchecked)
		log_warn(w->op, "submission-not-updated", FIELD_ID("mail", w->op, item->id),
			FIELD_ERROR(w->op, unchecked));
	TRY(keep_deleted_forward(w));
	bool has_ended = end_stopped(w, is_cancelled);
	w->wait_ms = wait_ms(w->queue, item);
	if (w->wait_ms && has_ended)
		return record(w, ret_is_deleted);
	if (w->wait_ms) {
		outcome_track_age(w->queue, w->job->lease->shard, item,
			item_needs_sending(w->queue, item) || is_on_hold(item));
		return reschedule(w, w->wait_ms);
	}
	if (unchecked) {
		item->group.attempts++;
		defer_all(w, "4.3.0", "The sender's account cannot be read");
	} else if (w->excuse) {
		item->group.attempts += w->is_down;
		defer_all(w, w->is_down ? "4.4.1" : "4.4.5", w->excuse);
	} else {
		return guard_attempt(w, ret_is_deleted);
	}
	return record(w, ret_is_deleted);
}

/* A damaged group cannot be sent, and is not repaired by guessing. It stays listed until an
 * administrator deletes it. */
static struct error *keep_damaged(struct work *w)
{
	struct queue_item *item = &w->item;
	bool is_deleted = item->control.order == ORDER_DELETE;
	outcome_track_age(w->queue, w->job->lease->shard, item, !is_deleted);
	struct mutations rows = {.arena = &w->op->arena};
	if (is_deleted) {
		item_put_group_delete(&rows, item);
		return engine_write(w->queue->engine, w->op, rows.items, rows.count, DURABLE);
	}
	log_error(w->op, "queue-mail-damaged", FIELD_ID("mail", w->op, item->id));
	item->envelope.shard = w->job->lease->shard;
	item->group.due_us = w->next_due_us = lease_now_us(w->job->lease) + HORIZON_US;
	entry_put(&rows, w->queue->engine, item, 0, 0);
	return engine_write(w->queue->engine, w->op, rows.items, rows.count, DURABLE);
}

/* Copies the recipients' states to the submission's record. A failure must not delay the next
 * attempt, and the states are copied again after that attempt. */
static struct error *track(struct work *w)
{
	const struct queue_carrier *carrier = &w->queue->carrier;
	struct error *err = carrier->track(w->op, carrier->context, &w->item);
	if (!err || !item_has_pending(&w->item))
		return err;
	log_warn(w->op, "submission-not-updated", FIELD_ID("mail", w->op, w->item.id),
		FIELD_ERROR(w->op, err));
	return NULL;
}

static struct error *do_job(struct work *w)
{
	struct queue_job *job = w->job;
	struct queue_item *item = &w->item;
	enum item_presence presence;
	bool is_deleted = false;
	if (!owns_shard(w))
		return op_fail(w->op, ERR_CANCELLED, "the queue shard's lease has ended");
	/* Discarding requires the lease, because a successor may have adopted the mail, and other
	 * nodes may rely on its being queued. */
	if (job->is_discarded)
		return delete_mail(w, job->discarded_content, job->discarded_groups);
	TRY(item_read(w->op, w->queue->engine, job->mail, job->group, true, item, &presence));
	if (presence != ITEM_PRESENT)
		outcome_track_age(w->queue, job->lease->shard, item, false);
	if (presence == ITEM_ABSENT)
		return item->has_leftovers ? delete_mail(w, (struct uuid){0}, job->group + 1)
					   : NULL;
	if (item->is_damaged)
		return keep_damaged(w);
	item_fence(item, job->lease->epoch);
	w->guard.crashes = item->group.crashes;
	TRY(send_report(w));
	if (item_has_pending(item))
		TRY(advance(w, &is_deleted));
	if (w->awaits_host)
		return NULL;
	TRY(send_report(w));
	if (queue_item_is_tracked(item))
		TRY(track(w));
	TRY(publish_results(w));
	if (item_has_pending(item))
		w->next_due_us = item->group.due_us;
	return w->next_due_us || is_deleted ? NULL : delete_if_finished(w);
}

struct error *queue_work(struct op *op, struct queue *queue, struct queue_job *job)
{
	struct work w = {
		.op = op, .queue = queue, .job = job, .guard = {SUSPECT_QUEUE, suspect_id(job)}};
	mutex_lock(&queue->lock);
	uint64_t view = queue->view;
	w.is_forced = job->is_forced;
	job->is_forced = false;
	w.excuse = schedule_excuse(&op->arena, queue, job, &w.is_down);
	mutex_unlock(&queue->lock);
	struct error *err = do_job(&w);
	suspect_leave(&w.guard);
	memory_release(&w.memory);
	AUTO_LOCK(&queue->lock);
	if (w.awaits_host) {
		job->is_forced |= w.is_forced;
		schedule_await_host(queue, job);
		return err;
	}
	if (!err && queue->view)
		cut_track(job->lease, &w.item, false);
	/* The data centres' state has changed during the job, and the flush for that change may
	 * have missed the group's new entry. */
	if (view != queue->view && w.next_due_us && queue_item_is_local(&w.item))
		job->is_forced = job->runs_again = true;
	if (err && !job->lease->is_lost)
		schedule_pause(queue, job);
	else
		schedule_finish(queue, job, w.next_due_us);
	return err;
}
