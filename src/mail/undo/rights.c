/* Undoes changes of ACLs. */

#include "base/digest.h"
#include "mail/store/folders/acl.h"
#include "mail/undo/internal.h"

#define CODE_LENGTH 16

/* Returns the rights that the grantee should have after the undo. *ret_later is the author of a
 * later change that prevents undoing a selected one, or NULL. */
static unsigned wanted_rights(const struct history *history, const struct folder *folder,
	const struct grantee *grantee, const struct author **ret_later)
{
	const struct rights_step *step = grantee->steps;
	unsigned rights = grantee->entry.rights;
	*ret_later = NULL;
	if (!folder->is_in_scope || !undo_wanted_path(history, folder).len)
		return rights;
	for (; step && is_selected(history, step->author); step = step->below)
		rights = step->before;
	for (const struct rights_step *older = step; older; older = older->below)
		if (is_selected(history, older->author))
			*ret_later = step->author;
	return rights;
}

/* Returns the rights after applying only the part of the change that takes access away. A negative
 * entry takes access away by gaining rights. */
static unsigned narrowed(const struct acl_entry *entry, unsigned wanted)
{
	return entry->is_negative ? entry->rights | wanted : entry->rights & wanted;
}

static const char *text_of(struct op *op, const struct history *history,
	const struct folder *folder, const struct grantee *grantee, unsigned rights)
{
	return arena_printf(&op->arena, "on " SLICE_FMT " of %s",
		SLICE_ARG(undo_wanted_path(history, folder)),
		acl_entry_text(&op->arena, &grantee->entry, rights));
}

const char *undo_grant_code(struct op *op, const struct undoing *u)
{
	const struct history *history = &u->history;
	uint8_t sum[SHA256_SIZE] = {0}, digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	bool has_any = false;
	for (size_t i = 0; i < history->folder_count; i++) {
		const struct folder *folder = history->folders[i];
		for (const struct grantee *grantee = folder->grantees; grantee;
			grantee = grantee->next) {
			const struct author *later;
			unsigned rights = wanted_rights(history, folder, grantee, &later);
			if (rights == narrowed(&grantee->entry, rights))
				continue;
			has_any = true;
			sha256_of(slice_from_cstr(text_of(op, history, folder, grantee, rights)),
				digest);
			/* Add the digests up, so that the order of the folders does not matter. */
			for (size_t k = 0; k < sizeof(sum); k++)
				sum[k] += digest[k];
		}
	}
	sha256_hex(sum, hex);
	return has_any ? arena_printf(&op->arena, "%.*s", CODE_LENGTH, hex) : NULL;
}

static struct error *set_rights(struct op *op, struct undoing *u, const struct folder *folder,
	const struct grantee *grantee, unsigned rights)
{
	struct acl_change change = {u->history.account, folder->id, grantee->entry, ACL_REPLACE};
	u->report->counts[UNDO_RIGHTS]++;
	if (u->is_preview)
		return NULL;
	change.entry.rights = rights;
	TRY(mailbox_change_acl(op, u->history.store, u->history.account, &change));
	return undo_go_on(op, u, 1);
}

struct error *undo_revoke_rights(struct op *op, struct undoing *u)
{
	const struct history *history = &u->history;
	for (size_t i = 0; i < history->folder_count; i++) {
		const struct folder *folder = history->folders[i];
		for (const struct grantee *grantee = folder->grantees; grantee;
			grantee = grantee->next) {
			const struct author *later;
			unsigned rights = narrowed(
				&grantee->entry, wanted_rights(history, folder, grantee, &later));
			const char *text = text_of(op, history, folder, grantee, rights);
			if (later)
				undo_add_kept(op, u,
					arena_printf(&op->arena, "the rights %s", text), later);
			if (rights == grantee->entry.rights)
				continue;
			undo_add_line(u, LINE_CHANGE, "reduce the access %s", text);
			TRY(set_rights(op, u, folder, grantee, rights));
		}
	}
	return NULL;
}

struct error *undo_grant_rights(struct op *op, struct undoing *u, bool is_confirmed)
{
	const struct history *history = &u->history;
	for (size_t i = 0; i < history->folder_count; i++) {
		const struct folder *folder = history->folders[i];
		for (const struct grantee *grantee = folder->grantees; grantee;
			grantee = grantee->next) {
			const struct author *later;
			unsigned rights = wanted_rights(history, folder, grantee, &later);
			bool is_withheld = !is_confirmed && !u->is_preview;
			if (rights == narrowed(&grantee->entry, rights))
				continue;
			undo_add_line(u, LINE_GRANT, "%sset the rights %s",
				is_withheld ? "withheld: " : "",
				text_of(op, history, folder, grantee, rights));
			u->report->counts[UNDO_WITHHELD] += is_withheld;
			if (!is_withheld)
				TRY(set_rights(op, u, folder, grantee, rights));
		}
	}
	return NULL;
}
