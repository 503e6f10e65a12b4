/* Mailbox/set (RFC 8621 section 2.5). The name, the role and sort order, and the subscription are
 * separate commits, so everything is checked before the first. */

#include "users/access/folders.h"
#include "users/access/metadata.h"
#include "users/access/sharing.h"
#include "format/text/charset.h"
#include "front/jmap/core/set.h"
#include "front/jmap/james/mailboxes.h"
#include "front/jmap/mail/mailboxes.h"
#include "front/jmap/mail/methods.h"

#define WRITABLE "name parentId role sortOrder isSubscribed"

struct edit {
	struct jmap_call *call;
	struct jmap_mailboxes list;
	const struct jmap_mailbox *old; /* NULL: the Mailbox is new */
	json_t *before, *after;
	/* The following members are what the client's properties ask for. */
	struct slice path;
	uint32_t use, sort_order;
	bool is_subscribed;
	json_t *rights; /* from james_rights_take() */
	bool has_committed;
};

static void edit_done(struct edit *e)
{
	jmap_mailboxes_done(&e->list);
	json_decref(e->before);
}

#define AUTO_EDIT __attribute__((cleanup(edit_done))) struct edit

static bool is_changed(const struct edit *e, const char *name)
{
	const json_t *before = jmap_member(e->before, name);
	const json_t *after = jmap_member(e->after, name);
	return before != after && !json_equal(before, after);
}

/* The result is nil if the text is not a Mailbox id. */
static struct mailbox_id id_of(const char *text)
{
	struct mailbox_id id;
	return jmap_id_parse(text, JMAP_MAILBOX, &id.uuid) ? id : (struct mailbox_id){0};
}

/* Reads only the Mailboxes that an edit of `subject` can concern. `asked` may name a new parent. */
static struct error *read_list(struct edit *e, struct mailbox_id subject, const json_t *asked)
{
	const char *parent =
		jmap_resolve_id(e->call, json_string_value(json_object_get(asked, "parentId")));
	return jmap_mailboxes_read_chosen(e->call,
		(struct mailbox_choice){
			.is_near = true, .subject = subject, .other = id_of(parent)},
		&e->list);
}

/* ---- Checking ---- */

static struct error *read_name(struct edit *e, struct slice *ret_name)
{
	const struct slice given = json_slice(json_object_get(e->after, "name"));
	*ret_name = given;
	if (e->old && !is_changed(e, "name"))
		return NULL;
	if (!given.len || given.len > JMAP_MAILBOX_NAME_MAX ||
		!utf8_to_nfc(&e->call->op->arena, given, ret_name))
		return jmap_fail_property(e->call, "name",
			"name must be a string of 1 to %d octets", JMAP_MAILBOX_NAME_MAX);
	if (slice_find_char(given, '/') < given.len)
		return jmap_fail_property(e->call, "name", "name must not contain a slash");
	return NULL;
}

static struct error *read_path(struct edit *e)
{
	const json_t *parent_id = jmap_member(e->after, "parentId");
	const struct jmap_mailbox *parent =
		jmap_mailbox_find(&e->list, jmap_resolve_id(e->call, json_string_value(parent_id)));
	struct buf path = buf_in(&e->call->op->arena);
	struct slice name;
	if (e->old && !is_changed(e, "name") && !is_changed(e, "parentId")) {
		e->path = e->old->status.path;
		return NULL;
	}
	TRY(read_name(e, &name));
	if (parent_id && !parent)
		return jmap_fail_property(e->call, "parentId", "No such Mailbox");
	for (const struct jmap_mailbox *above = parent; above; above = above->parent)
		if (above == e->old)
			return jmap_fail_property(
				e->call, "parentId", "A Mailbox cannot be moved below itself");
	if (!parent && !principal_owns(e->call->user->who, e->call->account))
		return jmap_fail(
			e->call, "forbidden", "Only the owner can have a Mailbox at the top");
	if (!parent && path_is_reserved(name))
		return jmap_fail_property(
			e->call, "name", "This name is reserved for shared Mailboxes");
	if (e->old && e->old->access.is_inbox)
		return jmap_fail(e->call, "forbidden", "The inbox cannot be renamed or moved");
	if (parent)
		buf_printf(&path, SLICE_FMT "/", SLICE_ARG(parent->status.path));
	buf_append(&path, name);
	e->path = buf_as_slice(&path);
	return NULL;
}

static struct error *read_role(struct edit *e)
{
	const json_t *role = jmap_member(e->after, "role");
	e->use = jmap_role_use(json_slice(role));
	if (!is_changed(e, "role"))
		return NULL;
	if (!principal_owns(e->call->user->who, e->call->account))
		return jmap_fail(e->call, "forbidden", "Only the owner can set a role");
	if (e->old && e->old->access.is_inbox)
		return jmap_fail_property(e->call, "role", "The inbox's role cannot be changed");
	for (size_t i = 0; role && i < e->list.count; i++)
		if (json_equal(json_object_get(e->list.items[i].object, "role"), role))
			return jmap_fail_property(e->call, "role", "Another Mailbox has this role");
	return role && !e->use ? jmap_fail_property(e->call, "role", "Unsupported role") : NULL;
}

static struct error *read_properties(struct edit *e)
{
	const json_t *order = jmap_member(e->after, "sortOrder");
	const json_t *subscribed = jmap_member(e->after, "isSubscribed");
	TRY(jmap_check_writable(e->call, e->before, e->after, WRITABLE));
	if (order && (!jmap_is_unsigned(order) || json_integer_value(order) > INT32_MAX))
		return jmap_fail_property(
			e->call, "sortOrder", "sortOrder must be between 0 and 2^31 - 1");
	if (subscribed && !json_is_boolean(subscribed))
		return jmap_fail_property(
			e->call, "isSubscribed", "isSubscribed must be true or false");
	e->sort_order = (uint32_t)json_integer_value(order);
	e->is_subscribed = !json_is_false(subscribed);
	TRY(read_role(e));
	return read_path(e);
}

/* ---- Committing ---- */

/* Records the result of one commit. A failure after an earlier commit leaves the Mailbox partly
 * changed, and so becomes ERR_UNCERTAIN. */
static struct error *committed(struct edit *e, struct error *err)
{
	struct op *op = e->call->op;
	if (err && e->has_committed)
		return op_fail(op, ERR_UNCERTAIN, "a mailbox was changed only in part: %s",
			error_chain(&op->arena, err));
	e->has_committed |= !err;
	return err;
}

static struct error *explain_name(struct edit *e, struct error *err)
{
	if (!err || (err->kind != ERR_EXISTS && err->kind != ERR_INVALID))
		return err;
	struct mailbox_list siblings = {0};
	if (err->kind == ERR_EXISTS)
		TRY(access_list_chosen(e->call->op, e->call->user->who, e->call->account,
			(struct mailbox_choice){e->path}, &siblings, NULL));
	for (size_t i = 0; i < siblings.count; i++)
		if (slice_equal(siblings.items[i].path, e->path)) {
			err = jmap_fail(
				e->call, "alreadyExists", "A sibling Mailbox has this name");
			jmap_put(e->call->failure_json, "existingId",
				jmap_id_json(JMAP_MAILBOX, siblings.items[i].id.uuid));
			return err;
		}
	return jmap_fail_property(e->call, "name", "%s", err->message);
}

static struct error *subscribe(struct edit *e, struct slice path, bool is_subscribed)
{
	struct op *op = e->call->op;
	return committed(
		e, access_subscribe(op, e->call->user->who,
			   jmap_subscription_name(&op->arena, &e->list, path), is_subscribed));
}

static struct error *store_metadata(struct edit *e, const struct jmap_mailbox *mailbox)
{
	struct op *op = e->call->op;
	const struct metadata_entry entry = {.name = SLICE(JMAP_SORT_ORDER_ENTRY),
		.value = slice_printf(&op->arena, "%u", e->sort_order),
		.is_absent = !e->sort_order};
	struct metadata_change change = {.entries = &entry,
		.count = is_changed(e, "sortOrder") &&
			 e->sort_order !=
				 json_integer_value(json_object_get(mailbox->object, "sortOrder")),
		.sets_special_use = e->old && is_changed(e, "role"),
		.special_use = e->use};
	if (!change.count && !change.sets_special_use)
		return NULL;
	return committed(
		e, access_change_metadata(op, e->call->user->who, &mailbox->access, &change));
}

/* Subscriptions are names, so they must follow a renamed subtree. */
static struct error *move_subscriptions(struct edit *e)
{
	for (const struct jmap_mailbox *m = e->list.items; m < e->list.items + e->list.count; m++) {
		const struct jmap_mailbox *above = m;
		struct buf path = buf_in(&e->call->op->arena);
		while (above && above != e->old)
			above = above->parent;
		if (!above || !m->status.is_subscribed)
			continue;
		buf_append(&path, e->path);
		buf_append(&path, slice_from(m->status.path, e->old->status.path.len));
		TRY(subscribe(e, buf_as_slice(&path), true));
		TRY(subscribe(e, m->status.path, false));
	}
	return NULL;
}

/* Reports the properties that differ from what the client asked for. */
static struct error *finish(struct edit *e, struct mailbox_id id, json_t *report)
{
	const char *name;
	json_t *value;
	struct error *err = read_list(e, id, NULL);
	if (err)
		return committed(e, err);
	const struct jmap_mailbox *now =
		jmap_mailbox_find(&e->list, jmap_id_of(JMAP_MAILBOX, id.uuid).text);
	if (!e->old)
		jmap_put(report, "id", jmap_id_json(JMAP_MAILBOX, id.uuid));
	/* Another client has already deleted the Mailbox. */
	if (!now)
		return NULL;
	TRY(store_metadata(e, now));
	/* The subscription is written only if the edit concerns it, because another client may have
	 * changed it meanwhile. */
	const bool sets_subscription = !e->old || is_changed(e, "isSubscribed") ||
				       !slice_equal(e->path, e->old->status.path);
	if (sets_subscription && e->is_subscribed != now->status.is_subscribed)
		TRY(subscribe(e, now->status.path, e->is_subscribed));
	if (e->rights)
		TRY(committed(e, james_rights_apply(e->call, now, e->rights, &e->has_committed)));
	jmap_put(now->object, "role",
		json_incref(jmap_member(e->after, "role") ? json_object_get(e->after, "role")
							  : json_null()));
	if (is_changed(e, "sortOrder"))
		jmap_put(now->object, "sortOrder", json_integer(e->sort_order));
	if (sets_subscription)
		jmap_put(now->object, "isSubscribed", json_boolean(e->is_subscribed));
	json_object_foreach (now->object, name, value) {
		const json_t *asked = json_object_get(e->after, name);
		const bool is_implied = jmap_is_listed("parentId role", name) && (asked || e->old);
		if (!is_implied && !json_equal(asked, value))
			jmap_put(report, name, json_incref(value));
	}
	return NULL;
}

static struct error *create_one(
	struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	AUTO_EDIT e = {call, .after = object};
	struct mailbox_id id;
	bool use_is_denied;
	TRY(read_list(&e, (struct mailbox_id){0}, object));
	TRY(james_rights_take(call, NULL, object, &e.rights));
	TRY(read_properties(&e));
	const struct access_name name = {
		call->account, e.path, json_slice(json_object_get(object, "name"))};
	TRY(committed(&e, explain_name(&e, access_create(call->op, call->user->who, name, e.use,
						   &id, &use_is_denied))));
	return finish(&e, id, report);
}

static struct error *find(struct edit *e, const char *id, const json_t *patch)
{
	TRY(read_list(e, id_of(id), patch));
	e->old = jmap_mailbox_find(&e->list, id);
	if (!e->old)
		return jmap_fail(e->call, "notFound", "No such Mailbox");
	e->before = json_incref(e->old->object);
	return NULL;
}

static struct error *update_one(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	AUTO_EDIT e = {call};
	TRY(find(&e, id, patch));
	TRY(james_rights_take(call, e.old, patch, &e.rights));
	TRY(jmap_patch(call, e.before, patch, &e.after));
	TRY(read_properties(&e));
	if (is_changed(&e, "sortOrder"))
		TRY(access_check(call->op, &e.old->access, ACCESS_METADATA));
	if (!slice_equal(e.path, e.old->status.path)) {
		const struct access_name to = {
			call->account, e.path, json_slice(json_object_get(e.after, "name"))};
		TRY(committed(
			&e, explain_name(&e, access_rename(call->op, call->user->who,
						     &e.old->access, e.old->status.path, to))));
		TRY(move_subscriptions(&e));
	}
	return finish(&e, e.old->status.id, report);
}

static struct error *destroy_one(struct jmap_call *call, void *context, const char *id)
{
	const bool *removes_emails = context;
	AUTO_EDIT e = {call};
	TRY(find(&e, id, NULL));
	if (e.old->access.is_inbox)
		return jmap_fail(call, "forbidden", "The inbox cannot be destroyed");
	TRY(access_check(call->op, &e.old->access, ACCESS_DELETE));
	if (e.old->status.has_children)
		return jmap_fail(call, "mailboxHasChild", "The Mailbox has a child Mailbox");
	struct error *err = (*removes_emails ? access_delete : access_delete_empty)(
		call->op, call->user->who, &e.old->access, e.old->status.path);
	if (err && err->kind == ERR_EXISTS)
		return jmap_fail(call, "mailboxHasEmail", "The Mailbox is not empty");
	TRY(committed(&e, err));
	return e.old->status.is_subscribed ? subscribe(&e, e.old->status.path, false) : NULL;
}

/* Sorts children before their parents, so that one call can destroy a whole subtree. */
static struct error *order_destroys(struct jmap_call *call, void *context, json_t *ids)
{
	AUTO_MAILBOXES list = {0};
	TRY(jmap_mailboxes_read(call, &list));
	json_auto_t *left = json_object();
	const char *id;
	json_t *value;
	for (size_t i = 0; i < json_array_size(ids); i++)
		jmap_put(left, json_string_value(json_array_get(ids, i)), json_true());
	json_array_clear(ids);
	for (size_t i = list.count; i-- > 0;) {
		json_t *known = json_object_get(list.items[i].object, "id");
		if (json_object_del(left, json_string_value(known)) == 0)
			jmap_add(ids, json_incref(known));
	}
	json_object_foreach (left, id, value)
		jmap_add(ids, json_string(id));
	return NULL;
}

struct error *jmap_mailbox_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.state = jmap_mailbox_state,
		.create = create_one,
		.update = update_one,
		.destroy = destroy_one,
		.order_destroys = order_destroys,
		.is_arena_scratch = true};
	bool removes_emails = false;
	TRY(jmap_argument_bool(call, "onDestroyRemoveEmails", &removes_emails));
	return jmap_set(call, &setter, &removes_emails);
}
