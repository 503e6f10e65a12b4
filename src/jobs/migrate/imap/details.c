/* Copies ACLs (RFC 4314) and METADATA (RFC 5464) from an IMAP source. rights.c applies the ACLs. */

#include "users/directory/accounts.h"
#include "jobs/migrate/imap/import_private.h"

struct applying {
	struct op *op;
	const struct import_config *config;
	const struct folder_details *details;
	enum details_mode mode;
	struct import_report *report;
};

static struct error *read_pairs(struct op *op, struct source *source, const char *command,
	const char *response, struct slice **ret_strings, size_t *ret_count, bool *ret_is_read)
{
	struct error *err =
		source_ask_strings(op, source, command, response, ret_strings, ret_count);
	*ret_is_read = !err && *ret_count % 2 == 0;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* James rejects the options and the entry names of RFC 5464, but lists a folder's entries when it
 * is given none. It keeps no entries for the account. */
static struct error *read_james_metadata(struct op *op, struct source *source, const char *name,
	bool is_account, struct folder_details *d)
{
	TRY(read_pairs(op, source,
		arena_printf(&op->arena, "GETMETADATA %s", is_account ? "INBOX" : name), "METADATA",
		&d->metadata, &d->metadata_count, &d->has_metadata));
	if (is_account)
		d->metadata_count = 0;
	return NULL;
}

struct error *details_read(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct import_report *report,
	struct folder_details *ret_details)
{
	struct folder_details *d = ret_details;
	const char *name = remote_quote(&op->arena, mailbox ? mailbox->raw : SLICE(""));
	*d = (struct folder_details){.name = mailbox ? mailbox->name : SLICE("the account"),
		.is_foreign = mailbox && mailbox->space != SPACE_OWN};
	if (mailbox && source_offers(source, "ACL")) {
		TRY(read_pairs(op, source, arena_printf(&op->arena, "GETACL %s", name), "ACL",
			&d->acl, &d->acl_count, &d->has_acl));
		if (!d->has_acl)
			import_note(op, report, IMPORT_FAILED, SLICE_FMT ": its ACL cannot be read",
				SLICE_ARG(d->name));
	}
	if (!source_offers(source, "METADATA") &&
		(mailbox || !source_offers(source, "METADATA-SERVER")))
		return NULL;
	/* Dovecot lists the account's entries only below a name of two levels. */
	TRY(read_pairs(op, source,
		arena_printf(&op->arena, "GETMETADATA (DEPTH infinity) %s (/private%s)", name,
			mailbox ? " /shared" : " /private/comment /private/vendor"),
		"METADATA", &d->metadata, &d->metadata_count, &d->has_metadata));
	if (!d->has_metadata)
		TRY(read_james_metadata(op, source, name, !mailbox, d));
	if (!d->has_metadata)
		import_note(op, report, IMPORT_FAILED, SLICE_FMT ": its METADATA cannot be read",
			SLICE_ARG(d->name));
	return NULL;
}

static void report_finding(const struct applying *a, struct slice name, const char *what)
{
	import_note(a->op, a->report,
		a->mode == DETAILS_COMPARE ? IMPORT_DIFFERENCES : IMPORT_FAILED,
		SLICE_FMT ": the METADATA entry " SLICE_FMT " %s", SLICE_ARG(a->details->name),
		SLICE_ARG(slice_range(name, 0, 320)), what);
}

/* An entry that the store refuses is reported, and the others are still copied. */
static struct error *tell_if_refused(const struct applying *a, struct slice name, struct error *err)
{
	if (!err || (err->kind != ERR_INVALID && err->kind != ERR_DENIED && err->kind != ERR_LIMIT))
		return err;
	report_finding(a, name, arena_printf(&a->op->arena, "is not copied: %s", err->message));
	return NULL;
}

/* ---- METADATA ---- */

/* Returns true for an entry that a server computes or keeps for itself. Special use is copied from
 * the LIST response instead. */
static bool is_servers_own(struct slice name)
{
	struct slice rest = slice_from(name, 1 + slice_find_char(slice_from(name, 1), '/'));
	return slice_equal(rest, SLICE("/specialuse")) ||
	       slice_starts_with(rest, SLICE("/vendor/cmu/")) ||
	       slice_starts_with(rest, SLICE("/vendor/vendor.dovecot/"));
}

static bool is_entry_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++)
		if (AT(name, i) < ' ' || AT(name, i) > '~' || AT(name, i) == '*' ||
			AT(name, i) == '%')
			return false;
	return name.len <= METADATA_NAME_MAX && (slice_starts_with(name, SLICE("/private/")) ||
							slice_starts_with(name, SLICE("/shared/")));
}

static struct error *change_entry(const struct applying *a, struct metadata_entry entry)
{
	struct metadata_change change = {.mailbox = entry.mailbox, .entries = &entry, .count = 1};
	return mailbox_change_metadata(a->op, a->config->store, a->config->account, &change);
}

static struct error *apply_metadata(const struct applying *a, struct mailbox_id mailbox)
{
	struct op *op = a->op;
	const struct slice *pairs = a->details->metadata;
	struct metadata_list all;
	TRY(mailbox_metadata(op, a->config->store, a->config->account, &all));
	struct metadata_list here = metadata_of(&all, mailbox);
	bool *is_wanted = ARENA_ARRAY(&op->arena, bool, here.count + 1);
	for (size_t i = 0; i < a->details->metadata_count; i += 2) {
		const struct metadata_entry entry = {
			mailbox, lower_ascii(op, pairs[i]), pairs[i + 1]};
		bool is_present = false;
		if (!entry.value.ptr || is_servers_own(entry.name))
			continue;
		for (size_t k = 0; k < here.count; k++)
			if (slice_equal(here.items[k].name, entry.name)) {
				is_wanted[k] = true;
				is_present = slice_equal(here.items[k].value, entry.value);
			}
		if (is_present)
			continue;
		if (a->mode == DETAILS_COMPARE)
			report_finding(a, entry.name, "differs");
		else if (!is_entry_name(entry.name))
			report_finding(a, entry.name, "is not copied: its name is invalid");
		else if (a->mode != DETAILS_CHECK)
			TRY(tell_if_refused(a, entry.name, change_entry(a, entry)));
	}
	for (size_t k = 0; k < here.count && a->mode == DETAILS_MIRROR; k++)
		if (!is_wanted[k])
			TRY(change_entry(a, (struct metadata_entry){mailbox, here.items[k].name,
						    .is_absent = true}));
	return NULL;
}

struct error *details_apply(struct op *op, const struct import_config *config,
	const struct source *source, const struct folder_details *details,
	const struct mailbox_status *folder, enum details_mode mode, struct import_report *report)
{
	const struct applying a = {op, config, details, mode, report};
	if (details->has_acl && folder)
		TRY(rights_apply(op, config, source, details, folder, mode, report));
	if (details->has_metadata)
		TRY(apply_metadata(&a, folder ? folder->id : (struct mailbox_id){0}));
	return NULL;
}
