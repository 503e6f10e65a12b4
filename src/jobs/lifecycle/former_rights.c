#include "jobs/lifecycle/former_rights.h"

#include "base/clock.h"
#include "base/domain_set.h"
#include "base/hash_map.h"
#include "jobs/lifecycle/ways_private.h"
#include "mail/store/folders/acl.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/former_rights.h"

/* The node that created a folder may have a slower clock than the node that recorded the grant. */
#define CLOCK_TOLERANCE_US (60 * US_PER_S)

static struct error *read_rows(struct op *op, const struct lifecycle *life,
	enum former_rights_kind kind, struct engine_rows *ret_rows)
{
	return engine_scan(mail_store_engine(life->store), op, &former_rights_table,
		ID_SLICE(life->user.account), key_kind_row(&op->arena, (uint8_t)kind),
		key_kind_row(&op->arena, (uint8_t)(kind + 1)), SIZE_MAX, false, READ_NORMAL,
		ret_rows);
}

static struct error *delete_row(
	struct op *op, const struct lifecycle *life, const struct engine_row *row)
{
	return rows_delete(mail_store_engine(life->store), op, &former_rights_table,
		ID_SLICE(life->user.account), row, 1);
}

/* ---- Rights that the user has given ---- */

/* Finds the folder of a grant by its id, or else by its path, because a failover gives the folders
 * new ids. */
static const struct mailbox_status *find_folder(
	const struct mailbox_list *folders, const struct given_rights *given)
{
	const struct mailbox_status *named = NULL;
	for (size_t i = 0; i < folders->count; i++) {
		if (uuid_equal(folders->items[i].id.uuid, given->mailbox))
			return &folders->items[i];
		if (slice_equal(folders->items[i].path, given->path))
			named = &folders->items[i];
	}
	return named;
}

/* Returns true if the folder is newer than the grant. Such a folder may have inherited the grant
 * wherever it is now, because it may have been created below the shared folder and moved since. */
static bool may_have_inherited(
	const struct mailbox_status *folder, const struct given_rights *given)
{
	return uuid_made_at_us(folder->id.uuid) + CLOCK_TOLERANCE_US >= given->at_us;
}

static struct error *take_back_in(struct op *op, const struct lifecycle *life,
	const struct given_rights *given, struct slice owner, const struct mailbox_status *folder,
	struct procedure *procedure)
{
	struct acl_change change = {{given->owner}, folder->id,
		{{given->grantee}, given->name, given->is_negative, given->rights},
		given->is_negative ? ACL_ADD : ACL_REMOVE};
	struct acl acl;
	unsigned now = 0;
	TRY(acl_read(op, folder->acl, &acl));
	for (const struct acl_entry *entry = acl.entries; entry < acl.entries + acl.count; entry++)
		if (ID_EQUAL(entry->account, change.entry.account) &&
			entry->is_negative == change.entry.is_negative) {
			now = entry->rights;
			change.entry.name = entry->name;
		}
	if (!(given->rights & (given->is_negative ? ~now : now)))
		return NULL;

	if (life->caller_domains.len && !domain_set_has(life->caller_domains, owner))
		procedure_describe(op, procedure,
			"Take back access that this login gave in a folder of another domain.");
	else
		procedure_describe(op, procedure,
			"Take back the access that this login gave " SLICE_FMT " to " SLICE_FMT
			" of " SLICE_FMT ".%s",
			SLICE_ARG(change.entry.name), SLICE_ARG(folder->path), SLICE_ARG(owner),
			given->rights & RIGHT_ADMIN ? " You must review that journal: the grantee "
						      "could manage the folder."
						    : "");
	struct error *err = procedure->is_preview
				    ? NULL
				    : mailbox_change_acl(op, life->store, change.by, &change);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

static struct error *take_back(struct op *op, const struct lifecycle *life,
	const struct given_rights *given, struct procedure *procedure)
{
	const struct account_id owner = {given->owner};
	struct account_status status;
	struct mailbox_list folders;
	TRY(account_status_get(op, life->store, owner, &status));
	TRY(mailbox_list(op, life->store, owner, &folders));
	const struct mailbox_status *target = find_folder(&folders, given);
	for (size_t i = 0; i < folders.count; i++) {
		const struct mailbox_status *folder = &folders.items[i];
		if (folder == target || may_have_inherited(folder, given))
			TRY(take_back_in(op, life, given, status.address, folder, procedure));
	}
	return NULL;
}

struct grants {
	struct given_rights *items;
	size_t count;
};

static bool has_grant(const struct grants *grants, const struct given_rights *given)
{
	for (size_t i = 0; i < grants->count; i++)
		if (grants->items[i].at_us == given->at_us &&
			uuid_equal(grants->items[i].mailbox, given->mailbox) &&
			uuid_equal(grants->items[i].grantee, given->grantee))
			return true;
	return false;
}

/* Adds the grants that the grantee of `source` has made in the same account after receiving
 * `source`. */
static struct error *add_passed_on(struct op *op, const struct lifecycle *life,
	struct given_rights source, struct grants *grants)
{
	struct lifecycle grantee = *life;
	struct engine_rows rows;
	struct given_rights given;
	grantee.user.account.uuid = source.grantee;
	TRY(read_rows(op, &grantee, FORMER_RIGHTS_GIVEN, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err = row_decode(op, &given_rights_row, rows.rows[i].value, &given);
		if (engine_skip_damaged(op, &former_rights_table, err))
			continue;
		TRY(err);
		if (uuid_equal(given.owner, source.owner) &&
			given.at_us + CLOCK_TOLERANCE_US >= source.at_us &&
			!has_grant(grants, &given))
			*ARENA_PUSH(&op->arena, grants->items, grants->count) = given;
	}
	return NULL;
}

/* Takes back a grant, and recursively the grants that its grantee has made with the right to
 * share. */
static struct error *take_back_chain(struct op *op, const struct lifecycle *life,
	const struct given_rights *first, struct procedure *procedure)
{
	struct grants grants = {0};
	*ARENA_PUSH(&op->arena, grants.items, grants.count) = *first;
	for (size_t i = 0; i < grants.count; i++) {
		TRY(take_back(op, life, &grants.items[i], procedure));
		if (grants.items[i].rights & RIGHT_ADMIN)
			TRY(add_passed_on(op, life, grants.items[i], &grants));
	}
	return NULL;
}

static struct error *take_back_row(struct op *op, const struct lifecycle *life,
	const struct engine_row *row, struct procedure *procedure)
{
	struct given_rights given;
	TRY(row_decode(op, &given_rights_row, row->value, &given));
	struct error *err = take_back_chain(op, life, &given, procedure);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	return procedure->is_preview ? NULL : delete_row(op, life, row);
}

struct error *given_rights_take_back(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct engine_rows rows;
	struct error *first = NULL;
	TRY(read_rows(op, life, FORMER_RIGHTS_GIVEN, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		if (rows.rows[i].is_damaged) {
			procedure_describe(op, procedure,
				"You must review the journal for rights that this login gave in "
				"other users' folders: a record of them is damaged.");
			continue;
		}
		struct error *err = take_back_row(op, life, &rows.rows[i], procedure);
		first = first ? first : err;
	}
	return first;
}

/* ---- A colleague's share from before a hand-over ---- */

static bool is_of(const struct way *share, struct slice grantee)
{
	return slice_equal(ID_SLICE(share->entry.account), grantee) && !share->entry.is_negative;
}

struct error *earlier_share_record(struct op *op, const struct lifecycle *life,
	const struct ways *shares, struct account_id colleague)
{
	struct engine *engine = mail_store_engine(life->store);
	const struct slice key = key_id_row(&op->arena, FORMER_RIGHTS_EARLIER, colleague.uuid);
	struct buf folders = buf_in(&op->arena);
	for (size_t i = 0; i < shares->count; i++) {
		const struct way *share = &shares->items[i];
		if (!is_of(share, ID_SLICE(colleague)))
			continue;
		if (share->entry.rights & RIGHT_UNTIL_RETURN)
			return NULL;
		buf_append(&folders, uuid_as_slice(&share->id));
		buf_varint(&folders, share->entry.rights);
	}

	struct engine_row old = {0};
	bool found;
	TRY(engine_get(engine, op, &former_rights_table, ID_SLICE(life->user.account), key,
		READ_NORMAL, &found, &old));
	if (!found && !folders.len)
		return NULL;
	return rows_put(engine, op, &former_rights_table, ID_SLICE(life->user.account), key,
		&earlier_share_row, &(struct earlier_share){buf_as_slice(&folders)},
		rows_version_above(found ? old.version : 0));
}

/* Sets `rights` for the shares of the colleague whom the row names. */
static struct error *apply_row(
	struct op *op, const struct engine_row *row, const struct ways *shares, unsigned *rights)
{
	const struct slice colleague = slice_from(row->key, 1);
	struct earlier_share earlier;
	struct hash_map by_folder = {0};
	TRY(row_decode(op, &earlier_share_row, row->value, &earlier));
	for (struct reader reader = reader_of(earlier.folders);
		reader.rest.len && !reader.failed;) {
		const struct slice id = reader_bytes(&reader, sizeof(struct uuid));
		unsigned *had = ARENA_NEW(&op->arena, unsigned);
		*had = (unsigned)reader_varint(&reader);
		hash_map_put(&by_folder, id, had);
	}

	/* A folder that is newer than the record gets the rights that it would have inherited from
	 * a share of the whole account. Those rights are on INBOX, which is listed first. */
	unsigned inherited = 0;
	for (size_t i = 0; i < shares->count; i++) {
		const struct way *share = &shares->items[i];
		if (!is_of(share, colleague))
			continue;
		const unsigned *had = hash_map_find(&by_folder, uuid_as_slice(&share->id));
		rights[i] = had ? *had : inherited;
		if (had && *had & RIGHT_WHOLE_ACCOUNT && slice_equal(share->within, SLICE("INBOX")))
			inherited = *had & ~RIGHT_SEND_AS;
		/* An entry without RIGHT_UNTIL_RETURN was changed after the hand-over, and must
		 * gain no rights. */
		if (!(share->entry.rights & RIGHT_UNTIL_RETURN))
			rights[i] &= share->entry.rights;
	}
	hash_map_done(&by_folder);
	return NULL;
}

struct error *earlier_shares_find(struct op *op, const struct lifecycle *life,
	const struct ways *shares, unsigned **ret_rights)
{
	unsigned *rights = ARENA_ARRAY(&op->arena, unsigned, shares->count + 1);
	struct engine_rows rows;
	TRY(read_rows(op, life, FORMER_RIGHTS_EARLIER, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err = apply_row(op, &rows.rows[i], shares, rights);
		if (!engine_skip_damaged(op, &former_rights_table, err))
			TRY(err);
	}
	*ret_rights = rights;
	return NULL;
}

struct error *earlier_shares_forget(struct op *op, const struct lifecycle *life)
{
	struct engine_rows rows;
	TRY(read_rows(op, life, FORMER_RIGHTS_EARLIER, &rows));
	for (size_t i = 0; i < rows.count; i++)
		TRY(delete_row(op, life, &rows.rows[i]));
	return NULL;
}
