/* Adds the queue's part of a trace: each attempt, each report, and what is still pending. */

#include "admin/mail/admin_queue.h"
#include "mta/queue/manage.h"
#include "base/keyed_hash.h"

static void add_step(json_t *steps, uint64_t at_us, const char *step, const char *outcome,
	const struct buf *detail)
{
	json_array_append_new(steps,
		json_pack("{s:o, s:s, s:s, s:o}", "at_us",
			at_us ? json_integer((json_int_t)at_us) : json_null(), "step", step,
			"outcome", outcome, "detail", admin_json_text(buf_as_slice(detail))));
}

static void add_attempt(struct arena *arena, json_t *steps, const struct queue_step *step,
	const struct queue_recipient *recipient)
{
	struct buf detail = buf_in(arena);
	buf_printf(&detail, SLICE_FMT ", attempt %u", SLICE_ARG(recipient->address),
		step->event.attempt);
	if (step->event.login.len)
		buf_printf(&detail, ", login " SLICE_FMT, SLICE_ARG(step->event.login));
	if (recipient->peer.len)
		buf_printf(&detail, ", " SLICE_FMT, SLICE_ARG(recipient->peer));
	if (recipient->peer.len && step->event.tls.len)
		buf_printf(&detail, ", TLS " SLICE_FMT, SLICE_ARG(step->event.tls));
	buf_printf(&detail, ": " SLICE_FMT, SLICE_ARG(recipient->reply));
	if (recipient->doubt)
		buf_printf(&detail, "; possible duplicate: %s", queue_doubt_text(recipient->doubt));
	if (recipient->owes_report)
		buf_append(&detail, SLICE("; the sender is notified"));
	buf_printf(&detail, " (%s, by " SLICE_FMT ")", uuid_text(arena, step->mail),
		SLICE_ARG(step->event.node));
	add_step(steps, step->event.at_us, uuid_is_nil(recipient->account) ? "remote" : "local",
		queue_state_name(recipient), &detail);
}

static struct error *add_pending(struct admin_request *request, struct uuid id, json_t *steps)
{
	struct arena *arena = &request->op.arena;
	struct queue_item *items;
	size_t count;
	struct error *err = queue_show(&request->op, request->context->queue, id, &items, &count);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	for (const struct queue_item *item = items; item < items + count; item++)
		for (size_t i = 0; i < item->recipient_count; i++) {
			struct buf detail = buf_in(arena);
			if (item->recipients[i].state != QUEUE_PENDING)
				continue;
			buf_append(&detail, item->recipients[i].address);
			if (item->envelope.login.len)
				buf_printf(&detail, ", login " SLICE_FMT,
					SLICE_ARG(item->envelope.login));
			buf_printf(
				&detail, "; see holdfastctl queue show %s", uuid_text(arena, id));
			enum queue_phase phase = queue_recipient_phase(item, &item->recipients[i]);
			add_step(steps, 0, "queue", queue_phase_names[phase - PHASE_NEW], &detail);
		}
	return NULL;
}

struct error *admin_trace_queue(struct admin_request *request, struct slice id, json_t *steps,
	struct queue_trace *ret_trace)
{
	struct arena *arena = &request->op.arena;
	struct queue_history history;
	struct uuid name;
	size_t before = json_array_size(steps);
	*ret_trace = (struct queue_trace){.accounts = buf_in(arena)};
	if (!request->context->queue)
		return NULL;
	const bool is_message_id = !uuid_parse(id, &name);
	if (is_message_id)
		name = queue_name_of_message_id(id, true);
	TRY(queue_history(&request->op, request->context->queue, name, &history));
	if (is_message_id && !history.mail_count && keyed_hash_has_secret())
		TRY(queue_history(&request->op, request->context->queue,
			queue_name_of_message_id(id, false), &history));
	for (size_t at = 0; at < history.step_count; at++) {
		const struct queue_step *step = &history.steps[at];
		for (size_t i = 0; i < step->recipient_count; i++) {
			const struct queue_recipient *recipient = &step->recipients[i];
			add_attempt(arena, steps, step, recipient);
			if (recipient->state == QUEUE_DELIVERED &&
				!uuid_is_nil(recipient->account) && uuid_equal(step->mail, name))
				buf_append(
					&ret_trace->accounts, uuid_as_slice(&recipient->account));
		}
	}
	for (size_t i = 0; i < history.mail_count; i++)
		TRY(add_pending(request, history.mails[i], steps));
	ret_trace->step_count = json_array_size(steps) - before;
	return NULL;
}
