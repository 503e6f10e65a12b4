/* Expunges old mail, one account in each step. Repeating a step is harmless. */

#include "jobs/task/expire_kind.h"

#include "node/clock_guard.h"
#include "mail/store/account/mover.h"
#include "base/clock.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/account/expiry_rules.h"
#include "jobs/task/task_private.h"

#define PAGE 1000

enum { ACCOUNTS, MESSAGES, FAILED };
const char *const task_expire_counts[] = {"accounts", "messages", "failed", NULL};

struct expiry {
	struct task_run *run;
	struct account_id account;
	uint64_t before_us;
	uint64_t expunged;
};

struct slice task_expire_input(struct arena *arena, struct slice folder, uint64_t before_us)
{
	struct buf input = buf_in(arena);
	buf_u64(&input, before_us);
	buf_append(&input, folder);
	return buf_as_slice(&input);
}

uint32_t task_expire_special_use(struct slice folder)
{
	static const struct {
		const char *name;
		uint32_t use;
	} uses[] = {{"\\Archive", SPECIAL_ARCHIVE}, {"\\Drafts", SPECIAL_DRAFTS},
		{"\\Junk", SPECIAL_JUNK}, {"\\Sent", SPECIAL_SENT}, {"\\Trash", SPECIAL_TRASH}};
	for (size_t i = 0; i < ARRAY_SIZE(uses); i++)
		if (slice_equal_nocase(folder, slice_from_cstr(uses[i].name)))
			return uses[i].use;
	return 0;
}

static struct error *expire_page(
	struct op *op, struct expiry *expiry, const struct snapshot *snapshot, uint32_t from)
{
	struct task_run *run = expiry->run;
	struct mailbox_id folder = snapshot_mailbox(snapshot);
	struct uid_set page = {.arena = &op->arena}, old = {.arena = &op->arena};
	struct expunge_result result;
	struct message *messages;
	size_t count;
	for (uint32_t at = from; at < snapshot_count(snapshot) && at - from < PAGE; at++)
		uid_set_add(&page, snapshot_at(snapshot, at).uid);
	if (run->pace && !run->pace(run->pace_context, uid_set_size(&page)))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	TRY(mailbox_messages(op, run->store, expiry->account, folder, &page, &messages, &count));
	for (size_t i = 0; i < count; i++)
		if (messages[i].save_date_us < expiry->before_us)
			uid_set_add(&old, messages[i].uid);
	if (uid_set_is_empty(&old))
		return NULL;
	TRY(mailbox_expunge(op, run->store, expiry->account, folder, &old, false, &result));
	expiry->expunged += uid_set_size(&result.expunged);
	return NULL;
}

static struct error *expire_folder(struct op *op, struct expiry *expiry, struct mailbox_id folder)
{
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, expiry->run->store, expiry->account, folder, &snapshot));
	for (uint32_t from = 0; !err && from < snapshot_count(snapshot); from += PAGE) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark, expire_page(op, expiry, snapshot, from));
	}
	snapshot_unref(snapshot);
	return err;
}

static struct error *expire_account(struct op *op, struct expiry *expiry, struct slice folder)
{
	struct mail_store *store = expiry->run->store;
	uint32_t use = task_expire_special_use(folder);
	struct mailbox_status status;
	struct mailbox_list list;
	bool is_locked;
	TRY(account_is_locked(op, store, expiry->account, &is_locked));
	if (is_locked)
		return NULL;
	if (!use) {
		TRY(mailbox_find(op, store, expiry->account, folder, &status));
		return expire_folder(op, expiry, status.id);
	}
	TRY(mailbox_list(op, store, expiry->account, &list));
	for (size_t i = 0; i < list.count; i++)
		if (list.items[i].special_use & use)
			TRY(expire_folder(op, expiry, list.items[i].id));
	return NULL;
}

struct error *task_expire_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct reader input = reader_of(run->task->input);
	struct expiry expiry = {.run = run, .before_us = reader_u64(&input)};
	struct task_account next;
	TRY(task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found;
	if (!next.found)
		return NULL;
	expiry.account = next.account;
	/* Each data centre runs its own task over all accounts, and takes only the accounts whose
	 * home it is. */
	if (next.is_here || run->task->subject.len) {
		struct error *err = expire_account(op, &expiry, input.rest);
		if (err)
			TRY(task_account_failed(op, run, &next, err, &run->counts[FAILED]));
		run->counts[ACCOUNTS]++;
		run->counts[MESSAGES] += expiry.expunged;
	}
	task_set_cursor(run, next.key);
	return NULL;
}

/* ---- By the stored rules ---- */

/* Returns the folder's maximum age in seconds, or 0. The narrowest scope with a matching rule
 * decides. Within a scope, a rule for the path overrides a rule for the special use. */
static uint64_t age_for(const struct expiry_rules rules[static RETENTION_SCOPES],
	const struct mailbox_status *folder)
{
	for (const struct expiry_rules *scope = rules; scope < rules + RETENTION_SCOPES; scope++) {
		const struct folder_expiry *by_use = NULL;
		for (const struct folder_expiry *rule = scope->items;
			rule < scope->items + scope->count; rule++) {
			if (slice_equal(rule->folder, folder->path))
				return rule->age_s;
			if (task_expire_special_use(rule->folder) & folder->special_use)
				by_use = rule;
		}
		if (by_use)
			return by_use->age_s;
	}
	return 0;
}

static struct error *apply_rules(struct op *op, struct expiry *expiry, struct slice address)
{
	struct mail_store *store = expiry->run->store;
	struct expiry_rules rules[RETENTION_SCOPES];
	struct slice scopes[RETENTION_SCOPES];
	struct mailbox_list list;
	uint64_t now_us = clock_realtime_us();
	bool is_locked;
	TRY(account_is_locked(op, store, expiry->account, &is_locked));
	if (is_locked)
		return NULL;
	retention_scopes(&op->arena, expiry->account, address, scopes);
	for (size_t i = 0; i < RETENTION_SCOPES; i++)
		TRY(expiry_rules_get(op, mail_store_engine(store), scopes[i], &rules[i]));
	TRY(mailbox_list(op, store, expiry->account, &list));
	for (size_t i = 0; i < list.count; i++) {
		uint64_t age_us = age_for(rules, &list.items[i]) * US_PER_S;
		expiry->before_us = now_us - MIN_OF(age_us, now_us);
		if (age_us && list.items[i].messages)
			TRY(expire_folder(op, expiry, list.items[i].id));
	}
	return NULL;
}

struct error *task_retention_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct task_account next;
	if (!clock_is_trusted())
		return op_fail(op, ERR_INVALID, "the clock has jumped; see holdfastctl health");
	TRY(task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found;
	if (!next.found)
		return NULL;
	struct expiry expiry = {.run = run, .account = next.account};
	if (next.is_here) {
		TRY(task_account_failed(op, run, &next, apply_rules(op, &expiry, next.address),
			&run->counts[FAILED]));
		run->counts[ACCOUNTS]++;
		run->counts[MESSAGES] += expiry.expunged;
	}
	task_set_cursor(run, next.key);
	if (run->pace)
		(void)run->pace(run->pace_context, RETENTION_SCOPES);
	return NULL;
}
