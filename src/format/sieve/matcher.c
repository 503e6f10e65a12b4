/* Applies the match type of a test to its values, and sets the match variables. */

#include "format/sieve/run.h"

#define PREPARE_COST 20 /* steps for each byte of a prepared key */

static void add_key(struct matcher *matcher, struct buf *keys, struct slice text)
{
	struct run *run = matcher->run;
	struct match_key key;
	const char *problem = match_key_prepare(&run->scratch, matcher->node->spec, text, &key);
	if (problem)
		run_fail(run, "%s", problem);
	if (!run_use_scratch(run, sizeof(key) + key.bytes) ||
		!run_spend(run, PREPARE_COST * (sizeof(key) + key.bytes)))
		return;
	buf_append(keys, slice_of(&key, sizeof(key)));
	matcher->key_count++;
}

struct matcher matcher_begin(struct run *run, const struct node *node)
{
	struct matcher matcher = {.run = run, .node = node};
	/* RFC 5232 2: one string can hold several flags. */
	bool splits = node->kind == TEST_HASFLAG && node->spec.type != MATCH_REGEX;
	if (node->prepared_keys && !splits) {
		matcher.keys = node->prepared_keys;
		matcher.key_count = node->keys->count;
		return matcher;
	}
	struct buf keys = buf_in(&run->scratch);
	for (const struct string *key = node->keys->strings; key && !run->has_failed;
		key = key->next) {
		struct slice text = run_expand(run, node->keys, key), flag;
		if (!splits || !text.len)
			add_key(&matcher, &keys, text);
		while (splits && !run->has_failed && slice_split(&text, ' ', &flag))
			if (flag.len)
				add_key(&matcher, &keys, flag);
	}
	matcher.keys = (const void *)keys.ptr;
	return matcher;
}

static bool compare(struct matcher *matcher, struct slice value)
{
	struct run *run = matcher->run;
	const struct node *node = matcher->node;
	struct match_captures captures;
	/* The body test (RFC 5173 6) and deleteheader (RFC 5293 5) do not set the match
	 * variables. */
	bool sets_captures =
		run->frame->program->uses_captures &&
		(node->spec.type == MATCH_WILDCARD || node->spec.type == MATCH_REGEX) &&
		node->kind != TEST_BODY && node->kind != DO_DELETEHEADER;
	enum match_result result = match_any(node->spec, matcher->keys, matcher->key_count, value,
		&run->steps, sets_captures ? &captures : NULL);
	if (result == MATCH_TOO_COSTLY)
		run_fail_steps(run);
	matcher->has_matched = result == MATCH_YES;
	for (size_t i = 0; i < MATCH_CAPTURES && sets_captures && matcher->has_matched; i++)
		variable_assign(run, &run->frame->captures[i], captures.parts[i]);
	return result != MATCH_NO;
}

bool matcher_offer(struct matcher *matcher, struct slice value)
{
	if (!run_spend(matcher->run, 10))
		return true;
	matcher->count++;
	return !node_has(matcher->node, TAG_COUNT) && compare(matcher, value);
}

bool matcher_end(struct matcher *matcher)
{
	if (node_has(matcher->node, TAG_COUNT) && !matcher->run->has_failed) {
		struct buf count = buf_in(&matcher->run->scratch);
		buf_decimal(&count, matcher->count);
		compare(matcher, buf_as_slice(&count));
	}
	return matcher->has_matched;
}

bool match_single(struct run *run, const struct node *node, struct slice value, bool counts)
{
	struct matcher matcher = matcher_begin(run, node);
	if (counts || !node_has(node, TAG_COUNT))
		matcher_offer(&matcher, value);
	return matcher_end(&matcher);
}
