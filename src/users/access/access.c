/* Maps actions to rights, and finds the mailboxes that a principal may see. */

#include "users/access/access.h"

#include <assert.h>

#include "users/access/sharing.h"
#include "users/directory/addresses/groups.h"
#include "storage/engine/engine.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"

#define RIGHTS_TO_REMOVE (RIGHT_DELETE_MAIL | RIGHT_EXPUNGE)

static const struct {
	unsigned all_of, one_of;
	bool needs_read_write;
	const char *refusal; /* NULL: the default error text is used */
} rules[] = {
	[ACCESS_LIST] = {.all_of = RIGHT_LOOKUP},
	[ACCESS_READ] = {.all_of = RIGHT_READ},
	[ACCESS_SHOW_RIGHTS] = {.one_of = RIGHT_LOOKUP | RIGHT_READ | RIGHT_INSERT | RIGHT_CREATE |
					  RIGHT_DELETE | RIGHT_ADMIN},
	[ACCESS_APPEND] = {.all_of = RIGHT_INSERT, .needs_read_write = true},
	[ACCESS_WRITE] = {.needs_read_write = true},
	[ACCESS_SET_KEYWORDS] = {.all_of = RIGHT_WRITE, .needs_read_write = true},
	[ACCESS_EXPUNGE] = {.all_of = RIGHT_EXPUNGE,
		.needs_read_write = true,
		.refusal = "Permission to expunge is required"},
	[ACCESS_REMOVE] = {.all_of = RIGHTS_TO_REMOVE,
		.needs_read_write = true,
		.refusal = "Permission to delete messages is required"},
	[ACCESS_CREATE] = {.all_of = RIGHT_CREATE},
	[ACCESS_POST] = {.all_of = RIGHT_POST},
	[ACCESS_DELETE] = {.all_of = RIGHT_DELETE},
	[ACCESS_RENAME] = {.all_of = RIGHT_DELETE},
	[ACCESS_ADMINISTER] = {.all_of = RIGHT_ADMIN},
	[ACCESS_METADATA] = {.all_of = RIGHT_LOOKUP, .one_of = RIGHTS_OF_METADATA},
};
static_assert(ARRAY_SIZE(rules) == ACCESS_ACTION_COUNT, "every action has a rule");

static bool has_rights(const struct access_mailbox *mailbox, enum access_action action)
{
	return (mailbox->rights & rules[action].all_of) == rules[action].all_of &&
	       (!rules[action].one_of || (mailbox->rights & rules[action].one_of));
}

/* Returns the error text that refuses the action, or NULL if the action is allowed. */
static const char *refusal(const struct access_mailbox *mailbox, enum access_action action)
{
	if (rules[action].needs_read_write && mailbox->is_read_only)
		return "The mailbox is read-only";
	if (!has_rights(mailbox, action))
		return rules[action].refusal ? rules[action].refusal
					     : "Permission denied for this mailbox";
	/* Renaming INBOX moves its messages out of it. */
	if (action == ACCESS_RENAME && mailbox->is_inbox &&
		!(has_rights(mailbox, ACCESS_READ) && has_rights(mailbox, ACCESS_REMOVE)))
		return "Permission to remove messages is required";
	return NULL;
}

bool access_allows(const struct access_mailbox *mailbox, enum access_action action)
{
	return !refusal(mailbox, action);
}

bool access_may_change(const struct access_mailbox *mailbox)
{
	return mailbox->rights & ~(unsigned)(RIGHT_LOOKUP | RIGHT_READ | RIGHT_POST);
}

struct error *access_check(
	struct op *op, const struct access_mailbox *mailbox, enum access_action action)
{
	const char *text = refusal(mailbox, action);
	if (mailbox->is_home_away && rules[action].needs_read_write && has_rights(mailbox, action))
		return op_fail(op, ERR_UNAVAILABLE, "the account's home is unreachable");
	return text ? op_fail(op, ERR_DENIED, "%s", text) : NULL;
}

uint16_t access_settable_flags(const struct access_mailbox *mailbox)
{
	uint16_t flags = 0;
	if (mailbox->is_read_only)
		return 0;
	if (mailbox->rights & RIGHT_SEEN)
		flags |= FLAG_SEEN;
	if (mailbox->rights & RIGHT_DELETE_MAIL)
		flags |= FLAG_DELETED;
	if (mailbox->rights & RIGHT_WRITE)
		flags |= FLAGS_ALL & ~(FLAG_SEEN | FLAG_DELETED);
	return flags;
}

struct error *access_no_mailbox(struct op *op, struct slice shown)
{
	return op_fail(op, ERR_NOT_FOUND, "no mailbox " SLICE_FMT, SLICE_ARG(shown));
}

struct error *access_acl_user(
	struct op *op, struct principal who, struct account_id owner, struct acl_user *ret_user)
{
	*ret_user = (struct acl_user){.account = who.account};
	if (principal_owns(who, owner))
		return NULL;
	struct slice address;
	TRY(account_address(op, who.accounts, who.account, &address));
	TRY(access_is_barred(op, who, owner, address, &ret_user->is_barred));
	return groups_of(op, who.accounts, who.account, &ret_user->groups);
}

static struct error *evaluate(struct op *op, struct acl_user user, struct account_id owner,
	const struct mailbox_status *status, struct access_mailbox *ret_mailbox)
{
	*ret_mailbox = (struct access_mailbox){.owner = owner,
		.id = status->id,
		.is_inbox = slice_equal(status->path, SLICE("INBOX"))};
	if (!ID_EQUAL(user.account, owner))
		return acl_rights(op, status->acl, user, &ret_mailbox->rights);
	ret_mailbox->rights = RIGHTS_ALL;
	return NULL;
}

/* Clears the attributes that another user must not see: special use and subscription belong to the
 * owner, and the mailbox's children may be invisible to that user. */
static void hide_owners_view(struct mailbox_status *status)
{
	status->special_use = 0;
	status->is_subscribed = status->has_children = false;
}

struct error *access_find(struct op *op, struct principal who, struct access_name name,
	enum access_action action, struct access_mailbox *ret_mailbox,
	struct mailbox_status *ret_status)
{
	bool is_own = principal_owns(who, name.owner);
	if (!is_own && !name.path.len)
		return access_no_mailbox(op, name.shown);
	struct acl_user user;
	TRY(access_acl_user(op, who, name.owner, &user));
	struct error *err = mailbox_find(op, who.store, name.owner, name.path, ret_status);
	if (err && err->kind == ERR_NOT_FOUND && !is_own)
		return access_no_mailbox(op, name.shown);
	TRY(err);
	TRY(evaluate(op, user, name.owner, ret_status, ret_mailbox));
	if (!ret_mailbox->rights ||
		(!has_rights(ret_mailbox, ACCESS_LIST) && !has_rights(ret_mailbox, action)))
		return access_no_mailbox(op, name.shown);
	if (!is_own)
		hide_owners_view(ret_status);
	return access_check(op, ret_mailbox, action);
}

struct error *access_open(struct op *op, struct principal who, struct access_name name,
	bool read_only, struct access_mailbox *ret_mailbox, struct mailbox_status *ret_status)
{
	TRY(access_find(op, who, name, ACCESS_READ, ret_mailbox, ret_status));
	ret_mailbox->is_read_only =
		read_only ||
		!(ret_mailbox->rights & (RIGHT_INSERT | RIGHT_EXPUNGE | RIGHTS_OF_FLAGS));
	return NULL;
}

bool access_has_remote_homes(struct principal who)
{
	return mail_store_engine(who.store)->has_remote_datacenters;
}

struct error *access_is_home_away(
	struct op *op, struct principal who, struct account_id owner, bool *ret_is_away)
{
	struct account_status facts;
	OP_MODE(op, allows_stale_read, true);
	OP_MODE(op, accepts_cached_head, true);
	struct error *err = account_status_get(op, who.store, owner, &facts);
	*ret_is_away = !err && facts.is_read_only;
	return err;
}

struct error *access_follow_home(
	struct op *op, struct principal who, struct access_mailbox *mailbox)
{
	bool is_away;
	if (mailbox->is_read_only && !mailbox->is_home_away)
		return NULL;
	TRY(access_is_home_away(op, who, mailbox->owner, &is_away));
	mailbox->is_read_only = mailbox->is_home_away = is_away;
	return NULL;
}

struct error *access_find_id(
	struct op *op, struct principal who, struct access_mailbox *inout_mailbox)
{
	const struct account_id owner = inout_mailbox->owner;
	struct acl_user user;
	TRY(access_acl_user(op, who, owner, &user));
	TRY(mailbox_rights(op, who.store, owner, inout_mailbox->id, user, &inout_mailbox->rights));
	if (principal_owns(who, owner))
		inout_mailbox->rights = RIGHTS_ALL;
	return NULL;
}

struct error *access_refresh(struct op *op, struct principal who, struct access_mailbox *mailbox)
{
	unsigned rights;
	struct acl_user user;
	if (principal_owns(who, mailbox->owner))
		return NULL;
	TRY(access_acl_user(op, who, mailbox->owner, &user));
	TRY(mailbox_rights(op, who.store, mailbox->owner, mailbox->id, user, &rights));
	mailbox->rights = rights;
	return NULL;
}

/* Marks the parent of the list's last mailbox as having children. The list is sorted by path, so a
 * mailbox's first child follows it directly. The exception is INBOX, which is always first. */
static void mark_parent(const struct mailbox_list *list)
{
	struct slice path = list->items[list->count - 1].path;
	const size_t candidates[] = {0, list->count > 1 ? list->count - 2 : 0};
	for (size_t i = 0; i < ARRAY_SIZE(candidates); i++) {
		struct mailbox_status *above = &list->items[candidates[i]];
		above->has_children |= path.len > above->path.len &&
				       AT(path, above->path.len) == '/' &&
				       slice_starts_with(path, above->path);
	}
}

struct error *access_list(struct op *op, struct principal who, struct account_id owner,
	struct mailbox_list *ret_list, struct access_mailbox **ret_access)
{
	return access_list_chosen(op, who, owner, (struct mailbox_choice){0}, ret_list, ret_access);
}

struct error *access_list_chosen(struct op *op, struct principal who, struct account_id owner,
	struct mailbox_choice choice, struct mailbox_list *ret_list,
	struct access_mailbox **ret_access)
{
	bool is_own = principal_owns(who, owner);
	struct mailbox_list all;
	struct acl_user user;
	*ret_list = (struct mailbox_list){0};
	TRY(access_acl_user(op, who, owner, &user));
	struct error *err = mailbox_list_chosen(op, who.store, owner, choice, &all);
	if (err && !is_own && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT))
		return NULL;
	TRY(err);
	ret_list->items = all.items;
	if (ret_access)
		*ret_access = ARENA_ARRAY(&op->arena, struct access_mailbox, all.count + 1);
	for (size_t i = 0; i < all.count; i++) {
		struct mailbox_status status = all.items[i];
		struct access_mailbox mailbox;
		err = evaluate(op, user, owner, &status, &mailbox);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err || !access_allows(&mailbox, ACCESS_LIST))
			continue;
		if (ret_access)
			(*ret_access)[ret_list->count] = mailbox;
		ret_list->items[ret_list->count++] = status;
		if (!is_own) {
			hide_owners_view(&ret_list->items[ret_list->count - 1]);
			mark_parent(ret_list);
		}
	}
	return NULL;
}
