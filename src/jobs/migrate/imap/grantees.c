/* Translates the names in a source's ACL to local users. An equal name is no proof, because a local
 * user may have the name that someone else had at the source. */

#include "jobs/migrate/domain/domain_import.h"
#include "jobs/migrate/imap/import_private.h"
#include "users/access/sharing.h"
#include "users/directory/accounts.h"

struct naming {
	struct op *op;
	const struct import_config *config;
	const struct import_request *request;
	struct slice owner;
	struct slice domain; /* the source's domain for unqualified names, with its "@" */
};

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

static struct slice domain_part(struct slice name)
{
	return slice_from(name, slice_find_char(name, '@'));
}

/* A login at Dovecot may be "user*master". */
static struct slice without_master(struct slice login)
{
	return slice_range(login, 0, slice_find_char(login, '*'));
}

static struct slice qualified(const struct naming *n, struct slice name)
{
	name = without_master(name);
	return lower_ascii(n->op, domain_part(name).len
					  ? name
					  : slice_printf(&n->op->arena, SLICE_FMT SLICE_FMT,
						    SLICE_ARG(name), SLICE_ARG(n->domain)));
}

static struct error *in_doubt(struct op *op, const char *why)
{
	return op_fail(op, ERR_INVALID, "the name is in doubt, because %s", why);
}

/* Leaves *inout_account alone if the domain's import has no user with this qualified name. */
static struct error *find_listed(
	const struct naming *n, struct slice name, struct account_id *inout_account)
{
	const struct hash_map *names = n->config->old_names;
	if (!names)
		return NULL;
	const struct account_id *whole = hash_map_find(names, name),
				*bare = slice_equal_nocase(domain_part(name), n->domain)
						? hash_map_find(
							  names, slice_range(name, 0,
									 name.len - n->domain.len))
						: NULL;
	if (!whole && !bare)
		return NULL;
	*inout_account = whole ? *whole : *bare;
	return (whole && bare) || ID_IS_NIL(*inout_account)
		       ? in_doubt(n->op, "several users have it")
		       : NULL;
}

/* Finds the name that a domain's import has recorded for the account at this host. The name is
 * empty if there is none. */
static struct error *find_listed_name(
	const struct naming *n, struct account_id account, struct slice *ret_name)
{
	struct user_progress last = {0};
	TRY(user_progress_get(
		n->op, mail_store_engine(n->config->store), account, &(bool){false}, &last));
	*ret_name = last.row.state != USER_SKIPPED &&
				    slice_equal_nocase(last.row.host, n->request->host)
			    ? last.row.old_name
			    : SLICE_NONE;
	return NULL;
}

/* Checks that the local user had `name` at the source. A user whose name no import has recorded
 * passes only if `was_accepted` by an earlier run. */
static struct error *confirm_user(
	const struct naming *n, struct slice name, const struct acl_entry *user, bool was_accepted)
{
	struct slice old_name = SLICE_NONE;
	TRY(find_listed_name(n, user->account, &old_name));
	if (!old_name.len)
		TRY(import_earlier_name(
			n->op, n->config->store, user->account, n->request, name, &old_name));
	if (old_name.len)
		return slice_equal(qualified(n, old_name), name)
			       ? NULL
			       : in_doubt(n->op,
					 arena_printf(&n->op->arena,
						 SLICE_FMT " is " SLICE_FMT " at the source",
						 SLICE_ARG(user->name), SLICE_ARG(old_name)));
	return was_accepted ? NULL
			    : in_doubt(n->op, "no imported user has it; import that user, and "
					      "repeat this import");
}

static struct error *find_entry(
	const struct naming *n, struct access_grantee grantee, struct acl_entry *ret_entry)
{
	const struct principal owner = {n->config->account, n->config->store, n->config->accounts};
	*ret_entry = (struct acl_entry){owner.account, n->owner};
	return slice_equal(grantee.name, n->owner)
		       ? NULL
		       : access_check_grantee(n->op, owner, grantee, ret_entry);
}

static struct error *find_user(const struct naming *n, struct slice name,
	struct access_grantee grantee, const struct acl_entry *earlier, struct acl_entry *ret_entry)
{
	struct account_id account = {0};
	TRY(find_listed(n, name, &account));
	const bool is_listed = !ID_IS_NIL(account);
	if (!is_listed && earlier)
		account = earlier->account;

	/* The user may have been renamed since, and another user may now have the address. */
	struct error *err = ID_IS_NIL(account) ? NULL
					       : account_address(n->op, n->config->accounts,
							 account, &grantee.name);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	TRY(find_entry(n, grantee, ret_entry));
	if (!ID_IS_NIL(account) && !ID_EQUAL(ret_entry->account, account))
		return in_doubt(n->op, "its user has been removed");

	/* The importing user needs no confirmation as a grantee, because a user may import the
	 * folders that a colleague has shared with that user. */
	const bool is_heir =
		!n->config->old_names && ID_EQUAL(ret_entry->account, n->config->account);
	return is_listed || is_heir ? NULL : confirm_user(n, name, ret_entry, earlier != NULL);
}

struct error *grantee_find(struct op *op, const struct import_config *config,
	const struct import_request *request, const struct folder_details *details,
	struct slice name, const struct acl_entry *earlier, struct acl_entry *ret_entry)
{
	const struct slice login =
		without_master(request->act_as.len ? request->act_as : request->user);
	struct naming n = {op, config, request};
	TRY(account_address(op, config->accounts, config->account, &n.owner));
	n.domain = domain_part(domain_part(login).len ? login : n.owner);
	const struct access_grantee grantee = grantee_of(op, name, n.owner);
	const struct slice old_name = qualified(&n, slice_from(name, grantee.is_negative));

	/* The owner has all rights here, and the master user needs none. */
	const bool is_own = details->is_foreign
				    ? slice_equal(grantee.name, n.owner)
				    : slice_equal_nocase(name, SLICE("owner")) ||
					      slice_equal_nocase(name, request->user) ||
					      slice_equal(old_name, qualified(&n, login));
	if (is_own)
		return find_entry(&n, (struct access_grantee){n.owner}, ret_entry);
	if (!details->work || slice_equal(grantee.name, SLICE("anyone")) ||
		slice_starts_with(grantee.name, SLICE("$")))
		return find_entry(&n, grantee, ret_entry);
	return find_user(&n, old_name, grantee, earlier, ret_entry);
}
