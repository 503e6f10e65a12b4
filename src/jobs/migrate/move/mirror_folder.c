/* Makes one folder's messages, UIDs and flags equal to the old server's, and verifies them. */

#include <stdlib.h>

#include "base/sort.h"
#include "jobs/migrate/move/private.h"
#include "mail/store/content/room.h"
#include "mail/store/messages/recent.h"

/* Messages with the same flags on the old server. */
struct flag_group {
	struct flag_change change;
	struct keyword_set bits; /* of its keywords, in the current snapshot */
	bool has_new_keyword;
	struct uid_set differing;
	struct flag_group *next;
};

struct folder_mirror {
	struct op *op;
	struct fetching fetching;
	struct arena arena; /* outlasts the batches */
	struct uid_set missed;
	struct uid_set *lacking; /* result: the old server's UIDs that the copy lacks */
	struct snapshot *here;
	uint32_t *uids; /* of the old server, ascending */
	size_t count;
	struct hash_map groups_by_names;
	struct flag_group *groups;
	struct flag_group **group_of; /* by position in `uids` */
	struct buf names;
};

static struct error *look_here(struct folder_mirror *m)
{
	const struct import_config *config = &m->fetching.mover->config;
	struct snapshot *now;
	op_require_fresh_reads(m->op);
	TRY(mailbox_snapshot(m->op, config->store, config->account, m->fetching.to, &now));
	if (m->here)
		snapshot_unref(m->here);
	m->here = now;
	return NULL;
}

static bool find_here(const struct folder_mirror *m, uint32_t uid, struct snapshot_message *ret)
{
	uint32_t position;
	struct snapshot_message unused;
	return snapshot_find(m->here, uid, &position, ret ? ret : &unused);
}

static const uint32_t *find_there(const struct folder_mirror *m, uint32_t uid)
{
	return m->count ? bsearch(&uid, m->uids, m->count, sizeof(uid), sort_by_u32) : NULL;
}

/* ---- Can the folder be continued? ---- */

static struct error *find_other_content(
	struct op *op, struct fetching *fetching, struct append_request *samples, size_t count)
{
	const struct import_config *config = &fetching->mover->config;
	for (size_t i = 0; i < count; i++) {
		struct uid_set uid = {.arena = &op->arena};
		struct message *stored;
		struct slice content = SLICE_NONE;
		size_t found;
		uid_set_add(&uid, samples[i].uid);
		TRY(mailbox_messages(
			op, config->store, config->account, fetching->to, &uid, &stored, &found));
		if (found)
			TRY(message_content(op, config->store, stored, 0, SIZE_MAX, &content));
		fetching->has_found |= !slice_equal(content, samples[i].content);
	}
	return NULL;
}

/* Folders that share a UIDVALIDITY can swap names, so the first and last common message are
 * compared. */
static struct error *compare_samples(struct folder_mirror *m)
{
	uint32_t samples[2];
	size_t count = 0;
	for (size_t i = 0; i < m->count; i++)
		if (find_here(m, m->uids[i], NULL)) {
			count = MIN_OF(count + 1, ARRAY_SIZE(samples));
			samples[count - 1] = m->uids[i];
		}
	m->fetching.take = find_other_content;
	return fetch_messages(m->op, &m->fetching, samples, count);
}

static struct error *note_readable(
	struct op *op, struct fetching *fetching, struct append_request *messages, size_t count)
{
	fetching->has_found |= count > 0;
	return NULL;
}

/* A missing message below UIDNEXT cannot be added. If such a message has become readable, the
 * folder is copied again, which is safe because no client has seen the folder yet. This happens
 * only once, because the store may refuse the message again. */
static struct error *check_holes(
	struct folder_mirror *m, const uint32_t *holes, size_t count, bool *ret_needs_new)
{
	struct mover *mover = m->fetching.mover;
	m->fetching.take = note_readable;
	TRY(fetch_messages(m->op, &m->fetching, holes, count));
	*ret_needs_new = m->fetching.has_found && !mover->is_last &&
			 !hash_map_put(&mover->rebuilt, m->fetching.from->raw, mover);
	return NULL;
}

/* ---- Messages ---- */

static struct error *append_all(
	struct op *op, struct fetching *fetching, struct append_request *messages, size_t count)
{
	struct mover *mover = fetching->mover;
	struct append_batch batch = {.requests = messages, .count = count};
	TRY(mail_store_require_room(op, mover->config.store, 0));
	struct error *err = mailbox_append_batch(op, mover->config.store, &batch,
		ARENA_ARRAY(&op->arena, struct append_result, count));
	if (err && !is_refusal(err))
		return err;
	for (size_t i = 0; i < count; i++) {
		if (err) {
			TRY(fetch_append(op, fetching, messages[i]));
			continue;
		}
		mover->report.counts[IMPORT_ADDED]++;
		mover->report.counts[IMPORT_BYTES] += messages[i].content.len;
	}
	return NULL;
}

static struct uid_set only_here(struct folder_mirror *m)
{
	struct uid_set uids = {.arena = &m->arena};
	/* A message that the old server does not list may still be there. */
	if (m->fetching.mover->source.shortfall)
		return uids;
	for (uint32_t i = 0; i < snapshot_count(m->here); i++)
		if (!find_there(m, snapshot_at(m->here, i).uid))
			uid_set_add(&uids, snapshot_at(m->here, i).uid);
	return uids;
}

static struct error *expunge_vanished(struct folder_mirror *m)
{
	const struct import_config *config = &m->fetching.mover->config;
	const struct uid_set gone = only_here(m);
	struct expunge_result result;
	if (uid_set_is_empty(&gone))
		return NULL;
	return mailbox_expunge(
		m->op, config->store, config->account, m->fetching.to, &gone, false, &result);
}

/* ---- Flags ---- */

static void note_flags(void *context, const struct imap_fetched *fetched)
{
	struct folder_mirror *m = context;
	const uint32_t *at = find_there(m, fetched->uid);
	if (!at)
		return;
	m->names.len = 0;
	buf_append_char(&m->names, ' ');
	for (size_t i = 0; i < fetched->flag_count; i++)
		buf_slice(&m->names, fetched->flags[i]);
	struct flag_group *group = hash_map_find(&m->groups_by_names, buf_as_slice(&m->names));
	if (!group) {
		group = ARENA_NEW(&m->arena, struct flag_group);
		*group = (struct flag_group){.change = fetch_flags(m->op, &m->arena, &m->fetching,
						     fetched->flags, fetched->flag_count),
			.next = m->groups};
		m->groups = group;
		hash_map_put(&m->groups_by_names, buf_as_slice(&m->names), group);
	}
	m->group_of[at - m->uids] = group;
}

static void reset_group(struct folder_mirror *m, struct flag_group *group)
{
	uid_set_init(&group->differing, &m->arena);
	group->bits = (struct keyword_set){0};
	group->has_new_keyword = false;
	for (size_t i = 0; i < group->change.keyword_count; i++) {
		int bit = keyword_names_find(
			snapshot_keyword_names(m->here), group->change.keywords[i]);
		group->has_new_keyword |= bit < 0;
		if (bit >= 0)
			keyword_set_add(&group->bits, (unsigned)bit);
	}
}

static bool has_flags(const struct folder_mirror *m, const struct snapshot_message *message,
	const struct flag_group *group)
{
	return group && (message->flags & FLAGS_ALL) == group->change.flags &&
	       !group->has_new_keyword &&
	       keyword_set_equal(snapshot_keywords(m->here, message), &group->bits);
}

static struct error *look_again(struct folder_mirror *m)
{
	TRY(look_here(m));
	for (struct flag_group *group = m->groups; group; group = group->next)
		reset_group(m, group);
	return NULL;
}

/* If the store refuses the change, only the system flags are set. verify() reports the remaining
 * difference. */
static struct error *change_flags(struct folder_mirror *m, const struct flag_group *group)
{
	const struct import_config *config = &m->fetching.mover->config;
	struct flag_change change = group->change;
	struct flag_result result;
	struct error *err = mailbox_change_flags(m->op, config->store, config->account,
		m->fetching.to, &group->differing, &change, &result);
	change.keyword_count = 0;
	change.keeps_keywords = true;
	return is_refusal(err) ? mailbox_change_flags(m->op, config->store, config->account,
					 m->fetching.to, &group->differing, &change, &result)
			       : err;
}

static struct error *mirror_flags(struct folder_mirror *m)
{
	struct snapshot_message message;
	m->group_of = ARENA_ARRAY(&m->arena, struct flag_group *, m->count + 1);
	TRY(unless_declined(source_read_flags(
		m->op, &m->fetching.mover->source, m->uids, m->count, note_flags, m)));
	TRY(look_again(m));
	for (size_t i = 0; i < m->count; i++)
		if (m->group_of[i] && find_here(m, m->uids[i], &message) &&
			!has_flags(m, &message, m->group_of[i]))
			uid_set_add(&m->group_of[i]->differing, m->uids[i]);
	for (const struct flag_group *group = m->groups; group; group = group->next)
		if (!uid_set_is_empty(&group->differing))
			TRY(change_flags(m, group));
	return NULL;
}

/* ---- The whole folder ---- */

static struct error *verify(struct folder_mirror *m)
{
	struct mover *mover = m->fetching.mover;
	struct slice name = m->fetching.from->name;
	struct snapshot_message message;
	TRY(look_again(m));
	const struct uid_set surplus = only_here(m);
	if (!uid_set_is_empty(&surplus))
		return op_fail(m->op, ERR_CONFLICT,
			SLICE_FMT " has messages that the old server lacks", SLICE_ARG(name));
	if (snapshot_uidvalidity(m->here) != mover->source.numbers.uidvalidity)
		DIFFERS(m->op, mover, SLICE_FMT ": it has a new UIDVALIDITY", SLICE_ARG(name));
	for (size_t i = 0; i < m->count; i++) {
		bool is_here = find_here(m, m->uids[i], &message);
		if (!is_here)
			uid_set_add(m->lacking, m->uids[i]);
		if (is_here ? !has_flags(m, &message, m->group_of[i])
			    : !uid_set_contains(&m->missed, m->uids[i]))
			DIFFERS(m->op, mover, SLICE_FMT ": UID %u %s", SLICE_ARG(name), m->uids[i],
				is_here ? "has other flags" : "is missing");
	}
	return NULL;
}

static struct error *keep_numbers(struct folder_mirror *m)
{
	struct mover *mover = m->fetching.mover;
	struct uid_keeping keeping = {
		.mailbox = m->fetching.to, .source = mover->source.numbers, .is_complete = true};
	if (!modseq_can_be_kept(keeping.source.highest_modseq)) {
		DIFFERS(m->op, mover,
			SLICE_FMT
			": it gets a new UIDVALIDITY, because its HIGHESTMODSEQ is too high",
			SLICE_ARG(m->fetching.from->name));
		/* Until the last pass, the folder keeps the old UIDVALIDITY, because that pairs it
		 * with the old server's folder. */
		if (!mover->is_last)
			keeping.source.highest_modseq = 0;
	}
	return folder_keep_uids(m->op, mover->config.store, mover->config.account, &keeping);
}

/* The messages that are recent on the old server are its newest ones. */
static void keep_recent(const struct folder_mirror *m)
{
	const struct mover *mover = m->fetching.mover;
	size_t seen =
		MIN_OF(mover->source.exists - MIN_OF(mover->source.recent, mover->source.exists),
			m->count);
	if (seen)
		recent_marker_raise(mover->config.store, m->here, m->uids[seen - 1] + 1);
}

static struct error *run(
	struct folder_mirror *m, bool is_doubtful, enum mirror_outcome *ret_outcome)
{
	struct source *source = &m->fetching.mover->source;
	size_t count = 0, holes = 0;
	bool needs_new;
	*ret_outcome = MIRROR_NEEDS_NEW_FOLDER;
	TRY(fetch_uids(m->op, m->fetching.mover, &m->uids, &m->count));
	TRY(look_here(m));
	if (is_doubtful)
		TRY(compare_samples(m));
	if (m->fetching.has_found || snapshot_uidvalidity(m->here) != source->numbers.uidvalidity ||
		snapshot_uidnext(m->here) > MAX_OF(source->numbers.uidnext, 1))
		return NULL;
	uint32_t *lacking = ARENA_ARRAY(&m->arena, uint32_t, m->count + 1);
	for (size_t i = 0; i < m->count; i++)
		if (!find_here(m, m->uids[i], NULL)) {
			lacking[count++] = m->uids[i];
			holes += m->uids[i] < snapshot_uidnext(m->here);
		}
	TRY(check_holes(m, lacking, holes, &needs_new));
	if (needs_new)
		return NULL;
	*ret_outcome = MIRROR_DONE;
	TRY(expunge_vanished(m));
	m->fetching.take = append_all;
	TRY(fetch_messages(m->op, &m->fetching, lacking + holes, count - holes));
	TRY(mirror_flags(m));
	TRY(verify(m));
	keep_recent(m);
	return keep_numbers(m);
}

struct error *mirror_folder(struct op *op, struct mover *mover, const struct source_mailbox *from,
	struct mailbox_id to, bool is_doubtful, enum mirror_outcome *ret_outcome,
	struct uid_set *ret_missed)
{
	*ret_missed = (struct uid_set){.arena = &op->arena};
	struct folder_mirror m = {.op = op,
		.lacking = ret_missed,
		.fetching = {.mover = mover, .from = from, .to = to, .missed = &m.missed},
		.names = buf_heap()};
	uid_set_init(&m.missed, &m.arena);
	struct error *err = run(&m, is_doubtful, ret_outcome);
	if (m.here)
		snapshot_unref(m.here);
	hash_map_done(&m.groups_by_names);
	buf_done(&m.names);
	arena_done(&m.arena);
	return err;
}
