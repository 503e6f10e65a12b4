/* Creates and frees the queue, and declares its settings. */

#include <stdlib.h>

#include "mta/queue/internal.h"

struct queue_config queue_config;

#define DAY_MS UINT64_C(86400000)

/* clang-format off */
const struct setting queue_settings[] = {
	{"outbound.hold", SETTING_BOOL, &queue_config.holds_outbound, .default_value = "no", .reloadable = true,
		.help = "Accept mail for other servers, but keep it in the queue. After switching this off, run holdfastctl queue flush --all."},
	{"outbound.concurrency", SETTING_NUMBER, &queue_config.concurrency, .default_value = "100", .min = 1, .max = 10000,
		.help = "Maximum simultaneous delivery attempts of this node. If it is not set, memory.limit can lower it. One tenant gets at most half of them."},
	{"outbound.destination_concurrency", SETTING_NUMBER, &queue_config.destination_concurrency, .default_value = "20", .min = 1, .max = 10000, .reloadable = true,
		.help = "Maximum simultaneous attempts of this node to one domain or relay."},
	{"outbound.host_concurrency", SETTING_NUMBER, &queue_config.host_concurrency, .default_value = "20", .min = 1, .max = 10000, .reloadable = true,
		.help = "Maximum simultaneous attempts of this node to one MX host, for all the domains that it serves. A higher limit for one domain overrides it."},
	{"outbound.destination_rate", SETTING_NUMBER, &queue_config.destination_rate, .default_value = "0", .max = 100000000, .reloadable = true,
		.help = "Maximum attempts per minute of this node to one domain or relay. 0: no limit."},
	{"queue.retry_min", SETTING_DURATION, &queue_config.retry_min_ms, .default_value = "5 min", .min = 100, .max = HORIZON_US / 1000, .reloadable = true,
		.help = "Delay before the first retry. It doubles with each further attempt."},
	{"queue.retry_max", SETTING_DURATION, &queue_config.retry_max_ms, .default_value = "1 h", .min = 100, .max = HORIZON_US / 1000, .reloadable = true,
		.help = "Maximum delay between retries."},
	{"queue.delay_warning", SETTING_DURATION, &queue_config.delay_warning_ms, .default_value = "4 h", .max = 100 * DAY_MS, .reloadable = true,
		.help = "Age at which the sender is told that a message is delayed. 0 disables the warning."},
	{"queue.lifetime", SETTING_DURATION, &queue_config.lifetime_ms, .default_value = "5 d", .min = 100, .max = 100 * DAY_MS, .reloadable = true,
		.help = "Age at which an undelivered message is returned to its sender."},
	{"queue.overdue_after", SETTING_DURATION, &queue_config.overdue_ms, .default_value = "1 d", .max = 100 * DAY_MS, .reloadable = true,
		.help = "Age at which health reports a message that is still held or being retried. 0 disables this."},
	{"queue.lease", SETTING_DURATION, &queue_config.lease_ms, .default_value = "10 s", .min = 2000, .max = 600000,
		.help = "In a cluster, how long a node may be silent before another takes over its queue. It must be the same on every node."},
	{},
};
/* clang-format on */

struct queue *queue_new(
	struct mail_store *store, const char *node_name, const struct queue_carrier *carrier)
{
	struct queue *queue = HEAP_NEW(struct queue);
	*queue = (struct queue){.store = store,
		.engine = mail_store_engine(store),
		.carrier = *carrier,
		.run = uuid_random(),
		.node_name = heap_cstr(slice_from_cstr(node_name))};
	mutex_init(&queue->order_lock);
	mutex_init(&queue->lock);
	condition_init(&queue->has_work);
	condition_init(&queue->has_changed);
	schedule_init(queue);
	return queue;
}

void queue_begin_stop(struct queue *queue)
{
	AUTO_LOCK(&queue->lock);
	queue->is_stopping = true;
	condition_broadcast(&queue->has_work);
	condition_broadcast(&queue->has_changed);
}

void queue_free(struct queue *queue)
{
	if (!queue)
		return;
	while (queue->leases) {
		struct lease *lease = queue->leases;
		queue->leases = lease->next;
		lease_free(lease);
	}
	schedule_done(queue);
	buf_done(&queue->inheritance.after);
	hash_map_done(&queue->overdue);
	hash_map_done(&queue->delayed);
	hash_map_done(&queue->set_aside);
	condition_done(&queue->has_changed);
	condition_done(&queue->has_work);
	mutex_done(&queue->lock);
	mutex_done(&queue->order_lock);
	free(queue->node_name);
	free(queue);
}
