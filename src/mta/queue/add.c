/* Puts a new mail into the queue. */

#include <stdlib.h>
#include <strings.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/sites.h"
#include "format/header.h"
#include "mail/store/content/held_content.h"
#include "mta/queue/internal.h"

METRIC_COUNTER(accepted, "queue_accepted_total", "Recipients added to the queue");

/* Content up to this size is stored in a row, so that most mail takes one write to add and one to
 * remove. */
#define ROW_CONTENT_MAX KIB(64)
/* Every server must take this many recipients in one transaction (RFC 5321 4.5.3.1.8). */
#define GROUP_RECIPIENTS_MAX 100
#define LEASE_WAIT_NS (3 * NS_PER_S)

struct addition {
	struct queue *queue;
	struct queue_request *request;
	struct queue_item *items;
	struct queue_job **jobs;
	uint32_t count;
	struct lease *lease;
	uint64_t begun_ns; /* boot time */
};

/* Returns the recipient's domain, or an empty slice for a local recipient. */
static struct slice domain_of(const struct queue_recipient *recipient)
{
	const char *at = recipient->address.len
				 ? memrchr(recipient->address.ptr, '@', recipient->address.len)
				 : NULL;
	if (!uuid_is_nil(recipient->account))
		return SLICE_NONE;
	return at ? slice_from(recipient->address, (size_t)(at - recipient->address.ptr))
		  : SLICE("@");
}

static int compare_groups(const struct queue_target *a, const struct queue_target *b)
{
	struct slice left = domain_of(&a->recipient), right = domain_of(&b->recipient);
	if (left.len != right.len)
		return left.len < right.len ? -1 : 1;
	int order = left.len ? strncasecmp(left.ptr, right.ptr, left.len) : 0;
	order = order ? order : slice_compare(a->sender, b->sender);
	order = order ? order : slice_compare(a->route, b->route);
	order = order ? order : uuid_compare(a->forwarder, b->forwarder);
	order = order ? order : slice_compare(a->via, b->via);
	return order ? order : slice_compare(a->header, b->header);
}

static int compare_targets(const void *a, const void *b)
{
	const struct queue_target *left = a, *right = b;
	int order = compare_groups(left, right);
	return order ? order : slice_compare(left->recipient.address, right->recipient.address);
}

static void form_groups(struct op *op, struct addition *add)
{
	struct queue_request *request = add->request;
	size_t count = request->target_count;
	struct queue_recipient *recipients = ARENA_ARRAY(&op->arena, struct queue_recipient, count);
	struct queue_item *item = NULL;
	qsort(request->targets, count, sizeof(*request->targets), compare_targets);
	add->items = ARENA_ARRAY(&op->arena, struct queue_item, count);
	for (size_t i = 0; i < count; i++) {
		const struct queue_target *target = &request->targets[i];
		if (!item || item->recipient_count == GROUP_RECIPIENTS_MAX ||
			compare_groups(target - 1, target) != 0) {
			item = &add->items[add->count];
			*item = (struct queue_item){.id = request->id,
				.number = add->count++,
				.group = {.sender = target->sender,
					.header = target->header,
					.route = target->route,
					.via = target->via,
					.flow = target->flow,
					.owner_tenant = target->owner_tenant,
					.forwarder = target->forwarder,
					.forwarder_address = target->forwarder_address},
				.group_version = uuid_made_at_us(request->id),
				.recipients = &recipients[i]};
		}
		recipients[i] = target->recipient;
		if (recipients[i].state == QUEUE_FAILED && !request->is_inherited)
			recipient_add_debts(add->queue, &recipients[i]);
		item->recipient_count++;
	}
}

static struct error *store_content(
	struct op *op, struct addition *add, struct mutations *rows, struct mutations *hold)
{
	struct queue_request *request = add->request;
	struct queue_content content;
	if (request->content.len > ROW_CONTENT_MAX) {
		struct blob_id id;
		TRY(held_content_put(op, add->queue->store, request->content, 0, hold, &id));
		request->envelope.content_id = id.uuid;
		return NULL;
	}
	TRY(blob_encrypt_value(mail_store_blobs(add->queue->store), op,
		(struct blob_id){request->id}, request->content, &content.bytes));
	mutations_put(rows, &queue_mail_table, key_id(&op->arena, request->id),
		key_kind_row(&op->arena, QUEUE_CONTENT),
		row_encode_in(&op->arena, &queue_content_row, &content),
		uuid_made_at_us(request->id));
	return NULL;
}

/* Creates the jobs before the rows are written, so that the shard's `low` cannot pass a write that
 * is in progress. */
static struct error *reserve_jobs(struct op *op, struct addition *add)
{
	struct queue *queue = add->queue;
	struct queue_envelope *envelope = &add->request->envelope;
	struct queue_route *routes = ARENA_ARRAY(&op->arena, struct queue_route, add->count);
	add->jobs = ARENA_ARRAY(&op->arena, struct queue_job *, add->count);
	for (uint32_t i = 0; i < add->count; i++) {
		add->items[i].envelope = *envelope;
		const struct queue_entry entry = entry_of(&add->items[i]);
		routes[i] = schedule_route(op, queue, entry.sender, entry.recipient, entry.route);
	}
	uint64_t until_ns = clock_monotonic_ns() + LEASE_WAIT_NS;
	AUTO_LOCK(&queue->lock);
	while (!queue->own || !lease_holds(queue, queue->own))
		if (queue->is_stopping ||
			!condition_wait_until(&queue->has_changed, &queue->lock, until_ns))
			return op_fail(op, ERR_UNAVAILABLE, "this node holds no queue shard");
	add->lease = queue->own;
	envelope->shard = add->lease->shard;
	uint64_t due_us = lease_now_us(add->lease);
	for (uint32_t i = 0; i < add->count; i++) {
		const struct queue_entry entry = entry_of(&add->items[i]);
		add->items[i].envelope.shard = envelope->shard;
		add->items[i].group.due_us = due_us;
		add->items[i].group.epoch = add->lease->epoch;
		add->jobs[i] = job_new(queue, add->lease,
			(struct position){due_us, add->request->id, i}, &routes[i], &entry);
		add->jobs[i]->is_fresh = true;
	}
	return NULL;
}

static void put_links(struct mutations *rows, const struct queue_request *request)
{
	struct header_field field;
	struct slice header = slice_range(request->content, 0, header_length(request->content));
	if (header_find(header, SLICE("Message-ID"), &field))
		history_put_link(rows, queue_name_of_message_id(field.value, true), request->id);
	if (!uuid_is_nil(request->cause))
		history_put_link(rows, request->cause, request->id);
}

/* A mail exists once its envelope row does, so without atomic writes the envelope is written after
 * all rows that it needs. The content hold is written last, so that no hold is left without a
 * mail. */
static struct error *write_rows(struct op *op, struct addition *add, struct mutations *rows,
	const struct mutations *hold, bool *ret_may_have_written)
{
	struct engine *engine = add->queue->engine;
	const struct queue_request *request = add->request;
	for (uint32_t i = 0; i < add->count; i++) {
		entry_put(rows, engine, &add->items[i], add->lease->epoch, 0);
		item_put_group(rows, &add->items[i]);
		if (request->control.order || request->control.is_restored ||
			request->control.exceptions.len)
			mutations_put(rows, &queue_mail_table, key_id(&op->arena, request->id),
				key_queue_group(&op->arena, QUEUE_CONTROL, i),
				row_encode_in(&op->arena, &queue_control_row, &request->control),
				uuid_made_at_us(request->id) + 1);
	}
	put_links(rows, request);
	size_t ends[3] = {rows->count, rows->count + 1, rows->count + 1 + hold->count};
	mutations_put(rows, &queue_mail_table, key_id(&op->arena, request->id),
		key_kind_row(&op->arena, QUEUE_ENVELOPE),
		row_encode_in(&op->arena, &queue_envelope_row, &request->envelope),
		uuid_made_at_us(request->id));
	for (size_t i = 0; i < hold->count; i++) {
		const struct mutation *row = &hold->items[i];
		mutations_put(rows, row->table, row->partition, row->key, row->value, row->version);
	}
	for (size_t step = engine_is_atomic(engine) ? 2 : 0, done = 0;
		step < ARRAY_SIZE(ends) && done < rows->count; step++) {
		struct error *err =
			engine_write(engine, op, rows->items + done, ends[step] - done, DURABLE);
		*ret_may_have_written |= !err || !error_nothing_written(err);
		TRY(err);
		done = ends[step];
	}
	return NULL;
}

/* The addition fails if the lease has ended, because a successor may have scanned past the entries
 * before they were written. */
static struct error *start_jobs(
	struct op *op, struct addition *add, struct error *err, bool may_have_written)
{
	struct queue *queue = add->queue;
	struct sites *sites = queue->engine->sites;
	bool is_unreplicated =
		queue->engine->has_remote_datacenters &&
		(sites_are_cut(sites) || sites_wrote_locally_since(sites, add->begun_ns));
	AUTO_LOCK(&queue->lock);
	if (!err && !lease_holds(queue, add->lease))
		err = op_fail(op, ERR_UNCERTAIN, "the queue shard's lease ended during the write");
	for (uint32_t i = 0; i < add->count; i++) {
		struct queue_job *job = add->jobs[i];
		if (err && (i || !may_have_written)) {
			job_free(queue, job);
			continue;
		}
		if (!err && is_unreplicated)
			cut_track(add->lease, &add->items[i], true);
		job->is_discarded = err != NULL;
		job->discarded_content = add->request->envelope.content_id;
		job->discarded_groups = add->count;
		schedule_admit(queue, job);
	}
	return err;
}

struct error *queue_add(struct op *op, struct queue *queue, struct queue_request *request)
{
	struct addition add = {.queue = queue, .request = request, .begun_ns = clock_boottime_ns()};
	bool may_have_written = false;
	if (!request->target_count)
		return op_fail(op, ERR_INTERNAL, "a mail without recipients cannot be queued");
	if (!request->envelope.accepted_us)
		request->envelope.accepted_us = clock_realtime_us();
	request->envelope.size = request->content.len;
	request->envelope.datacenter = queue->engine->datacenter;
	struct mutations rows = {.arena = &op->arena};
	struct mutations hold = {.arena = &op->arena};
	form_groups(op, &add);
	request->envelope.group_count = add.count;
	struct error *err = store_content(op, &add, &rows, &hold);
	if (!err)
		err = reserve_jobs(op, &add);
	if (!err) {
		err = write_rows(op, &add, &rows, &hold, &may_have_written);
		err = start_jobs(op, &add, err, may_have_written);
	}
	if (err)
		return op_wrap(op, err, "add the message to the queue");
	metric_add(&accepted, (int64_t)request->target_count);
	log_info(op, "mail-queued", FIELD_ID("mail", op, request->id),
		FIELD_SLICE("sender", request->envelope.sender),
		FIELD_SLICE("login", request->envelope.login),
		FIELD_U64("recipients", request->target_count),
		FIELD_U64("size", request->content.len));
	return NULL;
}
