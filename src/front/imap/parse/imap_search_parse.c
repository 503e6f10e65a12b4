/* Parses search keys into a tree. A table gives each key's node kind and the form of its argument.
 * Operators and groups wait on an explicit stack, so the parser does not recurse. Nested ORs and
 * nested groups are merged into one node, because clients write a long list of alternatives as a
 * deep chain. The depth limit applies to the merged tree, and a separate limit bounds the number of
 * nodes. */

#include <assert.h>

#include "format/text/charset.h"
#include "format/date.h"
#include "front/imap/cmd/imap_fetch.h"
#include "front/imap/cmd/imap_search.h"

enum argument {
	NO_ARGUMENT,
	TAKES_TEXT,
	TAKES_FIELD_AND_TEXT,
	TAKES_DATE,
	TAKES_NUMBER,
	TAKES_INTERVAL,
	TAKES_KEYWORD,
	TAKES_ID,
	TAKES_SET,
	TAKES_LOWER_BOUND,
	TAKES_UPPER_BOUND,
	TAKES_MODSEQ,
	TAKES_KEY, /* this and the later kinds take search keys as operands */
	TAKES_TWO_KEYS,
	TAKES_FUZZY_KEY,
};

struct key {
	struct slice name;
	enum search_kind kind;
	enum argument argument;
	uint16_t flag;
	const char *field;
};

static const struct key keys[] = {
	{SLICE_INIT("ALL"), SEARCH_ALL, NO_ARGUMENT},
	{SLICE_INIT("ANSWERED"), SEARCH_FLAG, NO_ARGUMENT, FLAG_ANSWERED},
	{SLICE_INIT("BCC"), SEARCH_HEADER, TAKES_TEXT, 0, "Bcc"},
	{SLICE_INIT("BEFORE"), SEARCH_BEFORE, TAKES_DATE},
	{SLICE_INIT("BODY"), SEARCH_BODY, TAKES_TEXT},
	{SLICE_INIT("CC"), SEARCH_HEADER, TAKES_TEXT, 0, "Cc"},
	{SLICE_INIT("DELETED"), SEARCH_FLAG, NO_ARGUMENT, FLAG_DELETED},
	{SLICE_INIT("DRAFT"), SEARCH_FLAG, NO_ARGUMENT, FLAG_DRAFT},
	{SLICE_INIT("EMAILID"), SEARCH_EMAILID, TAKES_ID},
	{SLICE_INIT("FLAGGED"), SEARCH_FLAG, NO_ARGUMENT, FLAG_FLAGGED},
	{SLICE_INIT("FROM"), SEARCH_HEADER, TAKES_TEXT, 0, "From"},
	{SLICE_INIT("FUZZY"), SEARCH_AND, TAKES_FUZZY_KEY},
	{SLICE_INIT("HEADER"), SEARCH_HEADER, TAKES_FIELD_AND_TEXT},
	{SLICE_INIT("KEYWORD"), SEARCH_KEYWORD, TAKES_KEYWORD},
	{SLICE_INIT("LARGER"), SEARCH_LARGER, TAKES_NUMBER},
	{SLICE_INIT("MODSEQ"), SEARCH_MODSEQ, TAKES_MODSEQ},
	{SLICE_INIT("NEW"), SEARCH_NEW, NO_ARGUMENT},
	{SLICE_INIT("NOT"), SEARCH_NOT, TAKES_KEY},
	{SLICE_INIT("OLD"), SEARCH_OLD, NO_ARGUMENT},
	{SLICE_INIT("OLDER"), SEARCH_OLDER, TAKES_INTERVAL},
	{SLICE_INIT("ON"), SEARCH_ON, TAKES_DATE},
	{SLICE_INIT("OR"), SEARCH_OR, TAKES_TWO_KEYS},
	{SLICE_INIT("RECENT"), SEARCH_RECENT, NO_ARGUMENT},
	{SLICE_INIT("SAVEDATESUPPORTED"), SEARCH_ALL, NO_ARGUMENT},
	{SLICE_INIT("SAVEDBEFORE"), SEARCH_SAVEDBEFORE, TAKES_DATE},
	{SLICE_INIT("SAVEDON"), SEARCH_SAVEDON, TAKES_DATE},
	{SLICE_INIT("SAVEDSINCE"), SEARCH_SAVEDSINCE, TAKES_DATE},
	{SLICE_INIT("SEEN"), SEARCH_FLAG, NO_ARGUMENT, FLAG_SEEN},
	{SLICE_INIT("SENTBEFORE"), SEARCH_SENTBEFORE, TAKES_DATE},
	{SLICE_INIT("SENTON"), SEARCH_SENTON, TAKES_DATE},
	{SLICE_INIT("SENTSINCE"), SEARCH_SENTSINCE, TAKES_DATE},
	{SLICE_INIT("SINCE"), SEARCH_SINCE, TAKES_DATE},
	{SLICE_INIT("SMALLER"), SEARCH_SMALLER, TAKES_NUMBER},
	{SLICE_INIT("SUBJECT"), SEARCH_HEADER, TAKES_TEXT, 0, "Subject"},
	{SLICE_INIT("TEXT"), SEARCH_TEXT, TAKES_TEXT},
	{SLICE_INIT("THREADID"), SEARCH_THREADID, TAKES_ID},
	{SLICE_INIT("TO"), SEARCH_HEADER, TAKES_TEXT, 0, "To"},
	{SLICE_INIT("UID"), SEARCH_UID, TAKES_SET},
	{SLICE_INIT("UIDAFTER"), SEARCH_UID, TAKES_LOWER_BOUND},
	{SLICE_INIT("UIDBEFORE"), SEARCH_UID, TAKES_UPPER_BOUND},
	{SLICE_INIT("UNANSWERED"), SEARCH_NOFLAG, NO_ARGUMENT, FLAG_ANSWERED},
	{SLICE_INIT("UNDELETED"), SEARCH_NOFLAG, NO_ARGUMENT, FLAG_DELETED},
	{SLICE_INIT("UNDRAFT"), SEARCH_NOFLAG, NO_ARGUMENT, FLAG_DRAFT},
	{SLICE_INIT("UNFLAGGED"), SEARCH_NOFLAG, NO_ARGUMENT, FLAG_FLAGGED},
	{SLICE_INIT("UNKEYWORD"), SEARCH_NOKEYWORD, TAKES_KEYWORD},
	{SLICE_INIT("UNSEEN"), SEARCH_NOFLAG, NO_ARGUMENT, FLAG_SEEN},
	{SLICE_INIT("YOUNGER"), SEARCH_YOUNGER, TAKES_INTERVAL},
};

static struct error *new_node(struct op *op, struct imap_args *args, struct search_request *request,
	enum search_kind kind, struct search_node **ret_node)
{
	if (++request->node_count > SEARCH_NODES_MAX)
		return imap_bad(op, args,
			arena_printf(&op->arena,
				"The search has more than %d keys, operators and groups",
				SEARCH_NODES_MAX));
	size_t size =
		kind == SEARCH_UID ? sizeof(struct imap_set_node) : sizeof(struct search_node);
	*ret_node = arena_alloc(&op->arena, size);
	memset(*ret_node, 0, size);
	search_node_init(*ret_node, kind);
	return NULL;
}

/* Parses the text to search for, and folds it as the messages will be folded. */
static struct error *take_text(struct op *op, struct imap_args *args,
	const struct search_request *request, struct search_node *node)
{
	struct slice text, utf8;
	TRY(imap_space(op, args));
	TRY(imap_loose_astring(op, args, &text));
	if (!charset_to_utf8(&op->arena, request->charset, text, &utf8))
		return op_fail(op, ERR_INVALID, "The text is not valid in its charset");
	search_node_set_text(&op->arena, node, utf8, request->fuzzy_keys > 0);
	return NULL;
}

/* Some clients quote a keyword. What is in the quotes must still be one atom. */
static struct error *take_keyword(struct op *op, struct imap_args *args, struct search_node *node)
{
	struct imap_args quoted = {0};
	TRY(imap_space(op, args));
	if (!imap_next_is(args, '"'))
		return imap_atom(op, args, &node->text);
	TRY(imap_string(op, args, &quoted.rest));
	if (imap_atom(op, &quoted, &node->text) || !imap_at_end(&quoted))
		return imap_bad(op, args, "Invalid keyword");
	return NULL;
}

static struct error *take_date(struct op *op, struct imap_args *args, struct search_node *node)
{
	struct slice text;
	TRY(imap_space(op, args));
	TRY(imap_astring(op, args, &text));
	if (!date_parse_imap_day(text, &node->day))
		return imap_bad(op, args, "Invalid date");
	return NULL;
}

/* Parses an interval in seconds (RFC 5032 3). */
static struct error *take_interval(struct op *op, struct imap_args *args, struct search_node *node)
{
	uint32_t seconds;
	TRY(imap_space(op, args));
	TRY(imap_u32(op, args, &seconds));
	if (seconds == 0)
		return imap_bad(op, args, "The interval must be at least one second");
	node->number = seconds;
	return NULL;
}

/* Parses "MODSEQ "/flags/\\draft" all 620162338" (RFC 7162 3.1.5). We keep no MODSEQ per flag, so
 * the entry is ignored, as the RFC allows. */
static struct error *take_modseq(struct op *op, struct imap_args *args,
	struct search_request *request, struct search_node *node)
{
	struct slice entry, type;
	TRY(imap_space(op, args));
	if (imap_next_is(args, '"')) {
		TRY(imap_string(op, args, &entry));
		TRY(imap_space(op, args));
		TRY(imap_atom(op, args, &type));
		TRY(imap_space(op, args));
	}
	request->uses_modseq = true;
	return imap_u64(op, args, &node->number);
}

/* Parses "UIDAFTER 25000" or "UIDBEFORE 25000" (RFC 9738 3.2) into a range. */
static struct error *take_bound(
	struct op *op, struct imap_args *args, bool is_upper, struct imap_sequence *ret_sequence)
{
	uint32_t uid;
	TRY(imap_space(op, args));
	TRY(imap_u32(op, args, &uid));
	if (uid == 0)
		return imap_bad(op, args, "UIDs start at 1");
	struct uid_range range =
		is_upper ? (struct uid_range){1, uid - 1} : (struct uid_range){uid + 1, UINT32_MAX};
	*ret_sequence = (struct imap_sequence){0};
	/* "UIDBEFORE 1" and "UIDAFTER 4294967295" match nothing. Their range has a 0, and must not
	 * be stored, because 0 means `*`. */
	if (!range.first || !range.last)
		return NULL;
	ret_sequence->ranges = ARENA_NEW(&op->arena, struct uid_range);
	*ret_sequence->ranges = range;
	ret_sequence->count = 1;
	return NULL;
}

static struct error *take_argument(struct op *op, struct imap_args *args,
	struct search_request *request, enum argument argument, struct search_node *node)
{
	switch (argument) {
	case TAKES_FIELD_AND_TEXT:
		TRY(imap_space(op, args));
		TRY(imap_astring(op, args, &node->field));
		return take_text(op, args, request, node);
	case TAKES_TEXT:
		return take_text(op, args, request, node);
	case TAKES_DATE:
		return take_date(op, args, node);
	case TAKES_NUMBER:
		TRY(imap_space(op, args));
		return imap_u64(op, args, &node->number);
	case TAKES_INTERVAL:
		return take_interval(op, args, node);
	case TAKES_KEYWORD:
		return take_keyword(op, args, node);
	case TAKES_ID:
		TRY(imap_space(op, args));
		return imap_astring(op, args, &node->text);
	case TAKES_SET:
		TRY(imap_space(op, args));
		return imap_sequence(op, args, &((struct imap_set_node *)node)->sequence);
	case TAKES_LOWER_BOUND:
	case TAKES_UPPER_BOUND:
		return take_bound(op, args, argument == TAKES_UPPER_BOUND,
			&((struct imap_set_node *)node)->sequence);
	case TAKES_MODSEQ:
		return take_modseq(op, args, request, node);
	case TAKES_KEY:
	case TAKES_TWO_KEYS:
	case NO_ARGUMENT:
	case TAKES_FUZZY_KEY:
	default:
		return NULL;
	}
}

/* A key whose operands are being read. Clients write a list of alternatives as ORs within ORs, with
 * or without parentheses, so the parser keeps the open keys on a stack of its own and flattens
 * them. */
struct open_key {
	struct open_key *outer;
	struct search_node *node; /* a group and FUZZY are SEARCH_AND */
	unsigned operands;        /* the operands still to come; 0: a group, ended by ")" */
	bool is_fuzzy;            /* the keys inside are fuzzy (RFC 6203 3) */
	size_t height;            /* of the tree below the node */
};

static void open_key(
	struct op *op, struct open_key **top, struct search_node *node, unsigned operands)
{
	struct open_key *key = ARENA_NEW(&op->arena, struct open_key);
	*key = (struct open_key){.outer = *top, .node = node, .operands = operands};
	*top = key;
}

static struct error *open_operator(struct op *op, struct imap_args *args,
	struct search_request *request, const struct key *key, struct open_key **top)
{
	struct search_node *node = NULL;
	bool is_fuzzy = key->argument == TAKES_FUZZY_KEY;
	if (is_fuzzy && !args->has_fuzzy)
		return imap_bad(op, args, "FUZZY is not available");
	TRY(new_node(op, args, request, key->kind, &node));
	open_key(op, top, node, key->argument == TAKES_TWO_KEYS ? 2 : 1);
	(*top)->is_fuzzy = is_fuzzy;
	request->has_fuzzy |= is_fuzzy;
	request->fuzzy_keys += is_fuzzy;
	return imap_space(op, args);
}

static struct error *take_named_key(struct op *op, struct imap_args *args,
	struct search_request *request, struct open_key **top, struct search_node **ret_node)
{
	struct slice name;
	TRY(imap_atom(op, args, &name));
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		if (!slice_equal_nocase(name, keys[i].name))
			continue;
		if (keys[i].argument >= TAKES_KEY)
			return open_operator(op, args, request, &keys[i], top);
		TRY(new_node(op, args, request, keys[i].kind, ret_node));
		assert(*ret_node);
		(*ret_node)->flag = keys[i].flag;
		(*ret_node)->field = slice_from_cstr(keys[i].field);
		return take_argument(op, args, request, keys[i].argument, *ret_node);
	}
	return imap_bad(op, args, "Unknown search key");
}

/* Takes a whole key without operands, or opens one that has some and leaves *ret_node NULL. */
static struct error *begin_key(struct op *op, struct imap_args *args,
	struct search_request *request, struct open_key **top, struct search_node **ret_node)
{
	*ret_node = NULL;
	if (imap_take_char(args, '(')) {
		struct search_node *group = NULL;
		TRY(new_node(op, args, request, SEARCH_AND, &group));
		open_key(op, top, group, 0);
		return NULL;
	}
	if (!args->rest.len || !(ascii_is_digit(AT(args->rest, 0)) || imap_next_is(args, '*') ||
				       imap_next_is(args, '$')))
		return take_named_key(op, args, request, top, ret_node);
	TRY(new_node(op, args, request, SEARCH_UID, ret_node));
	assert(*ret_node);
	struct imap_set_node *set = (struct imap_set_node *)*ret_node;
	set->is_by_number = true;
	return imap_sequence(op, args, &set->sequence);
}

static void add_operand(struct open_key *key, struct search_node *node, size_t height)
{
	bool merges = node->kind == key->node->kind && node->kind != SEARCH_NOT;
	if (merges)
		search_node_merge(key->node, node);
	else
		search_node_add(key->node, node);
	key->height = MAX_OF(key->height, height + !merges);
}

/* Adds a finished key as an operand of the open keys, and closes the keys that it completes. */
static struct error *end_key(struct op *op, struct imap_args *args, struct search_request *request,
	struct open_key **top, struct search_node **inout_node)
{
	size_t height = 0;
	while (*top) {
		struct open_key *key = *top;
		add_operand(key, *inout_node, height);
		if (key->operands ? --key->operands > 0 : !imap_take_char(args, ')'))
			return imap_space(op, args);
		bool is_single = key->node->kind == SEARCH_AND && !key->node->first->next;
		*inout_node = is_single ? key->node->first : key->node;
		height = key->height - is_single;
		if (height > IMAP_NESTING_MAX)
			return imap_bad(op, args, "The search is nested too deeply");
		request->fuzzy_keys -= key->is_fuzzy;
		*top = key->outer;
	}
	return NULL;
}

static struct error *take_key(struct op *op, struct imap_args *args, struct search_request *request,
	struct search_node **ret_node)
{
	struct open_key *top = NULL;
	do {
		TRY(begin_key(op, args, request, &top, ret_node));
		if (*ret_node)
			TRY(end_key(op, args, request, &top, ret_node));
	} while (top);
	return NULL;
}

static const struct {
	struct slice name;
	unsigned bit;
} return_options[] = {
	{SLICE_INIT("MIN"), SEARCH_RETURN_MIN},
	{SLICE_INIT("MAX"), SEARCH_RETURN_MAX},
	{SLICE_INIT("ALL"), SEARCH_RETURN_ALL},
	{SLICE_INIT("COUNT"), SEARCH_RETURN_COUNT},
	{SLICE_INIT("SAVE"), SEARCH_RETURN_SAVE},
	{SLICE_INIT("PARTIAL"), SEARCH_RETURN_PARTIAL},
	{SLICE_INIT("UPDATE"), SEARCH_RETURN_UPDATE},
	{SLICE_INIT("CONTEXT"), SEARCH_RETURN_CONTEXT},
	{SLICE_INIT("RELEVANCY"), SEARCH_RETURN_RELEVANCY},
};

/* RFC 9394 3.1: a search has at most one PARTIAL. */
static struct error *take_page(
	struct op *op, struct imap_args *args, struct search_request *request)
{
	if (request->returns & SEARCH_RETURN_PARTIAL)
		return imap_bad(op, args, "PARTIAL is specified twice");
	TRY(imap_space(op, args));
	return imap_page_range(op, args, &request->page);
}

/* "UPDATE (UID FLAGS)" (RFC 5465 7) */
static struct error *take_update_items(
	struct op *op, struct imap_args *args, struct search_request *request)
{
	if (!imap_list_follows(args, SLICE("")))
		return NULL;
	TRY(imap_space(op, args));
	return imap_fetch_items_text(op, args, &request->items);
}

/* "RETURN (MIN COUNT)" (RFC 4731, RFC 5182, RFC 9394, RFC 6203 4) */
struct error *imap_search_take_returns(
	struct op *op, struct imap_args *args, struct search_request *request)
{
	request->is_extended = true;
	TRY(imap_space(op, args));
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "RETURN takes a list");
	for (bool first = true; !imap_take_char(args, ')'); first = false) {
		struct slice name;
		unsigned bit = 0;
		if (!first)
			TRY(imap_space(op, args));
		TRY(imap_atom(op, args, &name));
		for (size_t i = 0; i < ARRAY_SIZE(return_options); i++)
			if (slice_equal_nocase(name, return_options[i].name))
				bit = return_options[i].bit;
		if (!bit)
			return imap_bad(op, args, "Unknown RETURN option");
		if (bit == SEARCH_RETURN_PARTIAL)
			TRY(take_page(op, args, request));
		if (bit == SEARCH_RETURN_UPDATE)
			TRY(take_update_items(op, args, request));
		request->returns |= bit;
	}
	if ((request->returns & SEARCH_RETURN_PARTIAL) && (request->returns & SEARCH_RETURN_ALL))
		return imap_bad(op, args, "PARTIAL and ALL cannot be combined");
	return imap_space(op, args);
}

struct error *imap_search_take_charset(
	struct op *op, struct imap_args *args, struct search_request *request)
{
	TRY(imap_space(op, args));
	TRY(imap_astring(op, args, &request->charset));
	request->has_charset = true;
	if (!charset_is_known(request->charset) || request->charset.len == 0) {
		args->no_code = SLICE("BADCHARSET (US-ASCII UTF-8)");
		return op_fail(op, ERR_INVALID, "Unknown charset");
	}
	return imap_space(op, args);
}

struct error *imap_search_parse_keys(
	struct op *op, struct imap_args *args, struct search_request *request)
{
	if (!request->has_charset && args->has_utf8)
		request->charset = SLICE("UTF-8");
	if ((request->returns &
		    ~(SEARCH_RETURN_UPDATE | SEARCH_RETURN_CONTEXT | SEARCH_RETURN_RELEVANCY)) == 0)
		request->returns |= SEARCH_RETURN_ALL;
	request->keys = args->rest;
	TRY(new_node(op, args, request, SEARCH_AND, &request->root));
	for (;;) {
		struct search_node *child;
		TRY(take_key(op, args, request, &child));
		assert(child);
		search_node_add(request->root, child);
		if (imap_at_end(args))
			break;
		TRY(imap_space(op, args));
	}
	if ((request->returns & SEARCH_RETURN_RELEVANCY) && !request->has_fuzzy)
		return imap_bad(op, args, "RELEVANCY requires FUZZY");
	return NULL;
}

struct error *imap_search_parse(
	struct op *op, struct imap_args *args, struct search_request *ret_request)
{
	*ret_request = (struct search_request){0};
	TRY(imap_space(op, args));
	if (imap_take_word(args, SLICE("RETURN")))
		TRY(imap_search_take_returns(op, args, ret_request));
	if (imap_take_word(args, SLICE("CHARSET")))
		TRY(imap_search_take_charset(op, args, ret_request));
	return imap_search_parse_keys(op, args, ret_request);
}
