/* Finds out which of a user's folders show the same mail. A folder's attribute proves nothing,
 * because Gmail's \All has mail that no other folder has. On Gmail, X-GM-MSGID identifies a
 * message. On other servers the date and size do, or the content if those are ambiguous. */

#include <stdlib.h>

#include <xxhash.h>

#include "base/clock.h"
#include "base/sort.h"
#include "jobs/migrate/imap/import_private.h"

#define FACTS_AT_ONCE 500
#define TRIES 3

void census_forget(struct census *census)
{
	free(census->sightings);
	arena_done(&census->arena);
	*census = (struct census){0};
}

/* ---- Reading the folders ---- */

static uint64_t id_of(const struct source *source, const struct source_message *message)
{
	uint64_t facts[2] = {message->size};
	if (message->fault || !source_date(message, &facts[1]))
		return 0;
	return source_is_gmail(source) ? message->gmail_id : XXH3_64bits(facts, sizeof(facts));
}

static void add_sighting(struct census *census, uint64_t id, uint32_t uid)
{
	*HEAP_PUSH(census->sightings, census->count) =
		(struct sighting){id, uid, (uint32_t)census->folder_count - 1};
}

/* Ignores the error of a folder that cannot be opened. The census treats such a folder as having no
 * mail. */
static struct error *unless_closed(const struct source *source, struct error *err)
{
	const bool stays_closed =
		err && (err->kind == ERR_NOT_FOUND ||
			       (source->gives_up && imap_client_was_put_off(source->client) &&
				       !source->throttle.is_hit));
	return stays_closed ? NULL : err;
}

static struct error *read_folder(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct census *census)
{
	uint32_t uidvalidity, *uids;
	size_t count;
	struct error *err = source_select(op, source, mailbox, NULL, &uidvalidity);
	if (!err)
		err = source_uids(op, source, &uids, &count);
	if (err)
		return unless_closed(source, err);
	*ARENA_PUSH(&census->arena, census->folders, census->folder_count) =
		(struct census_folder){arena_dup(&census->arena, mailbox->raw), mailbox->view,
			(mailbox->special_use & (SPECIAL_TRASH | SPECIAL_JUNK)) != 0, uidvalidity,
			source->numbers.uidnext, source->exists};

	for (size_t at = 0; at < count; at += FACTS_AT_ONCE) {
		struct arena_mark mark = arena_mark(&op->arena);
		size_t some = MIN_OF(count - at, FACTS_AT_ONCE);
		struct source_message *messages =
			ARENA_ARRAY(&op->arena, struct source_message, some);
		for (size_t i = 0; i < some; i++)
			messages[i].uid = uids[at + i];
		TRY(source_fetch_facts(op, source, messages, some));
		for (size_t i = 0; i < some; i++)
			add_sighting(census, id_of(source, &messages[i]), messages[i].uid);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static int by_id(const void *left, const void *right)
{
	const struct sighting *a = left, *b = right;
	if (a->id != b->id)
		return a->id < b->id ? -1 : 1;
	return (a->folder > b->folder) - (a->folder < b->folder);
}

static void sort_by_id(struct census *census)
{
	if (census->count)
		qsort(census->sightings, census->count, sizeof(struct sighting), by_id);
}

size_t census_find(const struct census *census, uint64_t id, const struct sighting **ret_first)
{
	const size_t low = FIRST_INDEX_WHERE(i, census->count, census->sightings[i].id >= id);
	size_t count = 0;
	while (id && low + count < census->count && census->sightings[low + count].id == id)
		count++;
	*ret_first = count ? &census->sightings[low] : NULL;
	return count;
}

/* ---- Messages that agree in date and size ---- */

/* Messages with equal date and size may be different mail if a view has several of them, or if the
 * only match outside the views is in Trash or Junk. */
static bool is_doubtful(const struct census *census, const struct sighting *equal, size_t count)
{
	bool is_in_view = false, is_in_bin = false, is_filed = false, is_twice = false;
	for (size_t i = 0; i < count; i++) {
		const struct census_folder *folder = &census->folders[equal[i].folder];
		is_in_view |= folder->view != VIEW_NONE;
		is_in_bin |= folder->is_bin;
		is_filed |= !folder->view && !folder->is_bin;
		is_twice |= folder->view && i && equal[i - 1].folder == equal[i].folder;
	}
	return is_in_view && equal[0].folder != equal[count - 1].folder &&
	       (is_twice || (is_in_bin && !is_filed));
}

static int by_location(const void *left, const void *right)
{
	const struct sighting *a = *(struct sighting *const *)left,
			      *b = *(struct sighting *const *)right;
	if (a->folder != b->folder)
		return a->folder < b->folder ? -1 : 1;
	return (a->uid > b->uid) - (a->uid < b->uid);
}

/* Sets the ids of the fetched messages' sightings to a hash of their content. `context` points to a
 * cursor in an array of those sightings. */
static struct error *identify(
	struct op *op, void *context, const struct source_message *messages, size_t count)
{
	struct sighting ***next = context;
	for (size_t i = 0; i < count; i++, ++*next)
		if (!messages[i].fault)
			(**next)->id =
				XXH3_64bits(messages[i].content.ptr, messages[i].content.len);
	return NULL;
}

/* Identifies the doubtful sightings of one folder by their content. A message that cannot be read
 * keeps the id 0. */
static struct error *read_doubtful(struct op *op, struct source *source,
	const struct census_folder *folder, struct sighting **doubtful, size_t count)
{
	struct sighting **next = doubtful;
	struct source_taker taker = {.take = identify, .context = &next};
	uint32_t uidvalidity, uids[BATCH_MESSAGES];
	struct error *err =
		source_select(op, source, source_find(source, folder->raw), NULL, &uidvalidity);
	if (err || uidvalidity != folder->uidvalidity)
		return unless_closed(source, err);

	memset(source->samples, 0, sizeof(source->samples));
	for (size_t at = 0; at < count; at += BATCH_MESSAGES) {
		struct arena_mark mark = arena_mark(&op->arena);
		const size_t some = MIN_OF(count - at, BATCH_MESSAGES);
		for (size_t i = 0; i < some; i++)
			uids[i] = doubtful[at + i]->uid;
		TRY(op_release(op, mark, source_fetch(op, source, uids, some, &taker)));
	}
	return NULL;
}

static struct error *settle_doubts(struct op *op, struct source *source, struct census *census)
{
	struct sighting **doubtful = NULL;
	size_t count = 0;
	for (size_t from = 0, to = 0; from < census->count; from = to) {
		struct sighting *equal = &census->sightings[from];
		while (to < census->count && census->sightings[to].id == equal->id)
			to++;
		if (!equal->id || !is_doubtful(census, equal, to - from))
			continue;
		for (size_t i = 0; i < to - from; i++) {
			equal[i].id = 0;
			*ARENA_PUSH(&op->arena, doubtful, count) = &equal[i];
		}
	}
	if (!count)
		return NULL;

	qsort(doubtful, count, sizeof(struct sighting *), by_location);
	for (size_t from = 0, to = 0; from < count; from = to) {
		while (to < count && doubtful[to]->folder == doubtful[from]->folder)
			to++;
		TRY(read_doubtful(op, source, &census->folders[doubtful[from]->folder],
			doubtful + from, to - from));
	}
	sort_by_id(census);
	return NULL;
}

/* ---- The census ---- */

/* Views are read first, so that mail which arrives meanwhile does not seem to be only in a view. As
 * a result, of the folders that have a message, the last in census->folders has the best claim to
 * import it. */
static struct error *read_folders(struct op *op, struct source *source, struct census *census)
{
	static const enum source_view order[] = {VIEW_MARKED, VIEW_ALL, VIEW_NONE};
	for (size_t kind = 0; kind < ARRAY_SIZE(order); kind++)
		for (size_t i = 0; i < source->count; i++) {
			const struct source_mailbox *one = &source->mailboxes[i];
			struct arena_mark mark = arena_mark(&op->arena);
			if (one->view == order[kind] && one->is_selectable &&
				one->space == SPACE_OWN && !one->fault &&
				(one->is_chosen || !one->view))
				TRY(op_release(op, mark, read_folder(op, source, one, census)));
		}
	sort_by_id(census);
	return source_is_gmail(source) ? NULL : settle_doubts(op, source, census);
}

struct error *census_take(struct op *op, struct source *source, struct census *census)
{
	struct arena_mark mark = arena_mark(&op->arena);
	census_forget(census);
	arena_init(&census->arena);
	TRY(op_release(op, mark, read_folders(op, source, census)));
	census->taken_ns = clock_monotonic_ns();
	return NULL;
}

static const struct census_folder *find_folder(const struct census *census, struct slice raw)
{
	for (size_t i = 0; i < census->folder_count; i++)
		if (slice_equal(census->folders[i].raw, raw))
			return &census->folders[i];
	return NULL;
}

static struct slice failure_key(struct op *op, struct slice raw, uint32_t uid)
{
	struct buf key = buf_in(&op->arena);
	buf_u32(&key, uid);
	buf_append(&key, raw);
	return buf_as_slice(&key);
}

void census_note_failure(struct op *op, struct importing *importing, uint32_t uid)
{
	hash_map_put(
		&importing->failures, failure_key(op, importing->work.from->raw, uid), importing);
}

/* Sets *ret_is if a folder with a better claim has imported the message, has reported it as failed,
 * or is excluded on purpose. Otherwise the message left that folder before the folder's import, or
 * arrived after it. */
static struct error *is_accounted_for(struct op *op, const struct importing *done,
	const struct sighting *own, const struct sighting *best, bool *ret_is)
{
	for (const struct sighting *one = best; one->folder != own->folder && !*ret_is; one--) {
		const struct census_folder *folder = &done->census.folders[one->folder];
		const struct source_mailbox *mailbox = source_find(&done->source, folder->raw);
		struct imported_message record;
		*ret_is = (mailbox && !mailbox->is_chosen) ||
			  hash_map_find(&done->failures, failure_key(op, folder->raw, one->uid));
		if (!*ret_is)
			TRY(record_find(op, done->config.store, done->config.account,
				record_id(&done->request, false, folder->raw), folder->uidvalidity,
				one->uid, ret_is, &record));
	}
	return NULL;
}

/* Marks those of the view's UIDs whose mail is in a folder with a better claim. */
static struct error *mark_elsewhere(struct op *op, const struct census *census,
	const struct census_folder *view, const struct importing *done, const uint32_t *uids,
	size_t count, bool *are_elsewhere)
{
	const struct sighting *best = NULL;
	for (size_t i = census->count; count && i--;) {
		const struct sighting *one = &census->sightings[i];
		if (!best || best->id != one->id)
			best = one;
		if (!one->id || &census->folders[one->folder] != view ||
			best->folder == one->folder)
			continue;
		const uint32_t *at = bsearch(&one->uid, uids, count, sizeof(*uids), sort_by_u32);
		struct arena_mark mark = arena_mark(&op->arena);
		if (at && done)
			TRY(op_release(op, mark,
				is_accounted_for(op, done, one, best, &are_elsewhere[at - uids])));
		else if (at)
			are_elsewhere[at - uids] = true;
	}
	return NULL;
}

struct error *census_keep_own(struct op *op, struct census *census, const struct source *source,
	const struct importing *done, uint32_t *uids, size_t *inout_count, size_t *ret_elsewhere)
{
	const struct census_folder *view = find_folder(census, source->selected->raw);
	bool *are_elsewhere = ARENA_ARRAY(&op->arena, bool, *inout_count + 1);
	size_t kept = 0;
	if (!view || view->uidvalidity != source->numbers.uidvalidity) {
		census_forget(census);
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT " has changed while it was read",
			SLICE_ARG(source->selected->name));
	}

	TRY(mark_elsewhere(op, census, view, done, uids, *inout_count, are_elsewhere));
	*ret_elsewhere = 0;
	for (size_t i = 0; i < *inout_count; i++) {
		*ret_elsewhere += are_elsewhere[i];
		if (!are_elsewhere[i] && uids[i] < view->uidnext)
			uids[kept++] = uids[i];
	}
	*inout_count = kept;
	return NULL;
}

static struct error *is_imported_elsewhere(
	struct op *op, const struct importing *importing, const struct sighting *own, bool *ret_is)
{
	const struct import_config *config = &importing->config;
	const struct sighting *equal;
	const size_t count = census_find(&importing->census, own->id, &equal);
	for (size_t i = 0; i < count && !*ret_is; i++) {
		const struct census_folder *folder = &importing->census.folders[equal[i].folder];
		struct imported_message record;
		if (equal[i].folder != own->folder)
			TRY(record_find(op, config->store, config->account,
				record_id(&importing->request, false, folder->raw),
				folder->uidvalidity, equal[i].uid, ret_is, &record));
	}
	return NULL;
}

struct error *census_drop_imported(
	struct op *op, struct importing *importing, size_t *inout_elsewhere)
{
	const struct census *census = &importing->census;
	struct mailbox_work *work = &importing->work;
	const struct census_folder *view = find_folder(census, work->from->raw);
	bool *are_imported = ARENA_ARRAY(&op->arena, bool, work->uid_count + 1);
	size_t kept = 0;
	for (size_t i = 0; i < census->count; i++) {
		const struct sighting *one = &census->sightings[i];
		struct arena_mark mark = arena_mark(&op->arena);
		const uint32_t *at = &census->folders[one->folder] == view
					     ? bsearch(&one->uid, work->uids, work->uid_count,
						       sizeof(uint32_t), sort_by_u32)
					     : NULL;
		if (at)
			TRY(op_release(op, mark,
				is_imported_elsewhere(
					op, importing, one, &are_imported[at - work->uids])));
	}

	for (size_t i = 0; i < work->uid_count; i++)
		if (!are_imported[i])
			work->uids[kept++] = work->uids[i];
	*inout_elsewhere += work->uid_count - kept;
	work->uid_count = kept;
	return NULL;
}

/* Sets *ret_is if all of the view's mail is in other folders. *ret_has_changed is true if the view
 * changed during the census, so the user may have deleted the mail that was not found. */
static struct error *examine_view(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct census *census, bool *ret_is,
	bool *ret_has_changed)
{
	uint32_t uidvalidity, *uids;
	size_t own, elsewhere;
	TRY(census_take(op, source, census));
	const struct census_folder *before = find_folder(census, mailbox->raw);
	if (!before)
		return NULL;

	TRY(source_select(op, source, mailbox, NULL, &uidvalidity));
	TRY(source_uids(op, source, &uids, &own));
	TRY(census_keep_own(op, census, source, NULL, uids, &own, &elsewhere));
	*ret_is = !own && !source->shortfall;
	*ret_has_changed =
		source->exists != before->exists || source->numbers.uidnext != before->uidnext;
	return NULL;
}

struct error *source_is_view(
	struct op *op, struct source *source, const struct source_mailbox *mailbox, bool *ret_is)
{
	bool has_changed = mailbox->view != VIEW_NONE;
	*ret_is = false;
	for (int tries = 0; tries < TRIES && has_changed && !*ret_is; tries++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct census census = {0};
		has_changed = false;
		struct error *err =
			examine_view(op, source, mailbox, &census, ret_is, &has_changed);
		census_forget(&census);
		TRY(op_release(op, mark, err));
	}
	return NULL;
}
