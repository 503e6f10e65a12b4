#pragma once

/* Records and summarises the DMARC and TLS reports that other servers send about our domains. Any
 * thread. */

#include "storage/engine/engine.h"
#include "storage/schema/activity.h"

bool reports_are_read(void);

/* Records the reports that are attached to a message and concern `domain`, which is normalised. The
 * call never waits for the store. A report that cannot be used is logged. */
void reports_take(const struct op *cause, struct slice domain, struct slice message);

#define REPORTERS_MAX 10

struct report_total {
	enum report_kind kind;
	struct report_line line;
	/* The first REPORTERS_MAX reporters of this line, by the names that they give
	 * themselves. */
	struct slice *reporters;
	size_t reporter_count;
};

struct report_summary {
	size_t report_count;
	struct report_total *totals; /* sorted by most failures, then by most mail */
	size_t total_count;
};

/* Summarises the newest 2000 reports of the last `days` days. The result is in the operation's
 * arena. */
MUST_CHECK struct error *reports_summarise(struct op *op, struct engine *engine,
	struct slice domain, unsigned days, struct report_summary *ret_summary);
