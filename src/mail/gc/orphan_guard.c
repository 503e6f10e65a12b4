#include "mail/gc/orphan_guard.h"

#include "base/health.h"
#include "storage/copies/installation.h"

HEALTH_SIGNAL(too_many_orphans, HEALTH_STORAGE, 1,
	"too much content looks orphaned, so none is collected; if the rows are complete and the "
	"content is not needed, run `holdfastctl task submit tidy-force`");

#define SAFE_COUNT 100
#define SAFE_ONE_IN 10

static void report(struct op *op, const struct orphan_alarm *alarm)
{
	if (alarm->orphaned)
		health_raise(&too_many_orphans,
			arena_printf(&op->arena, "no message refers to %llu of %llu objects",
				(unsigned long long)alarm->orphaned,
				(unsigned long long)alarm->objects));
	else
		health_clear(&too_many_orphans);
}

static struct error *store(struct op *op, struct engine *engine, const struct orphan_alarm *alarm)
{
	TRY(orphan_alarm_set(op, engine, alarm));
	report(op, alarm);
	return NULL;
}

struct error *orphan_guard_clear(struct op *op, struct engine *engine)
{
	return store(op, engine, &(struct orphan_alarm){0});
}

struct error *orphan_guard_judge(struct op *op, struct engine *engine, uint64_t objects,
	uint64_t orphaned, bool *ret_is_safe)
{
	*ret_is_safe = orphaned <= SAFE_COUNT || orphaned <= objects / SAFE_ONE_IN;
	if (*ret_is_safe)
		return orphan_guard_clear(op, engine);
	return store(op, engine, &(struct orphan_alarm){.objects = objects, .orphaned = orphaned});
}

struct error *orphan_guard_refresh(struct op *op, struct engine *engine)
{
	struct orphan_alarm alarm;
	TRY(orphan_alarm_get(op, engine, &alarm));
	report(op, &alarm);
	return NULL;
}
