/* Shows and changes a folder's ACL as James's `rights`, and adds `namespace` and `quotas`. */

#include "front/jmap/james/mailboxes.h"

#include "users/access/quota.h"
#include "users/access/sharing.h"
#include "front/jmap/core/request_private.h"
#include "front/jmap/james/capabilities.h"

/* The letters are in the order of the bits of enum right. */
static const struct slice letters = SLICE_INIT("lrswipkxtea");

static bool is_wanted(const struct jmap_call *call, const struct jmap_capability *capability,
	const char *property)
{
	const json_t *names = jmap_member(call->arguments, "properties");
	for (size_t i = 0; i < json_array_size(names); i++)
		if (slice_equal(json_slice(json_array_get(names, i)), slice_from_cstr(property)))
			return true;
	return !names && jmap_is_using(call, capability->uri);
}

/* The owner is left out. Only a user who may administer the folder sees its ACL. */
static struct error *read_rights(
	struct jmap_call *call, const struct jmap_mailbox *mailbox, json_t **ret_rights)
{
	struct acl acl = {0};
	*ret_rights = jmap_keep(call, json_object());
	if (mailbox && mailbox->status.acl.len &&
		access_allows(&mailbox->access, ACCESS_ADMINISTER))
		TRY(access_get_acl(
			call->op, call->user->who, &mailbox->access, &mailbox->status, &acl));
	for (size_t i = 1; i < acl.count; i++) {
		const struct acl_entry *entry = &acl.entries[i];
		json_t *list = json_array();
		for (size_t bit = 0; bit < letters.len; bit++)
			if (entry->rights >> bit & 1)
				jmap_add(list, json_stringn(&AT(letters, bit), 1));
		jmap_put(*ret_rights,
			arena_printf(&call->op->arena, "%s" SLICE_FMT,
				entry->is_negative ? "-" : "", SLICE_ARG(entry->name)),
			list);
	}
	return NULL;
}

static json_t *usage_json(uint64_t used, uint64_t limit)
{
	return json_pack("{sI so}", "used", (json_int_t)used, "max",
		limit ? json_integer((json_int_t)MIN_OF(limit, (uint64_t)JMAP_INT_MAX))
		      : json_null());
}

/* *inout_quotas caches the account's quotas, which are read for the first folder that may show
 * them. */
static struct error *add_quotas(struct jmap_call *call, const struct jmap_mailbox *mailbox,
	struct slice owner, json_t **inout_quotas)
{
	struct access_quota_root root;
	struct quota quota;
	bool may_read = access_allows(&mailbox->access, ACCESS_READ);
	if (may_read && !*inout_quotas) {
		TRY(access_quota_root_of(call->op, call->user->who, &mailbox->access, &root));
		TRY(access_quota(call->op, call->user->who, &root, &quota));
		*inout_quotas = jmap_keep(
			call, json_pack("{s{so so}}",
				      arena_printf(&call->op->arena, "#private&" SLICE_FMT,
					      SLICE_ARG(owner)),
				      "Storage", usage_json(quota.used_bytes, quota.limit_bytes),
				      "Message", usage_json(quota.used_count, quota.limit_count)));
	}
	jmap_put(mailbox->object, "quotas", may_read ? json_incref(*inout_quotas) : json_object());
	return NULL;
}

struct error *james_mailboxes_extend(struct jmap_call *call, const struct jmap_mailboxes *list)
{
	const bool has_namespace = is_wanted(call, &james_shares_capability, "namespace");
	const bool has_rights = is_wanted(call, &james_shares_capability, "rights");
	const bool has_quotas = is_wanted(call, &james_quota_capability, "quotas");
	const bool is_own = principal_owns(call->user->who, call->account);
	struct slice owner = call->user->address;
	json_t *rights, *quotas = NULL;
	if (!is_own && (has_namespace || has_quotas))
		TRY(account_address(call->op, call->service->accounts, call->account, &owner));
	for (const struct jmap_mailbox *m = list->items; m < list->items + list->count; m++) {
		if (has_namespace)
			jmap_put(m->object, "namespace",
				is_own ? json_string("Personal")
				       : json_sprintf(
						 "Delegated[" SLICE_FMT "]", SLICE_ARG(owner)));
		if (has_rights) {
			TRY(read_rights(call, m, &rights));
			jmap_put(m->object, "rights", json_incref(rights));
		}
		if (has_quotas)
			TRY(add_quotas(call, m, owner, &quotas));
	}
	return NULL;
}

/* ---- Changing ---- */

static struct error *bad_rights(struct jmap_call *call, const char *why)
{
	return jmap_fail_property(call, "sharedWith", "%s", why);
}

static struct error *add_change(
	struct jmap_call *call, json_t *changes, const char *grantee, const json_t *list)
{
	unsigned rights = 0;
	if (!grantee || !*grantee || (!json_is_array(list) && !json_is_null(list)))
		return bad_rights(call, "sharedWith must map names to arrays of rights");
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct slice letter = json_slice(json_array_get(list, i));
		size_t bit =
			letter.len == 1 ? slice_find_char(letters, AT(letter, 0)) : letters.len;
		if (bit == letters.len)
			return bad_rights(call, "A right must be one of the letters lrswipkxtea");
		rights |= 1U << bit;
	}
	jmap_put(changes, grantee, json_integer(rights));
	return json_object_size(changes) > 2 * (size_t)ACL_ENTRIES_MAX
		       ? bad_rights(call, "sharedWith has too many names")
		       : NULL;
}

/* Adds the changes that replace the whole ACL by `wanted`. The removals come first, so that a
 * grantee whom `wanted` names in another spelling ends up with the rights. */
static struct error *add_replacement(
	struct jmap_call *call, const struct jmap_mailbox *mailbox, json_t *changes, json_t *wanted)
{
	const char *grantee;
	json_t *present, *list;
	if (!json_is_object(wanted) && !json_is_null(wanted))
		return bad_rights(call, "sharedWith must be an object");
	TRY(read_rights(call, mailbox, &present));
	json_object_foreach (present, grantee, list)
		if (!json_object_get(wanted, grantee))
			jmap_put(changes, grantee, json_integer(0));
	json_object_foreach (wanted, grantee, list)
		if (!json_equal(list, json_object_get(present, grantee)))
			TRY(add_change(call, changes, grantee, list));
	return NULL;
}

static struct access_grantee grantee_of(const char *name)
{
	return (struct access_grantee){slice_from_cstr(name + (*name == '-')), *name == '-'};
}

static struct error *check_grantees(
	struct jmap_call *call, const struct jmap_mailbox *mailbox, json_t *changes)
{
	const struct access_mailbox new_one = {.owner = call->account, .rights = RIGHTS_ALL};
	const char *name;
	json_t *rights;
	if (!mailbox && !principal_owns(call->user->who, call->account))
		return jmap_fail(call, "forbidden", "Only the owner can share a new Mailbox");
	if (mailbox)
		TRY(access_check(call->op, &mailbox->access, ACCESS_ADMINISTER));
	json_object_foreach (changes, name, rights) {
		unsigned always;
		bool is_possible = true;
		if (json_integer_value(rights))
			TRY(access_grantable(call->op, call->user->who,
				mailbox ? &mailbox->access : &new_one, grantee_of(name), &always,
				&is_possible));
		if (!is_possible)
			return jmap_fail(call, "forbidden", "%s cannot be given rights", name);
	}
	return NULL;
}

struct error *james_rights_take(struct jmap_call *call, const struct jmap_mailbox *mailbox,
	json_t *patch, json_t **ret_changes)
{
	json_t *changes = jmap_keep(call, json_object()), *value;
	const char *path;
	void *next;
	*ret_changes = NULL;
	if (!jmap_is_using(call, james_shares_capability.uri))
		return NULL;
	json_object_foreach_safe(patch, next, path, value)
	{
		struct slice rest = slice_from_cstr(path), property;
		if (!slice_split(&rest, '/', &property) ||
			(!slice_equal(property, SLICE("sharedWith")) &&
				!slice_equal(property, SLICE("rights"))))
			continue;
		TRY(rest.ptr ? add_change(call, changes, jmap_pointer_token(&call->op->arena, rest),
				       value)
			     : add_replacement(call, mailbox, changes, value));
		json_object_del(patch, path);
	}
	if (!json_object_size(changes))
		return NULL;
	*ret_changes = changes;
	return check_grantees(call, mailbox, changes);
}

struct error *james_rights_apply(struct jmap_call *call, const struct jmap_mailbox *mailbox,
	json_t *changes, bool *inout_has_committed)
{
	const char *name;
	json_t *rights;
	json_object_foreach (changes, name, rights) {
		TRY(access_change_acl(call->op, call->user->who, &mailbox->access, &mailbox->status,
			grantee_of(name), ACL_REPLACE, (unsigned)json_integer_value(rights)));
		*inout_has_committed = true;
	}
	return NULL;
}
