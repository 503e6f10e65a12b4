/* Watches the data centres: see site_watch.h. */

#include "programs/holdfastd/site_watch.h"

#include "base/clock.h"
#include "base/health.h"
#include "base/metric.h"
#include "storage/cluster/catch_up.h"
#include "storage/engine/site_orders.h"

METRIC_GAUGE(silent, "data_centres_unreachable", "Data centres that do not answer this node");
METRIC_GAUGE(not_in, "data_centres_out", "Data centres that are out, or returned and not rejoined");

/* The thresholds count calls of site_watch_once(), and so are roughly in seconds. */
HEALTH_SIGNAL(view_health, HEALTH_DATA_CENTRES, 10,
	"the state of the data centres cannot be read; check the local Cassandra hosts");
HEALTH_SIGNAL(cut_health, HEALTH_DATA_CENTRES, 10,
	"a data centre does not answer; wait for it, or run `holdfastctl dc failover` if it is "
	"lost");
HEALTH_SIGNAL(state_health, HEALTH_DATA_CENTRES, 1,
	"a data centre is not in; see `holdfastctl dc status`");
HEALTH_SIGNAL(lag_health, HEALTH_DATA_CENTRES, 1,
	"changes are not reaching every data centre; see `holdfastctl dc status`");
HEALTH_SIGNAL(unsent_health, HEALTH_DATA_CENTRES, 1,
	"changed users or credentials, or maildrop mail, have not reached every data centre; they "
	"are sent when all answer");
HEALTH_SIGNAL(catch_up_health, HEALTH_DATA_CENTRES, 10,
	"changed users and credentials cannot be exchanged with the other data centres");

#define LAG_REPORTED_US (60 * US_PER_S)
#define CATCH_UP_NS (5 * NS_PER_S)

static void catch_up(struct engine *engine)
{
	AUTO_OP(op, "catch up");
	bool is_pending;
	op.deadline_ns = clock_monotonic_ns() + CATCH_UP_NS;
	struct error *err = catch_up_once(&op, engine, &is_pending);
	health_record(&catch_up_health, &op, err);
	if (!err && is_pending)
		health_raise(&unsent_health, "until then, revoked credentials may work there");
	else if (!err)
		health_clear(&unsent_health);
}

static struct error *describe_state(struct op *op, const struct site *site)
{
	if (site->state == SITE_OUT)
		return op_fail(op, ERR_UNAVAILABLE,
			"%s is out, and gets no new mail; after 10 days, it may return only with "
			"empty disks",
			site->name);
	return op_fail(op, ERR_UNAVAILABLE,
		"%s has returned or is new; run `nodetool rebuild` if it is new, `nodetool repair "
		"--full`, then `holdfastctl dc rejoin %s`. If it was away for more than 10 days, "
		"remove it instead",
		site->name, site->name);
}

static struct error *describe_backlog(
	struct op *op, const char *what, struct replication_backlog backlog)
{
	return op_fail(op, ERR_UNAVAILABLE,
		"%s; this node has %llu messages and %llu s of changes to replicate", what,
		(unsigned long long)backlog.messages,
		(unsigned long long)(backlog.lag_us / US_PER_S));
}

void site_watch_once(struct mail_store *store)
{
	struct engine *engine = mail_store_engine(store);
	struct error *state = NULL;
	const char *cut = "Cassandra's hosts do not reach each other";
	int64_t silent_count = 0, out_count = 0;
	if (!engine->has_remote_datacenters)
		return;
	AUTO_OP(op, "watch data centres");
	health_record(&view_health, &op, sites_refresh(&op, engine));
	catch_up(engine);
	for (unsigned i = 0; i < sites_count(engine->sites); i++) {
		const struct site site = sites_get(engine->sites, i);
		if (!site.is_configured)
			continue;
		silent_count += !site.answers;
		out_count += site.state != SITE_IN;
		if (site.state != SITE_IN)
			state = describe_state(&op, &site);
		if (!site.answers && site.state != SITE_OUT)
			cut = site.name;
	}
	const struct replication_backlog backlog = commit_backlog(mail_store_commit(store));
	bool is_cut = sites_are_cut(engine->sites);
	metric_set(&silent, silent_count);
	metric_set(&not_in, out_count);
	health_record(&state_health, &op, state);
	health_record(&cut_health, &op, is_cut ? describe_backlog(&op, cut, backlog) : NULL);
	health_record(&lag_health, &op,
		!is_cut && !state && backlog.lag_us > LAG_REPORTED_US
			? describe_backlog(&op, "every data centre answers", backlog)
			: NULL);
}
