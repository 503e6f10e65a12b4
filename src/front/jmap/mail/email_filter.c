/* Evaluates a filter for the messages of a catalog. A text condition is run by query/, once for
 * each folder in which it is needed. */

#include "front/jmap/mail/email_filter.h"

#include "base/clock.h"
#include "front/jmap/mail/terms.h"
#include "search/query/match.h"
#include "search/query/run.h"

#define TERMS_MAX 500
#define TEXT_MAX 4096
#define LONG_THREAD 8

enum condition_kind {
	IN_MAILBOX,
	IN_OTHER_MAILBOX,
	BEFORE,
	AFTER,
	MIN_SIZE,
	MAX_SIZE,
	HAS_KEYWORD,
	NOT_KEYWORD,
	ALL_IN_THREAD,
	SOME_IN_THREAD,
	NONE_IN_THREAD,
	/* These read the store. */
	HAS_ATTACHMENT,
	HEADER,
	TEXT,
};

static const struct {
	const char *name;
	enum condition_kind kind;
	const char *fields; /* of a TEXT; "." is the body */
} conditions[] = {
	{"inMailbox", IN_MAILBOX},
	{"inMailboxOtherThan", IN_OTHER_MAILBOX},
	{"before", BEFORE},
	{"after", AFTER},
	{"minSize", MIN_SIZE},
	{"maxSize", MAX_SIZE},
	{"hasKeyword", HAS_KEYWORD},
	{"notKeyword", NOT_KEYWORD},
	{"allInThreadHaveKeyword", ALL_IN_THREAD},
	{"someInThreadHaveKeyword", SOME_IN_THREAD},
	{"noneInThreadHaveKeyword", NONE_IN_THREAD},
	{"hasAttachment", HAS_ATTACHMENT},
	{"header", HEADER},
	{"text", TEXT, "From To Cc Bcc Subject ."},
	{"from", TEXT, "From"},
	{"to", TEXT, "To"},
	{"cc", TEXT, "Cc"},
	{"bcc", TEXT, "Bcc"},
	{"subject", TEXT, "Subject"},
	{"body", TEXT, "."},
};

struct condition_value {
	enum condition_kind kind;
	const struct catalog_folder **folders; /* those that exist */
	size_t folder_count;
	int64_t number;
	struct jmap_keyword keyword;
	struct slice fields;
	struct slice *terms;
	size_t term_count;
};

/* ---- Reading ---- */

static bool read_folder(struct email_filter *f, const json_t *id, struct condition_value *out)
{
	struct mailbox_id mailbox;
	const char *text = jmap_resolve_id(f->call, json_string_value(id));
	const struct catalog_folder *folder = jmap_id_parse(text, JMAP_MAILBOX, &mailbox.uuid)
						      ? catalog_folder(f->catalog, mailbox)
						      : NULL;
	if (folder)
		out->folders[out->folder_count++] = folder;
	return text != NULL;
}

static bool read_folders(struct email_filter *f, const json_t *value, struct condition_value *out)
{
	bool is_valid = json_is_array(value);
	out->folders =
		arena_alloc(&f->call->op->arena, (json_array_size(value) + 1) * sizeof(void *));
	if (out->kind == IN_MAILBOX)
		return read_folder(f, value, out);
	for (size_t i = 0; i < json_array_size(value); i++)
		is_valid &= read_folder(f, json_array_get(value, i), out);
	return is_valid;
}

static bool read_terms(struct email_filter *f, const json_t *text, struct condition_value *out)
{
	if (!json_is_string(text) || json_string_length(text) > TEXT_MAX)
		return false;
	out->term_count = jmap_search_terms(&f->call->op->arena, jmap_slice(text), &out->terms);
	f->term_count += out->term_count;
	return true;
}

static bool read_header(struct email_filter *f, const json_t *value, struct condition_value *out)
{
	const size_t size = json_array_size(value);
	out->fields = jmap_slice(json_array_get(value, 0));
	for (size_t i = 0; i < out->fields.len; i++)
		if (AT(out->fields, i) <= ' ' || AT(out->fields, i) == ':' ||
			AT(out->fields, i) > '~')
			return false;
	if (!out->fields.len || size > 2 ||
		(size == 2 && !read_terms(f, json_array_get(value, 1), out)))
		return false;
	/* The empty text asks only that the field is there. */
	if (!out->term_count) {
		out->terms = ARENA_NEW(&f->call->op->arena, struct slice);
		out->term_count = 1;
		f->term_count++;
	}
	return true;
}

static bool read_value(struct email_filter *f, const json_t *value, struct condition_value *out)
{
	out->number = json_integer_value(value) + json_is_true(value);
	switch (out->kind) {
	case IN_MAILBOX:
	case IN_OTHER_MAILBOX:
		return read_folders(f, value, out);
	case BEFORE:
	case AFTER:
		return jmap_date_parse(value, &out->number, NULL);
	case MIN_SIZE:
	case MAX_SIZE:
		return jmap_is_unsigned(value);
	case ALL_IN_THREAD:
	case SOME_IN_THREAD:
	case NONE_IN_THREAD:
		f->looks_at_threads = true;
		return jmap_keyword_parse(jmap_slice(value), &out->keyword);
	case HAS_KEYWORD:
	case NOT_KEYWORD:
		return jmap_keyword_parse(jmap_slice(value), &out->keyword);
	case HAS_ATTACHMENT:
		return json_is_boolean(value);
	case HEADER:
		return read_header(f, value, out);
	case TEXT:
		return read_terms(f, value, out);
	}
	return false;
}

static struct error *read_condition(struct jmap_call *call, void *context, struct jmap_filter *leaf)
{
	struct email_filter *f = context;
	struct condition_value *value = ARENA_NEW(&call->op->arena, struct condition_value);
	size_t at = 0;
	while (at < ARRAY_SIZE(conditions) && strcmp(conditions[at].name, leaf->property) != 0)
		at++;
	if (at == ARRAY_SIZE(conditions))
		return jmap_fail(call, "unsupportedFilter", "Cannot filter by %s", leaf->property);
	value->kind = conditions[at].kind;
	value->fields = slice_from_cstr(conditions[at].fields);
	leaf->compiled = value;
	f->condition_count++;
	if (!read_value(f, leaf->value, value))
		return jmap_fail(
			call, "invalidArguments", "The filter's %s is invalid", leaf->property);
	if (f->term_count > TERMS_MAX)
		return jmap_fail(
			call, "unsupportedFilter", "A filter can have at most %d words", TERMS_MAX);
	return NULL;
}

/* Moves the operands that read the store to the end, and returns whether the node does. */
static bool order_by_cost(struct jmap_filter *node)
{
	struct jmap_filter *lists[2] = {0}, **ends[2] = {&lists[0], &lists[1]};
	if (node->kind == JMAP_CONDITION)
		return ((const struct condition_value *)node->compiled)->kind >= HAS_ATTACHMENT;
	for (struct jmap_filter *operand = node->first; operand; operand = operand->next) {
		const bool is_costly = order_by_cost(operand);
		*ends[is_costly] = operand;
		ends[is_costly] = &operand->next;
	}
	*ends[1] = NULL;
	*ends[0] = lists[1];
	node->first = lists[0];
	return lists[1] != NULL;
}

/* An OR or a NOT counts as a condition, since even an empty one changes the result. */
static void find_folder(struct email_filter *f, const struct jmap_filter *node)
{
	const struct condition_value *value = node->compiled;
	if (node->kind == JMAP_CONDITION && value->kind == IN_MAILBOX) {
		f->has_folder = true;
		f->folder = value->folders[0];
	}
	f->condition_count += node->kind == JMAP_OR || node->kind == JMAP_NOT;
	for (const struct jmap_filter *operand = node->first; operand && node->kind == JMAP_AND;
		operand = operand->next)
		find_folder(f, operand);
}

struct error *email_filter_read(
	struct jmap_call *call, const struct catalog *catalog, struct email_filter *ret_filter)
{
	*ret_filter = (struct email_filter){.call = call, .catalog = catalog};
	hash_map_init(&ret_filter->searches);
	hash_map_init(&ret_filter->thread_results);
	TRY(jmap_filter_read(call, read_condition, ret_filter, &ret_filter->root));
	order_by_cost(ret_filter->root);
	find_folder(ret_filter, ret_filter->root);
	return NULL;
}

void email_filter_done(struct email_filter *filter)
{
	hash_map_done(&filter->searches);
	hash_map_done(&filter->thread_results);
}

/* ---- Text ---- */

static struct search_node *new_node(struct arena *arena, enum search_kind kind)
{
	struct search_node *node = ARENA_NEW(arena, struct search_node);
	search_node_init(node, kind);
	return node;
}

static struct search_node *search_of(struct arena *arena, const struct condition_value *value)
{
	struct search_node *all = new_node(arena, SEARCH_AND);
	for (size_t i = 0; i < value->term_count; i++) {
		struct search_node *any = new_node(arena, SEARCH_OR);
		for (struct slice rest = value->fields, field; slice_split(&rest, ' ', &field);) {
			const bool is_body = value->kind == TEXT && AT(field, 0) == '.';
			struct search_node *node =
				new_node(arena, is_body ? SEARCH_BODY : SEARCH_HEADER);
			node->field = is_body ? SLICE_NONE : field;
			search_node_set_text(arena, node, value->terms[i], false);
			search_node_add(any, node);
		}
		search_node_add(all, any);
	}
	return all;
}

static bool never_ends_step(const struct query_pace *pace)
{
	return false;
}

static struct error *check_deadline(struct op *op, const struct query_pace *pace)
{
	return op_time_left_ns(op) ? NULL : op_fail(op, ERR_TIMEOUT, "the query took too long");
}

struct query_scope email_query_scope(
	const struct jmap_call *call, const struct catalog_folder *folder)
{
	return (struct query_scope){
		call->service->store, call->service->search, call->account, folder->id};
}

struct folder_search {
	struct uid_set found;
	/* Copies of the catalog that left the folder before the search ended. It may have missed
	 * them. */
	struct uid_set departed;
};

static struct error *run_search(const struct jmap_call *call, const struct condition_value *value,
	const struct catalog_folder *folder, struct uid_set *found)
{
	static const struct query_pace pace = {never_ends_step, check_deadline};
	struct op *op = call->op;
	const struct query query = {email_query_scope(call, folder), search_of(&op->arena, value)};
	struct query_run run;
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, call->service->store, call->account, folder->id, &snapshot));
	query_begin(op, &query, snapshot, snapshot, &run);
	for (bool has_more = true; has_more && !err;)
		err = query_step(op, &run, snapshot, &pace, &has_more);
	snapshot_unref(snapshot);
	if (!err)
		uid_set_add_all(found, run.result);
	return err;
}

static struct error *search_folder(const struct email_filter *f,
	const struct condition_value *value, const struct catalog_folder *folder,
	struct folder_search *search)
{
	const struct jmap_call *call = f->call;
	struct snapshot *after = NULL;
	struct snapshot_message unused;
	struct arena scratch = {0};
	struct uid_set found = {.arena = &scratch};
	struct arena_mark mark = arena_mark(&call->op->arena);
	struct error *err = op_release(call->op, mark, run_search(call, value, folder, &found));
	uid_set_add_all(&search->found, &found);
	arena_done(&scratch);
	op_require_fresh_reads(call->op);
	if (!err)
		err = mailbox_snapshot(
			call->op, call->service->store, call->account, folder->id, &after);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	bool is_newer = err || snapshot_is_deleted(after) ||
			snapshot_highest_modseq(after) > catalog_account_modseq(f->catalog);
	for (size_t i = 0; is_newer && i < folder->copy_count; i++)
		if (err || !snapshot_find(after, folder->copies[i]->uid, NULL, &unused))
			uid_set_add(&search->departed, folder->copies[i]->uid);
	if (!err)
		snapshot_unref(after);
	return NULL;
}

/* Content outlives its last copy, so it can be read wherever the message has gone. */
static struct error *match_content(const struct jmap_call *call,
	const struct condition_value *value, const struct catalog_copy *copy, bool *ret_matches)
{
	const struct query_scope scope = email_query_scope(call, copy->folder);
	struct message row = catalog_row(copy->message);
	struct search_message message = {.at.uid = copy->uid, .row = &row};
	row.is_expunged = true;
	TRY(check_deadline(call->op, NULL));
	struct error *err = query_match(
		call->op, &scope, search_of(&call->op->arena, value), &message, ret_matches);
	*ret_matches &= !err;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static bool has_text(struct email_filter *f, const struct condition_value *value,
	const struct catalog_message *message)
{
	struct op *op = f->call->op;
	const struct catalog_copy *chosen = catalog_visible(message->copies);
	FOR_VISIBLE_COPIES (copy, message)
		chosen = copy->folder == f->folder ? copy : chosen;
	const void *key[] = {value, chosen->folder};
	struct folder_search *search = hash_map_find(&f->searches, slice_of(key, sizeof(key)));
	if (!search) {
		search = ARENA_NEW(&op->arena, struct folder_search);
		uid_set_init(&search->found, &op->arena);
		uid_set_init(&search->departed, &op->arena);
		hash_map_put(&f->searches, slice_of(key, sizeof(key)), search);
		f->err = search_folder(f, value, chosen->folder, search);
	}
	bool has = uid_set_contains(&search->found, chosen->uid);
	if (!has && !f->err && uid_set_contains(&search->departed, chosen->uid)) {
		struct arena_mark mark = arena_mark(&op->arena);
		f->err = op_release(op, mark, match_content(f->call, value, chosen, &has));
	}
	return has;
}

/* ---- Matching ---- */

static struct error *read_has_attachment(
	const struct jmap_call *call, const struct catalog_message *message, bool *ret_has)
{
	const struct message row = catalog_row(message);
	struct message_summary summary = {0};
	struct slice content;
	bool is_found;
	TRY(check_deadline(call->op, NULL));
	TRY(message_details_find(call->op, call->service->store, &row, &is_found, &summary));
	if (!is_found) {
		TRY(message_content(call->op, call->service->store, &row, 0, SIZE_MAX, &content));
		TRY(mime_summarise(call->op, content, &summary));
	}
	*ret_has = summary.has_attachment;
	return NULL;
}

static bool has_attachment(struct email_filter *f, const struct catalog_message *message)
{
	struct arena_mark mark = arena_mark(&f->call->op->arena);
	bool has = false;
	f->err = op_release(f->call->op, mark, read_has_attachment(f->call, message, &has));
	return has;
}

bool email_thread_has_keyword(struct email_filter *filter, const struct catalog_thread *thread,
	const struct jmap_keyword *keyword, bool is_some)
{
	static bool results[] = {false, true};
	const void *key[] = {thread, keyword};
	const bool is_long = thread->size > LONG_THREAD;
	const bool *known =
		is_long ? hash_map_find(&filter->thread_results, slice_of(key, sizeof(key))) : NULL;
	const struct catalog_message *deciding = thread->messages;
	if (known)
		return *known;
	while (deciding && !(catalog_visible(deciding->copies) &&
				   jmap_has_keyword(deciding, *keyword) == is_some))
		deciding = deciding->next;
	const bool has = deciding ? is_some : !is_some;
	if (is_long)
		hash_map_put(&filter->thread_results, slice_of(key, sizeof(key)), &results[has]);
	return has;
}

/* Has it a copy in one of the folders, or with `is_listed` false, in another? */
static bool has_copy(
	const struct condition_value *value, const struct catalog_message *message, bool is_listed)
{
	FOR_VISIBLE_COPIES (copy, message) {
		size_t at = 0;
		while (at < value->folder_count && value->folders[at] != copy->folder)
			at++;
		if ((at < value->folder_count) == is_listed)
			return true;
	}
	return false;
}

struct candidate {
	struct email_filter *filter;
	const struct catalog_message *message;
};

static bool matches(const struct jmap_filter *leaf, const void *object)
{
	const struct condition_value *value = leaf->compiled;
	const struct candidate *candidate = object;
	const struct catalog_message *message = candidate->message;
	struct email_filter *f = candidate->filter;
	switch (value->kind) {
	case IN_MAILBOX:
	case IN_OTHER_MAILBOX:
		return has_copy(value, message, value->kind == IN_MAILBOX);
	case BEFORE:
	case AFTER:
		return ((int64_t)(message->date_us / US_PER_S) < value->number) ==
		       (value->kind == BEFORE);
	case MIN_SIZE:
	case MAX_SIZE:
		return (message->size >= (uint64_t)value->number) == (value->kind == MIN_SIZE);
	case HAS_KEYWORD:
	case NOT_KEYWORD:
		return jmap_has_keyword(message, value->keyword) == (value->kind == HAS_KEYWORD);
	case ALL_IN_THREAD:
		return email_thread_has_keyword(f, message->thread, &value->keyword, false);
	case SOME_IN_THREAD:
	case NONE_IN_THREAD:
		return email_thread_has_keyword(f, message->thread, &value->keyword, true) ==
		       (value->kind == SOME_IN_THREAD);
	case HAS_ATTACHMENT:
		return !f->err && has_attachment(f, message) == value->number;
	case HEADER:
	case TEXT:
		return !value->term_count || (!f->err && has_text(f, value, message));
	}
	return false;
}

bool email_filter_matches(struct email_filter *filter, const struct catalog_message *message)
{
	return jmap_filter_matches(filter->root, matches, &(struct candidate){filter, message});
}
