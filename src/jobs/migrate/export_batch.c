#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "format/text/utf7.h"
#include "jobs/migrate/import_private.h"
#include "mail/store/messages/keywords.h"
#include "mail/store/folders/uidvalidity.h"

/* Messages there that are asked for at once, of those that have no record. */
#define LOOKED_AT 500

/* ---- Which mailbox goes where ---- */

/* The one there that mail of this mailbox went to, or came from. */
static const struct source_mailbox *find_pair(const struct source *source, const struct uuid *ids,
	const struct record_source *known, size_t known_count, struct mailbox_id here)
{
	for (size_t i = 0; i < known_count; i++) {
		if (!uuid_equal(known[i].source.mailbox_id, here.uuid))
			continue;
		for (size_t n = 0; n < source->count; n++)
			if (uuid_equal(ids[n], known[i].id))
				return &source->mailboxes[n];
	}
	return NULL;
}

/* Our "Sent" is what they call "Sent Items". */
static const struct source_mailbox *find_use(const struct source *source, uint32_t use)
{
	for (size_t i = 0; use && i < source->count; i++)
		if ((source->mailboxes[i].special_use & use) && !source->mailboxes[i].fault)
			return &source->mailboxes[i];
	return NULL;
}

static struct source_mailbox plan(struct importing *importing, const struct mailbox_status *mailbox,
	const struct source_mailbox *pair)
{
	struct source *source = &importing->source;
	const struct import_request *request = &importing->request;
	const struct source_mailbox *there = pair;
	struct slice path = arena_dup(&source->arena, mailbox->path);
	struct slice raw = target_name(&source->arena, request, &source->own, path);
	if (!there && !request->into.len)
		there = find_use(source, mailbox->special_use);
	if (!there)
		there = source_find(source, raw);
	struct slice their_name = there ? there->name : raw;
	if (!there)
		(void)utf7_to_utf8(&source->arena, raw, &their_name);
	return (struct source_mailbox){.key = arena_dup(&source->arena, ID_SLICE(mailbox->id)),
		.raw = there ? there->raw : raw,
		.name = path,
		.own = path,
		.path = their_name,
		.is_selectable = true,
		.is_subscribed = mailbox->is_subscribed,
		.here = mailbox->id,
		.is_there = there ? there->is_selectable : slice_equal(raw, SLICE("INBOX")),
		.is_paired = pair != NULL};
}

/* One that was renamed here has kept its name there, and another has the name here now. */
static void tell_apart(struct source_mailbox *mailboxes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		for (size_t n = 0; n < i; n++)
			if (slice_equal(mailboxes[i].raw, mailboxes[n].raw))
				mailboxes[mailboxes[i].is_paired ? n : i].fault =
					"another mailbox is exported under the same remote name";
}

struct error *give_list(struct op *op, struct importing *importing)
{
	const struct import_config *config = &importing->config;
	struct source *source = &importing->source;
	struct mailbox_list list;
	struct record_source *known;
	size_t known_count;
	size_t count = 0;
	struct uuid *ids = ARENA_ARRAY(&op->arena, struct uuid, source->count + 1);
	TRY(mailbox_list(op, config->store, config->account, &list));
	TRY(record_sources(op, config->store, config->account, &known, &known_count));
	for (size_t i = 0; i < source->count; i++)
		ids[i] = record_id(&importing->request, true, source->mailboxes[i].raw);
	importing->outgoing = ARENA_ARRAY(&source->arena, struct source_mailbox, list.count + 1);
	for (size_t i = 0; i < list.count; i++) {
		const struct source_mailbox *pair =
			find_pair(source, ids, known, known_count, list.items[i].id);
		importing->outgoing[count] = plan(importing, &list.items[i], pair);
		count += source_is_chosen(&importing->request, &importing->outgoing[count]);
	}
	importing->outgoing_count = count;
	tell_apart(importing->outgoing, count);
	qsort(importing->outgoing, count, sizeof(*importing->outgoing), source_compare_keys);
	return NULL;
}

/* ---- What is there already ---- */

struct pair {
	uint32_t there, here;
};

struct known {
	struct mailbox_work *work;
	struct mailbox_id mailbox;
	struct uidvalidity_history history; /* ours */
	struct uid_set there;               /* what has a record */
	struct uid_set here;                /* ours of them */
	struct buf pairs;                   /* struct pair, ascending by `there` */
};

static bool is_here(const struct known *known, const struct imported_message *message)
{
	return uuid_equal(message->mailbox_id, known->mailbox.uuid) &&
	       uidvalidity_still_names(known->history, message->uidvalidity, message->uid);
}

static struct error *note_known(struct op *op, void *context, const struct record *record)
{
	(void)op;
	struct known *known = context;
	const struct imported_message *message = &record->message;
	const struct pair pair = {record->source_uid, message->uid};
	if (record->source_uidvalidity != known->work->uidvalidity)
		return NULL;
	uid_set_add(&known->there, pair.there);
	if (!is_here(known, message))
		return NULL;
	uid_set_add(&known->here, pair.here);
	buf_append(&known->pairs, slice_of(&pair, sizeof(pair)));
	return NULL;
}

static struct error *note_elsewhere(struct op *op, void *context, const struct record *record)
{
	(void)op;
	struct known *known = context;
	if (is_here(known, &record->message))
		uid_set_add(&known->here, record->message.uid);
	return NULL;
}

static bool is_record_of(const struct importing *importing, struct uuid id)
{
	const struct source *source = &importing->source;
	for (size_t i = 0; i < source->count; i++)
		if (uuid_equal(id, record_id(&importing->request, true, source->mailboxes[i].raw)))
			return true;
	return false;
}

/* When two of their mailboxes have come into one of ours, neither gets what the other has. */
static struct error *find_known(
	struct op *op, const struct importing *importing, struct known *known)
{
	const struct import_config *config = &importing->config;
	struct record_source *sources;
	size_t count;
	TRY(record_each(
		op, config->store, config->account, known->work->record, note_known, known));
	TRY(record_sources(op, config->store, config->account, &sources, &count));
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(sources[i].source.mailbox_id, known->mailbox.uuid) &&
			!uuid_equal(sources[i].id, known->work->record) &&
			is_record_of(importing, sources[i].id))
			TRY(record_each(op, config->store, config->account, sources[i].id,
				note_elsewhere, known));
	return NULL;
}

/* A message there that nothing is known of: somebody else's, or one of ours whose answer was lost
 * with the connection. */
struct unclaimed {
	uint32_t uid;
	bool is_read;
	uint8_t sha256[SHA256_SIZE]; /* when it is read */
	struct unclaimed *next;      /* of the same size and date */
};

struct likeness {
	uint64_t size, seconds;
};

static void note_unclaimed(struct mailbox_work *work, const struct source_message *message)
{
	uint64_t date_us;
	if (!message->has_facts || !source_date(message, &date_us))
		return;
	const struct likeness likeness = {message->size, date_us / US_PER_S};
	struct slice key = slice_of(&likeness, sizeof(likeness));
	struct unclaimed *unclaimed = ARENA_NEW(&work->arena, struct unclaimed);
	unclaimed->uid = message->uid;
	unclaimed->next = hash_map_find(&work->unclaimed, key);
	hash_map_put(&work->unclaimed, key, unclaimed);
}

static struct error *look_there(struct op *op, struct importing *importing,
	const struct uid_set *known, const uint32_t *uids, size_t count)
{
	struct mailbox_work *work = &importing->work;
	size_t next = 0;
	while (next < count) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct source_message *messages =
			ARENA_ARRAY(&op->arena, struct source_message, LOOKED_AT);
		size_t asked = 0;
		for (; next < count && asked < LOOKED_AT; next++)
			if (!uid_set_contains(known, uids[next]))
				messages[asked++].uid = uids[next];
		if (asked)
			TRY(source_fetch_facts(op, &importing->source, messages, asked));
		for (size_t i = 0; i < asked; i++)
			note_unclaimed(work, &messages[i]);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *keep_pair(struct op *op, const struct importing *importing)
{
	const struct import_config *config = &importing->config;
	const struct import_request *request = &importing->request;
	const struct mailbox_work *work = &importing->work;
	const struct imported_source now = {.host = request->host,
		.user = request->act_as.len ? request->act_as : request->user,
		.mailbox = work->from->path,
		.uidvalidity = work->uidvalidity,
		.mailbox_id = work->from->here.uuid};
	return record_put_source(op, config->store, config->account, work->record, &now);
}

/* `uids` become those of ours that are not there. */
static void choose_missing(struct mailbox_work *work, const struct known *known,
	const struct snapshot *snapshot, uint32_t after, struct import_report *report)
{
	uint32_t count = snapshot_count(snapshot);
	work->uids = ARENA_ARRAY(&work->arena, uint32_t, count + 1);
	work->uid_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		uint32_t uid = snapshot_at(snapshot, i).uid;
		if (!uid_set_contains(&known->here, uid)) {
			work->uids[work->uid_count++] = uid;
		} else if (uid > after) {
			report->counts[IMPORT_THERE]++;
			report->counts[IMPORT_MESSAGES]++;
		}
	}
}

/* `uids` become those there that are ours. */
static void choose_pairs(struct op *op, struct importing *importing, const struct known *known,
	const struct snapshot *snapshot, uint32_t after, struct import_report *report)
{
	struct mailbox_work *work = &importing->work;
	size_t count = known->pairs.len / sizeof(struct pair);
	uint32_t *ours = ARENA_ARRAY(&work->arena, uint32_t, count + 1);
	work->uids = ARENA_ARRAY(&work->arena, uint32_t, count + 1);
	work->uid_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct pair pair;
		memcpy(&pair, known->pairs.ptr + i * sizeof(pair), sizeof(pair));
		if (!snapshot_find(
			    snapshot, pair.here, &(uint32_t){0}, &(struct snapshot_message){0}))
			continue;
		ours[work->uid_count] = pair.here;
		work->uids[work->uid_count++] = pair.there;
	}
	for (uint32_t i = 0; !after && i < snapshot_count(snapshot); i++) {
		uint32_t uid = snapshot_at(snapshot, i).uid;
		if (uid_set_contains(&known->here, uid))
			continue;
		import_tell(
			op, importing, report, IMPORT_DIFFERENCES, uid, "it has not been exported");
		report->counts[IMPORT_MESSAGES]++;
	}
	work->ours = ours;
}

/* It is no difference: others may put mail there. */
static void tell_of_more(struct op *op, const struct mailbox_work *work, const uint32_t *there,
	size_t count, struct import_report *report)
{
	struct uid_set paired = {.arena = &op->arena};
	size_t more = 0;
	for (size_t i = 0; i < work->uid_count; i++)
		uid_set_add(&paired, work->uids[i]);
	for (size_t i = 0; i < count; i++)
		more += !uid_set_contains(&paired, there[i]);
	if (more)
		report->tell(report->context,
			slice_from_cstr(arena_printf(&op->arena,
				SLICE_FMT ": remote messages that do not exist locally: %zu",
				SLICE_ARG(work->from->name), more)));
}

struct error *give_begin(struct op *op, struct importing *importing, uint32_t after,
	struct import_report *report, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	struct mailbox_work *work = &importing->work;
	const uint32_t *there = work->uids;
	size_t there_count = work->uid_count;
	struct known known = {.work = work, .mailbox = work->from->here};
	struct snapshot *snapshot;
	work->uid_count = 0;
	struct error *err =
		mailbox_snapshot(op, config->store, config->account, known.mailbox, &snapshot);
	/* It was deleted meanwhile. */
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	known.pairs = buf_in(&work->arena);
	uid_set_init(&known.there, &work->arena);
	uid_set_init(&known.here, &work->arena);
	err = uidvalidity_history_get(
		op, config->store, config->account, known.mailbox, &known.history);
	if (!err)
		err = find_known(op, importing, &known);
	if (!err && config->only_compares)
		choose_pairs(op, importing, &known, snapshot, after, report);
	else if (!err)
		choose_missing(work, &known, snapshot, after, report);
	snapshot_unref(snapshot);
	TRY(err);
	if (config->only_compares && !after)
		tell_of_more(op, work, there, there_count, report);
	if (config->only_compares)
		return NULL;
	TRY(keep_pair(op, importing));
	if (!work->uid_count)
		return NULL;
	*ret_of_source = true;
	TRY(look_there(op, importing, &known.there, there, there_count));
	*ret_of_source = false;
	return NULL;
}

/* ---- Giving ---- */

/* One message on its way. */
struct gift {
	const struct message *message;
	const struct keyword_names *names;
	struct keyword_set keywords; /* by those names */
	struct slice content;
	struct record record; /* source_uid 0: it is not known which it is there */
};

static bool is_kept(const struct kept_flags *kept, struct slice keyword)
{
	/* Of a server that does not say, or has more of them than are noted, nothing is known
	 * against it. */
	bool is_kept = !kept->count || kept->count == IMAP_FLAGS_MAX;
	for (size_t i = 0; i < kept->count && !is_kept; i++)
		is_kept = slice_equal(kept->names[i], SLICE("\\*")) ||
			  slice_equal_nocase(kept->names[i], keyword);
	return is_kept;
}

static void add_name(struct buf *names, struct slice name)
{
	if (names->len)
		buf_append_char(names, ' ');
	buf_append(names, name);
}

/* All names go into the record, and those that can be kept there to the server. */
static struct slice flags_of(
	struct op *op, struct importing *importing, struct gift *gift, struct import_report *report)
{
	struct mailbox_work *work = &importing->work;
	struct buf all = buf_in(&op->arena);
	struct buf kept = buf_in(&op->arena);
	for (size_t i = 0; i < MESSAGE_FLAG_COUNT; i++)
		if (gift->message->flags & message_flag_names[i].flag)
			add_name(&all, message_flag_names[i].name);
	buf_append(&kept, buf_as_slice(&all));
	for (unsigned i = 0; i < gift->names->count; i++) {
		struct slice name = gift->names->names[i];
		if (!keyword_set_has(&gift->keywords, i))
			continue;
		add_name(&all, name);
		if (is_kept(&work->kept, name)) {
			add_name(&kept, name);
		} else if (!keyword_set_has(&work->left_behind, i)) {
			keyword_set_add(&work->left_behind, i);
			report->tell(report->context,
				slice_from_cstr(arena_printf(&op->arena,
					SLICE_FMT ": " SLICE_FMT
						  " does not keep the keyword " SLICE_FMT,
					SLICE_ARG(work->from->name),
					SLICE_ARG(importing->request.host), SLICE_ARG(name))));
		}
	}
	gift->record.message.flags = buf_as_slice(&all);
	return buf_as_slice(&kept);
}

static struct error *read_unclaimed(
	struct op *op, struct importing *importing, struct unclaimed *unclaimed)
{
	struct source_message message = {.uid = unclaimed->uid};
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = source_read_content(op, &importing->source, &message, 1, 0);
	/* What is refused is like nothing. */
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!err)
		sha256_of(message.content, unclaimed->sha256);
	unclaimed->is_read = true;
	arena_release(&op->arena, mark);
	return NULL;
}

/* Is it there, of the same size, date and bytes? Each that is there is found once. */
static struct error *find_there(struct op *op, struct importing *importing, struct gift *gift)
{
	struct mailbox_work *work = &importing->work;
	const struct imported_message *message = &gift->record.message;
	const struct likeness likeness = {message->size, message->received_us / US_PER_S};
	struct slice key = slice_of(&likeness, sizeof(likeness));
	struct unclaimed *first = hash_map_find(&work->unclaimed, key);
	for (struct unclaimed **link = &first; *link; link = &(*link)->next) {
		if (!(*link)->is_read)
			TRY(read_unclaimed(op, importing, *link));
		if (!slice_equal(message->sha256, slice_of((*link)->sha256, SHA256_SIZE)))
			continue;
		gift->record.source_uid = (*link)->uid;
		*link = (*link)->next;
		hash_map_put(&work->unclaimed, key, first);
		return NULL;
	}
	return NULL;
}

static struct error *append(struct op *op, struct importing *importing, struct gift *gift,
	struct slice flags, struct import_report *report)
{
	const struct outgoing outgoing = {.flags = flags,
		.date_us = gift->message->internal_date_us,
		.content = gift->content};
	uint32_t uidvalidity, uid;
	struct error *err = source_append(
		op, &importing->source, importing->work.from, &outgoing, &uidvalidity, &uid);
	if (err && err->kind == ERR_NOT_FOUND) {
		import_tell(op, importing, report, IMPORT_FAILED, gift->message->uid, err->message);
		return NULL;
	}
	TRY(err);
	if (uidvalidity == importing->work.uidvalidity)
		gift->record.source_uid = uid;
	report->counts[IMPORT_ADDED]++;
	report->counts[IMPORT_BYTES] += gift->content.len;
	return NULL;
}

static struct error *give_one(struct op *op, struct importing *importing, struct gift *gift,
	struct import_report *report, bool *ret_of_source)
{
	const struct message *message = gift->message;
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	struct slice flags = flags_of(op, importing, gift, report);
	if (message->size > import_limits.message_bytes) {
		import_tell(op, importing, report, IMPORT_FAILED, message->uid,
			"it is larger than import.max_message");
		return NULL;
	}
	*ret_of_source = false;
	struct error *err =
		message_content(op, importing->config.store, message, 0, SIZE_MAX, &gift->content);
	if (err && err->kind == ERR_CORRUPT) {
		import_tell(op, importing, report, IMPORT_FAILED, message->uid,
			"its content is damaged or lost");
		return NULL;
	}
	TRY(err);
	sha256_of(gift->content, digest);
	gift->record.message.sha256 = slice_of(digest, SHA256_SIZE);
	*ret_of_source = true;
	TRY(find_there(op, importing, gift));
	if (!gift->record.source_uid)
		return append(op, importing, gift, flags, report);
	report->counts[IMPORT_THERE]++;
	return NULL;
}

/* As many as can be given; their records are written in one go, and without them none counts. What
 * is lost between a message and its record is found there by the next who looks. */
static struct error *give_all(struct op *op, struct importing *importing,
	const struct message *messages, size_t count, const struct snapshot *snapshot,
	struct import_report *report, size_t *ret_done, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	struct record *records = ARENA_ARRAY(&op->arena, struct record, count + 1);
	struct error *err = NULL;
	size_t kept = 0;
	for (*ret_done = 0; *ret_done < count && !err; *ret_done += !err) {
		const struct message *message = &messages[*ret_done];
		const struct keyword_names *names = snapshot_keyword_names(snapshot);
		const struct keyword_names own = message_keywords(&op->arena, snapshot, message);
		struct gift gift = {.message = message,
			.names = names,
			.keywords = keyword_set_of(names, own.names, own.count),
			.record = {.source_uidvalidity = work->uidvalidity,
				.message = {.mailbox_id = work->from->here.uuid,
					.uidvalidity = snapshot_uidvalidity(snapshot),
					.uid = message->uid,
					.size = message->size,
					.received_us = message->internal_date_us}}};
		err = give_one(op, importing, &gift, report, ret_of_source);
		if (!err && gift.record.source_uid)
			records[kept++] = gift.record;
	}
	struct error *unwritten =
		record_put(op, config->store, config->account, work->record, records, kept);
	if (!unwritten)
		return err;
	*ret_done = 0;
	*ret_of_source = false;
	return unwritten;
}

/* More would have to be in memory together. */
static size_t first_of(const struct message *messages, size_t count)
{
	uint64_t bytes = 0;
	size_t taken = 0;
	while (taken < count && (!taken || bytes + messages[taken].size <= BATCH_BYTES))
		bytes += messages[taken++].size;
	return taken;
}

static struct error *read_rows(struct op *op, const struct importing *importing, size_t asked,
	struct message **ret_messages, size_t *ret_count, struct snapshot **ret_snapshot)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	struct uid_set uids;
	uid_set_init(&uids, &op->arena);
	for (size_t i = 0; i < asked; i++)
		uid_set_add(&uids, work->uids[work->next + i]);
	TRY(mailbox_messages(op, config->store, config->account, work->from->here, &uids,
		ret_messages, ret_count));
	return mailbox_snapshot(op, config->store, config->account, work->from->here, ret_snapshot);
}

/* Of those up to `last`. What has gone meanwhile is not lost. */
static void tell_lost(struct op *op, const struct importing *importing,
	const struct message *messages, size_t count, const struct snapshot *snapshot,
	uint32_t last, struct import_report *report)
{
	const struct mailbox_work *work = &importing->work;
	size_t at = 0;
	for (size_t i = work->next; i < work->uid_count && work->uids[i] <= last; i++) {
		uint32_t uid = work->uids[i];
		while (at < count && messages[at].uid < uid)
			at++;
		bool is_read = at < count && messages[at].uid == uid;
		if (!is_read &&
			snapshot_find(snapshot, uid, &(uint32_t){0}, &(struct snapshot_message){0}))
			import_tell(op, importing, report, IMPORT_FAILED, uid, "its row is lost");
	}
}

struct error *give_batch(struct op *op, struct importing *importing, struct import_report *report,
	bool *ret_of_source)
{
	struct mailbox_work *work = &importing->work;
	size_t asked = MIN_OF(work->uid_count - work->next, BATCH_MESSAGES);
	uint32_t last = work->uids[work->next + asked - 1];
	struct message *messages;
	struct snapshot *snapshot;
	size_t count;
	size_t done;
	struct error *err = read_rows(op, importing, asked, &messages, &count, &snapshot);
	if (err && err->kind == ERR_NOT_FOUND) {
		/* The mailbox was deleted meanwhile. */
		work->next = work->uid_count;
		return NULL;
	}
	TRY(err);
	size_t taken = first_of(messages, count);
	err = give_all(op, importing, messages, taken, snapshot, report, &done, ret_of_source);
	if (done < count)
		last = done ? messages[done - 1].uid : 0;
	tell_lost(op, importing, messages, count, snapshot, last, report);
	snapshot_unref(snapshot);
	/* What was given counts; the next step meets the error again. */
	if (err && !done)
		return err;
	size_t before = work->next;
	while (work->next < work->uid_count && work->uids[work->next] <= last)
		work->next++;
	report->counts[IMPORT_MESSAGES] += work->next - before;
	/* Told to stop: whoever runs the step sees it after it. */
	if (importing->config.pace)
		(void)importing->config.pace(importing->config.context, work->next - before);
	return NULL;
}
