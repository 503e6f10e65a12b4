#pragma once

/* Within src/mta/rules: parsed rules, and the tables of conditions and actions. To add a condition
 * or an action, write its two functions and add a row to a table. */

#include <stdatomic.h>
#include <yaml.h>

#include "base/buf.h"
#include "base/sync.h"
#include "mta/rules/limiter.h"
#include "mta/rules/patterns.h"
#include "mta/rules/rules.h"

/* Sets of stages, as bits. The ranges end before the result stage, where the mail can no longer be
 * changed. The result stage allows the conditions of the send stage, and only the actions that have
 * AT_RESULT. */
#define AT_STAGE(stage) (1U << (stage))
#define AT_ALL (AT_STAGE(STAGE_RESULT) - 1)
#define AT_FROM(stage) (AT_ALL & ~(AT_STAGE(stage) - 1))
#define AT_SESSION_FROM(stage) (AT_STAGE(STAGE_SEND) - AT_STAGE(stage))
#define AT_SESSION AT_SESSION_FROM(STAGE_CONNECT)
#define AT_CONTENT AT_FROM(STAGE_DATA)
#define AT_LOGIN AT_STAGE(STAGE_LOGIN)
#define AT_RESULT AT_STAGE(STAGE_RESULT)

static inline unsigned condition_stages(unsigned stages)
{
	return stages & AT_STAGE(STAGE_SEND) ? stages | AT_RESULT : stages;
}

struct rule_parser;
struct rule_condition;
struct rule_action;

/* ---- Conditions ---- */

enum condition_flag {
	CONDITION_WAITS = 1,     /* waits for the DNS, a store or Redis */
	CONDITION_RECIPIENT = 2, /* depends on the recipient; others are tested once per run */
};

struct condition_kind {
	const char *name;
	unsigned stages, flags;
	struct error *(*parse)(
		struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition);
	/* `test` may set run->match. Its result is compared with condition->expected. */
	struct error *(*test)(
		struct rule_run *run, const struct rule_condition *condition, bool *ret_holds);
};

struct rule_condition {
	const struct condition_kind *kind;
	size_t index;  /* the condition's number in the rules file */
	bool expected; /* false for "tls: no" and for "not" */
	/* The argument, in the members that the kind needs. */
	struct rule_condition *children;
	size_t child_count;
	struct patterns patterns;
	struct slice text;
	uint64_t number;
	double real;
	const void *data;
};

/* Each table ends with a row without a name. */
extern const struct condition_kind logic_conditions[], envelope_conditions[], content_conditions[],
	dns_conditions[], list_conditions[], login_conditions[], rate_conditions[],
	lua_conditions[];

extern const struct condition_kind mark_conditions[], result_conditions[];

extern const char *const rule_outcome_names[]; /* ends with NULL */

/* ---- Actions ---- */

enum action_flag {
	ACTION_WAITS = 1,
	ACTION_IS_FINAL = 2,          /* always ends the stage */
	ACTION_SENDS = 4,             /* requires outbound.enabled */
	ACTION_IS_BARE = 8,           /* may be written without a value */
	ACTION_STORES = 16,           /* stores the mail instead of delivering it */
	ACTION_IS_FOR_STRANGERS = 32, /* does nothing unless client_is_stranger() */
};

struct action_kind {
	const char *name;
	unsigned stages, flags;
	/* `node` is NULL for a bare action. An action without this function takes no value. */
	struct error *(*parse)(
		struct rule_parser *p, const yaml_node_t *node, struct rule_action *action);
	/* A verdict other than VERDICT_ACCEPT ends the stage. */
	struct error *(*apply)(struct rule_run *run, const struct rule_action *action,
		struct rule_decision *decision);
	int variant; /* for functions that serve several rows */
};

struct rule_action {
	const struct action_kind *kind;
	struct slice text;
	uint64_t number;
	const void *data;
	size_t count;
};

extern const struct action_kind verdict_actions[], edit_actions[], greylist_actions[],
	lua_actions[];

extern const struct action_kind mark_actions[], notify_actions[];

/* smime.c */
extern const struct condition_kind smime_conditions[];
extern const struct action_kind smime_actions[];

/* ---- Rules ---- */

struct rule {
	const char *name;
	size_t line;
	enum rule_stage stage;
	struct rule_condition condition;
	struct rule_action *actions;
	size_t action_count;
	bool is_optional; /* the rule is skipped if it cannot be evaluated */
	_Atomic uint64_t fired;
};

/* A rule set is immutable, except for its counters. */
struct rule_set {
	atomic_uint references;
	struct arena arena;
	struct rule *rules;
	size_t count, condition_count;
	unsigned stages, waiting_stages;
	bool tests_drop_lists;
	bool applies_drop_lists;     /* the set has the built-in rule for drop lists */
	struct slice *groups;        /* the groups that its login rules name */
	struct slice *tested_groups; /* the groups that rules of any stage name */
	size_t group_count, tested_group_count;
};

/* The configuration that a rules file is checked against. */
struct rule_environment {
	bool sends;
	const char **routes;
	size_t route_count;
};

/* The text of an ERR_INVALID starts with "line N: ". */
MUST_CHECK struct error *rule_set_parse(struct op *op, struct slice text,
	const struct rule_environment *environment, struct rule_set **ret_set);

/* Puts the rules of `text` before the rules of the set. The new rules have no line numbers. */
MUST_CHECK struct error *rule_set_prepend(struct op *op, struct slice text,
	const struct rule_environment *environment, struct rule_set *set);

struct rules {
	struct rules_options options;
	struct op memory; /* holds the environment */
	struct rule_environment environment;
	struct rule_lists *lists;
	struct limiter *limiter;
	atomic_uint stages, waiting_stages; /* copied from `set`, to be read without the lock */
	atomic_bool applies_drop_lists;     /* copied from `set` too */
	struct mutex lock;
	struct rule_set *set;
};

/* Returns a reference for rule_set_release. */
struct rule_set *rules_acquire(struct rules *rules);

/* ---- Parsing: parse.c and values.c. Results are in the set's arena. ---- */

struct rule_parser {
	struct op *op;
	struct arena *arena;
	yaml_document_t *document;
	const struct rule_environment *environment;
	struct rule_set *set;
	struct rule *rule;
	struct slice key;   /* the name of the condition or action being parsed */
	size_t rate_count;  /* the number of the rule's rate conditions so far */
	size_t depth, cost; /* limited, because YAML aliases can make a small file endless */
};

struct error *parse_error(struct rule_parser *p, const yaml_node_t *node, const char *format, ...)
	PRINTF_LIKE(3, 4);
#define parse_fail(...) op_error_certain(parse_error(__VA_ARGS__))

/* Counts memory and work against the file's limit. */
MUST_CHECK struct error *parse_charge(struct rule_parser *p, const yaml_node_t *node, size_t bytes);

/* Returns an empty text for a node that is not a scalar. The text borrows from the document. */
struct slice node_text(const yaml_node_t *node);

/* Counts a list's items. Any other node counts as a list that holds only itself. */
size_t node_count(const yaml_node_t *node);
const yaml_node_t *node_item(struct rule_parser *p, const yaml_node_t *node, size_t index);

/* `names` and `choices` end with NULL. ret_nodes[i] is the value of names[i], or NULL. */
MUST_CHECK struct error *parse_keys(struct rule_parser *p, const yaml_node_t *node,
	const char *const *names, const yaml_node_t **ret_nodes);
MUST_CHECK struct error *parse_choice(struct rule_parser *p, const yaml_node_t *node,
	const char *const *choices, size_t *ret_index);
/* Parses one or several choices into a set of bits. */
MUST_CHECK struct error *parse_choices(struct rule_parser *p, const yaml_node_t *node,
	const char *const *choices, uint64_t *ret_bits);

/* Both parse a text that is not empty and has no control characters, except that parse_lines()
 * allows line breaks. */
MUST_CHECK struct error *parse_line(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text);
MUST_CHECK struct error *parse_lines(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text);
MUST_CHECK struct error *parse_field_name(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_name);
MUST_CHECK struct error *parse_address(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_address);
MUST_CHECK struct error *parse_number(
	struct rule_parser *p, const yaml_node_t *node, uint64_t *ret_number);
MUST_CHECK struct error *parse_size(
	struct rule_parser *p, const yaml_node_t *node, uint64_t *ret_bytes);
MUST_CHECK struct error *parse_duration(
	struct rule_parser *p, const yaml_node_t *node, uint64_t max_ms, uint64_t *ret_ms);

/* Parses a text, a list of texts, or a mapping from match types to either. `plain` is the match
 * type where no mapping gives one. */
MUST_CHECK struct error *parse_patterns(struct rule_parser *p, const yaml_node_t *node,
	enum match_type plain, struct patterns *ret_patterns);
/* The match types are in the order of their enum. `values` has a node or NULL for each key. */
#define PATTERN_KEYS "is", "contains", "matches", "regex", "case_sensitive"
#define PATTERN_CASE (MATCH_REGEX + 1)
MUST_CHECK struct error *parse_pattern_groups(
	struct rule_parser *p, const yaml_node_t *const *values, struct patterns *patterns);
MUST_CHECK struct error *parse_pattern_group(struct rule_parser *p, const yaml_node_t *node,
	enum match_type type, struct patterns *patterns);

/* Parsers for rows of the condition tables: one for "yes" or "no", and one for patterns with
 * wildcards. */
MUST_CHECK struct error *parse_flag_condition(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition);
MUST_CHECK struct error *parse_pattern_condition(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition);

/* A mapping of conditions, all of which must hold. */
MUST_CHECK struct error *parse_conditions(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition);

/* Parses the value of `then` into p->rule. */
MUST_CHECK struct error *parse_actions(struct rule_parser *p, const yaml_node_t *node);

/* ---- Variables in texts: variables.c ---- */

/* Parses a line, and checks that its ${variables} exist. */
MUST_CHECK struct error *parse_template(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text);

MUST_CHECK struct error *parse_variables(
	struct rule_parser *p, const yaml_node_t *node, struct slice text);

/* `variable` is written out, as in "${sender}". */
bool template_mentions(struct slice text, const char *variable);

/* The values are valid UTF-8 without control characters. */
struct slice template_expand(struct rule_run *run, struct slice text);

/* At most `max` bytes, with '?' for whatever is not printable ASCII. */
struct slice printable_text(struct arena *arena, struct slice text, size_t max);

/* ---- Evaluation: decide.c ---- */

/* A condition's result for one key, kept for the run's other recipients. */
struct condition_memo {
	struct slice key;
	bool is_known, holds;
	struct error *err;
	struct slice match;
	struct condition_memo *next;
};

/* A tag never changes once it is linked, so an earlier list of tags stays valid. */
struct rule_tag {
	struct slice name;
	const struct rule_tag *next;
};

struct rule_run {
	struct op *op;
	struct rules *rules;
	struct rule_set *set;
	enum rule_stage stage;
	const struct rule_facts *facts;
	struct message_view view, our_fields;
	uint64_t steps; /* the budget for matching */
	const struct auth_results *auth;
	struct signing_memo *signings;  /* the keys that smime.c has chosen for this run */
	struct kept_text *replacements; /* the replacement texts that lua_message.c keeps */
	struct condition_memo **memos;  /* by condition index */
	struct buf charges;             /* struct rate_charge: what was counted */

	const struct rule *rule;
	struct slice drop_list_owner; /* as in struct rule_decision */
	const struct rule_recipient *recipient;
	const struct rule_decision *decision; /* the decision so far for this recipient */
	const struct rule_tag *tags;          /* the tags so far for this recipient */
	struct slice match;
};

MUST_CHECK struct error *condition_test(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds);

/* Finds or adds the memo, which borrows `key`. */
struct condition_memo *condition_memo(
	struct rule_run *run, const struct rule_condition *condition, struct slice key);

/* patterns_match with the run's budget. */
static inline struct error *run_match(
	struct rule_run *run, const struct patterns *patterns, struct slice value, bool *ret_holds)
{
	return patterns_match(run->op, patterns, value, &run->steps, ret_holds);
}

/* The normalised address. If it is not valid, `text` is as given and `domain` is empty. */
struct address run_address(struct rule_run *run, struct slice given);

/* The recipient's final address if it has one, else the one given; normalised. */
struct address run_recipient(struct rule_run *run);

/* conditions_content.c. The parts of the message; ERR_LIMIT if some of them cannot be examined. */
MUST_CHECK struct error *run_parts(
	struct rule_run *run, struct view_part **ret_parts, size_t *ret_count);

/* Do the patterns match one of the message's fields of this name? Without patterns, any does. */
MUST_CHECK struct error *run_match_field(
	struct rule_run *run, const struct patterns *patterns, struct slice name, bool *ret_holds);
/* Like run_match_field(), for the message's text parts and for the names of its attachments. */
MUST_CHECK struct error *run_match_body(
	struct rule_run *run, const struct patterns *patterns, bool *ret_holds);
MUST_CHECK struct error *run_match_file_names(
	struct rule_run *run, const struct patterns *patterns, bool *ret_holds);

/* login.c. Does the user of a login belong to the group? */
MUST_CHECK struct error *run_is_member(struct rule_run *run, struct slice group, bool *ret_is);

/* Is the domain, which may be empty, one of this server's? */
MUST_CHECK struct error *run_is_local_domain(
	struct rule_run *run, struct slice domain, bool *ret_is);

/* marks.c */
void run_tag(struct rule_run *run, struct slice name);

/* conditions_rate.c */
void run_refund(struct rule_run *run);
