/* Applies a source's ACL to a folder. An import records what it has applied, so that the next run
 * applies only the source's changes, and leaves alone what the owner has changed here. */

#include "jobs/migrate/imap/import_private.h"
#include "mail/store/folders/acl.h"

/* One grantee's rights at the source, in the record, and here. */
struct grant {
	struct acl_entry entry;
	struct slice old_name;
	unsigned there, recorded, here;
	unsigned in_doubt; /* the source's rights for a name that used to mean this grantee */
};

struct merge {
	struct op *op;
	const struct import_config *config;
	const struct folder_details *details;
	struct import_report *report;
	enum import_count fault;
	struct grant *grants;
	size_t count;
	bool lacks_denial; /* a negative entry has no grantee */
};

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

static void report_finding(
	const struct merge *m, enum import_count what, struct slice name, const char *text)
{
	import_note(m->op, m->report, what, SLICE_FMT ": the ACL entry of " SLICE_FMT " %s",
		SLICE_ARG(m->details->name), SLICE_ARG(slice_range(name, 0, 320)), text);
}

/* An entry that is refused is reported, and the others are still copied. */
static struct error *tell_if_refused(const struct merge *m, struct slice name, struct error *err)
{
	if (!err || (err->kind != ERR_INVALID && err->kind != ERR_DENIED && err->kind != ERR_LIMIT))
		return err;
	report_finding(m, m->fault, name,
		arena_printf(&m->op->arena, "%s: %s",
			m->fault == IMPORT_FAILED ? "is not copied" : "differs", err->message));
	return NULL;
}

/* ---- Reading the three sides ---- */

static struct grant *grant_for(struct merge *m, const struct acl_entry *entry)
{
	for (size_t i = 0; i < m->count; i++)
		if (ID_EQUAL(m->grants[i].entry.account, entry->account) &&
			m->grants[i].entry.is_negative == entry->is_negative)
			return &m->grants[i];
	struct grant *grant = ARENA_PUSH(&m->op->arena, m->grants, m->count);
	*grant = (struct grant){*entry, entry->name};
	return grant;
}

static struct error *read_entry(struct merge *m, const struct source *source,
	const struct acl *recorded, struct slice name, unsigned rights)
{
	const struct acl_entry *earlier = NULL;
	struct acl_entry entry;
	for (size_t i = 0; i < recorded->count; i++)
		if (slice_equal_nocase(recorded->entries[i].name, name))
			earlier = &recorded->entries[i];

	struct error *err =
		grantee_find(m->op, m->config, source->request, m->details, name, earlier, &entry);
	const bool is_denial = slice_starts_with(name, SLICE("-"));
	m->lacks_denial |= err && is_denial && m->details->work;
	/* A name in doubt loses its rights, but the record keeps the name's grantee. A negative
	 * entry stays in force. */
	if (err && earlier) {
		struct grant *former = grant_for(m, earlier);
		former->there |= is_denial ? earlier->rights : 0;
		former->in_doubt |= rights;
	}
	if (err || ID_EQUAL(entry.account, m->config->account))
		return tell_if_refused(m, name, err);

	struct grant *grant = grant_for(m, &entry);
	*grant = (struct grant){entry, name, grant->there | rights};
	return NULL;
}

/* The grants that the source names come first; *ret_named counts them. */
static struct error *read_sides(struct merge *m, const struct source *source, struct slice record,
	struct slice folder_acl, size_t *ret_named)
{
	const bool has_new_rights =
		slice_find(source->capabilities, SLICE("RIGHTS=")) < source->capabilities.len;
	struct acl recorded, here;
	TRY(acl_read(m->op, record, &recorded));
	TRY(acl_read(m->op, folder_acl, &here));
	for (size_t i = 0; i < m->details->acl_count; i += 2) {
		const unsigned rights = rights_of(m->details->acl[i + 1], has_new_rights);
		if (rights)
			TRY(read_entry(m, source, &recorded, m->details->acl[i], rights));
	}
	*ret_named = m->count;

	for (size_t i = 0; i < here.count; i++) {
		struct grant *grant = grant_for(m, &here.entries[i]);
		grant->entry = here.entries[i];
		grant->here = here.entries[i].rights;
	}
	for (size_t i = 0; i < recorded.count; i++)
		grant_for(m, &recorded.entries[i])->recorded = recorded.entries[i].rights;
	return NULL;
}

/* ---- Comparing and changing ---- */

/* Reports each grantee whose rights differ, and returns whether there is one. A share of the whole
 * account exists only here, so the further rights that it grants are no difference. */
static bool tell_differences(const struct merge *m, const char *text)
{
	bool differs = false;
	for (size_t i = 0; i < m->count; i++) {
		const struct grant *one = &m->grants[i];
		if (one->here & RIGHT_WHOLE_ACCOUNT ? one->there & ~one->here
						    : one->there != (one->here & RIGHTS_ALL)) {
			report_finding(m, IMPORT_DIFFERENCES, one->old_name, text);
			differs = true;
		}
	}
	return differs;
}

static struct error *change(const struct merge *m, struct mailbox_id folder,
	const struct grant *grant, enum acl_mode mode, unsigned rights)
{
	struct acl_change change = {m->config->account, folder, grant->entry, mode};
	change.entry.rights = rights;
	return rights ? mailbox_change_acl(m->op, m->config->store, change.by, &change) : NULL;
}

/* Rights that cannot be added are cleared from grant->there, so that the next run tries them
 * again. */
static struct error *apply_grant(
	const struct merge *m, struct mailbox_id folder, struct grant *grant, unsigned before)
{
	const unsigned added = grant->there & ~before & ~grant->here;
	const bool has_many_recipients =
		!grant->entry.is_negative &&
		(ID_IS_NIL(grant->entry.account) || acl_is_group(grant->entry.account));
	struct error *err =
		added && has_many_recipients && m->lacks_denial
			? op_fail(m->op, ERR_INVALID,
				  "it may include a user whose negative entry is not copied")
			: change(m, folder, grant, ACL_ADD, added);
	if (err)
		grant->there &= ~added;
	TRY(tell_if_refused(m, grant->old_name, err));
	return change(m, folder, grant, ACL_REMOVE, before & ~grant->there & grant->here);
}

/* Records the rights that have been applied. This is the last write, so an interrupted run repeats
 * its changes. */
static struct error *record_rights(
	const struct merge *m, size_t named, struct imported_source record)
{
	struct acl applied = {ARENA_ARRAY(&m->op->arena, struct acl_entry, named + 1), named};
	for (size_t i = 0; i < named; i++) {
		const struct grant *one = &m->grants[i];
		/* Rights that were revoked here stay recorded, or they would look new once the name
		 * is no longer in doubt. */
		const unsigned revoked = one->in_doubt & one->recorded & ~one->here;
		applied.entries[i] = (struct acl_entry){one->entry.account, one->old_name,
			one->entry.is_negative, one->there | revoked};
	}
	const struct slice rights = acl_encode(&m->op->arena, &applied);
	if (record.has_rights && slice_equal(record.rights, rights))
		return NULL;

	record.has_rights = true;
	record.rights = rights;
	return record_put_source(
		m->op, m->config->store, m->config->account, m->details->work->record, &record);
}

struct error *rights_apply(struct op *op, const struct import_config *config,
	const struct source *source, const struct folder_details *details,
	const struct mailbox_status *folder, enum details_mode mode, struct import_report *report)
{
	struct merge m = {op, config, details, report,
		mode == DETAILS_COMPARE ? IMPORT_DIFFERENCES : IMPORT_FAILED};
	const struct mailbox_work *work = details->work;
	struct imported_source record = {0};
	bool has_record = false;
	size_t named = 0;
	if (work)
		TRY(record_find_source(
			op, config->store, config->account, work->record, &has_record, &record));
	TRY(read_sides(&m, source, record.rights, folder->acl, &named));

	if (mode == DETAILS_COMPARE)
		tell_differences(&m, "differs");
	if (mode == DETAILS_COMPARE || mode == DETAILS_CHECK)
		return NULL;
	/* If the earlier import recorded no rights, a difference may be a change at the source or a
	 * change here, so it is only reported. */
	if (work && !work->is_first && !record.has_rights &&
		tell_differences(&m, "differs, and stays as it is, because the earlier import "
				     "recorded no rights"))
		return NULL;

	for (size_t i = 0; i < m.count; i++)
		TRY(apply_grant(&m, folder->id, &m.grants[i],
			mode == DETAILS_MIRROR ? m.grants[i].here : m.grants[i].recorded));
	return has_record ? record_rights(&m, named, record) : NULL;
}
