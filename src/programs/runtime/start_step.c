#include "programs/runtime/start_step.h"

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/engine/failed_reads.h"

/* The reason for waiting is logged again this often. */
#define LOG_AGAIN_NS (30 * NS_PER_S)

HEALTH_SIGNAL(waiting, HEALTH_STORAGE, 1,
	"the node does not serve until it has read its feature level and its stored policies; "
	"check "
	"the row store",
	.traits = HEALTH_IS_OUTAGE);

struct error *start_step_run(struct op *op, const char *action, start_step step, void *context,
	bool (*is_told_to_stop)(void))
{
	for (uint64_t log_at_ns = 0;; clock_sleep_ns(NS_PER_S)) {
		AUTO_OP(attempt, "start");
		const uint64_t failed_before = engine_failed_reads();
		struct error *err = step(&attempt, context);
		if (engine_failed_reads() != failed_before)
			err = op_fail(&attempt, ERR_UNAVAILABLE, "%s", engine_last_read_failure());
		if (!err || !error_is_outage(err)) {
			health_clear(&waiting);
			return op_error_copy(op, err);
		}

		err = op_wrap(&attempt, err, "%s", action);
		if (is_told_to_stop())
			return op_error_copy(op, err);
		health_raise(&waiting, error_chain(&attempt.arena, err));
		if (clock_monotonic_ns() >= log_at_ns) {
			log_warn(&attempt, "waiting-for-store", FIELD_ERROR(&attempt, err));
			log_at_ns = clock_monotonic_ns() + LOG_AGAIN_NS;
		}
	}
}

struct error *start_step_name_damage(struct op *op, const char *row, struct error *err)
{
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	return op_fail(op, ERR_INVALID, "%s is damaged (%s); run `holdfastctl store repair`", row,
		error_chain(&op->arena, err));
}
