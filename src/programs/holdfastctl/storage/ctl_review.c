#include "programs/holdfastctl/storage/ctl_review.h"

#include "storage/schema/admin.h"
#include "storage/schema/delegation.h"
#include "storage/schema/directory.h"
#include "storage/schema/message.h"
#include "storage/schema/totp.h"
#include "storage/schema/user_link.h"
#include "storage/schema/user_token.h"

static const struct {
	const struct table *table;
	const char *what;
} kinds[] = {
	{&user_table, "users (passwords, forwards, scripts, legal holds, removals)"},
	{&user_token_table, "app passwords"},
	{&totp_table, "two-step login"},
	{&recovery_address_table, "recovery addresses"},
	{&admin_token_table, "admin tokens"},
	{&delegation_table, "delegates"},
	{&shared_to_table, "shared folders"},
	{&alias_table, "aliases and groups"},
	{&tenant_table, "tenants and their domains"},
};

struct error *ctl_list_access(struct op *op, struct engine *engine, json_t *list)
{
	json_array_clear(list);
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct slice *partitions;
		size_t count;
		struct error *err = engine_partitions(
			engine, op, kinds[i].table, SLICE_NONE, 1, &partitions, &count);
		/* A damaged table is listed too, because it may have rows. */
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err || count)
			json_array_append_new(list, json_string(kinds[i].what));
	}
	return NULL;
}
