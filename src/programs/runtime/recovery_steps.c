#include "programs/runtime/recovery_steps.h"

#include "base/clock.h"
#include "base/log.h"
#include "mail/store/folders/uidvalidity.h"
#include "mta/queue/manage.h"
#include "storage/copies/clone_state.h"
#include "storage/engine/postgresql/postgresql.h"

#define READ_NS (3 * NS_PER_S)

static enum postgresql_recovery_step in_database(enum recovery_step step)
{
	return step == RECOVERY_RENEW_UIDVALIDITY ? POSTGRESQL_RENEW : POSTGRESQL_HOLD_QUEUE;
}

/* Checks whether a recovery step is pending. Except for the renewal of UIDVALIDITY, a damaged clone
 * state is only logged, because a node must still start for a last backup. The clone monitor
 * reports the damage. */
static struct error *is_due(
	struct op *op, const struct storage *storage, enum recovery_step step, bool *ret_is)
{
	AUTO_OP(read, "standing");
	struct clone_state state = {0};
	read.deadline_ns = storage->cluster ? clock_monotonic_ns() + READ_NS : 0;
	const struct error *err = clone_state_get(&read, storage->engine, &state);
	if (err && (step == RECOVERY_RENEW_UIDVALIDITY || err->kind != ERR_CORRUPT))
		return op_error_copy(op, err);
	if (err)
		log_warn(&read, "standing-unchecked", FIELD_ERROR(&read, err));

	*ret_is = state.pending_steps & step;
	return *ret_is || !storage->postgresql || step == RECOVERY_HOLD_INHERITED
		       ? NULL
		       : postgresql_recovery_step_is_due(
				 op, storage->engine, in_database(step), ret_is);
}

static struct error *end_step(
	struct op *op, const struct storage *storage, enum recovery_step step, unsigned next)
{
	TRY(clone_state_change_recovery_steps(op, storage->engine, next, step));
	return storage->postgresql
		       ? postgresql_end_recovery_step(op, storage->engine, in_database(step))
		       : NULL;
}

/* Nodes that start together each walk the accounts, until one of them has finished. */
struct error *recovery_renew_uidvalidity(
	struct op *op, struct storage *storage, bool (*is_told_to_stop)(void))
{
	struct renewal renewal = {0};
	uint64_t count = 0;
	for (bool found = true; found; count += found) {
		struct arena_mark mark = arena_mark(&op->arena);
		bool is_needed = false;
		TRY(is_due(op, storage, RECOVERY_RENEW_UIDVALIDITY, &is_needed));
		if (!is_needed)
			return NULL;
		if (is_told_to_stop())
			return op_fail(op, ERR_UNAVAILABLE,
				"after a failover or restore, a node must start and renew "
				"UIDVALIDITY first");
		TRY(uidvalidity_renew_next(op, storage->mails, renewal.account, &found, &renewal));
		arena_release(&op->arena, mark);
	}

	log_warn(op, "uidvalidity-renewed", FIELD_U64("accounts", count));
	TRY(clone_state_record_renewal(op, storage->engine));
	if (storage->postgresql)
		TRY(clone_state_request_counter_jump(op, storage->engine));
	return end_step(op, storage, RECOVERY_RENEW_UIDVALIDITY, 0);
}

static struct error *hold_inherited(
	struct op *op, const struct storage *storage, struct queue *queue)
{
	bool is_needed = false;
	uint64_t recipients;
	TRY(is_due(op, storage, RECOVERY_HOLD_INHERITED, &is_needed));
	if (!is_needed)
		return NULL;
	TRY(queue_hold_restored(op, queue, &recipients));
	return clone_state_change_recovery_steps(op, storage->engine, 0, RECOVERY_HOLD_INHERITED);
}

struct error *recovery_hold_queue(struct op *op, const struct storage *storage, struct queue *queue)
{
	const bool is_marked = data_directory_queue_is_restored(op, storage->folder);
	bool is_needed = false;
	uint64_t recipients;
	TRY(is_due(op, storage, RECOVERY_HOLD_QUEUE, &is_needed));
	if (!is_needed && !is_marked)
		return hold_inherited(op, storage, queue);

	TRY(clone_state_change_recovery_steps(
		op, storage->engine, 0, RECOVERY_HOLD_INHERITED | RECOVERY_RELEASE_INHERITED));
	TRY(queue_hold_restored(op, queue, &recipients));
	if (recipients)
		log_warn(op, "queue-restored", FIELD_U64("recipients", recipients),
			FIELD_TEXT("advice",
				"the restored mail is on hold, because it may have been "
				"sent since the backup; see holdfastctl queue list"));

	TRY(end_step(op, storage, RECOVERY_HOLD_QUEUE, RECOVERY_REPORT_HELD));
	return is_marked ? data_directory_unmark_queue(op, storage->folder) : NULL;
}
