/* Changes and reads the ACLs of mailboxes. */

#include "mail/store/folders/acl.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/sort.h"
#include "mail/store/internal.h"

static struct acl_entry *find_entry(struct acl *acl, const struct acl_entry *wanted)
{
	for (size_t i = 0; i < acl->count; i++)
		if (ID_EQUAL(acl->entries[i].account, wanted->account) &&
			acl->entries[i].is_negative == wanted->is_negative)
			return &acl->entries[i];
	return NULL;
}

static unsigned new_rights(unsigned old, const struct acl_change *change)
{
	switch (change->mode) {
	case ACL_ADD:
		return old | change->entry.rights;
	case ACL_REMOVE:
		return old & ~change->entry.rights;
	case ACL_REPLACE:
	default:
		return change->entry.rights;
	}
}

/* Applies the change to `acl`, which must have room for one more entry. */
static struct error *edit(
	struct op *op, struct acl *acl, const struct acl_change *change, bool *ret_changed)
{
	struct acl_entry *entry = find_entry(acl, &change->entry);
	unsigned old = entry ? entry->rights : 0;
	unsigned rights = new_rights(old, change);
	/* Some rights have no IMAP letter, so a client cannot remove them. They are removed
	 * together with the last right that has a letter. */
	if (!(rights & RIGHTS_ALL))
		rights = 0;
	*ret_changed = rights != old || (entry && !slice_equal(entry->name, change->entry.name));
	if (!*ret_changed)
		return NULL;
	if (!entry) {
		if (acl->count == ACL_ENTRIES_MAX)
			return op_fail(op, ERR_LIMIT, "an ACL can have at most %d entries",
				ACL_ENTRIES_MAX);
		entry = &acl->entries[acl->count++];
	}
	*entry = change->entry;
	entry->rights = rights;
	if (!rights)
		*entry = acl->entries[--acl->count];
	return NULL;
}

static bool is_granted(const struct acl *acl, struct account_id account)
{
	const struct acl_entry wanted = {.account = account};
	return find_entry((struct acl *)acl, &wanted) != NULL;
}

struct acl_planned {
	const struct acl_change *change;
	struct log_grant grant; /* result */
};

static struct error *plan_acl(struct op *op, struct commit_plan *plan, void *context)
{
	struct acl_planned *planned = context;
	const struct acl_change *change = planned->change;
	const struct account_mailbox *row;
	struct acl acl;
	bool has_changed;
	TRY(plan_live_mailbox(op, plan, change->mailbox, &row));
	TRY(acl_read(op, row->acl, &acl));
	if (!ID_EQUAL(change->by, plan_account(plan)) &&
		!(acl_rights_of(&acl,
			  (struct acl_user){.account = change->by, .groups = change->by_groups}) &
			RIGHT_ADMIN))
		return op_fail(op, ERR_DENIED, "permission to change the ACL is required");
	acl.entries = arena_grow(&op->arena, acl.entries, acl.count * sizeof(struct acl_entry),
		(acl.count + 1) * sizeof(struct acl_entry));
	TRY(edit(op, &acl, change, &has_changed));
	if (!has_changed)
		return NULL;
	struct slice bytes = acl_encode(&op->arena, &acl);
	if (bytes.len > ACL_BYTES_MAX)
		return op_fail(op, ERR_LIMIT, "the ACL is too long");
	plan_change_mailbox(plan, change->mailbox)->acl = bytes;
	planned->grant =
		(struct log_grant){change->entry.account, is_granted(&acl, change->entry.account)};
	struct buf entry = log_entry_begin(&op->arena);
	log_entry_mailbox(&entry, change->mailbox);
	log_entry_grants(&entry, change->mailbox, &planned->grant, 1);
	log_entry_notice(&entry, change->mailbox,
		(struct log_notice){NOTICE_ACL, plan_mailbox(plan, change->mailbox)->path, bytes});
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

/* Writes the shared_to projection immediately, so that the grantee's next LIST shows the mailbox.
 * If this fails, the row is written later with the other projections. */
static void show_grant(struct op *op, struct mail_store *store, struct account_id owner,
	const struct acl_planned *planned, uint64_t modseq)
{
	struct arena *arena = &op->arena;
	struct shared_to row = {.modseq = modseq};
	struct slice partition = key_id(arena, planned->grant.account.uuid);
	struct slice key = key_shared_to(arena, owner, planned->change->mailbox);
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &shared_to_table, partition, key,
		row_encode_in(arena, &shared_to_row, &row), modseq);
	struct error *err = engine_write(store->engine, op, rows.items, rows.count, RELAXED);
	if (err)
		log_debug(op, "grant-shown-later", FIELD_ERROR(op, err));
}

static struct error *plan_mark_as_grantee(struct op *op, struct commit_plan *plan, void *context)
{
	struct account_static *state = plan_state(plan);
	if (!state->is_given_nothing)
		return NULL;
	state->is_given_nothing = false;
	plan_log(plan, SLICE(""));
	return NULL;
}

/* Can `is_given_nothing` in an account's head be trusted? Not with several data centres, where the
 * granting node may be unable to reach the grantee's home to clear it. */
static bool heads_record_grants(const struct mail_store *store)
{
	return !store->engine->has_remote_datacenters;
}

static struct error *read_is_given_nothing(struct op *op, const struct head *head, void *context)
{
	*(bool *)context = head->state.is_given_nothing;
	return NULL;
}

struct error *acl_prepare_grantee(
	struct op *op, struct mail_store *store, struct account_id grantee)
{
	struct commit_change commit = {.plan = plan_mark_as_grantee};
	bool is_given_nothing;
	if (ID_IS_NIL(grantee) || acl_is_group(grantee) || !heads_record_grants(store))
		return NULL;
	TRY(commit_read(op, store->commit, grantee, read_is_given_nothing, &is_given_nothing));
	return is_given_nothing ? commit_run(op, store->commit, grantee, &commit) : NULL;
}

/* Clears the grantee's `is_given_nothing` before the grant, so that its listings start to look for
 * shared mailboxes. */
static struct error *prepare_grantee_of_change(
	struct op *op, struct mail_store *store, const struct acl_change *change)
{
	if (change->entry.is_negative || change->mode == ACL_REMOVE || !change->entry.rights)
		return NULL;
	return acl_prepare_grantee(op, store, change->entry.account);
}

struct error *mailbox_change_acl(struct op *op, struct mail_store *store, struct account_id owner,
	const struct acl_change *change)
{
	struct acl_planned planned = {.change = change};
	struct commit_change commit = {
		.plan = plan_acl, .context = &planned, .commits_if_noop = true};
	TRY(prepare_grantee_of_change(op, store, change));
	TRY(commit_run(op, store->commit, owner, &commit));
	if (commit.modseq && planned.grant.is_granted && !engine_is_atomic(store->engine))
		show_grant(op, store, owner, &planned, commit.modseq);
	return NULL;
}

/* An ACL that cannot be decoded logs nothing. Its shared_to rows then stay, but give no access. */
void log_acl(struct op *op, struct buf *entry, struct mailbox_id mailbox, struct slice acl,
	bool is_granted_now)
{
	struct acl list;
	size_t count = 0;
	if (!acl.len || !acl_decode(&op->arena, acl, &list))
		return;
	struct log_grant *grants = ARENA_ARRAY(&op->arena, struct log_grant, list.count + 1);
	for (size_t i = 0; i < list.count; i++)
		if (!list.entries[i].is_negative)
			grants[count++] =
				(struct log_grant){list.entries[i].account, is_granted_now};
	log_entry_grants(entry, mailbox, grants, count);
}

struct rights_request {
	struct mailbox_id mailbox;
	struct acl_user who;
	unsigned rights;
};

static struct error *read_rights(struct op *op, const struct head *head, void *context)
{
	struct rights_request *request = context;
	const struct head_mailbox *mailbox = head_mailbox(head, request->mailbox);
	if (!mailbox || mailbox->row.deleted_modseq)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	return acl_rights(op, mailbox->row.acl, request->who, &request->rights);
}

struct error *mailbox_rights(struct op *op, struct mail_store *store, struct account_id owner,
	struct mailbox_id mailbox, struct acl_user who, unsigned *ret_rights)
{
	struct rights_request request = {mailbox, who, 0};
	TRY(commit_read(op, store->commit, owner, read_rights, &request));
	*ret_rights = request.rights;
	return NULL;
}

/* The limit on shared mailboxes read per grantee. Other users can share with someone without
 * consent, so the number must be bounded. */
#define SHARED_ROWS_MAX 10000

static struct error *add_sharers(
	struct op *op, struct mail_store *store, struct account_id grantee, struct buf *owners)
{
	struct engine_rows rows;
	TRY(engine_scan_or_relaxed(store->engine, op, &shared_to_table,
		key_id(&op->arena, grantee.uuid), SLICE_NONE, SLICE_NONE, SHARED_ROWS_MAX, &rows));
	for (size_t i = 0; i < rows.count; i++)
		buf_append(owners, slice_range(rows.rows[i].key, 1, 1 + sizeof(struct account_id)));
	return NULL;
}

struct error *mailbox_sharers(struct op *op, struct mail_store *store, struct acl_user who,
	bool for_anyone, struct account_id **ret_owners, size_t *ret_count)
{
	struct buf bytes = buf_in(&op->arena);
	bool is_given_nothing = false;
	if (heads_record_grants(store) && !acl_is_group(who.account))
		TRY(commit_read(
			op, store->commit, who.account, read_is_given_nothing, &is_given_nothing));
	if (!is_given_nothing)
		TRY(add_sharers(op, store, who.account, &bytes));
	for (size_t i = 0; i < who.groups.count; i++)
		TRY(add_sharers(op, store, who.groups.ids[i], &bytes));
	if (for_anyone)
		TRY(add_sharers(op, store, (struct account_id){0}, &bytes));
	size_t count = bytes.len / sizeof(struct account_id);
	struct account_id *owners = ARENA_ARRAY(&op->arena, struct account_id, count + 1);
	if (count)
		memcpy(owners, SPAN(bytes, 0, count * sizeof(*owners)), count * sizeof(*owners));
	qsort(owners, count, sizeof(*owners), sort_by_uuid);
	*ret_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!ID_EQUAL(owners[i], who.account) &&
			(!i || !ID_EQUAL(owners[i], owners[i - 1])))
			owners[(*ret_count)++] = owners[i];
	*ret_owners = owners;
	return NULL;
}
