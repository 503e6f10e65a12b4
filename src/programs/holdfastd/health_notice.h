#pragma once

/* Reports the node's health without being asked: by mail to the operator (health.notify_after), and
 * to an outside monitor (health.ping_url). */

#include "base/health.h"
#include "mta/local/deliver.h"
#include "programs/runtime/data_directory.h"

struct health_notice;

/* Returns NULL if neither setting is set. The arguments are borrowed. */
struct health_notice *health_notice_start(const struct delivery_service *service,
	const struct data_directory *data, struct uuid node,
	void (*find_faults)(struct op *op, void *context, struct health_report *report),
	void *context);
void health_notice_stop(struct health_notice *notice);
