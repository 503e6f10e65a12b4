#pragma once

/* Verifies the date listing against the folders, and repairs it. */

#include "mail/repair/repair.h"

MUST_CHECK struct error *repair_dates(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct repair_report *inout_report);
