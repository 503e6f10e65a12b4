/* The conditions smime and smime_subject, and the action smime_sign. */

#include <unistd.h>

#include "base/log.h"
#include "mta/rules/edit_parts.h"
#include "mta/rules/rule.h"
#include "mta/rules/smime_fields.h"

/* ---- Conditions ---- */

static struct error *require_verification(struct rule_parser *p, const yaml_node_t *node)
{
	return smime_config.ca_file ? NULL : parse_fail(p, node, "requires smime.ca_file");
}

/* Fails the rule, so that a rule that refuses unverified mail defers it when the fault is ours. */
static struct error *not_checked(struct rule_run *run)
{
	return op_fail(run->op, ERR_UNAVAILABLE, "the S/MIME signature could not be checked");
}

static struct error *parse_results(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	TRY(require_verification(p, node));
	return parse_choices(p, node, smime_result_names, &condition->number);
}

static struct error *test_result(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	enum smime_result result = run->facts->smime.result;
	*ret_holds = condition->number >> result & 1;
	run->match = slice_from_cstr(smime_result_names[result]);
	return result == SMIME_TEMPERROR && !*ret_holds ? not_checked(run) : NULL;
}

static struct error *parse_subject(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	TRY(require_verification(p, node));
	return parse_pattern_condition(p, node, condition);
}

static struct error *test_subject(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct smime_verdict *verdict = &run->facts->smime;
	*ret_holds = false;
	if (verdict->result != SMIME_PASS)
		return verdict->result == SMIME_TEMPERROR ? not_checked(run) : NULL;
	run->match = verdict->detail;
	return run_match(run, &condition->patterns, verdict->detail, ret_holds);
}

const struct condition_kind smime_conditions[] = {
	{"smime", AT_STAGE(STAGE_DATA), 0, parse_results, test_result},
	{"smime_subject", AT_STAGE(STAGE_DATA), 0, parse_subject, test_subject},
	{0},
};

/* ---- Signing ---- */

/* The key that an action has chosen for the run's first recipient. */
struct signing_memo {
	struct slice name; /* the key's name; empty: the login's own key */
	const char *path;  /* NULL: the mail is not signed */
	struct error *err;
	struct signing_memo *next;
};

/* The file is not read here: an expired certificate must not keep the server from starting. */
static struct error *parse_signing(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	if (!smime_config.key_directory)
		return op_fail(p->op, ERR_INVALID,
			"line %zu: smime_sign requires smime.key_directory", p->rule->line);
	if (!node)
		return NULL;
	TRY(parse_line(p, node, &action->text));
	const char *path = smime_key_path(&p->op->arena, action->text);
	if (!path || access(path, R_OK) != 0)
		return parse_fail(p, node, "cannot read " SLICE_FMT ".pem in smime.key_directory",
			SLICE_ARG(action->text));
	return NULL;
}

/* Sets memo->path, or else *ret_reason. */
static struct error *choose_key(
	struct rule_run *run, struct signing_memo *memo, const char **ret_reason)
{
	struct arena *arena = &run->op->arena;
	const struct rule_facts *facts = run->facts;
	struct slice header = slice_range(facts->content, 0, header_length(facts->content));
	const char *path = smime_key_path(arena, memo->name.len ? memo->name : facts->client.login);
	bool has_author;
	*ret_reason = "the message is already signed or encrypted";
	if (part_is_protected(mime_scan(arena, header)))
		return NULL;
	struct slice author =
		fields_end_header(facts->received_by_us) ? SLICE_NONE : smime_author(arena, header);
	*ret_reason = "the login has no key";
	if (!path)
		return NULL;
	struct error *err = smime_key_check(run->op, path, author, &has_author);
	if (err && err->kind == ERR_NOT_FOUND && !memo->name.len)
		return NULL;
	TRY(error_reclassify(err, ERR_UNAVAILABLE));
	*ret_reason = "the key is not for the address in From";
	if (has_author || (memo->name.len && slice_equal_nocase(author, facts->client.login)))
		memo->path = path;
	return NULL;
}

static const struct signing_memo *signing_of(struct rule_run *run, struct slice name)
{
	struct signing_memo *memo = run->signings;
	const char *reason;
	while (memo && !slice_equal(memo->name, name))
		memo = memo->next;
	if (memo)
		return memo;
	memo = ARENA_NEW(&run->op->arena, struct signing_memo);
	*memo = (struct signing_memo){.name = name, .next = run->signings};
	run->signings = memo;
	memo->err = choose_key(run, memo, &reason);
	if (!memo->err && !memo->path && !run->facts->is_dry_run)
		log_info(run->op, "smime-not-signed",
			FIELD_SLICE("login", run->facts->client.login),
			FIELD_TEXT("reason", reason));
	return memo;
}

static struct error *apply_signing(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	if (!run->facts->client.login.len)
		return NULL;
	const struct signing_memo *memo = signing_of(run, action->text);
	if (memo->path)
		edits_append(&run->op->arena, &decision->edits,
			&(struct edit){.kind = EDIT_SIGN, .name = slice_from_cstr(memo->path)}, 1);
	return memo->err;
}

const struct action_kind smime_actions[] = {
	{"smime_sign", AT_STAGE(STAGE_DATA) | AT_STAGE(STAGE_SEND), ACTION_IS_BARE, parse_signing,
		apply_signing},
	{0},
};
