/* SearchSnippet/get (RFC 8621 section 5.1). */

#include "format/search/find_text.h"
#include "front/jmap/core/get.h"
#include "front/jmap/core/query.h"
#include "front/jmap/mail/terms.h"
#include "front/jmap/message/header_json.h"
#include "front/jmap/message/highlight.h"
#include "front/jmap/message/methods.h"
#include "front/jmap/message/stored.h"

#define TERMS_MAX 100 /* further terms are not marked */
#define SUBJECT_BYTES_MAX KIB(4)

struct snippet_terms {
	struct highlight_terms subject, body;
};

static struct error *check_condition(
	struct jmap_call *call, void *context, struct jmap_filter *leaf)
{
	if (jmap_is_listed("text subject body", leaf->property))
		return json_is_string(leaf->value) || json_is_null(leaf->value)
			       ? NULL
			       : jmap_fail(call, "invalidArguments", "%s must be a string",
					 leaf->property);
	if (jmap_is_listed("inMailbox inMailboxOtherThan before after minSize maxSize "
			   "allInThreadHaveKeyword someInThreadHaveKeyword noneInThreadHaveKeyword "
			   "hasKeyword notKeyword hasAttachment from to cc bcc header",
		    leaf->property))
		return NULL;
	return jmap_fail(call, "unsupportedFilter", "Cannot filter by %s", leaf->property);
}

static void add_terms(struct arena *arena, struct highlight_terms *terms, struct slice text)
{
	struct slice *words;
	const size_t count = jmap_search_terms(arena, text, &words);
	for (size_t i = 0; i < count && terms->count < TERMS_MAX; i++) {
		terms->items[terms->count] = highlight_term(arena, words[i]);
		terms->count += terms->items[terms->count].len > 0;
	}
}

/* Terms under a negation are not marked, because they must be absent. */
static void collect_terms(struct arena *arena, const struct jmap_filter *filter, bool is_negated,
	struct snippet_terms *terms)
{
	for (const struct jmap_filter *operand = filter->first; operand; operand = operand->next)
		collect_terms(arena, operand, is_negated != (filter->kind == JMAP_NOT), terms);
	if (filter->kind != JMAP_CONDITION || is_negated || !json_is_string(filter->value))
		return;
	if (jmap_is_listed("text subject", filter->property))
		add_terms(arena, &terms->subject, json_slice(filter->value));
	if (jmap_is_listed("text body", filter->property))
		add_terms(arena, &terms->body, json_slice(filter->value));
}

static json_t *subject_json(struct arena *arena, struct highlight_terms terms, struct slice header)
{
	struct header_fields fields = header_fields_read(arena, header);
	struct slice value = SLICE_NONE;
	for (size_t i = 0; i < fields.count; i++)
		if (slice_equal_nocase(fields.items[i].name, SLICE("Subject")))
			value = slice_range(fields.items[i].value, 0, SUBJECT_BYTES_MAX);
	struct slice marked = highlight_all(arena, terms, header_text(arena, value));
	return marked.len ? jmap_text(marked) : json_null();
}

struct body_search {
	struct highlight_terms terms;
	json_t *found;
};

static bool search_text(void *context, struct arena *arena, struct slice text)
{
	struct body_search *search = context;
	struct slice marked = highlight_first(arena, search->terms, text);
	if (marked.len)
		search->found = jmap_text(marked);
	return !marked.len;
}

static void add_snippet(struct jmap_call *call, const struct snippet_terms *terms,
	const struct email_source *source, json_t *list)
{
	struct arena *arena = &call->op->arena;
	struct body_search search = {terms->body, json_null()};
	if (terms->body.count)
		body_texts_visit(arena, source->content.bytes, search_text, &search);
	json_t *snippet = json_object();
	jmap_put(snippet, "emailId", jmap_id_json(JMAP_EMAIL, source->stored->row.id.uuid));
	jmap_put(snippet, "subject", subject_json(arena, terms->subject, source->header));
	jmap_put(snippet, "preview", search.found);
	jmap_add(list, snippet);
}

static struct error *read_ids(struct jmap_call *call, json_t **ret_ids)
{
	json_t *given = NULL;
	TRY(jmap_argument_strings(call, "emailIds", &given));
	if (!given)
		return jmap_fail(call, "invalidArguments", "emailIds is required");
	TRY(jmap_get_check_count(call, json_array_size(given)));
	json_auto_t *seen = json_object();
	*ret_ids = jmap_keep(call, json_array());
	for (size_t i = 0; i < json_array_size(given); i++) {
		const char *id = jmap_resolve_id(call, json_string_value(json_array_get(given, i)));
		if (!json_object_get(seen, id))
			jmap_add(*ret_ids, json_string(id));
		jmap_put(seen, id, json_true());
	}
	return NULL;
}

struct error *jmap_snippet_get(struct jmap_call *call)
{
	struct slice subject_terms[TERMS_MAX], body_terms[TERMS_MAX];
	struct snippet_terms terms = {{subject_terms}, {body_terms}};
	struct jmap_filter *filter;
	struct stored_emails emails;
	json_t *ids = NULL;
	TRY(read_ids(call, &ids));
	TRY(jmap_filter_read(call, check_condition, NULL, &filter));
	collect_terms(&call->op->arena, filter, false, &terms);
	const struct selection selection = {.needs_list_fields = terms.subject.count > 0,
		.needs_body = terms.body.count > 0,
		.fetches_all = true};
	TRY(stored_emails_find(call, ids, &selection, &emails));
	json_auto_t *list = json_array();
	READ_AHEAD(ahead, call->service->store, AHEAD_STARTS);
	stored_emails_read_ahead(&emails, &selection, &ahead);
	for (size_t i = 0; i < emails.count; i++) {
		struct arena_mark mark = arena_mark(&call->op->arena);
		struct email_source source;
		TRY(stored_email_load(call, &selection, &emails, i, &source));
		add_snippet(call, &terms, &source, list);
		arena_release(&call->op->arena, mark);
	}
	jmap_put(call->result, "list", json_incref(list));
	jmap_put(call->result, "notFound",
		json_array_size(emails.not_found) ? json_incref(emails.not_found) : json_null());
	return NULL;
}
