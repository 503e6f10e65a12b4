#include "simulation/filing.h"

#include <stdio.h>

#include "base/clock.h"
#include "mail/gc/gc.h"
#include "testing/maintenance.h"
#include "simulation/fibers.h"
#include "simulation/worlds.h"

#define FILED_MESSAGES 6
#define FILING_STEPS 40

static struct uid_set all_uids(struct op *op)
{
	struct uid_set all = {.arena = &op->arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	return all;
}

/* Unlike MOVE, COPY and EXPUNGE leave a deletion record for a message that is alive. */
static struct error *file_folder(
	struct op *op, struct sim_world *w, struct mail_store *store, int source)
{
	struct mailbox_status from, to;
	struct copy_result copied;
	struct expunge_result expunged;
	struct uid_set all = all_uids(op), originals = {.arena = &op->arena};
	TRY(mailbox_find(op, store, w->account, w->boxes[source], &from));
	TRY(mailbox_find(op, store, w->account, w->boxes[(source + 1) % BOXES], &to));
	if (sim_below(4))
		return mailbox_move(op, store, w->account, from.id, &all, to.id, &copied);

	TRY(mailbox_copy(op, store, w->account, from.id, &all, to.id, &copied));
	for (size_t i = 0; i < copied.count; i++)
		uid_set_add(&originals, copied.from[i]);
	return mailbox_expunge(op, store, w->account, from.id, &originals, false, &expunged);
}

static void expect_only_outages(struct op *op, struct sim_world *w, const struct error *err)
{
	if (err && !error_is_outage(err))
		sim_fail(w, "%s fails: %s", op->name, error_chain(&op->arena, err));
}

static void file_run(void *argument)
{
	struct sim_world *w = argument;
	struct sim_node *node = &w->nodes[0];
	for (int step = 0; step < FILING_STEPS && !w->failure[0]; step++) {
		AUTO_OP(op, "filing");
		while (node->is_down || !sim_below(4))
			clock_sleep_ns(sim_below(100) * NS_PER_MS);
		node->busy++;
		expect_only_outages(&op, w, file_folder(&op, w, node->store, step % BOXES));
		node->busy--;
	}
	w->clients_left = 0;
}

/* No content is being stored, so no grace period is needed. */
static void collect_run(void *argument)
{
	struct sim_world *w = argument;
	struct sim_node *node = &w->nodes[fiber_node()];
	while (w->clients_left) {
		AUTO_OP(op, "collection");
		size_t removed;
		clock_sleep_ns(sim_below(300) * NS_PER_MS);
		if (node->is_down)
			continue;
		node->busy++;
		expect_only_outages(&op, w,
			mail_store_collect_garbage(&op, node->store, 0, NULL, NULL, &removed));
		node->busy--;
	}
}

void filing_start(struct sim_world *w)
{
	AUTO_OP(op, "delivery");
	world_set_faults(w, false);
	for (; w->message_count < FILED_MESSAGES; w->message_count++) {
		struct sim_message *m = &w->messages[w->message_count];
		struct append_result result;
		snprintf(m->content, sizeof(m->content), "Subject: %d\r\n\r\n", w->message_count);
		const struct append_request request = {.account = w->account,
			.path = w->boxes[0],
			.content = slice_from_cstr(m->content)};
		const struct error *err = mailbox_append(&op, w->nodes[0].store, &request, &result);
		if (err)
			sim_fail(w, "a delivery fails: %s", error_chain(&op.arena, err));
	}
	world_set_faults(w, true);

	w->clients_left = 1;
	fiber_start(0, file_run, w);
	for (int i = 0; i < w->node_count; i++)
		fiber_start(i, collect_run, w);
}

static struct error *find_messages(
	struct op *op, struct sim_world *w, struct mail_store *store, int box)
{
	const struct uid_set all = all_uids(op);
	struct mailbox_status status;
	struct message *messages;
	size_t count;
	TRY(mailbox_find(op, store, w->account, w->boxes[box], &status));
	TRY(mailbox_messages(op, store, w->account, status.id, &all, &messages, &count));

	for (size_t i = 0; i < count; i++) {
		struct slice content;
		TRY(message_content(op, store, &messages[i], 0, UINT64_MAX, &content));
		for (int n = 0; n < w->message_count; n++)
			if (slice_equal(content, slice_from_cstr(w->messages[n].content)))
				w->messages[n].places |= 1U << box;
	}
	return NULL;
}

void filing_check(struct sim_world *w, struct mail_store *store)
{
	AUTO_OP(op, "check");
	size_t removed;
	struct error *err = mail_store_collect_garbage(&op, store, 0, NULL, NULL, &removed);
	for (int box = 0; box < BOXES && !err; box++)
		err = find_messages(&op, w, store, box);
	if (err)
		sim_fail(w, "filed mail cannot be read: %s", error_chain(&op.arena, err));

	for (int n = 0; n < w->message_count; n++)
		if (!w->messages[n].places)
			sim_fail(w, "the filed message %d is in no folder", n);
}
