/* Copies ACLs (RFC 4314) and METADATA (RFC 5464) from an IMAP source. */

#include "users/access/sharing.h"
#include "users/directory/accounts.h"
#include "jobs/migrate/import_private.h"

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

static void tell(const struct applying *a, const char *kind, struct slice name, const char *what)
{
	import_note(a->op, a->report,
		a->mode == DETAILS_COMPARE ? IMPORT_DIFFERENCES : IMPORT_FAILED,
		SLICE_FMT ": the %s " SLICE_FMT " %s", SLICE_ARG(a->details->name), kind,
		SLICE_ARG(slice_range(name, 0, 320)), what);
}

/* An entry that the store refuses is reported, and the others are still copied. */
static struct error *tell_if_refused(
	const struct applying *a, const char *kind, struct slice name, struct error *err)
{
	if (!err || (err->kind != ERR_INVALID && err->kind != ERR_DENIED && err->kind != ERR_LIMIT))
		return err;
	tell(a, kind, name, arena_printf(&a->op->arena, "is not copied: %s", err->message));
	return NULL;
}

/* ---- ACL ---- */

/* A server that has the rights of RFC 4314 lists `c` and `d` only for old clients. Cyrus's `n` and
 * the digits grant nothing that exists here. */
static unsigned rights_of(struct slice given, bool has_new_rights)
{
	const struct slice letters = SLICE("lrswipkxtea");
	unsigned rights = 0;
	for (size_t i = 0; i < given.len; i++) {
		size_t at = slice_find_char(letters, AT(given, i));
		if (at < letters.len)
			rights |= 1U << at;
		else if (!has_new_rights && AT(given, i) == 'c')
			rights |= RIGHT_CREATE | RIGHT_DELETE;
		else if (!has_new_rights && AT(given, i) == 'd')
			rights |= RIGHT_DELETE_MAIL | RIGHT_EXPUNGE;
	}
	return rights;
}

/* Dovecot and James write a group as "$name", and Cyrus as "group:name". */
static struct access_grantee grantee_of(struct op *op, struct slice name, struct slice owner)
{
	struct access_grantee grantee = {.is_negative = slice_starts_with(name, SLICE("-"))};
	struct buf text = buf_in(&op->arena);
	name = lower_ascii(op, slice_from(name, grantee.is_negative));
	if (slice_equal(name, SLICE("anyone")) || slice_equal(name, SLICE("authenticated"))) {
		grantee.name = SLICE("anyone");
		return grantee;
	}
	if (slice_starts_with(name, SLICE("group:"))) {
		buf_append_char(&text, '$');
		name = slice_from(name, strlen("group:"));
	}
	buf_append(&text, name);
	if (slice_find_char(name, '@') == name.len &&
		!slice_starts_with(buf_as_slice(&text), SLICE("$")))
		buf_append(&text, slice_from(owner, slice_find_char(owner, '@')));
	grantee.name = buf_as_slice(&text);
	return grantee;
}

/* The owner has all rights here, and the master user needs none. */
static bool needs_no_entry(const struct import_request *request, struct slice given,
	struct access_grantee grantee, struct slice owner)
{
	return slice_equal_nocase(given, SLICE("owner")) ||
	       slice_equal_nocase(given, request->user) ||
	       slice_equal_nocase(given, request->act_as) || slice_equal(grantee.name, owner) ||
	       slice_equal_nocase(
		       grantee.name, request->act_as.len ? request->act_as : request->user);
}

/* A group's entry has its domain. */
static bool is_entry_of(const struct acl_entry *entry, struct access_grantee grantee)
{
	struct slice local = slice_range(entry->name, 0, slice_find_char(entry->name, '@'));
	return entry->is_negative == grantee.is_negative &&
	       (slice_equal_nocase(entry->name, grantee.name) ||
		       (slice_starts_with(local, SLICE("$")) &&
			       slice_equal_nocase(local, grantee.name)));
}

static bool has_new_rights(const struct source *source)
{
	return slice_find(source->capabilities, SLICE("RIGHTS=")) < source->capabilities.len;
}

static struct error *apply_acl(
	const struct applying *a, const struct source *source, const struct mailbox_status *folder)
{
	struct op *op = a->op;
	const struct principal who = {a->config->account, a->config->store, a->config->accounts};
	const struct access_mailbox mailbox = {who.account, folder->id, RIGHTS_ALL};
	const struct slice *pairs = a->details->acl;
	struct slice owner;
	struct acl here;
	TRY(account_address(op, who.accounts, who.account, &owner));
	TRY(acl_read(op, folder->acl, &here));
	bool *is_wanted = ARENA_ARRAY(&op->arena, bool, here.count + 1);
	for (size_t i = 0; i < a->details->acl_count; i += 2) {
		struct access_grantee grantee = grantee_of(op, pairs[i], owner);
		unsigned rights = rights_of(pairs[i + 1], has_new_rights(source)), present = 0;
		if (!rights || (a->details->is_foreign ? slice_equal(grantee.name, owner)
						       : needs_no_entry(source->request, pairs[i],
								 grantee, owner)))
			continue;
		for (size_t k = 0; k < here.count; k++)
			if (is_entry_of(&here.entries[k], grantee)) {
				is_wanted[k] = true;
				present = here.entries[k].rights;
			}
		if (present == rights)
			continue;
		if (a->mode == DETAILS_COMPARE)
			tell(a, "ACL entry of", pairs[i], "differs");
		else
			TRY(tell_if_refused(a, "ACL entry of", pairs[i],
				a->mode == DETAILS_CHECK
					? access_check_grantee(op, who, grantee)
					: access_change_acl(op, who, &mailbox, folder, grantee,
						  ACL_REPLACE, rights)));
	}
	for (size_t k = 0; k < here.count && a->mode == DETAILS_MIRROR; k++) {
		struct acl_change removal = {who.account, folder->id, here.entries[k], ACL_REPLACE};
		removal.entry.rights = 0;
		if (!is_wanted[k])
			TRY(mailbox_change_acl(op, who.store, who.account, &removal));
	}
	return NULL;
}

/* ---- METADATA ---- */

/* Entries that a server computes or keeps for itself. Special use comes with the listing. */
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
			tell(a, "METADATA entry", entry.name, "differs");
		else if (!is_entry_name(entry.name))
			tell(a, "METADATA entry", entry.name, "is not copied: its name is invalid");
		else if (a->mode != DETAILS_CHECK)
			TRY(tell_if_refused(
				a, "METADATA entry", entry.name, change_entry(a, entry)));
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
		TRY(apply_acl(&a, source, folder));
	if (details->has_metadata)
		TRY(apply_metadata(&a, folder ? folder->id : (struct mailbox_id){0}));
	return NULL;
}
