#pragma once

/* The mail queue in the admin interface. */

#include "admin/admin_private.h"

extern const struct admin_routes admin_queue_routes;

struct queue_trace {
	size_t step_count;
	/* A struct uuid for each account that the mail itself was delivered to. */
	struct buf accounts;
};

/* Appends to `steps` what the queue knows of the mail with this id or Message-ID. */
MUST_CHECK struct error *admin_trace_queue(struct admin_request *request, struct slice id,
	json_t *steps, struct queue_trace *ret_trace);
