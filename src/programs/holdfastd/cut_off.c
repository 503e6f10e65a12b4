#include "programs/holdfastd/cut_off.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/periodic.h"
#include "programs/runtime/app_settings.h"

#define READ_TIMEOUT_NS (3 * NS_PER_S)
/* Connections are refused only after this many failures, because clients cope better with waiting
 * for a database restart than with a refusal. */
#define FAILURES_BEFORE_REFUSING 3

struct cut_off {
	struct periodic job;
	struct storage *storage;
	struct net *net;
	unsigned failures; /* consecutive failed reads */
	bool is_refusing;
};

/* Fails only if the database takes no connections and a read fails too. A failed read alone may
 * mean overload, and a database that refuses writes may still be readable. */
static struct error *try_reading(struct op *op, struct storage *storage)
{
	struct list_part part = {.limit = 1};
	struct domain_info *domains;
	size_t count;
	if (storage_is_in_reach(storage))
		return NULL;
	op->deadline_ns = clock_monotonic_ns() + READ_TIMEOUT_NS;
	return domain_list(op, storage->accounts, &part, &domains, &count);
}

static struct error *watch_once(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct cut_off *watch = context;
	struct error *cause = try_reading(op, watch->storage);
	*ret_pause_ns = NS_PER_S;
	watch->failures = cause ? watch->failures + 1 : 0;
	const bool should_refuse = watch->failures >= FAILURES_BEFORE_REFUSING;
	if (should_refuse == watch->is_refusing)
		return NULL;
	TRY(net_refuse_logins(op, watch->net, should_refuse));
	watch->is_refusing = should_refuse;
	if (should_refuse)
		log_warn(op, "refusing-clients", FIELD_ERROR(op, cause));
	else
		log_info(op, "accepting-clients");
	return NULL;
}

struct cut_off *cut_off_start(struct storage *storage, struct net *net)
{
	if (!storage->engine->is_shared || !app_config.refuses_when_cut_off)
		return NULL;
	struct cut_off *watch = HEAP_NEW(struct cut_off);
	watch->storage = storage;
	watch->net = net;
	periodic_start(&watch->job, "cut-off", NS_PER_S, watch_once, watch);
	return watch;
}

void cut_off_stop(struct cut_off *watch)
{
	if (watch)
		periodic_stop(&watch->job);
	free(watch);
}
