#pragma once

/* Audit, collection and repair in one call each. The server runs them in parts, as tasks. */

#include "mail/gc/gc.h"
#include "mail/repair/repair.h"

/* These run audit_page() to the end of the walk. */
MUST_CHECK struct error *mail_store_audit(
	struct op *op, struct mail_store *store, struct audit_report *ret_report);
MUST_CHECK struct error *mail_store_collect_orphans(struct op *op, struct mail_store *store,
	uint64_t grace_us, struct audit_report *ret_report);

/* Runs mail_store_collect_shards() for all shards. */
MUST_CHECK struct error *mail_store_collect_garbage(struct op *op, struct mail_store *store,
	uint64_t grace_us, bool (*goes_on)(void *context), void *context, size_t *ret_removed);

/* Runs mail_store_repair_parts() for all parts; for the content only if `with_content` is set. */
MUST_CHECK struct error *mail_store_repair(struct op *op, struct mail_store *store,
	struct account_id account, bool with_content, struct account_repair_report *ret_report);
