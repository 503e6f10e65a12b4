/* Makes one pass of a move, which copies the old server's account into the local one. A local
 * folder is paired with the old server's folder that has the same UIDVALIDITY, which is how a
 * rename is recognised. */

#include <stdlib.h>

#include "base/clock.h"
#include "users/directory/moving/old_server.h"
#include "mail/store/folders/namespaces.h"
#include "jobs/migrate/move/private.h"

/* The POP3 login is tried this often, because a POP3 client may have locked the maildrop. */
#define POP3_TRIES 8
#define POP3_PAUSE_NS (300 * NS_PER_MS)

struct pairing {
	const struct source_mailbox *from;
	const struct settled *unchanged; /* NULL: the folder must be compared */
	bool is_doubtful;                /* the folder was renamed, or shares its UIDVALIDITY */
};

struct tree {
	struct mirrored_folder *folders;
	struct pairing *pairings; /* one for each folder */
	size_t count;
	uint64_t messages;
};

/* ---- Folders ---- */

static const struct settled *find_unchanged(
	struct op *op, struct mover *mover, const struct source_mailbox *from)
{
	const struct settled *settled = hash_map_find(&mover->settled, from->raw);
	return settled && source_is_unchanged(op, &mover->source, from, settled->status) ? settled
											 : NULL;
}

static void settle(struct mover *mover, const struct source_mailbox *from, struct settled settled)
{
	struct settled *copy = HEAP_NEW(struct settled);
	*copy = settled;
	free(hash_map_put(&mover->settled, from->raw, copy));
}

static struct error *open_folder(struct op *op, struct mover *mover,
	const struct source_mailbox *from, struct source_status *ret_status)
{
	uint32_t uidvalidity;
	TRY(source_select(op, &mover->source, from, NULL, &uidvalidity));
	*ret_status = (struct source_status){mover->source.numbers, mover->source.exists};
	return NULL;
}

/* Skips a folder that only shows the mail of other folders. Its position is stored, so that later
 * passes look at the folder only when it has new mail. */
static void skip_view(struct op *op, struct mover *mover, const struct source_mailbox *from,
	struct source_status status)
{
	settle(mover, from, (struct settled){status});
	position_append(&mover->positions,
		&(struct position){from->raw, status.numbers.uidvalidity, status.numbers.uidnext});
	move_note(op, mover, SLICE_FMT ": it is skipped, because all its mail is in other folders",
		SLICE_ARG(from->name));
}

static struct error *add_to_tree(
	struct op *op, struct mover *mover, struct tree *tree, const struct source_mailbox *from)
{
	const struct settled *unchanged = find_unchanged(op, mover, from);
	struct source_status status = unchanged ? unchanged->status : (struct source_status){0};
	bool is_view = unchanged && ID_IS_NIL(unchanged->mailbox);
	struct error *err = from->fault || unchanged ? NULL : open_folder(op, mover, from, &status);
	if (err && slice_equal(from->path, SLICE("INBOX")))
		return op_wrap(op, err, "cannot open INBOX");
	TRY(unless_declined(err));
	if (from->fault || err) {
		fetch_miss_folder(op, mover, from, from->fault);
		return NULL;
	}
	if (!unchanged)
		TRY(source_is_view(op, &mover->source, from, &is_view));
	if (is_view) {
		skip_view(op, mover, from, status);
		return NULL;
	}
	const struct mirrored_folder folder = {.path = from->path,
		.uidvalidity = status.numbers.uidvalidity,
		.special_use = from->special_use};
	struct slice name = path_to_name(&op->arena, folder.path);
	if (!slice_equal_nocase(name, from->name))
		DIFFERS(op, mover,
			SLICE_FMT ": clients will see it as " SLICE_FMT
				  "; see imap.separator and imap.inbox_prefix",
			SLICE_ARG(from->name), SLICE_ARG(name));
	tree->messages += status.exists;
	tree->pairings[tree->count] = (struct pairing){from, unchanged};
	tree->folders[tree->count++] = folder;
	return NULL;
}

static void pair_folders(struct tree *tree, struct mailbox_list *here, bool by_path)
{
	for (size_t i = 0; i < tree->count; i++) {
		struct mirrored_folder *folder = &tree->folders[i];
		for (struct mailbox_status *one = here->items; one < here->items + here->count;
			one++) {
			if (one->uidvalidity != folder->uidvalidity)
				continue;
			bool is_same_path = slice_equal(one->path, folder->path);
			bool is_inbox = slice_equal(one->path, SLICE("INBOX")) ||
					slice_equal(folder->path, SLICE("INBOX"));
			tree->pairings[i].is_doubtful |= !is_same_path;
			if (one->keeps_uids && ID_IS_NIL(folder->id) &&
				(by_path ? is_same_path : !is_inbox)) {
				folder->id = one->id;
				one->keeps_uids = false; /* marks the folder as paired */
			}
		}
	}
}

static struct error *mirror_tree(struct op *op, struct mover *mover, struct tree *tree)
{
	const struct import_config *config = &mover->config;
	const struct source *source = &mover->source;
	struct mailbox_list here;
	tree->folders = ARENA_ARRAY(&op->arena, struct mirrored_folder, source->count);
	tree->pairings = ARENA_ARRAY(&op->arena, struct pairing, source->count);
	for (size_t i = 0; i < source->count; i++) {
		const struct source_mailbox *from = &source->mailboxes[i];
		if (from->is_selectable && from->is_chosen)
			TRY(add_to_tree(op, mover, tree, from));
		else if (from->holds_no_mail && slice_find_char(from->own, '/') < from->own.len)
			DIFFERS(op, mover,
				SLICE_FMT
				": it is left out, because its top folder holds Exchange's "
				"calendar, contacts or tasks; if it holds mail, move it elsewhere "
				"on the old server",
				SLICE_ARG(from->name));
		else if (from->holds_no_mail)
			move_note(op, mover, SLICE_FMT ": " HOLDS_NO_MAIL, SLICE_ARG(from->name));
	}
	if (mover->is_dry)
		return NULL;
	op_require_fresh_reads(op);
	TRY(mailbox_list(op, config->store, config->account, &here));
	pair_folders(tree, &here, true);
	pair_folders(tree, &here, false);
	return folders_mirror(op, config->store, config->account, tree->folders, tree->count);
}

/* ACLs are applied only in the last pass. Otherwise other users could read the copy after their
 * rights were revoked on the old server. */
static struct error *mirror_details(
	struct op *op, struct mover *mover, const struct source_mailbox *from, struct slice path)
{
	struct folder_details details;
	struct mailbox_status folder = {0};
	TRY(details_read(op, &mover->source, from, &mover->report, &details));
	if (mover->looks_ahead && !mover->is_last)
		TRY(details_apply(op, &mover->config, &mover->source, &details, &folder,
			DETAILS_CHECK, &mover->report));
	if (mover->is_dry)
		return NULL;
	details.has_acl &= mover->is_last;
	op_require_fresh_reads(op);
	TRY(mailbox_find(op, mover->config.store, mover->config.account, path, &folder));
	return details_apply(op, &mover->config, &mover->source, &details, &folder, DETAILS_MIRROR,
		&mover->report);
}

/* The old server's folder must be selected. `status` is from the time of its selection. */
static struct error *mirror_messages(struct op *op, struct mover *mover, struct tree *tree,
	size_t index, struct source_status status, struct position *position)
{
	const struct import_config *config = &mover->config;
	const struct source_mailbox *from = tree->pairings[index].from;
	struct mirrored_folder *folder = &tree->folders[index];
	uint64_t differences = mover->report.counts[IMPORT_DIFFERENCES];
	enum mirror_outcome outcome;
	folder->uidvalidity = status.numbers.uidvalidity;
	TRY(mirror_folder(op, mover, from, folder->id,
		tree->pairings[index].is_doubtful || !mover->is_last, &outcome, &position->missed));
	if (outcome == MIRROR_NEEDS_NEW_FOLDER) {
		folder->id = (struct mailbox_id){0};
		TRY(folders_mirror(op, config->store, config->account, tree->folders, tree->count));
		TRY(mirror_folder(op, mover, from, folder->id, false, &outcome, &position->missed));
	}
	if (outcome != MIRROR_DONE)
		return op_fail(op, ERR_CONFLICT, SLICE_FMT " was changed by another command",
			SLICE_ARG(from->name));
	position->next_uid = mover->source.numbers.uidnext;
	if (mover->report.counts[IMPORT_DIFFERENCES] == differences)
		settle(mover, from, (struct settled){status, folder->id});
	return NULL;
}

static struct error *add_up(
	struct op *op, struct fetching *fetching, struct append_request *messages, size_t count)
{
	uint64_t *counts = fetching->mover->report.counts;
	counts[IMPORT_ADDED] += count;
	for (size_t i = 0; i < count; i++)
		counts[IMPORT_BYTES] += messages[i].content.len;
	return NULL;
}

/* Fetches and discards all messages of the folder, to report those that the old server cannot
 * return. */
static struct error *read_messages(
	struct op *op, struct mover *mover, const struct source_mailbox *from)
{
	struct arena arena = {0};
	uint32_t *uids;
	size_t count;
	TRY(fetch_uids(op, mover, &uids, &count));
	struct fetching fetching = {
		mover, from, .take = add_up, .missed = &(struct uid_set){.arena = &arena}};
	struct error *err = fetch_messages(op, &fetching, uids, count);
	arena_done(&arena);
	return err;
}

/* Copies one folder, unless its status is unchanged. A doubtful folder is always compared, because
 * folders that share a UIDVALIDITY may have equal status and swap their names. */
static struct error *mirror_one(struct op *op, struct mover *mover, struct tree *tree, size_t index)
{
	const struct pairing *pairing = &tree->pairings[index];
	const struct mirrored_folder *folder = &tree->folders[index];
	const struct source_mailbox *from = pairing->from;
	struct position position = {.raw = from->raw};
	struct source_status status;
	if (pairing->unchanged && !pairing->is_doubtful &&
		ID_EQUAL(pairing->unchanged->mailbox, folder->id)) {
		position.next_uid = pairing->unchanged->status.numbers.uidnext;
	} else {
		free(hash_map_remove(&mover->settled, from->raw));
		struct error *err = open_folder(op, mover, from, &status);
		/* The user has just renamed or deleted the folder, which the next pass will see. */
		if (err && err->kind == ERR_NOT_FOUND && !mover->is_last)
			return NULL;
		TRY(err);
		TRY(mover->is_dry ? read_messages(op, mover, from)
				  : mirror_messages(op, mover, tree, index, status, &position));
	}
	position.uidvalidity = folder->uidvalidity;
	position.mailbox = folder->id;
	position_append(&mover->positions, &position);
	return mirror_details(op, mover, from, folder->path);
}

/* ---- POP3 ---- */

static struct error *fetch_uidls(
	struct op *op, struct mover *mover, struct source_uidls *ret_uidls, bool *ret_is_read)
{
	struct remote_login login;
	struct remote_refusal refusal = {0};
	struct remote *pop3;
	struct error *err;
	*ret_is_read = false;
	if (!old_server.urls[REMOTE_POP3])
		DIFFERS(op, mover,
			"POP3: no UIDLs are kept, because move.pop3 is not set; set it to none if "
			"nobody uses POP3");
	if (!old_server_has(REMOTE_POP3))
		return NULL;
	TRY(old_server_as_master(op, REMOTE_POP3, mover->user.address, &login));
	login.refusal = &refusal;
	for (int tries = 1; (err = remote_open(op, &login, &pop3)) && err->kind != ERR_DENIED &&
			    tries < POP3_TRIES;
		tries++)
		clock_sleep_ns(POP3_PAUSE_NS);
	if (err && err->kind == ERR_DENIED) {
		DIFFERS(op, mover, "POP3: the old server refuses the login, so no UIDLs are kept");
		move_note(op, mover, "POP3: %s", err->message);
		return NULL;
	}
	/* Dovecot's POP3 fails at a message that it cannot read, which must not make the user
	 * unmovable. Without a reply, the old server is merely unreachable. */
	if (err && !refusal.reason)
		return err;
	if (!err) {
		err = mover->is_dry ? NULL : uidls_fetch(op, &mover->config, pop3, ret_uidls);
		remote_close(pop3);
	}
	*ret_is_read = !err && !mover->is_dry;
	if (!err || err->kind == ERR_CANCELLED)
		return err;
	DIFFERS(op, mover,
		"POP3: the UIDLs cannot be read, so POP3 clients may download mail again");
	move_note(op, mover, "POP3: %s", err->message);
	return NULL;
}

/* ---- The pass ---- */

struct error *mirror_pass(struct op *op, struct mover *mover)
{
	struct tree tree = {0};
	struct source_uidls uidls;
	bool has_uidls;
	TRY(move_open_source(op, mover));
	if (mover->settled.count)
		TRY(source_ask_ahead(op, &mover->source));
	TRY(mirror_tree(op, mover, &tree));
	mover->record.total = tree.messages;
	if (!mover->is_last && !mover->is_dry)
		TRY(record_store(op, mover));
	/* The UIDLs are read before the messages are copied, so that each UIDL's message is here
	 * when they are matched. */
	TRY(fetch_uidls(op, mover, &uidls, &has_uidls));
	for (size_t i = 0; i < tree.count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, mirror_one(op, mover, &tree, i)));
	}
	if (has_uidls)
		TRY(uidls_match(op, &mover->config, &uidls, true, &mover->report));
	struct slice *paths = ARENA_ARRAY(&op->arena, struct slice, tree.count + 1);
	for (size_t i = 0; i < tree.count; i++)
		paths[i] = tree.folders[i].path;
	TRY(mirror_scripts(op, mover, paths, tree.count));
	return mirror_account(op, mover);
}
