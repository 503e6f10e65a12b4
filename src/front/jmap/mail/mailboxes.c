/* Builds Mailbox objects, and answers Mailbox/get. The folder list, the rights and the sort order
 * come from the mail store, and the counts and the state come from the catalog. IMAP allows what
 * JMAP does not: folders whose parent was deleted, and several folders with one special use. So a
 * Mailbox's parent is its nearest listed ancestor, and each role goes to one folder. */

#include "front/jmap/mail/mailboxes.h"

#include <xxhash.h>

#include "users/access/metadata.h"
#include "users/access/sharing.h"
#include "base/hash_map.h"
#include "front/jmap/core/get.h"
#include "front/jmap/james/mailboxes.h"
#include "front/jmap/mail/methods.h"
#include "front/jmap/mail/state.h"
#include "mail/store/folders/special_use.h"
#include "users/access/whole_account.h"

/* The JMAP role for each special use. A folder with several special uses gets the first of their
 * roles, in this order, that no older folder takes. */
static const struct {
	uint32_t use;
	const char *role;
} roles[] = {{SPECIAL_DRAFTS, "drafts"}, {SPECIAL_SENT, "sent"}, {SPECIAL_TRASH, "trash"},
	{SPECIAL_JUNK, "junk"}, {SPECIAL_ARCHIVE, "archive"}, {SPECIAL_FLAGGED, "flagged"},
	{SPECIAL_ALL, "all"}, {SPECIAL_IMPORTANT, "important"}, {SPECIAL_MEMOS, "memos"},
	{SPECIAL_SCHEDULED, "scheduled"}, {SPECIAL_SNOOZED, "snoozed"}, {SPECIAL_OUTBOX, "outbox"},
	{SPECIAL_TEMPLATES, "templates"}};

uint32_t jmap_role_use(struct slice role)
{
	for (size_t i = 0; i < ARRAY_SIZE(roles); i++)
		if (slice_equal(role, slice_from_cstr(roles[i].role)))
			return roles[i].use;
	return 0;
}

struct slice jmap_subscription_name(
	struct arena *arena, const struct jmap_mailboxes *list, struct slice path)
{
	struct buf name = buf_in(arena);
	buf_append(&name, list->prefix);
	buf_append(&name, path);
	return buf_as_slice(&name);
}

const struct jmap_mailbox *jmap_mailbox_find(const struct jmap_mailboxes *list, const char *id)
{
	struct uuid uuid;
	if (!jmap_id_parse(id, JMAP_MAILBOX, &uuid))
		return NULL;
	for (size_t i = 0; i < list->count; i++)
		if (uuid_equal(list->items[i].status.id.uuid, uuid))
			return &list->items[i];
	return NULL;
}

/* Returns the length of the parent's path, or 0 for a top-level folder. */
static size_t parent_length(struct slice path)
{
	const char *slash = memrchr(path.ptr, '/', path.len);
	return slash ? (size_t)(slash - path.ptr) : 0;
}

static void link_parents(struct jmap_mailboxes *list)
{
	struct hash_map by_path = {0};
	for (size_t i = 0; i < list->count; i++) {
		struct jmap_mailbox *mailbox = &list->items[i];
		struct slice path = mailbox->status.path;
		hash_map_put(&by_path, path, mailbox);
		while (!mailbox->parent && (path.len = parent_length(path))) {
			mailbox->parent = hash_map_find(&by_path, path);
			mailbox->lacks_direct_parent |= !mailbox->parent;
		}
	}
	hash_map_done(&by_path);
}

/* Gives each role to the oldest folder that has its special use and no role yet. IMAP lets several
 * folders have one special use, but a JMAP role must be unique. */
static void assign_roles(struct jmap_mailboxes *list)
{
	for (size_t k = 0; k < ARRAY_SIZE(roles); k++) {
		struct jmap_mailbox *oldest = NULL;
		for (struct jmap_mailbox *m = list->items; m < list->items + list->count; m++)
			if ((m->status.special_use & roles[k].use) && !m->use &&
				!m->access.is_inbox &&
				(!oldest || uuid_compare(
						    m->status.id.uuid, oldest->status.id.uuid) < 0))
				oldest = m;
		if (oldest)
			oldest->use = roles[k].use;
	}
}

static const char *role_of(const struct jmap_mailbox *mailbox)
{
	for (size_t i = 0; i < ARRAY_SIZE(roles); i++)
		if (mailbox->use == roles[i].use)
			return roles[i].role;
	return mailbox->access.is_inbox ? "inbox" : NULL;
}

/* Returns the Mailbox's name, normally the last part of its path. For the owner, the name also
 * includes deleted parents, as in "deleted/child", so that siblings keep distinct names. */
static struct slice name_of(const struct jmap_mailbox *mailbox, bool is_own)
{
	const struct slice path = mailbox->status.path;
	size_t above = is_own ? mailbox->parent ? mailbox->parent->status.path.len : 0
			      : parent_length(path);
	return slice_from(path, above ? above + 1 : 0);
}

static json_t *rights_of(const struct access_mailbox *access)
{
	const uint16_t flags = access_settable_flags(access);
	return json_pack("{sb sb sb sb sb sb sb sb sb}", "mayReadItems",
		access_allows(access, ACCESS_READ), "mayAddItems",
		access_allows(access, ACCESS_APPEND), "mayRemoveItems",
		access_allows(access, ACCESS_REMOVE), "maySetSeen", (flags & FLAG_SEEN) != 0,
		"maySetKeywords", access_allows(access, ACCESS_SET_KEYWORDS), "mayCreateChild",
		access_allows(access, ACCESS_CREATE), "mayRename",
		!access->is_inbox && access_allows(access, ACCESS_RENAME), "mayDelete",
		!access->is_inbox && access_allows(access, ACCESS_DELETE), "maySubmit",
		access_allows(access, ACCESS_POST));
}

static uint32_t sort_order_of(struct arena *arena, const struct access_metadata *metadata,
	const struct access_mailbox *access)
{
	const struct metadata_list entries = access_metadata_of(arena, metadata, access);
	uint32_t order;
	for (size_t i = 0; i < entries.count; i++)
		if (slice_equal(entries.items[i].name, SLICE(JMAP_SORT_ORDER_ENTRY)) &&
			slice_parse_u32(entries.items[i].value, &order) && order <= INT32_MAX)
			return order;
	return 0;
}

static struct error *read_subscriptions(struct jmap_call *call, struct jmap_mailboxes *list)
{
	struct op *op = call->op;
	struct slice *names;
	struct hash_map subscribed = {0};
	size_t count;
	TRY(access_name_prefix(op, call->user->who, call->account, &list->prefix));
	TRY(access_subscriptions_in(op, call->user->who, call->account, &names, &count));
	for (size_t i = 0; i < count; i++)
		hash_map_put(&subscribed, names[i], list);
	for (size_t i = 0; i < list->count; i++)
		list->items[i].status.is_subscribed = hash_map_find(&subscribed,
			jmap_subscription_name(&op->arena, list, list->items[i].status.path));
	hash_map_done(&subscribed);
	return NULL;
}

void jmap_mailboxes_done(struct jmap_mailboxes *list)
{
	json_decref(list->objects);
}

static struct error *read_list(
	struct jmap_call *call, struct mailbox_choice choice, struct jmap_mailboxes *ret_list)
{
	struct op *op = call->op;
	const bool is_own = principal_owns(call->user->who, call->account);
	struct mailbox_list folders;
	struct access_mailbox *access;
	struct access_metadata metadata;
	TRY(access_list_chosen(op, call->user->who, call->account, choice, &folders, &access));
	TRY(access_metadata_read(op, call->user->who, &metadata));
	jmap_mailboxes_done(ret_list);
	*ret_list = (struct jmap_mailboxes){
		ARENA_ARRAY(&op->arena, struct jmap_mailbox, folders.count + 1), folders.count,
		.objects = json_array()};
	for (size_t i = 0; i < folders.count; i++)
		ret_list->items[i] = (struct jmap_mailbox){folders.items[i], access[i]};
	if (!is_own)
		TRY(read_subscriptions(call, ret_list));
	link_parents(ret_list);
	assign_roles(ret_list);
	for (struct jmap_mailbox *m = ret_list->items; m < ret_list->items + folders.count; m++) {
		m->object = json_pack("{so so so ss? si so sb}", "id",
			jmap_id_json(JMAP_MAILBOX, m->status.id.uuid), "name",
			jmap_text(name_of(m, is_own)), "parentId",
			m->parent ? jmap_id_json(JMAP_MAILBOX, m->parent->status.id.uuid)
				  : json_null(),
			"role", role_of(m), "sortOrder",
			(int)sort_order_of(&op->arena, &metadata, &m->access), "myRights",
			rights_of(&m->access), "isSubscribed", m->status.is_subscribed);
		jmap_add(ret_list->objects, m->object);
	}
	return NULL;
}

struct error *jmap_mailboxes_read(struct jmap_call *call, struct jmap_mailboxes *ret_list)
{
	return read_list(call, (struct mailbox_choice){0}, ret_list);
}

static int add_to_digest(const char *text, size_t size, void *digest)
{
	*(uint64_t *)digest = XXH3_64bits_withSeed(text, size, *(uint64_t *)digest);
	return 0;
}

/* Returns the Mailbox state. In another user's account, a hash of all Mailbox objects is mixed into
 * `basis`, because the catalog has no history of this user's rights and subscriptions. When they
 * change, the old state no longer compares with the new one, and the client reads all Mailboxes
 * again. */
static struct catalog_state state_of(
	const struct jmap_call *call, const struct jmap_mailboxes *list, struct catalog_state state)
{
	for (size_t i = 0; i < list->count && !principal_owns(call->user->who, call->account); i++)
		json_dump_callback(
			list->items[i].object, add_to_digest, &state.basis, JSON_COMPACT);
	return state;
}

struct error *jmap_mailbox_state(struct jmap_call *call, void *context, const char **ret_state)
{
	AUTO_MAILBOXES list = {0};
	struct catalog_state state;
	TRY(jmap_catalog_read_state(call, call->account, &state));
	if (!principal_owns(call->user->who, call->account))
		TRY(jmap_mailboxes_read(call, &list));
	*ret_state = jmap_state_text(&call->op->arena, state_of(call, &list, state));
	return NULL;
}

static void add_counts(const struct catalog *catalog, const struct jmap_mailboxes *list)
{
	for (size_t i = 0; i < list->count; i++) {
		const struct catalog_folder *folder =
			catalog_folder(catalog, list->items[i].status.id);
		const struct catalog_counts counts =
			folder ? folder->counts : (struct catalog_counts){0};
		json_t *object = list->items[i].object;
		jmap_put(object, "totalEmails", json_integer(counts.messages));
		jmap_put(object, "unreadEmails", json_integer(counts.unread_messages));
		jmap_put(object, "totalThreads", json_integer(counts.threads));
		jmap_put(object, "unreadThreads", json_integer(counts.unread_threads));
	}
}

struct error *jmap_mailboxes_open(struct jmap_call *call, struct mailbox_choice choice,
	struct catalog **ret_catalog, struct jmap_mailboxes *ret_list,
	struct catalog_state *ret_state)
{
	const bool is_own = principal_owns(call->user->who, call->account);
	TRY(jmap_catalog_open(call, call->account, ret_catalog));
	TRY(read_list(call, is_own ? choice : (struct mailbox_choice){0}, ret_list));
	*ret_state = state_of(call, ret_list, catalog_state(*ret_catalog));
	add_counts(*ret_catalog, ret_list);
	return NULL;
}

struct error *jmap_mailboxes_read_chosen(
	struct jmap_call *call, struct mailbox_choice choice, struct jmap_mailboxes *ret_list)
{
	AUTO_CATALOG *catalog = NULL;
	if (!ID_IS_NIL(choice.subject))
		TRY(jmap_catalog_open(call, call->account, &catalog));
	TRY(read_list(call, choice, ret_list));
	if (catalog)
		add_counts(catalog, ret_list);
	return NULL;
}

/* Only the account's owner needs this check. For any other user, the state includes a hash of the
 * Mailbox list, so no listed Mailbox is newer than the state. */
bool jmap_mailbox_is_newer(const struct jmap_call *call, const struct jmap_mailbox *mailbox,
	struct catalog_state state)
{
	return principal_owns(call->user->who, call->account) &&
	       mailbox->status.created_modseq > state.modseq;
}

/* Chooses the folders that Mailbox/get must read. After a delivery or a move, a client asks for
 * only one or two ids, and the whole list is then not needed. */
static struct mailbox_choice choose_by_ids(const json_t *ids)
{
	struct mailbox_choice choice = {.is_near = true};
	struct mailbox_id *const chosen[] = {&choice.subject, &choice.other};
	bool is_few = ids && json_array_size(ids) <= ARRAY_SIZE(chosen);
	for (size_t i = 0; is_few && i < json_array_size(ids); i++)
		is_few = jmap_id_parse(
			json_string_value(json_array_get(ids, i)), JMAP_MAILBOX, &chosen[i]->uuid);
	return is_few ? choice : (struct mailbox_choice){0};
}

struct error *jmap_mailbox_get(struct jmap_call *call)
{
	AUTO_CATALOG *catalog = NULL;
	AUTO_MAILBOXES list = {0};
	struct catalog_state state;
	json_t *ids;
	TRY(jmap_get_ids(call, &ids));
	TRY(jmap_mailboxes_open(call, choose_by_ids(ids), &catalog, &list, &state));
	TRY(james_mailboxes_extend(call, &list));
	json_auto_t *objects = json_array();
	for (size_t i = 0; i < list.count; i++)
		if (!jmap_mailbox_is_newer(call, &list.items[i], state))
			jmap_add(objects, json_incref(list.items[i].object));
	return jmap_get_from(call,
		"id name parentId role sortOrder myRights isSubscribed " JMAP_MAILBOX_COUNTS
		" " JAMES_MAILBOX_PROPERTIES,
		jmap_state_text(&call->op->arena, state), objects);
}
