/* Lists, creates, renames and deletes folders. Folders are rows of the account's head, so a listing
 * reads only the head, and a change is planned as one commit. Creating a folder also creates its
 * missing parents, and renaming one renames its descendants. Deleting a folder marks its row, and
 * leaves an intent that removes the messages later. Renaming INBOX instead moves its messages to a
 * new folder, which may take several commits. */

#include "mail/model/acl.h"
#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "storage/engine/reserve.h"
#include "mail/store/folders/namespaces.h"
#include "mail/store/steps.h"
#include "mail/store/account/mover.h"
#include "mail/store/folders/kept.h"
#include "mail/store/folders/uidvalidity.h"

static const struct slice inbox = SLICE_INIT("INBOX");

struct slice canonical_path(struct op *op, struct slice path)
{
	if (!slice_starts_with_nocase(path, inbox) ||
		(path.len > inbox.len && AT(path, inbox.len) != '/'))
		return path;
	struct buf out = buf_in(&op->arena);
	buf_append(&out, inbox);
	buf_append(&out, slice_from(path, inbox.len));
	return buf_as_slice(&out);
}

static bool is_inbox(struct slice path)
{
	return slice_equal(path, inbox);
}

/* Control characters, line and paragraph separators (RFC 6855 3). */
static bool starts_with_forbidden_character(struct slice text)
{
	unsigned char c = (unsigned char)AT(text, 0);
	bool is_c1 = c == 0xc2 && text.len > 1 && (unsigned char)AT(text, 1) < 0xa0;
	return c < 0x20 || c == 0x7f || is_c1 || slice_starts_with(text, SLICE("\u2028")) ||
	       slice_starts_with(text, SLICE("\u2029"));
}

struct error *check_path(struct op *op, struct slice path)
{
	if (!path.len || path.len > MAILBOX_PATH_MAX)
		return op_fail(op, ERR_INVALID, "a mailbox name must be 1 to %d octets long",
			MAILBOX_PATH_MAX);
	size_t depth = 0;
	struct slice rest = path;
	struct slice part;
	while (slice_split(&rest, '/', &part)) {
		if (!part.len)
			return op_fail(op, ERR_INVALID, "a part of the mailbox name is empty");
		if (++depth > MAILBOX_DEPTH_MAX)
			return op_fail(op, ERR_INVALID, "a mailbox name can have at most %d levels",
				MAILBOX_DEPTH_MAX);
	}
	for (size_t i = 0; i < path.len; i++) {
		if (starts_with_forbidden_character(slice_from(path, i)))
			return op_fail(op, ERR_INVALID,
				"a mailbox name must not contain control characters");
	}
	return NULL;
}

static struct error *check_new_path(struct op *op, struct slice path)
{
	if (path_is_reserved(path))
		return op_fail(op, ERR_INVALID, "the name is reserved for shared mailboxes");
	return check_path(op, path);
}

struct listing {
	struct mailbox_list *list;
	struct mailbox_choice choice;
	struct slice path;
	struct mailbox_status *status;
};

static void fill_status(struct op *op, const struct head *head, const struct head_mailbox *mailbox,
	struct mailbox_status *status)
{
	*status = (struct mailbox_status){.id = mailbox->id,
		.path = arena_dup(&op->arena, mailbox->row.path),
		.uidvalidity = mailbox->row.uidvalidity,
		.uidnext = mailbox->row.uidnext,
		.highest_modseq = mailbox->row.highest_modseq,
		.created_modseq = mailbox->row.created_modseq,
		.messages = mailbox->row.messages,
		.unseen = mailbox->row.unseen,
		.deleted = mailbox->row.deleted,
		.bytes = mailbox->row.bytes,
		.deleted_bytes = mailbox->row.deleted_bytes,
		.special_use = mailbox->row.special_use,
		.acl = arena_dup(&op->arena, mailbox->row.acl),
		.keeps_uids = folder_keeps_uids(&mailbox->row),
		.uid_gaps = arena_dup(&op->arena, mailbox->row.uid_gaps),
		.is_subscribed = hash_map_find(&head->subscriptions, mailbox->row.path) != NULL};
}

static int compare_paths(const void *left, const void *right)
{
	const struct mailbox_status *a = left;
	const struct mailbox_status *b = right;
	if (is_inbox(a->path) != is_inbox(b->path))
		return is_inbox(a->path) ? -1 : 1;
	/* '/' sorts before every other byte, so that children directly follow their parent. */
	size_t common = MIN_OF(a->path.len, b->path.len);
	for (size_t i = 0; i < common; i++) {
		unsigned char x = (unsigned char)AT(a->path, i);
		unsigned char y = (unsigned char)AT(b->path, i);
		if (x != y)
			return x == '/' ? -1 : y == '/' ? 1 : x < y ? -1 : 1;
	}
	return a->path.len < b->path.len ? -1 : a->path.len > b->path.len;
}

static struct slice path_of(const struct head *head, struct mailbox_id id)
{
	const struct head_mailbox *mailbox = hash_map_find(&head->mailboxes, ID_SLICE(id));
	return mailbox ? mailbox->row.path : SLICE_NONE;
}

static bool is_at_or_above(struct slice path, struct slice below)
{
	return slice_equal(path, below) || path_is_below(below, path);
}

static struct error *list_chosen(struct op *op, const struct head *head, void *context)
{
	const struct listing *listing = context;
	const struct head_range range = head_with_prefix(head, listing->choice.prefix);
	const struct slice subject = path_of(head, listing->choice.subject);
	const struct slice other = path_of(head, listing->choice.other);
	struct mailbox_list *list = listing->list;
	size_t room = listing->choice.is_near ? 1 : range.count + 1;
	*list = (struct mailbox_list){ARENA_ARRAY(&op->arena, struct mailbox_status, room)};
	for (size_t i = 0; i < range.count; i++) {
		const struct head_mailbox *mailbox = range.items[i];
		const struct slice path = mailbox->row.path;
		if (listing->choice.is_near && !mailbox->row.special_use && !is_inbox(path) &&
			!is_at_or_above(path, subject) && !is_at_or_above(path, other) &&
			!(subject.len && path_is_below(path, subject)))
			continue;
		struct mailbox_status *status =
			ARENA_PUSH_SIZED(&op->arena, list->items, list->count, room);
		fill_status(op, head, mailbox, status);
		/* If the mailbox has a descendant, the next path in the list starts with this path.
		 * Testing that first avoids most lookups. */
		status->has_children = i + 1 < range.count &&
				       slice_starts_with(range.items[i + 1]->row.path, path) &&
				       head_descendants(head, path).count;
	}
	return NULL;
}

struct error *mailbox_list_chosen(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_choice choice, struct mailbox_list *ret_list)
{
	struct listing listing = {.list = ret_list, .choice = choice};
	TRY(commit_read(op, store->commit, account, list_chosen, &listing));
	qsort(ret_list->items, ret_list->count, sizeof(*ret_list->items), compare_paths);
	return NULL;
}

struct error *mailbox_list(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_list *ret_list)
{
	return mailbox_list_chosen(op, store, account, (struct mailbox_choice){0}, ret_list);
}

static struct error *find_one(struct op *op, const struct head *head, void *context)
{
	struct listing *listing = context;
	const struct head_mailbox *mailbox = head_mailbox_at(head, listing->path);
	if (!mailbox)
		return op_fail(
			op, ERR_NOT_FOUND, "no mailbox " SLICE_FMT, SLICE_ARG(listing->path));
	fill_status(op, head, mailbox, listing->status);
	listing->status->has_children = head_descendants(head, listing->path).count != 0;
	return NULL;
}

struct error *mailbox_find(struct op *op, struct mail_store *store, struct account_id account,
	struct slice path, struct mailbox_status *ret_status)
{
	struct listing listing = {.path = canonical_path(op, path), .status = ret_status};
	return commit_read(op, store->commit, account, find_one, &listing);
}

struct creation {
	struct slice path;
	uint32_t special_use;
	struct mailbox_id id;
	const struct metadata_list *metadata; /* initial metadata; NULL: none */
	bool is_unshared;                     /* the new mailbox inherits no ACL */
	bool is_subscribed;
};

/* Returns the ACL entries of INBOX that apply to the whole account. An unreadable ACL grants
 * nothing. */
static struct slice account_wide_acl(struct op *op, struct commit_plan *plan)
{
	struct mailbox_id id;
	struct acl acl;
	size_t count = 0;
	if (!plan_find_path(plan, inbox, &id) ||
		!acl_decode(&op->arena, plan_mailbox(plan, id)->acl, &acl))
		return SLICE_NONE;
	bool grants = false;
	/* Negative entries are inherited too, because they may be exceptions to a group's grant. */
	for (size_t i = 0; i < acl.count; i++)
		if (acl.entries[i].rights & RIGHT_WHOLE_ACCOUNT || acl.entries[i].is_negative) {
			grants |= !acl.entries[i].is_negative;
			acl.entries[count++] = acl.entries[i];
		}
	acl.count = count;
	return grants ? acl_encode(&op->arena, &acl) : SLICE_NONE;
}

/* A new mailbox inherits the ACL of its nearest existing ancestor (RFC 4314 4), or else the
 * account-wide entries. */
static struct slice inherited_acl(struct op *op, struct commit_plan *plan, struct slice path)
{
	for (size_t at = path.len; at-- > 0;) {
		struct mailbox_id parent;
		if (AT(path, at) == '/' && plan_find_path(plan, slice_range(path, 0, at), &parent))
			return arena_dup(&op->arena, plan_mailbox(plan, parent)->acl);
	}
	return account_wide_acl(op, plan);
}

static void add_with_acl(struct op *op, struct commit_plan *plan, struct buf *entry,
	struct mailbox_id id, struct slice path, uint32_t special_use, struct slice acl)
{
	struct account_mailbox *row = plan_add_mailbox(plan, id);
	*row = (struct account_mailbox){.path = path,
		.uidvalidity =
			plan_take_uidvalidity(plan, (uint32_t)(clock_realtime_us() / US_PER_S)),
		.uidnext = 1,
		.highest_modseq = plan_modseq(plan),
		.special_use = special_use,
		.created_modseq = plan_modseq(plan),
		.acl = acl};
	log_entry_mailbox(entry, id);
	log_entry_notice(entry, id, (struct log_notice){.kind = NOTICE_CREATED, .path = path});
	log_acl(op, entry, id, acl, true);
}

void add_mailbox(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id,
	struct slice path, uint32_t special_use)
{
	add_with_acl(op, plan, entry, id, path, special_use, inherited_acl(op, plan, path));
}

static struct error *check_room(struct op *op, struct commit_plan *plan, size_t more)
{
	if (plan_head(plan)->mailboxes.count + more > MAILBOXES_MAX)
		return op_fail(
			op, ERR_LIMIT, "an account can have at most %d mailboxes", MAILBOXES_MAX);
	return NULL;
}

/* Whether a mailbox exists below this name, which need not be a mailbox itself. */
static bool has_descendants(struct op *op, struct commit_plan *plan, struct slice path)
{
	struct mailbox_id *ids;
	return plan_descendants(op, plan, path, &ids) != 0;
}

/* A deleted parent stays in the hierarchy, as a bare name, while it has descendants. */
static bool is_in_hierarchy(struct op *op, struct commit_plan *plan, struct slice path)
{
	struct mailbox_id id;
	return plan_find_path(plan, path, &id) || has_descendants(op, plan, path);
}

/* Returns the path length of the nearest ancestor that is in the hierarchy, or 0 if there is
 * none. */
static size_t known_ancestor(struct op *op, struct commit_plan *plan, struct slice path)
{
	for (size_t at = path.len; at-- > 0;)
		if (AT(path, at) == '/' && is_in_hierarchy(op, plan, slice_range(path, 0, at)))
			return at;
	return 0;
}

/* Creates the parents below the known ancestor, from the top. */
static void add_parents(
	struct op *op, struct commit_plan *plan, struct buf *entry, struct slice path, size_t known)
{
	for (size_t at = known + 1; at < path.len; at++)
		if (AT(path, at) == '/')
			add_mailbox(op, plan, entry, (struct mailbox_id){uuid_v7()},
				slice_range(path, 0, at), 0);
}

static struct error *plan_create(struct op *op, struct commit_plan *plan, void *context)
{
	struct creation *creation = context;
	struct mailbox_id existing;
	TRY(plan_check_writable(op, plan));
	if (plan_find_path(plan, creation->path, &existing))
		return op_fail(op, ERR_EXISTS, "the mailbox already exists");
	TRY(check_room(op, plan, MAILBOX_DEPTH_MAX));
	struct buf entry = log_entry_begin(&op->arena);
	add_parents(op, plan, &entry, creation->path, known_ancestor(op, plan, creation->path));
	add_with_acl(op, plan, &entry, creation->id, creation->path, creation->special_use,
		creation->is_unshared ? SLICE_NONE : inherited_acl(op, plan, creation->path));
	if (creation->metadata)
		plan_copied_metadata(op, plan, &entry, creation->metadata, creation->id);
	plan_log(plan, buf_as_slice(&entry));
	if (creation->is_subscribed)
		plan_subscribe(plan, creation->path, true);
	return NULL;
}

struct error *plan_folder_step(
	struct op *op, struct commit_plan *plan, const struct mail_step *step)
{
	struct creation creation = {.path = canonical_path(op, step->path),
		.special_use = step->special_use,
		.id.uuid = uuid_v7()};
	struct mailbox_id existing;
	if (plan_find_path(plan, creation.path, &existing))
		return NULL;
	TRY(check_new_path(op, creation.path));
	TRY(plan_create(op, plan, &creation));
	plan_subscribe(plan, creation.path, true);
	return NULL;
}

static struct error *create(struct op *op, struct mail_store *store, struct account_id account,
	struct creation creation, struct mailbox_id *ret_id)
{
	struct commit_change change = {.plan = plan_create, .context = &creation};
	creation.path = canonical_path(op, creation.path);
	creation.id.uuid = uuid_v7();
	TRY(check_new_path(op, creation.path));
	TRY(commit_run(op, store->commit, account, &change));
	if (ret_id)
		*ret_id = creation.id;
	return NULL;
}

struct error *mailbox_create(struct op *op, struct mail_store *store, struct account_id account,
	struct slice path, uint32_t special_use, struct mailbox_id *ret_id)
{
	return create(op, store, account, (struct creation){path, special_use}, ret_id);
}

struct error *mailbox_create_unshared(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, uint32_t special_use,
	struct mailbox_id *ret_id)
{
	return create(op, store, account, (struct creation){path, special_use, .is_unshared = true},
		ret_id);
}

struct error *mailbox_create_subscribed(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, struct mailbox_id *ret_id)
{
	return create(op, store, account, (struct creation){path, .is_subscribed = true}, ret_id);
}

struct deletion {
	struct slice path;
	const struct mailbox_id *expected; /* NULL: any mailbox with this path */
	bool only_if_empty;
};

/* A caller that based a decision on one mailbox must not affect another that has taken its name
 * since. */
static struct error *find_expected(struct op *op, struct commit_plan *plan, struct slice path,
	const struct mailbox_id *expected, struct mailbox_id *ret_id)
{
	if (!plan_find_path(plan, path, ret_id) || (expected && !ID_EQUAL(*ret_id, *expected)))
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	return NULL;
}

void plan_removal(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id)
{
	struct account_mailbox *row = plan_change_mailbox(plan, id);
	struct account_static *state = plan_state(plan);
	state->used_bytes -= row->bytes;
	state->used_count -= row->messages;
	row->bytes = row->deleted_bytes = 0;
	row->messages = row->unseen = row->deleted = row->special_use = 0;
	row->highest_modseq = row->deleted_modseq = plan_modseq(plan);
	struct account_intent intent = {
		.kind = INTENT_REMOVE_MAILBOX, .detail = arena_dup(&op->arena, ID_SLICE(id))};
	/* A mailbox is removed only once, so its id can serve as the intent's id. */
	plan_put_intent(plan, id.uuid, &intent);
	log_entry_mailbox(entry, id);
	log_acl(op, entry, id, row->acl, false);
	row->acl = SLICE_NONE;
}

static struct error *plan_delete(struct op *op, struct commit_plan *plan, void *context)
{
	struct deletion *deletion = context;
	struct mailbox_id id;
	TRY(plan_check_writable(op, plan));
	TRY(find_expected(op, plan, deletion->path, deletion->expected, &id));
	const struct account_mailbox *row = plan_mailbox(plan, id);
	if (deletion->only_if_empty && row->messages > row->deleted)
		return op_fail(op, ERR_EXISTS, "the mailbox has messages");
	struct buf entry = log_entry_begin(&op->arena);
	log_entry_notice(
		&entry, id, (struct log_notice){.kind = NOTICE_DELETED, .path = row->path});
	plan_removal(op, plan, &entry, id);
	plan_forget_metadata(op, plan, &id);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *delete_mailbox(struct op *op, struct mail_store *store,
	struct account_id account, struct deletion deletion)
{
	USE_DISK_RESERVE(op);
	struct commit_change change = {.plan = plan_delete, .context = &deletion};
	if (is_inbox(deletion.path))
		return op_fail(op, ERR_INVALID, "INBOX cannot be deleted");
	return commit_run(op, store->commit, account, &change);
}

struct error *mailbox_delete(struct op *op, struct mail_store *store, struct account_id account,
	struct slice path, const struct mailbox_id *expected)
{
	return delete_mailbox(
		op, store, account, (struct deletion){canonical_path(op, path), expected, false});
}

struct error *mailbox_delete_empty(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, const struct mailbox_id *expected)
{
	return delete_mailbox(
		op, store, account, (struct deletion){canonical_path(op, path), expected, true});
}

struct renaming {
	struct slice from;
	const struct mailbox_id *expected; /* as in struct deletion */
	struct slice to;
};

static struct error *rename_one(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct renaming *renaming, struct mailbox_id id)
{
	struct account_mailbox *row = plan_change_mailbox(plan, id);
	struct buf path = buf_in(&op->arena);
	buf_append(&path, renaming->to);
	buf_append(&path, slice_from(row->path, renaming->from.len));
	row->path = buf_as_slice(&path);
	log_entry_mailbox(entry, id);
	/* A client may have cached another mailbox under the new name and the same UIDVALIDITY, so
	 * a UIDVALIDITY that another folder also had is renewed. */
	if (row->is_uidvalidity_shared)
		plan_renew_mailbox(op, plan, entry, id);
	return check_path(op, row->path);
}

static struct error *plan_rename(struct op *op, struct commit_plan *plan, void *context)
{
	struct renaming *renaming = context;
	struct mailbox_id *ids;
	struct mailbox_id id;
	TRY(plan_check_writable(op, plan));
	size_t count = plan_descendants(op, plan, renaming->from, &ids);
	if (renaming->expected || !count)
		TRY(find_expected(op, plan, renaming->from, renaming->expected, &id));
	/* A name that exists only as a parent is refused too, because its children could collide
	 * with the renamed ones. */
	if (is_in_hierarchy(op, plan, renaming->to))
		return op_fail(op, ERR_EXISTS, "the mailbox already exists");
	size_t known = known_ancestor(op, plan, renaming->to);
	TRY(check_room(op, plan, MAILBOX_DEPTH_MAX));
	struct buf entry = log_entry_begin(&op->arena);
	struct mailbox_id renamed = {0};
	if (plan_find_path(plan, renaming->from, &renamed))
		TRY(rename_one(op, plan, &entry, renaming, renamed));
	for (size_t i = 0; i < count; i++)
		TRY(rename_one(op, plan, &entry, renaming, ids[i]));
	log_entry_notice(
		&entry, renamed, (struct log_notice){NOTICE_RENAMED, renaming->to, renaming->from});
	add_parents(op, plan, &entry, renaming->to, known);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct inbox_renaming {
	struct mail_store *store;
	struct mailbox_id inbox;
	struct creation creation;
	struct uid_set uids;
	bool rows_are_behind;
};

static struct error *plan_rename_inbox(struct op *op, struct commit_plan *plan, void *context)
{
	struct inbox_renaming *r = context;
	const struct step_scope scope = {r->store, plan, r->inbox, &r->uids, &r->rows_are_behind};
	TRY(plan_create(op, plan, &r->creation));
	TRY(plan_next_step(plan));
	return plan_copy_step(
		op, &scope, &(struct mail_step){.kind = MAIL_MOVE, .to = r->creation.id});
}

/* INBOX keeps its id, UIDVALIDITY, metadata and children. Its messages move (RFC 9051 6.3.6), and
 * its metadata is copied (RFC 5464 4.1). */
static struct error *rename_inbox(
	struct op *op, struct mail_store *store, struct account_id account, struct slice to)
{
	struct mailbox_status status;
	struct metadata_list all_metadata;
	TRY(mailbox_find(op, store, account, inbox, &status));
	TRY(mailbox_metadata(op, store, account, &all_metadata));
	const struct metadata_list metadata = metadata_of(&all_metadata, status.id);
	struct inbox_renaming r = {store, status.id,
		{.path = to, .id.uuid = uuid_v7(), .metadata = &metadata}, {.arena = &op->arena}};
	uid_set_add_range(&r.uids, 1, status.messages ? status.uidnext - 1 : UINT32_MAX);

	/* If the messages fit, one commit creates the folder and moves them, because a retry is
	 * refused once the folder exists. */
	struct commit_change change = {.plan = plan_rename_inbox, .context = &r};
	if (status.messages && status.messages <= CHUNK_OF_MESSAGES)
		return commit_with_repair(op, store, account, &change, &r.rows_are_behind);

	change = (struct commit_change){.plan = plan_create, .context = &r.creation};
	TRY(commit_run(op, store->commit, account, &change));
	/* The folder exists by now, so a failure must not be reported as "not done". */
	struct copy_result result;
	return error_reclassify(
		mailbox_move(op, store, account, status.id, &r.uids, r.creation.id, &result),
		ERR_UNCERTAIN);
}

struct error *mailbox_rename(struct op *op, struct mail_store *store, struct account_id account,
	struct slice from, const struct mailbox_id *expected, struct slice to)
{
	struct renaming renaming = {.from = canonical_path(op, from),
		.expected = expected,
		.to = canonical_path(op, to)};
	struct commit_change change = {.plan = plan_rename, .context = &renaming};
	TRY(check_new_path(op, renaming.to));
	if (path_is_below(renaming.to, renaming.from))
		return op_fail(op, ERR_INVALID, "a mailbox cannot be moved below itself");
	if (is_inbox(renaming.from))
		return rename_inbox(op, store, account, renaming.to);
	return commit_run(op, store->commit, account, &change);
}

const struct mailbox_status *mailbox_list_find(
	const struct mailbox_list *list, struct mailbox_id id)
{
	for (size_t i = 0; i < list->count; i++)
		if (ID_EQUAL(list->items[i].id, id))
			return &list->items[i];
	return NULL;
}
