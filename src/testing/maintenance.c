#include "testing/maintenance.h"

static struct error *audit_pages(
	struct op *op, struct audit *audit, struct audit_report *ret_report)
{
	struct audit_position at = {0};
	size_t count;
	*ret_report = (struct audit_report){0};
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(audit_page(op, audit, &at, &count, ret_report));
		arena_release(&op->arena, mark);
	} while (count);
	return NULL;
}

static struct error *audit_all(
	struct op *op, struct mail_store *store, uint64_t grace_us, struct audit_report *ret_report)
{
	struct audit *audit = audit_begin(store, grace_us);
	struct error *err = audit_pages(op, audit, ret_report);
	audit_end(audit);
	return err;
}

struct error *mail_store_audit(
	struct op *op, struct mail_store *store, struct audit_report *ret_report)
{
	return audit_all(op, store, 0, ret_report);
}

struct error *mail_store_collect_orphans(
	struct op *op, struct mail_store *store, uint64_t grace_us, struct audit_report *ret_report)
{
	return audit_all(op, store, grace_us, ret_report);
}

struct error *mail_store_collect_garbage(struct op *op, struct mail_store *store, uint64_t grace_us,
	bool (*goes_on)(void *context), void *context, size_t *ret_removed)
{
	const struct gc_request all = {UINT64_MAX, grace_us, goes_on, context};
	return mail_store_collect_shards(op, store, &all, ret_removed);
}

struct error *mail_store_repair(struct op *op, struct mail_store *store, struct account_id account,
	bool with_content, struct account_repair_report *ret_report)
{
	struct repair_scope scope = {.parts = REPAIR_ROWS | REPAIR_MAPS | REPAIR_COUNTS |
					      REPAIR_LOCATIONS | REPAIR_STRAYS};
	if (with_content)
		scope.parts |= REPAIR_CONTENT;
	*ret_report = (struct account_repair_report){0};
	return mail_store_repair_parts(op, store, account, &scope, ret_report);
}
