#include "jobs/backup/restore_target.h"

#include "jobs/backup/saved_account.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/documents/documents.h"
#include "jobs/backup/restore_tenant.h"

/* The name of a document in the new account of a user whom a restore has created again. The
 * document has the id of the saved account, so that a repeated restore recognises the user. */
#define PREDECESSOR SLICE("restored-from")

/* Finds the account of the user with this address. *ret_account is nil if there is no such user. */
static struct error *find_user(struct op *op, const struct target_lookup *t, struct slice address,
	struct account_id *ret_account)
{
	struct user_info user;
	struct error *err = user_get(op, t->accounts, address, &user);
	*ret_account = (struct account_id){0};
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	*ret_account = user.account;
	if (user.is_leaving)
		return op_fail(op, ERR_INVALID, SLICE_FMT " is being removed; finish that first",
			SLICE_ARG(address));
	return NULL;
}

struct error *restore_find_source(
	struct op *op, const struct target_lookup *t, struct backup_entry *ret_entry)
{
	const struct slice name = t->request->account;
	struct account_id account;
	if (!uuid_parse(name, &account.uuid))
		TRY(find_user(op, t, name, &account));
	TRY(run_find_account(op, t->store, t->manifest, account.uuid, name, ret_entry));
	if (ret_entry->index_length && !ret_entry->is_removed)
		return NULL;
	return op_fail(op, ERR_NOT_FOUND,
		ret_entry->is_removed ? "in run %u, " SLICE_FMT
					" is already removed; choose an earlier one with --run"
				      : "run %u has no account " SLICE_FMT
					"; try another of holdfastctl backup list with --run",
		t->manifest->run.number, SLICE_ARG(name));
}

static void report(
	struct op *op, const struct target_lookup *t, struct slice address, const char *text)
{
	t->report->add_finding(t->report->context,
		arena_printf(&op->arena, SLICE_FMT " %s", SLICE_ARG(address), text));
}

static struct slice scope_of(struct op *op, struct uuid account)
{
	return slice_from_cstr(uuid_text(&op->arena, account));
}

/* Puts the new account on legal hold if the saved one was on hold during the run, or is now. A hold
 * that was set after the run survives the user's removal. */
static struct error *keep_hold(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, bool was_held, struct account_id account)
{
	struct engine *engine = mail_store_engine(t->mails);
	const struct slice scope = scope_of(op, entry->id);
	bool is_held;
	TRY(legal_hold_find(op, engine, &scope, 1, &is_held));
	if (!is_held && !was_held)
		return NULL;
	TRY(legal_hold_set(op, engine, scope_of(op, account.uuid), true));
	report(op, t, entry->address, "is on legal hold, as before");
	return NULL;
}

static struct error *add_user(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct account_id *ret_account)
{
	struct saved_user saved;
	const struct user *user = &saved.user;
	TRY(restore_check_tenant(op, t, entry, entry->address));
	struct error *err = saved_user_read(op, t->store, t->manifest, entry->id, &saved);
	if (!err && !user->password.len)
		err = op_fail(op, ERR_NOT_FOUND, "the backup does not have the user");
	if (err)
		return op_wrap(op, err,
			"cannot create " SLICE_FMT " again; name an existing user with --to",
			SLICE_ARG(entry->address));
	const struct password_record password = {user->password, user->scram_salt,
		user->scram_iterations, user->scram_stored_key, user->scram_server_key};
	TRY(user_add(op, t->accounts,
		&(struct new_user){.address = entry->address,
			.password = &password,
			.quota = {user->quota_bytes, user->quota_count},
			.is_disabled = true},
		ret_account));
	report(op, t, entry->address,
		"was created again, disabled and without two-step login; to allow logins, set a "
		"new password and run holdfastctl user enable");
	TRY(keep_hold(op, t, entry, saved.is_on_hold, *ret_account));
	return document_replace(op, t->mails, *ret_account,
		&(struct document_guard){.name = PREDECESSOR}, uuid_as_slice(&entry->id));
}

static struct error *require_same_person(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct account_id account)
{
	struct slice predecessor = SLICE_NONE;
	struct blob_id version;
	if (uuid_equal(account.uuid, entry->id))
		return NULL;
	TRY(document_find(op, t->mails, account, PREDECESSOR, DOCUMENT_CERTAIN, &version));
	if (!ID_IS_NIL(version))
		TRY(document_read(op, t->mails, version, &predecessor));
	return slice_equal(predecessor, uuid_as_slice(&entry->id))
		       ? NULL
		       : op_fail(op, ERR_INVALID,
				 SLICE_FMT " now belongs to another account than in the backup; "
					   "name the user who gets the mail with --to",
				 SLICE_ARG(t->request->to));
}

/* Finds the saved account if it still exists under another address. Otherwise *ret_account is
 * nil. */
static struct error *follow_rename(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct account_id *ret_account)
{
	struct account_id account;
	struct slice address;
	struct error *err =
		account_address(op, t->accounts, (struct account_id){entry->id}, &address);
	*ret_account = (struct account_id){0};
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(find_user(op, t, address, &account));
	if (uuid_equal(account.uuid, entry->id)) {
		TRY(restore_check_tenant(op, t, entry, address));
		*ret_account = account;
		report(op, t, address, "is the account's address now, and gets the mail");
	}
	return NULL;
}

struct error *restore_find_target(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct account_id *ret_account)
{
	const struct account_restoration *request = t->request;
	TRY(find_user(op, t, request->to, ret_account));
	if (!ID_IS_NIL(*ret_account))
		TRY(restore_check_tenant(op, t, entry, request->to));
	if (!ID_IS_NIL(*ret_account))
		return request->has_chosen_target ? NULL
						  : require_same_person(op, t, entry, *ret_account);
	if (!slice_equal(request->to, entry->address))
		return op_fail(
			op, ERR_NOT_FOUND, "there is no user " SLICE_FMT, SLICE_ARG(request->to));
	TRY(follow_rename(op, t, entry, ret_account));
	return ID_IS_NIL(*ret_account) ? add_user(op, t, entry, ret_account) : NULL;
}
