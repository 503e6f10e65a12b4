#include "simulation/sharing.h"

#include <stdio.h>

#include "mail/gc/gc.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/vault/vault.h"
#include "testing/maintenance.h"
#include "simulation/fibers.h"
#include "simulation/worlds.h"
#include "testing/engine_model.h"

#define EPISODES 12
#define BODIES 3
#define HOUR_US (3600 * US_PER_S)
#define HOUR_NS (3600 * NS_PER_S)
#define GRACE_US (24 * HOUR_US)
/* Two clocks stay within the grace period of each other, as all collection requires. */
#define SKEW_HOURS 11
#define FINAL_ROUNDS 40

static struct account_id accounts[NODES];
static struct blob_ops usual_ops, slow_ops;

/* An append is at risk between its verification of a blob and the write of its reference. */
static struct error *read_slowly(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct error *err = usual_ops.read(store, op, id, offset, length, ret_bytes);
	if (op->bypasses_cache)
		clock_sleep_ns(sim_below(3000) * NS_PER_MS);
	return err;
}

/* ---- What the fiber's node does with its account ---- */

static struct mail_store *own_store(const struct sim_world *w)
{
	return w->nodes[fiber_node()].store;
}

static struct error *append_one(struct op *op, struct sim_world *w)
{
	const int node = fiber_node(), number = w->message_count++;
	struct sim_message *m = &w->messages[number];
	struct append_result result;
	m->owner = node;
	snprintf(m->content, sizeof(m->content), "Subject: %d\r\n\r\nbody %u\r\n", number,
		sim_below(BODIES));

	const struct append_request request = {.account = accounts[node],
		.path = w->boxes[0],
		.content = slice_from_cstr(m->content)};
	TRY(mailbox_append(op, own_store(w), &request, &result));
	m->uid = w->nodes[node].is_down ? 0 : result.uid;
	return NULL;
}

struct inbox {
	struct mailbox_status status;
	struct message *messages;
	size_t count;
};

static struct error *list_inbox(struct op *op, struct sim_world *w, struct inbox *ret_inbox)
{
	const struct account_id account = accounts[fiber_node()];
	struct uid_set all = {.arena = &op->arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	TRY(mailbox_find(op, own_store(w), account, w->boxes[0], &ret_inbox->status));
	return mailbox_messages(op, own_store(w), account, ret_inbox->status.id, &all,
		&ret_inbox->messages, &ret_inbox->count);
}

/* Every message must have the content that was appended, and every acknowledged one be there. */
static struct error *check_inbox(struct op *op, struct sim_world *w)
{
	struct inbox inbox;
	bool is_there[MESSAGES_MAX] = {0};
	TRY(list_inbox(op, w, &inbox));
	for (size_t i = 0; i < inbox.count; i++) {
		struct slice content;
		int n = 0;
		TRY(message_content(op, own_store(w), &inbox.messages[i], 0, UINT64_MAX, &content));
		while (n < w->message_count &&
			!slice_equal(content, slice_from_cstr(w->messages[n].content)))
			n++;
		if (n == w->message_count)
			return op_fail(op, ERR_CORRUPT, "a message has the wrong content");
		is_there[n] = true;
	}

	for (int n = 0; n < w->message_count; n++)
		if (w->messages[n].owner == fiber_node() && w->messages[n].uid && !is_there[n])
			return op_fail(op, ERR_CORRUPT, "message %d is lost", n);
	return NULL;
}

static struct error *empty_inbox(struct op *op, struct sim_world *w)
{
	const struct account_id account = accounts[fiber_node()];
	struct expunge_result result;
	struct inbox inbox;
	for (int n = 0; n < w->message_count; n++)
		if (w->messages[n].owner == fiber_node())
			w->messages[n].uid = 0;
	TRY(list_inbox(op, w, &inbox));
	TRY(mailbox_expunge(op, own_store(w), account, inbox.status.id, NULL, false, &result));

	for (size_t i = 0; i < inbox.count && sim_below(4); i++) {
		/* The vault does not have a message whose deletion is not applied yet. */
		struct error *err = vault_purge(op, own_store(w), account, inbox.messages[i].id);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

static struct error *collect(struct op *op, struct sim_world *w)
{
	size_t removed;
	return mail_store_collect_garbage(op, own_store(w), GRACE_US, NULL, NULL, &removed);
}

static struct error *tidy(struct op *op, struct sim_world *w)
{
	struct audit_report report;
	return mail_store_collect_orphans(op, own_store(w), GRACE_US, &report);
}

/* ---- Fibers ---- */

typedef struct error *(*action)(struct op *op, struct sim_world *w);

static void attempt(struct sim_world *w, const char *name, action run)
{
	struct sim_node *node = &w->nodes[fiber_node()];
	while (node->is_down)
		clock_sleep_ns(10 * NS_PER_MS);

	AUTO_OP(op, name);
	node->busy++;
	const struct error *err = run(&op, w);
	node->busy--;
	/* There are faults only while clients run. */
	if (err && !(w->clients_left && error_is_outage(err)))
		sim_fail(w, "%s fails: %s", name, error_chain(&op.arena, err));
}

static void append_run(void *argument)
{
	struct sim_world *w = argument;
	if (!sim_below(4))
		attempt(w, "a deletion", empty_inbox);
	for (unsigned left = sim_below(3); left; left--)
		attempt(w, "an append", append_one);
	w->clients_left--;
}

static void collect_run(void *argument)
{
	struct sim_world *w = argument;
	attempt(w, "collection", collect);
	if (!sim_below(4))
		attempt(w, "tidy", tidy);
	w->clients_left--;
}

static void check_run(void *w)
{
	attempt(w, "reading", check_inbox);
	if (sim_below(4))
		attempt(w, "a deletion", empty_inbox);
}

static void clear_run(void *w)
{
	attempt(w, "the last reading", check_inbox);
	attempt(w, "the last deletion", empty_inbox);
	attempt(w, "the last collection", collect);
}

static void tidy_run(void *w)
{
	attempt(w, "the last tidy", tidy);
}

static void run_on_each_node(struct sim_world *w, void (*run)(void *w))
{
	for (int i = 0; i < w->node_count; i++)
		fiber_start(i, run, w);
	fibers_run();
	fibers_done();
}

/* ---- The scenario ---- */

static void prepare(struct sim_world *w, bool has_skew)
{
	AUTO_OP(op, "set-up");
	deduplicates_bodies = true;
	mail_settings.share_min_bytes = 1;
	slow_ops = usual_ops = *w->blobs[0]->ops;
	slow_ops.read = read_slowly;
	world_set_faults(w, false);

	for (int i = 0; i < w->node_count; i++) {
		w->blobs[i]->ops = &slow_ops;
		accounts[i].uuid = uuid_v7();
		if (mail_store_make_account(&op, w->nodes[i].store, accounts[i],
			    slice_printf(&op.arena, "%d@example.org", i)))
			sim_fail(w, "an account cannot be created");
	}
	for (int i = 0; i < w->node_count && has_skew; i++)
		fibers_set_skew(i, (sim_below(2) ? SKEW_HOURS : -SKEW_HOURS) * (int64_t)HOUR_US);
}

/* Returns the blob of a new message, whose body no episode uses. */
static struct blob_id append_probe(struct sim_world *w)
{
	AUTO_OP(op, "probe");
	struct sim_message *m = &w->messages[w->message_count++];
	struct append_result result = {0};
	snprintf(m->content, sizeof(m->content), "Subject: probe\r\n\r\nprobe\r\n");
	const struct append_request request = {.account = accounts[0],
		.path = w->boxes[0],
		.content = slice_from_cstr(m->content)};
	const struct error *err = mailbox_append(&op, w->nodes[0].store, &request, &result);
	if (err)
		sim_fail(w, "a probe fails: %s", error_chain(&op.arena, err));
	return result.blob;
}

/* The node learns of the cut only while it stores the first body. */
static void check_cut(struct sim_world *w, void (*heal)(struct sim_world *w))
{
	heal(w);
	clock_sleep_ns(HOUR_NS);
	model_set_cut(w->model, true);
	const struct blob_id local = append_probe(w);
	if (blob_is_body(append_probe(w)))
		sim_fail(w, "a body is deduplicated during a cut");

	heal(w);
	clock_sleep_ns(HOUR_NS);
	const struct blob_id first = append_probe(w), second = append_probe(w);
	if (ID_EQUAL(first, local))
		sim_fail(w, "a body is joined that was written to one data centre");
	if (!ID_EQUAL(first, second))
		sim_fail(w, "deduplication does not resume after a cut");
}

static uint64_t count_content(struct sim_world *w)
{
	AUTO_OP(op, "audit");
	struct audit_report report = {0};
	const struct error *err = mail_store_audit(&op, w->nodes[0].store, &report);
	if (err)
		sim_fail(w, "the audit fails: %s", error_chain(&op.arena, err));
	return report.blobs;
}

void sharing_run(struct sim_world *w, void (*run_with_faults)(struct sim_world *w),
	void (*heal)(struct sim_world *w))
{
	/* Without faults and skew, everything must go without the help of tidy. */
	const bool has_faults = sim_below(3), has_skew = sim_below(3);
	prepare(w, has_skew);
	if (has_faults && w->centres > 1)
		check_cut(w, heal);

	for (int episode = 0; episode < EPISODES && !w->failure[0]; episode++) {
		clock_sleep_ns((12 + sim_below(24)) * HOUR_NS);
		w->clients_left = 2 * w->node_count;
		for (int i = 0; i < w->node_count; i++) {
			fiber_start(i, append_run, w);
			fiber_start(i, collect_run, w);
		}
		if (has_faults && sim_below(2))
			run_with_faults(w);
		else
			fibers_run();
		fibers_done();
		heal(w);
		run_on_each_node(w, check_run);
	}

	for (int round = 0; !w->failure[0] && count_content(w); round++) {
		if (round == FINAL_ROUNDS)
			sim_fail(w, "content stays although no message needs it");
		if (w->model)
			model_repair(w->model);
		clock_sleep_ns(96 * HOUR_NS);
		run_on_each_node(w, clear_run);
		if (has_faults || has_skew)
			run_on_each_node(w, tidy_run);
		heal(w);
	}
}
