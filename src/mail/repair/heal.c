#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/log.h"

/* Healing by whoever meets damage: a read that finds rows unlike their snapshot, a change that
 * cannot be planned on what is stored. */

/* What cannot be healed would be tried by every read of it. */
#define VAIN_FOR_NS (5 * NS_PER_S)

static struct vain_repair *vain_of(struct mail_store *store, struct uuid subject)
{
	return &store->vain_repairs[subject.bytes[15] % VAIN_REPAIRS];
}

static bool is_vain(struct mail_store *store, struct uuid subject)
{
	AUTO_LOCK(&store->lock);
	const struct vain_repair *vain = vain_of(store, subject);
	return uuid_equal(vain->subject, subject) && clock_monotonic_ns() < vain->until_ns;
}

static void note_vain(struct mail_store *store, struct uuid subject)
{
	AUTO_LOCK(&store->lock);
	*vain_of(store, subject) =
		(struct vain_repair){subject, clock_monotonic_ns() + VAIN_FOR_NS};
}

/* Whoever only shows may read less than all; what is written for good is not decided by that.
 * Returns what `only_shows` was. */
static bool begin_healing(struct op *op)
{
	bool only_shows = op->only_shows;
	op->only_shows = op->takes_known = false;
	return only_shows;
}

struct error *heal_messages(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, const struct uid_set *uids, bool *ret_healed)
{
	struct solve_report report = {0};
	*ret_healed = false;
	if (is_vain(store, mailbox.uuid))
		return NULL;
	bool only_shows = begin_healing(op);
	struct error *err = repair_messages_by_log(op, store, account, mailbox, uids, &report);
	op->only_shows = only_shows;
	TRY(err);
	*ret_healed = report.rows.fixed != 0;
	if (*ret_healed) {
		mail_watch_damaged(store->watch, account);
		return NULL;
	}
	/* There may have been nothing to put right: somebody else was quicker, or an expunge had
	 * taken the rows before the head knew of it. By now it does. */
	TRY(messages_have_rows(op, store, account, mailbox, uids, ret_healed));
	if (*ret_healed)
		return NULL;
	note_vain(store, mailbox.uuid);
	log_error(op, "message-rows-damaged", FIELD_ID("mailbox", op, mailbox.uuid));
	return NULL;
}

static struct error *heal(struct op *op, struct mail_store *store, struct account_id account,
	unsigned parts, bool *ret_healed)
{
	struct solve_report report = {0};
	struct solve_scope scope = {.parts = parts, .leaves_pending = true};
	*ret_healed = false;
	if (is_vain(store, account.uuid))
		return NULL;
	bool only_shows = begin_healing(op);
	struct error *err = mail_store_solve_parts(op, store, account, &scope, &report);
	op->only_shows = only_shows;
	TRY(err);
	*ret_healed = report.rows.fixed || report.maps_fixed;
	if (*ret_healed)
		mail_watch_damaged(store->watch, account);
	else
		note_vain(store, account.uuid);
	return NULL;
}

struct error *heal_account(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_healed)
{
	return heal(op, store, account, SOLVE_ROWS | SOLVE_MAPS, ret_healed);
}

void heal_vault(struct op *op, struct mail_store *store, struct account_id account)
{
	struct arena_mark mark = arena_mark(&op->arena);
	bool only_shows = begin_healing(op);
	struct error *err = op_release(op, mark, repair_vault_by_log(op, store, account));
	op->only_shows = only_shows;
	if (err && err->kind != ERR_NOT_FOUND)
		log_info(op, "vault-unchecked", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, err));
}

/* Whatever became of the repair, nothing of the change was written. */
static struct error *not_healed_yet(struct op *op, struct error *failure)
{
	bool is_certain = error_nothing_written(failure);
	struct error *err = op_wrap(op, failure, "heal what the change is planned on");
	if (!is_certain)
		err->kind = ERR_UNAVAILABLE;
	return err;
}

struct error *commit_healed(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_change *change, const bool *rows_are_behind)
{
	bool is_healed;
	struct error *err = commit_run(op, store->commit, account, change);
	/* Where others write the same rows, what does not fit together is first taken for news of
	 * theirs, and in the end for a conflict. */
	bool may_be_rows = err && err->kind == ERR_CONFLICT && *rows_are_behind;
	if (!err || (err->kind != ERR_CORRUPT && !may_be_rows))
		return err;
	struct error *failure = heal(op, store, account,
		*rows_are_behind ? SOLVE_ROWS : SOLVE_ROWS | SOLVE_MAPS, &is_healed);
	if (failure && failure->kind != ERR_CORRUPT)
		return not_healed_yet(op, failure);
	return failure || !is_healed ? err : commit_run(op, store->commit, account, change);
}
