/* Exports mail to another IMAP server so that a repeated export makes no duplicates. A stored
 * record pairs each exported message with its remote UID, and only messages without a record are
 * sent. The record is written after the APPEND, so an interruption can leave a remote message
 * without one. Before a message is appended, it is therefore compared with the unrecorded remote
 * messages: by size and date first, and then by SHA-256. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/suspects.h"
#include "format/text/utf7.h"
#include "jobs/migrate/imap/import_private.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/messages/keywords.h"
#include "mail/store/folders/uidvalidity.h"

/* How many remote messages that no earlier transfer has recorded are fetched in one command. */
#define UNCLAIMED_PER_FETCH 500

/* ---- Mapping mailboxes ---- */

/* Finds the remote mailbox that an earlier import or export linked to ours. */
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

/* Matches by special use, because our "Sent" may be their "Sent Items". */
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

/* Two mailboxes can map to one remote name: one was renamed here and keeps its remote link, and
 * another has taken its old name. The linked one wins, and the other gets a fault. */
static void reject_name_clashes(struct source_mailbox *mailboxes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		for (size_t n = 0; n < i; n++)
			if (slice_equal(mailboxes[i].raw, mailboxes[n].raw))
				mailboxes[mailboxes[i].is_paired ? n : i].fault =
					"another mailbox is exported under the same remote name";
}

struct error *export_list(struct op *op, struct importing *importing)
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
	reject_name_clashes(importing->outgoing, count);
	qsort(importing->outgoing, count, sizeof(*importing->outgoing), source_compare_keys);
	return NULL;
}

/* ---- Finding what was exported before ---- */

struct pair {
	uint32_t there, here;
};

struct known {
	struct mailbox_work *work;
	struct mailbox_id mailbox;
	struct uidvalidity_history history; /* of our mailbox */
	struct uid_set there;               /* remote UIDs that have a record */
	struct uid_set here;                /* our UIDs in those records */
	struct buf pairs;                   /* struct pair, ascending by `there` */
};

static bool is_here(const struct known *known, const struct imported_message *message)
{
	return uuid_equal(message->mailbox_id, known->mailbox.uuid) &&
	       uidvalidity_is_valid_for_uid(known->history, message->uidvalidity, message->uid);
}

static struct error *note_known(struct op *op, void *context, const struct record *record)
{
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

/* If two remote mailboxes were imported into one of ours, the records of both count. Otherwise each
 * would receive the other's messages. */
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

/* A remote message without a record. Another client stored it, or we did and lost the response with
 * the connection. */
struct unclaimed {
	uint32_t uid;
	bool is_read;
	uint8_t sha256[SHA256_SIZE]; /* valid if is_read */
	struct unclaimed *next;      /* the next unclaimed message with the same size and date */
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

static struct error *find_unclaimed(struct op *op, struct importing *importing,
	const struct uid_set *known, const uint32_t *uids, size_t count)
{
	struct mailbox_work *work = &importing->work;
	size_t next = 0;
	while (next < count) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct source_message *messages =
			ARENA_ARRAY(&op->arena, struct source_message, UNCLAIMED_PER_FETCH);
		size_t asked = 0;
		for (; next < count && asked < UNCLAIMED_PER_FETCH; next++)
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

/* Sets work->uids to our UIDs that have not been exported. */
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

/* Sets work->uids to the remote UIDs whose local message still exists. */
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
		LOAD(&pair, known->pairs, i * sizeof(pair));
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
		import_report_message(
			op, importing, report, IMPORT_DIFFERENCES, uid, "it has not been exported");
		report->counts[IMPORT_MESSAGES]++;
	}
	work->ours = ours;
}

/* Extra remote messages are only reported. They are no difference, because other clients may store
 * mail there. */
static void report_extra_messages(struct op *op, const struct mailbox_work *work,
	const uint32_t *there, size_t count, struct import_report *report)
{
	struct uid_set paired = {.arena = &op->arena};
	size_t more = 0;
	for (size_t i = 0; i < work->uid_count; i++)
		uid_set_add(&paired, work->uids[i]);
	for (size_t i = 0; i < count; i++)
		more += !uid_set_contains(&paired, there[i]);
	if (more)
		report->tell(report->context,
			slice_printf(&op->arena,
				SLICE_FMT ": remote messages that do not exist locally: %zu",
				SLICE_ARG(work->from->name), more));
}

/* Finds the messages that the other server lacks, or those to compare, and counts the rest above
 * our UID `after`. On entry, work.uids are the other server's. */
static struct error *choose_messages(struct op *op, struct importing *importing, uint32_t after,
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
	/* The mailbox was deleted meanwhile. */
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
		report_extra_messages(op, work, there, there_count, report);
	if (config->only_compares)
		return NULL;
	TRY(keep_pair(op, importing));
	if (!work->uid_count)
		return NULL;
	*ret_of_source = true;
	TRY(find_unclaimed(op, importing, &known.there, there, there_count));
	*ret_of_source = false;
	return NULL;
}

static struct error *select_there(
	struct op *op, struct importing *importing, struct source_mailbox *mailbox)
{
	struct mailbox_work *work = &importing->work;
	work->kept.arena = &work->arena;
	if (!importing->config.only_compares)
		return source_make(
			op, &importing->source, mailbox, &work->kept, &work->uidvalidity);
	if (!mailbox->is_there)
		return op_fail(op, ERR_NOT_FOUND, "it has not been exported");
	return source_select(op, &importing->source, mailbox, NULL, &work->uidvalidity);
}

struct error *export_enter_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *reached,
	struct import_report *report, bool *ret_is_open, bool *ret_of_source)
{
	if (mailbox->fault) {
		import_report_message(op, importing, report, IMPORT_FAILED, 0, mailbox->fault);
		return NULL;
	}
	struct error *err = select_there(op, importing, mailbox);
	if (!err)
		err = work_list_uids(op, importing, reached);
	if (err)
		return work_not_opened(op, importing, report, err, ret_of_source);
	*ret_is_open = true;
	return choose_messages(op, importing, reached->uid, report, ret_of_source);
}

/* ---- Exporting ---- */

/* One message that is being exported. */
struct export_item {
	const struct message *message;
	const struct keyword_names *names;
	struct keyword_set keywords; /* bits that refer to `names` */
	struct slice content;
	struct record record; /* source_uid is 0 while the remote UID is unknown */
};

static bool is_kept(const struct kept_flags *kept, struct slice keyword)
{
	/* Assume that any keyword is allowed if the server sent no list, or a longer one than we
	 * keep. */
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

/* Puts all flags into the record, and returns those that the other server can store. */
static struct slice flags_of(struct op *op, struct importing *importing,
	struct export_item *export_item, struct import_report *report)
{
	struct mailbox_work *work = &importing->work;
	struct buf all = buf_in(&op->arena);
	struct buf kept = buf_in(&op->arena);
	for (size_t i = 0; i < MESSAGE_FLAG_COUNT; i++)
		if (export_item->message->flags & message_flag_names[i].flag)
			add_name(&all, message_flag_names[i].name);
	buf_append(&kept, buf_as_slice(&all));
	for (unsigned i = 0; i < export_item->names->count; i++) {
		struct slice name = export_item->names->names[i];
		if (!keyword_set_has(&export_item->keywords, i))
			continue;
		add_name(&all, name);
		if (is_kept(&work->kept, name)) {
			add_name(&kept, name);
		} else if (!keyword_set_has(&work->left_behind, i)) {
			keyword_set_add(&work->left_behind, i);
			report->tell(report->context,
				slice_printf(&op->arena,
					SLICE_FMT ": " SLICE_FMT
						  " does not keep the keyword " SLICE_FMT,
					SLICE_ARG(work->from->name),
					SLICE_ARG(importing->request.host), SLICE_ARG(name)));
		}
	}
	export_item->record.message.flags = buf_as_slice(&all);
	return buf_as_slice(&kept);
}

static struct error *read_unclaimed(
	struct op *op, struct importing *importing, struct unclaimed *unclaimed)
{
	struct source_message message = {.uid = unclaimed->uid};
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = source_read_content(op, &importing->source, &message, 1, 0);
	/* If the server refuses the content, the digest stays zero and matches nothing. */
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!err)
		sha256_of(message.content, unclaimed->sha256);
	unclaimed->is_read = true;
	arena_release(&op->arena, mark);
	return NULL;
}

/* Looks for an unclaimed remote message with the same size, date and content. Each can be claimed
 * only once. */
static struct error *find_there(
	struct op *op, struct importing *importing, struct export_item *export_item)
{
	struct mailbox_work *work = &importing->work;
	const struct imported_message *message = &export_item->record.message;
	const struct likeness likeness = {message->size, message->received_us / US_PER_S};
	struct slice key = slice_of(&likeness, sizeof(likeness));
	struct unclaimed *first = hash_map_find(&work->unclaimed, key);
	for (struct unclaimed **link = &first; *link; link = &(*link)->next) {
		if (!(*link)->is_read)
			TRY(read_unclaimed(op, importing, *link));
		if (!slice_equal(message->sha256, slice_of((*link)->sha256, SHA256_SIZE)))
			continue;
		export_item->record.source_uid = (*link)->uid;
		*link = (*link)->next;
		hash_map_put(&work->unclaimed, key, first);
		return NULL;
	}
	return NULL;
}

static struct error *append(struct op *op, struct importing *importing,
	struct export_item *export_item, struct slice flags, struct import_report *report)
{
	const struct outgoing outgoing = {.flags = flags,
		.date_us = export_item->message->internal_date_us,
		.content = export_item->content};
	uint32_t uidvalidity, uid;
	struct error *err = source_append(
		op, &importing->source, importing->work.from, &outgoing, &uidvalidity, &uid);
	if (err && err->kind == ERR_NOT_FOUND) {
		import_report_message(op, importing, report, IMPORT_FAILED,
			export_item->message->uid, err->message);
		return NULL;
	}
	TRY(err);
	if (uidvalidity == importing->work.uidvalidity)
		export_item->record.source_uid = uid;
	report->counts[IMPORT_ADDED]++;
	report->counts[IMPORT_BYTES] += export_item->content.len;
	return NULL;
}

static struct error *give_one(struct op *op, struct importing *importing,
	struct export_item *export_item, struct import_report *report, bool *ret_of_source)
{
	const struct message *message = export_item->message;
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	struct slice flags = flags_of(op, importing, export_item, report);
	if (message->size > import_limits.message_bytes) {
		import_report_message(op, importing, report, IMPORT_FAILED, message->uid,
			"it is larger than import.max_message");
		return NULL;
	}
	*ret_of_source = false;
	struct error *err = message_content(
		op, importing->config.store, message, 0, SIZE_MAX, &export_item->content);
	if (err && err->kind == ERR_CORRUPT) {
		import_report_message(op, importing, report, IMPORT_FAILED, message->uid,
			suspect_refusal(err) ? "it is set aside; see holdfastctl health"
					     : "its content is damaged or lost");
		return NULL;
	}
	TRY(err);
	sha256_of(export_item->content, digest);
	export_item->record.message.sha256 = slice_of(digest, SHA256_SIZE);
	*ret_of_source = true;
	TRY(find_there(op, importing, export_item));
	if (!export_item->record.source_uid)
		return append(op, importing, export_item, flags, report);
	report->counts[IMPORT_THERE]++;
	return NULL;
}

/* Exports messages until one fails, and then writes their records together. None counts as done
 * unless that write succeeds. A message that was appended but not recorded is found as unclaimed by
 * the next run. */
static struct error *export_all(struct op *op, struct importing *importing,
	const struct message *messages, size_t count, const struct snapshot *snapshot,
	struct import_report *report, size_t *ret_done, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	struct record *records = ARENA_ARRAY(&op->arena, struct record, count + 1);
	struct error *err = NULL;
	size_t kept = 0;
	READ_AHEAD(ahead, config->store, AHEAD_FOR_JOB);
	read_ahead_add(&ahead, messages, count);
	for (*ret_done = 0; *ret_done < count && !err; *ret_done += !err) {
		const struct message *message = &messages[*ret_done];
		const struct keyword_names *names = snapshot_keyword_names(snapshot);
		const struct keyword_names own = message_keywords(&op->arena, snapshot, message);
		struct export_item export_item = {.message = message,
			.names = names,
			.keywords = keyword_set_of(names, own.names, own.count),
			.record = {.source_uidvalidity = work->uidvalidity,
				.message = {.mailbox_id = work->from->here.uuid,
					.uidvalidity = snapshot_uidvalidity(snapshot),
					.uid = message->uid,
					.size = message->size,
					.received_us = message->internal_date_us}}};
		err = give_one(op, importing, &export_item, report, ret_of_source);
		if (!err && export_item.record.source_uid)
			records[kept++] = export_item.record;
	}
	struct error *unwritten =
		record_put(op, config->store, config->account, work->record, records, kept);
	if (!unwritten)
		return err;
	*ret_done = 0;
	*ret_of_source = false;
	return unwritten;
}

/* Returns how many messages fit into BATCH_BYTES, and at least one. */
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

/* Reports the UIDs up to `last` that have no row although they are still in the snapshot. Any other
 * was expunged meanwhile. */
static void report_lost(struct op *op, const struct importing *importing,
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
			import_report_message(
				op, importing, report, IMPORT_FAILED, uid, "its row is lost");
	}
}

struct error *export_batch(struct op *op, struct importing *importing, struct import_report *report,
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
	err = export_all(op, importing, messages, taken, snapshot, report, &done, ret_of_source);
	if (done < count)
		last = done ? messages[done - 1].uid : 0;
	report_lost(op, importing, messages, count, snapshot, last, report);
	snapshot_unref(snapshot);
	/* Keep the progress. If the error persists, the next step returns it. */
	if (err && !done)
		return err;
	size_t before = work->next;
	while (work->next < work->uid_count && work->uids[work->next] <= last)
		work->next++;
	report->counts[IMPORT_MESSAGES] += work->next - before;
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (importing->config.pace)
		(void)importing->config.pace(importing->config.context, work->next - before);
	return NULL;
}
