/* Evaluates a filter for the messages of a catalog. */

#include "front/jmap/mail/email_filter.h"

#include "base/clock.h"
#include "front/jmap/mail/terms.h"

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
	/* The following conditions read the store. */
	HAS_ATTACHMENT,
	HEADER,
	TEXT,
};

static const struct {
	const char *name;
	enum condition_kind kind;
	const char *fields; /* for a TEXT; "." is the body */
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
	const struct catalog_folder **folders; /* the named folders that exist */
	size_t folder_count;
	int64_t number;
	struct jmap_keyword keyword;
	struct email_text text;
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
	out->text.term_count =
		jmap_search_terms(&f->call->op->arena, json_slice(text), &out->text.terms);
	f->term_count += out->text.term_count;
	return true;
}

static bool read_header(struct email_filter *f, const json_t *value, struct condition_value *out)
{
	const size_t size = json_array_size(value);
	out->text.fields = json_slice(json_array_get(value, 0));
	for (size_t i = 0; i < out->text.fields.len; i++)
		if (AT(out->text.fields, i) <= ' ' || AT(out->text.fields, i) == ':' ||
			AT(out->text.fields, i) > '~')
			return false;
	if (!out->text.fields.len || size > 2 ||
		(size == 2 && !read_terms(f, json_array_get(value, 1), out)))
		return false;
	/* An empty text only asks whether the field exists. */
	if (!out->text.term_count) {
		out->text.terms = ARENA_NEW(&f->call->op->arena, struct slice);
		out->text.term_count = 1;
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
		return jmap_keyword_parse(json_slice(value), &out->keyword);
	case HAS_KEYWORD:
	case NOT_KEYWORD:
		return jmap_keyword_parse(json_slice(value), &out->keyword);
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
	value->text.fields = slice_from_cstr(conditions[at].fields);
	value->text.is_header = value->kind == HEADER;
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

/* Moves the operands that read the store to the end, and returns whether the node reads the
 * store. */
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

/* Finds a folder that every match must be in. Each OR and NOT is also counted as a condition,
 * because even an empty one changes the result. */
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
	*ret_filter =
		(struct email_filter){.call = call, .catalog = catalog, .search = {call, catalog}};
	hash_map_init(&ret_filter->search.folders);
	hash_map_init(&ret_filter->thread_results);
	TRY(jmap_filter_read(call, read_condition, ret_filter, &ret_filter->root));
	order_by_cost(ret_filter->root);
	find_folder(ret_filter, ret_filter->root);
	return NULL;
}

void email_filter_done(struct email_filter *filter)
{
	hash_map_done(&filter->search.folders);
	hash_map_done(&filter->thread_results);
}

/* ---- Matching ---- */

static bool has_text(struct email_filter *f, const struct condition_value *value,
	const struct catalog_message *message)
{
	const struct catalog_copy *chosen = catalog_visible(message->copies);
	FOR_VISIBLE_COPIES (copy, message)
		chosen = copy->folder == f->folder ? copy : chosen;

	enum certainty has = CERTAINLY_NOT;
	f->err = email_search_ask(&f->search, &value->text, chosen, &has);
	f->is_undecided = has == PERHAPS;
	return has == CERTAINLY;
}

static struct error *read_has_attachment(
	const struct jmap_call *call, const struct catalog_message *message, bool *ret_has)
{
	const struct message row = catalog_row(message);
	struct message_summary summary = {0};
	struct slice content;
	bool is_found;
	if (!op_time_left_ns(call->op))
		return op_fail(call->op, ERR_TIMEOUT, "the query took too long");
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

/* Does the message have a copy in one of the folders or, if `is_listed` is false, in any other
 * folder? */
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
	if (f->err || f->is_undecided)
		return false;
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
		return has_attachment(f, message) == value->number;
	case HEADER:
	case TEXT:
		return !value->text.term_count || has_text(f, value, message);
	}
	return false;
}

enum certainty email_filter_matches(
	struct email_filter *filter, const struct catalog_message *message)
{
	filter->is_undecided = false;
	const bool is_match =
		jmap_filter_matches(filter->root, matches, &(struct candidate){filter, message});
	return filter->is_undecided ? PERHAPS : is_match ? CERTAINLY : CERTAINLY_NOT;
}
