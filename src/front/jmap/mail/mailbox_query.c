/* Mailbox/changes, Mailbox/query and Mailbox/queryChanges (RFC 8621 sections 2.2 to 2.4). */

#include "base/json_text.h"
#include "front/jmap/mail/mailboxes.h"
#include "front/jmap/mail/methods.h"
#include "front/jmap/mail/state.h"

/* ---- Changes ---- */

static int compare_changes(const void *left, const void *right)
{
	return uuid_compare(((const struct change *)left)->id, ((const struct change *)right)->id);
}

static struct change *find_change(struct change_list list, const struct jmap_mailbox *mailbox)
{
	const struct change key = {mailbox->status.id.uuid};
	return list.count ? bsearch(&key, list.items, list.count, sizeof(key), compare_changes)
			  : NULL;
}

/* Can a change of another folder, or of a subscription, have changed this Mailbox? */
static bool is_changed_by_others(const struct jmap_mailbox *mailbox, const struct jmap_delta *delta)
{
	const struct catalog_changes *found = &delta->found;
	const struct change *parent =
		mailbox->parent ? find_change(found->folders, mailbox->parent) : NULL;
	if (parent && parent->kind == CHANGE_CREATED)
		return true;
	for (size_t i = 0; i < found->subscription_count; i++)
		if (slice_equal(found->subscriptions[i], mailbox->status.path))
			return true;
	return (mailbox->lacks_direct_parent && found->has_deleted_folder) ||
	       (mailbox->status.special_use && found->has_changed_special_use);
}

/* Returns false if is_changed_by_others() holds for no Mailbox, so the list need not be read. */
static bool may_change_others(const struct catalog_changes *found)
{
	for (size_t i = 0; i < found->folders.count; i++)
		if (found->folders.items[i].kind == CHANGE_CREATED)
			return true;
	return found->subscription_count || found->has_deleted_folder ||
	       found->has_changed_special_use;
}

static struct change_list mailbox_changes(
	struct jmap_call *call, const struct jmap_mailboxes *list, const struct jmap_delta *delta)
{
	const struct change_list found = delta->found.folders;
	struct change_list all = {
		ARENA_ARRAY(&call->op->arena, struct change, found.count + list->count + 1)};
	for (size_t i = 0; i < found.count; i++)
		all.items[all.count++] = found.items[i];
	const struct change_list copied = all;
	for (size_t i = 0; i < list->count; i++) {
		struct change *change = find_change(copied, &list->items[i]);
		if (list->items[i].status.created_modseq > delta->until ||
			!is_changed_by_others(&list->items[i], delta))
			continue;
		if (change)
			change->only_counts = false;
		else
			all.items[all.count++] =
				(struct change){list->items[i].status.id.uuid, CHANGE_UPDATED};
	}
	qsort(all.items, all.count, sizeof(*all.items), compare_changes);
	return all;
}

struct error *jmap_mailbox_changes(struct jmap_call *call)
{
	AUTO_CATALOG *catalog = NULL;
	AUTO_MAILBOXES list = {0};
	struct catalog_state state;
	struct jmap_changes changes;
	struct jmap_delta delta;
	TRY(jmap_changes_begin(call, &changes));
	const bool is_own = principal_owns(call->user->who, call->account);
	TRY(is_own ? jmap_catalog_open(call, call->account, &catalog)
		   : jmap_mailboxes_open(
			     call, (struct mailbox_choice){0}, &catalog, &list, &state));
	if (is_own)
		state = catalog_state(catalog);
	TRY(jmap_delta_find(call, catalog, state, changes.old_state, &delta));
	if (is_own && may_change_others(&delta.found))
		TRY(jmap_mailboxes_read(call, &list));
	const struct change_list all = mailbox_changes(call, &list, &delta);
	bool only_counts = all.count > 0;
	for (size_t i = 0; i < all.count; i++)
		only_counts &= all.items[i].only_counts;
	jmap_delta_reply(call, catalog, &delta, JMAP_MAILBOX, all, &changes);
	jmap_put(call->result, "updatedProperties",
		only_counts ? jmap_words(JMAP_MAILBOX_COUNTS) : json_null());
	return NULL;
}

/* ---- Queries ---- */

struct mailbox_query {
	struct jmap_call *call;
	const struct jmap_mailboxes *list;
	struct jmap_filter *filter;
	struct jmap_sort sort;
	bool sorts_as_tree, filters_as_tree;
};

static struct error *read_condition(struct jmap_call *call, void *context, struct jmap_filter *leaf)
{
	const char *name = leaf->property;
	const bool is_text = jmap_is_listed("parentId role name", name);
	if (!is_text && !jmap_is_listed("hasAnyRole isSubscribed", name))
		return jmap_fail(call, "unsupportedFilter", "Cannot filter by %s", name);
	const bool is_absent = json_is_null(leaf->value) && jmap_is_listed("parentId role", name);
	if (!is_absent && (is_text ? !json_is_string(leaf->value) : !json_is_boolean(leaf->value)))
		return jmap_fail(call, "invalidArguments", "The filter's %s is invalid", name);
	if (!is_absent && strcmp(name, "parentId") == 0)
		leaf->value = jmap_keep(
			call, json_string(jmap_resolve_id(call, json_string_value(leaf->value))));
	leaf->compiled = &call->op->arena;
	return NULL;
}

static bool matches(const struct jmap_filter *leaf, const void *object)
{
	const json_t *value = json_object_get(object, leaf->property);
	if (strcmp(leaf->property, "name") == 0)
		return jmap_text_contains(
			leaf->compiled, json_slice(value), json_slice(leaf->value));
	if (strcmp(leaf->property, "hasAnyRole") == 0)
		return (jmap_member(object, "role") != NULL) == json_is_true(leaf->value);
	return json_equal(value, leaf->value);
}

static struct error *query_read(struct mailbox_query *q)
{
	TRY(jmap_argument_bool(q->call, "sortAsTree", &q->sorts_as_tree));
	TRY(jmap_argument_bool(q->call, "filterAsTree", &q->filters_as_tree));
	TRY(jmap_sort_read(q->call, "sortOrder name", &q->sort));
	return jmap_filter_read(q->call, read_condition, NULL, &q->filter);
}

static void add_subtree(json_t *ordered, const json_t *children, const char *parent_id)
{
	const json_t *siblings = json_object_get(children, parent_id);
	for (size_t i = 0; i < json_array_size(siblings); i++) {
		jmap_add(ordered, json_incref(json_array_get(siblings, i)));
		add_subtree(ordered, children, json_member_text(json_array_get(siblings, i), "id"));
	}
}

/* Puts each Mailbox before its children, and keeps the order of siblings. */
static void order_as_tree(json_t *objects)
{
	json_auto_t *children = json_object();
	for (size_t i = 0; i < json_array_size(objects); i++) {
		json_t *object = json_array_get(objects, i);
		if (!json_object_get(children, json_member_text(object, "parentId")))
			jmap_put(children, json_member_text(object, "parentId"), json_array());
		jmap_add(json_object_get(children, json_member_text(object, "parentId")),
			json_incref(object));
	}
	json_array_clear(objects);
	add_subtree(objects, children, "");
}

static struct jmap_results query_run(struct mailbox_query *q, struct catalog_state state)
{
	json_auto_t *all = json_copy(q->list->objects);
	json_auto_t *matching = json_object();
	json_t *results = jmap_keep(q->call, json_array());
	for (size_t i = 0; i < q->list->count; i++) {
		json_t *object = q->list->items[i].object;
		if (q->filters_as_tree && q->list->items[i].parent &&
			!json_object_get(matching, json_member_text(object, "parentId")))
			continue;
		if (!jmap_mailbox_is_newer(q->call, &q->list->items[i], state) &&
			jmap_filter_matches(q->filter, matches, object))
			jmap_put(matching, json_member_text(object, "id"), json_true());
	}
	jmap_sort_objects(q->call, &q->sort, all);
	if (q->sorts_as_tree)
		order_as_tree(all);
	for (size_t i = 0; i < json_array_size(all); i++)
		if (json_object_get(matching, json_member_text(json_array_get(all, i), "id")))
			jmap_add(results, json_incref(json_array_get(all, i)));
	return jmap_results_of(results, jmap_state_text(&q->call->op->arena, state));
}

/* Returns true for a filter that is one condition on the role. Only INBOX and the folders with a
 * special use can match it. */
static bool requires_role(const struct jmap_filter *filter)
{
	if (filter->kind == JMAP_AND && filter->first && !filter->first->next)
		return requires_role(filter->first);
	return filter->kind == JMAP_CONDITION &&
	       ((strcmp(filter->property, "role") == 0 && json_is_string(filter->value)) ||
		       (strcmp(filter->property, "hasAnyRole") == 0 &&
			       json_is_true(filter->value)));
}

struct error *jmap_mailbox_query(struct jmap_call *call)
{
	AUTO_CATALOG *catalog = NULL;
	AUTO_MAILBOXES list = {0};
	struct mailbox_query q = {call, &list};
	struct jmap_window window;
	struct catalog_state state;
	TRY(jmap_window_read(call, &window));
	TRY(query_read(&q));
	const struct mailbox_choice choice = {
		.is_near = requires_role(q.filter) && !q.sorts_as_tree && !q.filters_as_tree};
	TRY(jmap_mailboxes_open(call, choice, &catalog, &list, &state));
	const struct jmap_results results = query_run(&q, state);
	return jmap_query_reply(call, &window, &results);
}

/* May the Mailbox's position in the results have changed? With sortAsTree or filterAsTree, a change
 * of an ancestor counts too. */
static bool may_have_moved(
	const struct mailbox_query *q, const struct jmap_mailbox *mailbox, struct change_list all)
{
	for (; mailbox; mailbox = q->sorts_as_tree || q->filters_as_tree ? mailbox->parent : NULL) {
		const struct change *change = find_change(all, mailbox);
		if (change && !change->only_counts)
			return true;
	}
	return false;
}

struct error *jmap_mailbox_query_changes(struct jmap_call *call)
{
	AUTO_CATALOG *catalog = NULL;
	AUTO_MAILBOXES list = {0};
	struct mailbox_query q = {call, &list};
	struct catalog_state state;
	struct jmap_changes changes;
	struct jmap_delta delta;
	TRY(jmap_query_changes_begin(call, &changes));
	TRY(query_read(&q));
	TRY(jmap_mailboxes_open(call, (struct mailbox_choice){0}, &catalog, &list, &state));
	TRY(jmap_delta_find_whole(call, catalog, state, changes.old_state, &delta));
	const struct change_list all = mailbox_changes(call, &list, &delta);
	for (size_t i = 0; i < all.count; i++)
		if (all.items[i].kind == CHANGE_DESTROYED)
			jmap_add(changes.destroyed, jmap_id_json(JMAP_MAILBOX, all.items[i].id));
	for (size_t i = 0; i < list.count; i++)
		if (may_have_moved(&q, &list.items[i], all))
			jmap_add(changes.updated,
				jmap_id_json(JMAP_MAILBOX, list.items[i].status.id.uuid));
	const struct jmap_results results = query_run(&q, state);
	return jmap_query_changes_reply(call, &changes, &results);
}
