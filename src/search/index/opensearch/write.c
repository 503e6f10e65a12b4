#include "search/index/opensearch/opensearch_private.h"

#include "base/clock.h"
#include "base/log.h"

/* Writes to the index. Location documents are written first. Once they are searchable, a
 * compare-and-set on the account's document extends the coverage. Locations that were written but
 * not covered are written again later. Documents are removed before the account's document stops
 * naming them, so a failed removal stays pending there, for any node and across restarts. */

/* The cursor of an index that is being dropped. No account's log has it. */
#define CURSOR_DROPPING 1
#define DROP_TRIES 10

static const struct opensearch_view *view_of(struct index *index)
{
	return (const struct opensearch_view *)index;
}

/* ---- Locations ---- */

struct writing {
	struct op *op;
	const struct opensearch_view *view;
	struct account_id account;
	uint64_t generation;
	uint64_t version; /* for additions: the batch's MODSEQ */
	uint64_t last;    /* for deletions and replacements: newer than all earlier writes */
	struct buf body;
};

/* Appends an action line with an external version. The version keeps a delayed write from undoing a
 * newer one. It also keeps two nodes at the same MODSEQ from both writing a location, which would
 * make it look altered. A MODSEQ is a time in microseconds, so the clock can version deletions; a
 * deleted UID never returns. */
static void put_action(struct writing *w, const char *action, const struct index_location *place,
	uint64_t version, const char *version_type)
{
	buf_printf(&w->body, "{\"%s\":{\"_id\":\"%016llx-%s-%u\",", action,
		(unsigned long long)w->generation, uuid_text(&w->op->arena, place->mailbox.uuid),
		place->uid);
	buf_printf(&w->body, "\"routing\":\"%s\",", uuid_text(&w->op->arena, w->account.uuid));
	buf_printf(&w->body, "\"version\":%llu,\"version_type\":\"%s\"}}\n",
		(unsigned long long)version, version_type);
}

static bool is_known(const struct index_add *add)
{
	static const struct message_id nil;
	return add->texts && !ID_EQUAL(add->message, nil);
}

/* No needle contains a NUL, so it does not matter how one in a text is indexed. */
static void put_fields(struct writing *w, const struct search_texts *texts)
{
	struct arena *arena = &w->op->arena;
	for (int i = 0; i < TEXT_FIELD_COUNT; i++) {
		if (!texts->fields[i].len)
			continue;
		struct arena_mark mark = arena_mark(arena);
		buf_printf(&w->body, ",\"%s\":", opensearch_fields[i]);
		opensearch_put_text(&w->body, opensearch_condense(arena, texts->fields[i]));
		arena_release(arena, mark);
	}
}

static void put_words(struct writing *w, const struct search_texts *texts)
{
	struct arena *arena = &w->op->arena;
	for (int i = 0; i < TEXT_FIELD_COUNT; i++) {
		if (!(SEARCH_WORDS_FIELDS & (1U << i)) || !texts->fields[i].len)
			continue;
		struct arena_mark mark = arena_mark(arena);
		buf_printf(&w->body, ",\"%s" OPENSEARCH_WORDS "\":", opensearch_fields[i]);
		opensearch_put_text(
			&w->body, search_words_make(arena, (enum text_field)i, texts->fields[i]));
		arena_release(arena, mark);
	}
}

static void put_attached(struct writing *w, const struct search_texts *texts)
{
	struct arena *arena = &w->op->arena;
	struct arena_mark mark = arena_mark(arena);
	if (texts->attached_state)
		buf_printf(&w->body, ",\"attached\":%u", texts->attached_state);
	if (texts->attached.len) {
		buf_append(&w->body, SLICE(",\"attached" OPENSEARCH_WORDS "\":"));
		opensearch_put_text(&w->body, search_words_make(arena, TEXT_BODY, texts->attached));
	}
	arena_release(arena, mark);
}

/* Attachment text is written with the version that was listed. If the location was deleted since,
 * it has a newer version, and the write does not bring it back. */
static uint64_t version_of(const struct writing *w, const struct index_add *add)
{
	return add->is_attached ? add->version : add->replaces ? w->last : w->version;
}

static void put_place(struct writing *w, const struct index_add *add)
{
	put_action(w, "index", &add->place, version_of(w, add),
		add->is_attached ? "external_gte" : "external");
	buf_append(&w->body, SLICE("{\"account\":"));
	opensearch_put_uuid(&w->body, w->account.uuid);
	buf_printf(&w->body,
		",\"generation\":\"%016llx\",\"mailbox\":", (unsigned long long)w->generation);
	opensearch_put_uuid(&w->body, add->place.mailbox.uuid);
	buf_printf(&w->body, ",\"uid\":%u,\"whole\":%s", add->place.uid,
		is_known(add) && add->texts->is_whole ? "true" : "false");
	if (is_known(add)) {
		buf_append(&w->body, SLICE(",\"message\":"));
		opensearch_put_uuid(&w->body, add->message.uuid);
		buf_printf(&w->body, ",\"fingerprint\":%llu",
			(unsigned long long)search_texts_fingerprint(add->texts));
		put_fields(w, add->texts);
		if (w->view->index.has_words && opensearch_has_words(w->generation))
			put_words(w, add->texts);
		if (w->view->index.has_attached)
			put_attached(w, add->texts);
	}
	buf_append(&w->body, SLICE("}\n"));
}

/* has() always reports false, so an addition of a known message must carry its texts. */
static struct error *check_adds(struct op *op, const struct index_batch *batch)
{
	static const struct message_id nil;
	for (size_t i = 0; i < batch->added_count; i++)
		if (!batch->added[i].texts && !ID_EQUAL(batch->added[i].message, nil))
			return op_fail(op, ERR_CORRUPT, "a message is not in the index");
	return NULL;
}

static struct error *write_places(struct writing *w, const struct index_batch *batch)
{
	struct op *op = w->op;
	TRY(check_adds(op, batch));
	for (size_t i = 0; i < batch->removed_count; i++)
		put_action(w, "delete", &batch->removed[i], w->last, "external");
	for (size_t i = 0; i < batch->added_count; i++)
		put_place(w, &batch->added[i]);
	return w->body.len ? opensearch_bulk(op, w->view->shared, buf_as_slice(&w->body)) : NULL;
}

/* Selects which of an account's locations to remove. */
struct removal {
	uint64_t generation;              /* 0: of any */
	uint64_t kept_generation;         /* 0: none is kept */
	const struct mailbox_id *mailbox; /* NULL: of any */
};

static struct error *remove_documents(
	struct op *op, struct opensearch *shared, struct account_id account, struct removal what)
{
	struct buf body = buf_in(&op->arena);
	buf_append(&body, SLICE("{\"query\":{\"bool\":{"));
	if (what.kept_generation)
		buf_printf(&body, "\"must_not\":{\"term\":{\"generation\":\"%016llx\"}},",
			(unsigned long long)what.kept_generation);
	buf_append(&body, SLICE("\"filter\":["));
	opensearch_put_filters(&body, account, what.generation, what.mailbox);
	buf_append(&body, SLICE("]}}}"));
	struct opensearch_call call = {.method = "POST",
		.path = arena_printf(&op->arena,
			"/%s/_delete_by_query?routing=%s&conflicts=proceed&refresh=true",
			shared->write_alias, uuid_text(&op->arena, account.uuid)),
		.body = buf_as_slice(&body)};
	TRY(opensearch_write(op, shared, &call));
	if (call.status >= 300)
		return opensearch_refused(op, &call, "remove documents");
	return opensearch_parse_removal(op, call.answer);
}

/* ---- The account's document ---- */

static bool is_forgotten(const struct index_batch *batch, struct mailbox_id mailbox)
{
	for (size_t i = 0; i < batch->forgotten_count; i++)
		if (ID_EQUAL(batch->forgotten[i], mailbox))
			return true;
	return false;
}

static void change_state(struct op *op, const struct index_batch *batch, struct index_state *state)
{
	struct index_coverage *before = state->covered;
	size_t count = state->covered_count;
	state->covered =
		ARENA_ARRAY(&op->arena, struct index_coverage, count + batch->covered_count + 1);
	state->covered_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!is_forgotten(batch, before[i].mailbox))
			state->covered[state->covered_count++] = before[i];
	for (size_t i = 0; i < batch->covered_count; i++) {
		struct index_coverage *known =
			index_find_coverage(state, batch->covered[i].mailbox);
		*(known ? known : &state->covered[state->covered_count++]) = batch->covered[i];
	}
	if (batch->cursor)
		state->cursor = batch->cursor;
}

static struct slice progress_body(
	struct op *op, struct account_id account, const struct index_state *state)
{
	struct buf body = buf_in(&op->arena);
	buf_append(&body, SLICE("{\"account\":"));
	opensearch_put_uuid(&body, account.uuid);
	buf_printf(&body, ",\"generation\":\"%016llx\",\"cursor\":%llu,\"covered\":{",
		(unsigned long long)state->id, (unsigned long long)state->cursor);
	for (size_t i = 0; i < state->covered_count; i++) {
		buf_append(&body, i ? SLICE(",") : SLICE(""));
		opensearch_put_uuid(&body, state->covered[i].mailbox.uuid);
		buf_printf(&body, ":[%u,%u]", state->covered[i].uidvalidity,
			state->covered[i].uidnext);
	}
	buf_append(&body, SLICE("}}"));
	return buf_as_slice(&body);
}

/* Writes or deletes the account's document, if it is unchanged since `was` was read. */
static struct error *change_progress(struct op *op, const struct opensearch_view *view,
	struct account_id account, const struct opensearch_progress *was, const char *method,
	struct slice body)
{
	const char *path = opensearch_progress_path(&op->arena, view, account);
	const char *condition =
		was->found ? arena_printf(&op->arena, "if_seq_no=%llu&if_primary_term=%llu",
				     (unsigned long long)was->seq_no,
				     (unsigned long long)was->primary_term)
			   : "op_type=create";
	struct opensearch_call call = {.method = method,
		.path = arena_printf(&op->arena, "/%s/%s&%s%s", view->shared->write_alias, path,
			condition, body.ptr ? "&require_alias=true" : ""),
		.body = body};
	TRY(opensearch_write(op, view->shared, &call));
	if (call.status == 409 || (call.status == 404 && !body.ptr))
		return op_fail(op, ERR_CONFLICT, "the index has changed since it was read");
	return call.status < 300 ? NULL
				 : opensearch_refused(op, &call, "write an account's document");
}

/* Cleans up after a batch's locations were written but another writer changed the account's
 * document first. If that writer removed their generation or mailbox, it may have missed them. An
 * interrupted swap leaves both account documents with one generation, so we keep whatever either
 * names. A generation moves from staging to live, so staging is checked first. */
static struct error *remove_late_places(struct op *op, struct opensearch *shared,
	struct account_id account, uint64_t generation, const struct mailbox_id *mailbox)
{
	const struct opensearch_view *const views[] = {&shared->beside, &shared->live};
	struct removal what = {.generation = generation};
	for (size_t i = 0; i < ARRAY_SIZE(views); i++) {
		struct opensearch_progress now;
		TRY(opensearch_read_progress(op, shared->write_alias, views[i], account, &now));
		if (!now.found || now.state.id != generation)
			continue;
		if (!mailbox || index_find_coverage(&now.state, *mailbox))
			return NULL;
		what.mailbox = mailbox;
	}
	return remove_documents(op, shared, account, what);
}

/* Removes deleted mailboxes. The live view also removes them from an unfinished rebuild. */
static struct error *remove_forgotten(struct op *op, const struct opensearch_view *view,
	struct account_id account, uint64_t generation, const struct index_batch *batch)
{
	for (size_t i = 0; i < batch->forgotten_count; i++)
		TRY(remove_documents(op, view->shared, account,
			(struct removal){.generation = view->is_beside ? generation : 0,
				.mailbox = &batch->forgotten[i]}));
	return NULL;
}

struct error *opensearch_apply(struct index *index, struct op *op, struct account_id account,
	const struct index_batch *batch)
{
	const struct opensearch_view *view = view_of(index);
	struct opensearch_progress was;
	TRY(opensearch_read_progress(op, view->shared->write_alias, view, account, &was));
	struct index_state state = was.state;
	bool is_another = batch->expected_id && batch->expected_id != state.id;
	if (state.cursor != batch->expected_cursor || is_another)
		return op_fail(op, ERR_CONFLICT, "the index has changed since it was read");
	if (!was.found)
		TRY(opensearch_new_generation(op, view->shared, account, &state.id));
	TRY(remove_forgotten(op, view, account, state.id, batch));
	struct writing w = {.op = op,
		.view = view,
		.account = account,
		.generation = state.id,
		.version = MAX_OF(MAX_OF(batch->cursor, batch->expected_cursor), 1),
		.last = clock_realtime_us(),
		.body = buf_heap()};
	w.last = MAX_OF(w.last, w.version);
	struct error *err = write_places(&w, batch);
	buf_done(&w.body);
	TRY(err);
	change_state(op, batch, &state);
	err = change_progress(op, view, account, &was, "PUT", progress_body(op, account, &state));
	if (!err || err->kind != ERR_CONFLICT)
		return err;
	const struct mailbox_id *mailbox =
		batch->added_count ? &batch->added[0].place.mailbox : NULL;
	if (mailbox && !index_find_coverage(&was.state, *mailbox))
		mailbox = NULL;
	struct error *left = remove_late_places(op, view->shared, account, state.id, mailbox);
	if (left)
		log_info(op, "opensearch-documents-left", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, left));
	return err;
}

static bool is_dropping(const struct index_state *state)
{
	return state->cursor == CURSOR_DROPPING && !state->covered_count;
}

/* Sets the account's cursor to CURSOR_DROPPING. A drop applies to any state of the index, so after
 * a conflict with another writer it just tries again. */
static struct error *mark_as_dropping(struct op *op, const struct opensearch_view *view,
	struct account_id account, struct opensearch_progress *ret_now)
{
	const char *alias = view->shared->write_alias;
	for (int tries = 1;; tries++) {
		TRY(opensearch_read_progress(op, alias, view, account, ret_now));
		if (!ret_now->found || is_dropping(&ret_now->state))
			return NULL;

		const struct index_state dropping = {
			.cursor = CURSOR_DROPPING, .id = ret_now->state.id};
		struct error *err = change_progress(
			op, view, account, ret_now, "PUT", progress_body(op, account, &dropping));
		if (!err)
			return opensearch_read_progress(op, alias, view, account, ret_now);
		if (err->kind != ERR_CONFLICT || tries == DROP_TRIES)
			return err;
	}
}

/* Drops one view of an account. The account's document loses its coverage first, then the locations
 * are removed, and the document is deleted last. */
static struct error *drop_view(
	struct op *op, const struct opensearch_view *view, struct account_id account)
{
	struct opensearch *shared = view->shared;
	struct opensearch_progress was, live = {0};
	TRY(mark_as_dropping(op, view, account, &was));
	/* There is nothing to drop, or another writer has finished the drop. */
	if (!was.found || !is_dropping(&was.state))
		return NULL;
	if (view->is_beside)
		TRY(opensearch_read_progress(
			op, shared->write_alias, &shared->live, account, &live));
	else
		TRY(opensearch_forget_words(op, shared, account));
	/* After an interrupted swap, the staging generation is already the live one. Then keep it,
	 * and remove the old generation instead. */
	bool is_in_use = live.found && live.state.id == was.state.id;
	TRY(remove_documents(op, shared, account,
		is_in_use ? (struct removal){.kept_generation = was.state.id}
			  : (struct removal){.generation = was.state.id}));
	struct error *err = change_progress(op, view, account, &was, "DELETE", SLICE_NONE);
	return err && err->kind == ERR_CONFLICT ? NULL : err;
}

struct error *opensearch_drop(struct index *index, struct op *op, struct account_id account)
{
	const struct opensearch_view *view = view_of(index);
	if (!view->is_beside)
		TRY(drop_view(op, &view->shared->beside, account));
	return drop_view(op, view, account);
}

/* One write to the live account document switches it atomically to the rebuilt generation. */
struct error *opensearch_swap(struct index *index, struct op *op, struct account_id account)
{
	const struct opensearch_view *view = view_of(index);
	const struct opensearch_view *beside = &view->shared->beside;
	struct opensearch_progress was, made;
	const char *alias = view->shared->write_alias;
	TRY(opensearch_read_progress(op, alias, view, account, &was));
	TRY(opensearch_read_progress(op, alias, beside, account, &made));
	if (!made.found || is_dropping(&made.state))
		return op_fail(op, ERR_NOT_FOUND, "no rebuilt index exists");
	TRY(change_progress(
		op, view, account, &was, "PUT", progress_body(op, account, &made.state)));
	/* If this repeats an interrupted swap, the old generation's number is no longer known, so
	 * all but the new generation are removed. */
	bool is_repeated = was.state.id == made.state.id;
	if (was.found)
		TRY(remove_documents(op, view->shared, account,
			is_repeated ? (struct removal){.kept_generation = made.state.id}
				    : (struct removal){.generation = was.state.id}));
	return change_progress(op, beside, account, &made, "DELETE", SLICE_NONE);
}
