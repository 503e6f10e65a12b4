/* Writes the journal's items that every kind of change has. */

#include "mail/store/account/attribution.h"

#include "mail/model/log_journal.h"
#include "mail/store/account/account_rows.h"

static bool records_addresses = true;

/* clang-format off */
const struct setting attribution_settings[] = {
	{"journal.addresses", SETTING_BOOL, &records_addresses, .default_value = "yes", .reloadable = true, .help = "Record the client's IP address with each change of an account, for holdfastctl journal."},
	{},
};
/* clang-format on */

static struct folder_state state_of(const struct account_mailbox *row)
{
	if (!row || row->deleted_modseq)
		return (struct folder_state){0};
	return (struct folder_state){row->path, row->acl, row->special_use};
}

struct error *attribution_describe(
	struct op *op, const struct account_diff *diff, struct slice *inout_entry)
{
	TRY(account_rows_describe(op, diff, inout_entry));
	if (!inout_entry->len)
		return NULL;
	struct actor actor = op->actor;
	struct buf entry = buf_in(&op->arena);
	if (!records_addresses)
		actor.address = SLICE_NONE;
	buf_reserve(&entry, inout_entry->len + 128);
	buf_append(&entry, *inout_entry);
	for (size_t i = 0; i < diff->mailbox_count; i++) {
		const struct folder_state before = state_of(diff->mailboxes[i].before);
		const struct folder_state after = state_of(diff->mailboxes[i].after);
		if (!slice_equal(before.path, after.path) || !slice_equal(before.acl, after.acl))
			log_journal_folder(&entry, diff->mailboxes[i].id, before, after);
	}
	log_journal_actor(&entry, &actor);
	*inout_entry = buf_as_slice(&entry);
	return NULL;
}
