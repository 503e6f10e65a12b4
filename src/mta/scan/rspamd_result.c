/* Turns rspamd's response into a verdict and header changes. */

#include <math.h>
#include <stdlib.h>

#include <jansson.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/json_text.h"
#include "format/text/charset.h"
#include "mta/scan/internal.h"

/* This finding lasts for a day. A message without a refusal does not end it, because not every
 * message is looked up in every block list. */
HEALTH_SIGNAL(resolver_health, HEALTH_FILTERS, 1,
	"a blocklist refuses rspamd's DNS resolver, so more spam gets through; give rspamd a "
	"recursive resolver of its own, or set rspamd.report_blocked_resolver to no",
	.lasts_ns = 86400 * NS_PER_S);

#define CHANGES_MAX 1000
#define FIELD_NAME_MAX 200
#define REASONS_MAX 8

/* "greylist" is only a score range. To defer a message, rspamd's greylist module sends "soft
 * reject"; a retry that has waited long enough may still be in the range, and must pass. */
static const struct rspamd_action {
	const char *name;
	enum scan_action action;
	const char *code, *text;
} actions[] = {{"no action", SCAN_ACCEPT}, {"greylist", SCAN_ACCEPT}, {"add header", SCAN_JUNK},
	{"rewrite subject", SCAN_JUNK}, {"quarantine", SCAN_QUARANTINE}, {"discard", SCAN_DISCARD},
	{"soft reject", SCAN_REFUSE, "451 4.7.1", "Try again later"},
	{"reject", SCAN_REFUSE, "554 5.7.1", "Message rejected as spam"}};

static const struct rspamd_action *action_named(const char *name)
{
	for (size_t i = 0; name && i < ARRAY_SIZE(actions); i++)
		if (strcmp(name, actions[i].name) == 0)
			return &actions[i];
	return NULL;
}

/* Many members are either one value or an array of them. */
static const json_t *item_of(const json_t *value, size_t index)
{
	return json_is_array(value) ? json_array_get(value, index) : index ? NULL : value;
}

static bool is_field_name(const char *name)
{
	for (const char *at = name; *at; at++)
		if (*at <= ' ' || *at > '~' || *at == ':')
			return false;
	return *name && strlen(name) <= FIELD_NAME_MAX;
}

static struct slice spaced(struct arena *arena, const json_t *value)
{
	return slice_printf(arena, " %s", json_string_value(value));
}

/* Removes the field with this name and `number`. 0 removes all, and a negative number counts from
 * the last. */
static void remove_field(struct draft *draft, struct slice name, json_int_t number)
{
	json_int_t seen = 0;
	if (number > 0) {
		draft_remove(draft, draft_find(draft, name, (size_t)number));
		return;
	}
	for (size_t i = draft->count; i > 0; i--)
		if (slice_equal_nocase(draft->fields[i - 1].field.name, name) &&
			(--seen == number || !number))
			draft_remove(draft, i - 1);
}

/* As with a milter, position 0 is our Received field. */
static void add_field(struct draft *draft, struct slice name, const json_t *item)
{
	const json_t *value = json_is_object(item) ? json_object_get(item, "value") : item;
	const json_t *order = json_object_get(item, "order");
	json_int_t position = json_is_integer(order) ? json_integer_value(order) : -1;
	if (!json_is_string(value))
		return;
	position += position < 0 ? (json_int_t)draft->count + 1 : -1;
	draft_insert(draft, (size_t)MAX_OF(position, 0), name, spaced(draft->arena, value));
}

static bool are_valid_changes(json_t *changes)
{
	const char *name;
	json_t *value;
	size_t count = 0;
	json_object_foreach(changes, name, value)
	{
		count += MAX_OF(json_array_size(value), 1);
		if (!is_field_name(name) || count > CHANGES_MAX)
			return false;
	}
	return true;
}

static void change_fields(struct draft *draft, json_t *removals, json_t *additions)
{
	const char *name;
	json_t *value;
	json_object_foreach(removals, name, value)
	{
		for (size_t i = 0; json_is_integer(item_of(value, i)); i++)
			remove_field(draft, slice_from_cstr(name),
				json_integer_value(item_of(value, i)));
	}
	json_object_foreach(additions, name, value)
	{
		for (size_t i = 0; item_of(value, i); i++)
			add_field(draft, slice_from_cstr(name), item_of(value, i));
	}
}

static bool has_symbol(
	struct arena *arena, const json_t *symbols, struct slice name, const char *suffix)
{
	return json_object_get(
		symbols, arena_printf(arena, SLICE_FMT "%s", SLICE_ARG(name), suffix));
}

static unsigned virus_level_of(struct arena *arena, const json_t *symbols, bool is_skipped)
{
	struct slice rest = slice_from_cstr(scan_config.virus_symbols), name;
	bool is_tested = rest.len && !is_skipped;
	while (slice_split(&rest, ',', &name)) {
		name = slice_trim(name);
		if (has_symbol(arena, symbols, name, ""))
			return 5;
		is_tested &= !has_symbol(arena, symbols, name, "_FAIL") &&
			     !has_symbol(arena, symbols, name, "_ENCRYPTED");
	}
	return is_tested ? 1 : 0;
}

static void add_spam_fields(struct scan *scan, bool is_spam)
{
	struct draft *draft = &scan->draft;
	const struct {
		struct slice name;
		const char *value;
	} fields[] = {
		{SLICE("X-Spam-Score"),
			scan->verdict.is_spam_tested && !scan->request->is_trusted
				? arena_printf(draft->arena, " %.2f", scan->verdict.spam_score)
				: NULL},
		{SLICE("X-Spam-Flag"), is_spam ? " YES" : NULL}};
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (fields[i].value)
			draft_insert(draft, 0, fields[i].name, slice_from_cstr(fields[i].value));
}

static struct slice reply_of(struct scan *scan, const struct rspamd_action *action, json_t *result)
{
	struct arena *arena = &scan->op->arena;
	struct slice text = scan_printable(arena,
		json_slice(json_object_get(json_object_get(result, "messages"), "smtp_message")));
	if (action->action == SCAN_REFUSE)
		return slice_printf(
			arena, "%s %s", action->code, text.len ? text.ptr : action->text);
	if (action->action != SCAN_QUARANTINE)
		return SLICE_NONE;
	return slice_printf(arena, SCAN_SPAM_REASON "%.2f%s%s", scan->verdict.spam_score,
		text.len ? ": " : "", text.ptr);
}

struct symbol {
	const char *name;
	double score;
};

static int compare_weights(const void *left, const void *right)
{
	const struct symbol *a = left, *b = right;
	int order = (fabs(a->score) < fabs(b->score)) - (fabs(a->score) > fabs(b->score));
	return order ? order : strcmp(a->name, b->name);
}

/* Lists the symbols with the highest scores. Their options are left out, because they quote the
 * message. */
static struct slice reasons_of(struct arena *arena, json_t *symbols)
{
	struct symbol *all = ARENA_ARRAY(arena, struct symbol, json_object_size(symbols) + 1);
	struct buf text = buf_in(arena);
	const char *name;
	json_t *value;
	size_t count = 0;
	json_object_foreach(symbols, name, value)
	{
		all[count++] =
			(struct symbol){name, json_number_value(json_object_get(value, "score"))};
	}
	qsort(all, count, sizeof(*all), compare_weights);
	for (size_t i = 0; i < MIN_OF(count, REASONS_MAX) && fabs(all[i].score) > 0; i++)
		buf_printf(&text, "%s%s %+.2f", i ? ", " : "", all[i].name, all[i].score);
	return buf_as_slice(&text);
}

/* Does the action follow from the score alone? A module that forces an action, such as antivirus,
 * leaves a message. A symbol that ends in VIRUS counts too, in case rspamd.virus_symbols is not
 * set. */
static bool is_spam_verdict(
	const struct scan *scan, const struct rspamd_action *action, json_t *result)
{
	const char *name;
	json_t *value;
	json_object_foreach(json_object_get(result, "symbols"), name, value)
	{
		if (slice_ends_with(slice_from_cstr(name), SLICE("VIRUS")))
			return false;
	}
	if (scan->verdict.virus_level == 5 || json_object_get(result, "passthrough_module") ||
		json_object_get(json_object_get(result, "messages"), "smtp_message"))
		return false;
	return strcmp(action->name, "soft reject") != 0;
}

/* Raises the finding if a symbol says that a block list has refused rspamd's resolver. The ending
 * "_BLOCKED" alone would also match the operator's own rules, and lists that require an account. */
static void report_blocked_resolver(struct arena *arena, json_t *symbols)
{
	static const char *const endings[] = {"_BLOCKED_OPENRESOLVER", "SPAMHAUS_BLOCKED",
		"DBL_BLOCKED", "DNSWL_BLOCKED", "SURBL_BLOCKED", "URIBL_BLOCKED"};
	const char *key;
	json_t *value;
	json_object_foreach(symbols, key, value)
	{
		struct slice name = slice_from_cstr(key);
		for (size_t i = 0; i < ARRAY_SIZE(endings); i++)
			if (slice_ends_with(name, slice_from_cstr(endings[i])))
				health_raise(&resolver_health, scan_printable(arena, name).ptr);
	}
}

static struct error *apply(struct scan *scan, json_t *result)
{
	struct arena *arena = &scan->op->arena;
	json_t *name = json_object_get(result, "action"),
	       *milter = json_object_get(result, "milter");
	json_t *removals = json_object_get(milter, "remove_headers");
	json_t *additions = json_object_get(milter, "add_headers");
	if (!json_is_string(name))
		return op_fail(scan->op, ERR_UNAVAILABLE, "the response has no action");
	/* An action that the operator has defined in rspamd accepts the mail, as in rspamd's
	 * milter. */
	const struct rspamd_action *action = action_named(json_string_value(name));
	if (!action)
		action = action_named("no action");
	if (!are_valid_changes(removals) || !are_valid_changes(additions))
		return op_fail(scan->op, ERR_UNAVAILABLE,
			"an invalid field name, or more than %d header changes", CHANGES_MAX);
	if (scan_config.reports_blocked_resolver)
		report_blocked_resolver(arena, json_object_get(result, "symbols"));
	/* A module can ask for "quarantine" or "discard" in place of a rejection. */
	const char *instead = json_string_value(json_object_get(milter, "reject"));
	if (strcmp(action->name, "reject") == 0 && instead &&
		(strcmp(instead, "quarantine") == 0 || strcmp(instead, "discard") == 0))
		action = action_named(instead);
	bool is_skipped = json_is_true(json_object_get(result, "is_skipped"));
	json_t *score = json_object_get(result, "score");
	if (json_is_number(score) && (!is_skipped || action->action != SCAN_ACCEPT))
		scan_set_score(scan, json_number_value(score),
			json_number_value(json_object_get(result, "required_score")),
			reasons_of(arena, json_object_get(result, "symbols")));
	scan->verdict.virus_level =
		virus_level_of(arena, json_object_get(result, "symbols"), is_skipped);
	bool is_deferred =
		scan->request->defers_spam_verdict && is_spam_verdict(scan, action, result);
	change_fields(&scan->draft, removals, additions);
	json_t *subject = json_object_get(result, "subject");
	if (strcmp(action->name, "rewrite subject") == 0 && json_is_string(subject) && !is_deferred)
		draft_replace(&scan->draft, SLICE("Subject"), 1, spaced(arena, subject));
	json_t *signatures = json_object_get(result, "dkim-signature");
	for (size_t i = 0; i < CHANGES_MAX && json_is_string(item_of(signatures, i)); i++)
		draft_insert(&scan->draft, i, SLICE("DKIM-Signature"),
			spaced(arena, item_of(signatures, i)));
	add_spam_fields(scan, action->action == SCAN_JUNK && !is_deferred);
	if (is_deferred)
		scan_decide_spam(scan, action->action, reply_of(scan, action, result));
	else
		scan_decide(scan, action->action, reply_of(scan, action, result));
	return NULL;
}

struct error *rspamd_apply(struct scan *scan, struct slice response)
{
	json_error_t error;
	/* The response quotes the mail's links, which may have any bytes. */
	const struct slice text = charset_decode(&scan->op->arena, SLICE("utf-8"), response);
	json_t *result = json_loadb(text.ptr ? text.ptr : "", text.len, JSON_ALLOW_NUL, &error);
	if (!result)
		return op_fail(scan->op, ERR_UNAVAILABLE, "the response is not valid JSON: %s",
			scan_printable(&scan->op->arena, slice_from_cstr(error.text)).ptr);
	struct error *err = apply(scan, result);
	json_decref(result);
	return err;
}
